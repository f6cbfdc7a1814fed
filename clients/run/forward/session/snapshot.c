/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/snapshot.h"

#include "clients/run/common/channel.h"
#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/plan.h"
#include "clients/run/forward/session/replay.h"
#include "core/base/pb.h"
#include "core/base/sip.h"

/* Each write of a loop may repeat these reads and fetch these rows. */
enum { READS_PER_WRITE_MAX = 256, TABLE_ROWS_MAX = 100000 };

static const char READ_CATALOG[] =
    UNCOUNTED "SELECT user_version, application_id, name, sql FROM pragma_user_version, "
              "pragma_application_id LEFT JOIN "
              "main.sqlite_master";

int snapshot_repeat_reads(struct session *s, struct query *next, bool lease,
                          bool *any_marked)
{
    size_t n = 0, limit = lease ? READS_PER_WRITE_MAX : SIZE_MAX;

    for (struct journal_entry *entry = s->snapshot.reads.first; entry;
         entry = entry->next) {
        struct query q;

        entry->differs |= ++n > limit;
        if (!entry->differs) {
            journal_resend(s, entry, &q);
            if (!replay_continues(s, &q, next)) return s->code;
            entry->differs = entry->digest != q.digest;
        }
        *any_marked |= entry->differs;
    }
    return session_status(s, SQLITE_OK);
}

/* Append the root pages that the read uses. False if they are not all that it depends on. */
static bool snapshot_add_roots(struct session *s, const struct journal_entry *entry,
                               struct buf *roots)
{
    struct arena arena = {0};
    struct footprint f = {0};
    Pb__RunRequest *request;
    bool complete = !pb_unpack(&request, &pb__run_request__descriptor, &arena,
                               entry->request, entry->len, NULL) &&
                    !plan_find_footprint(s, request->statements[0]->sql, &f) &&
                    !f.uses_virtual;

    if (complete) buf_printf(roots, "%s", (const char *)f.roots[0].data);
    plan_fini_footprint(&f);
    arena_fini(&arena);
    return complete;
}

/* For each table of a marked read: a query for a row beyond the limit, and one for all. */
static int snapshot_list_tables(struct session *s, struct spool *out)
{
    struct buf roots = {0};
    bool complete = true;

    for (const struct journal_entry *entry = s->snapshot.reads.first; entry && complete;
         entry = entry->next)
        complete = !entry->differs || snapshot_add_roots(s, entry, &roots);
    buf_append_u8(&roots, 0);
    int code =
        !complete || roots.error
            ? session_status(s, SQLITE_BUSY_SNAPSHOT)
            : mirror_query(
                  s, out,
                  "SELECT format('%%sSELECT 1 FROM main.\"%%w\" LIMIT 1 OFFSET %d', %Q, "
                  "name), format('%%sSELECT %%s* FROM main.\"%%w\"', %Q, iif(wr, '', "
                  "'_rowid_, '), name) FROM pragma_table_list WHERE schema = 'main' AND "
                  "name IN (SELECT tbl_name FROM main.sqlite_master WHERE rootpage IN "
                  "(-1%s)) ORDER BY name",
                  TABLE_ROWS_MAX, UNCOUNTED, UNCOUNTED, (const char *)roots.data);

    buf_fini(&roots);
    return code;
}

static int snapshot_add_digest(struct session *s, struct query *next, const char *sql,
                               uint64_t *digest)
{
    struct query q = {.sql = sql};
    int code = next ? remote_command(s, &q, tx_has_written(&s->tx))
                    : !replica_digest(s, sql, &q.digest);

    if (next && !replay_continues(s, &q, next)) return code;
    if (q.digest) *digest = sip_hash(*digest, &q.digest, sizeof q.digest);
    return code ? session_status(s, SQLITE_BUSY_SNAPSHOT) : SQLITE_OK;
}

/* Of everything on which the marked reads depend, in the server's open transaction.
 * If next is NULL: on the local snapshot. */
static int snapshot_digest_tables(struct session *s, struct query *next, uint64_t *digest)
{
    struct spool tables = {0};
    int code = snapshot_list_tables(s, &tables);

    if (!code) code = snapshot_add_digest(s, next, READ_CATALOG, digest);
    while (!code && spool_next_row(&tables)) {
        uint64_t excess = 0;

        code = snapshot_add_digest(s, next, spool_take(&tables).data, &excess);
        if (!code)
            code = excess
                       ? session_status(s, SQLITE_BUSY_SNAPSHOT)
                       : snapshot_add_digest(s, next, spool_take(&tables).data, digest);
    }
    if (!code) code = session_status(s, tables.error);
    spool_clear(&tables);
    return code;
}

/* The connection's own writes may have changed a read's result, even so that it omits rows
 * that the application still holds. The snapshot includes those writes, so any difference
 * between its tables and the newest is another client's. */
static int snapshot_compare_kept_tables(struct session *s, struct query *next,
                                        uint64_t *index)
{
    uint64_t before = 0, after = 0;
    bool marked = false;

    if (replay_reopen(s, next, false, index)) return s->code;
    if (!snapshot_is_at(&s->snapshot, *index))
        return session_status(s, SQLITE_BUSY_SNAPSHOT);
    /* Other clients can write until the lease is taken again. */
    if (snapshot_digest_tables(s, next, &before) || replay_reopen(s, next, true, index) ||
        snapshot_repeat_reads(s, next, true, &marked) ||
        snapshot_digest_tables(s, next, &after))
        return s->code;
    return session_status(s, before == after ? SQLITE_OK : SQLITE_BUSY_SNAPSHOT);
}

static int snapshot_compare_local_tables(struct session *s, struct query *next)
{
    uint64_t ours = 0, theirs = 0;

    if (snapshot_digest_tables(s, NULL, &ours) ||
        snapshot_digest_tables(s, next, &theirs))
        return s->code;
    return session_status(s, ours == theirs ? SQLITE_OK : SQLITE_BUSY_SNAPSHOT);
}

int snapshot_compare_tables(struct session *s, struct query *next, uint64_t *index)
{
    return s->snapshot.is_local ? snapshot_compare_local_tables(s, next)
                                : snapshot_compare_kept_tables(s, next, index);
}

void snapshot_start_locally(struct session *s, uint64_t index)
{
    s->snapshot.is_local = true;
    s->snapshot.index = index;
}

void snapshot_follow(struct session *s, const struct query *q)
{
    struct snapshot *snapshot = &s->snapshot;

    if (!snapshot->index)
        snapshot->index = q->read_index;
    else if (q->write_index && (q->may_commit || q->write_index == snapshot->index + 1))
        snapshot_move(s, q->write_index);
}

void snapshot_move(struct session *s, uint64_t index)
{
    if (s->snapshot.is_local) node_file_unpin(&s->replica.file);
    s->replica.unjournaled = NULL;
    s->snapshot.is_local = false;
    s->snapshot.index = index;
}

void snapshot_inherit(struct session *s)
{
    if (s->snapshot.readers && s->snapshot.index)
        journal_add_reads(&s->snapshot.reads, &s->journal);
}

void snapshot_release(struct session *s)
{
    if (s->snapshot.readers || tx_is_open(&s->tx)) return;
    if (!s->remote.in_transaction) heartbeat_stop(&s->remote.heartbeat);
    if (s->snapshot.reads.n || s->snapshot.reads.incomplete)
        journal_clear(&s->snapshot.reads);
    snapshot_move(s, 0);
}
