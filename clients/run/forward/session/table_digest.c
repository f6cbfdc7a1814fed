/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/table_digest.h"

#include "clients/run/common/channel.h"
#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/plan.h"
#include "clients/run/forward/session/replay.h"
#include "core/base/sip.h"

/* Other clients wait for the lease while these rows are fetched. */
enum { TABLE_ROWS_MAX = 100000 };

static const char READ_CATALOG[] =
    UNCOUNTED "SELECT user_version, application_id, name, sql FROM pragma_user_version, "
              "pragma_application_id LEFT JOIN main.sqlite_master";

/* Append the root pages that the read uses. False if they are not all that it depends on. */
static bool table_digest_add_roots(struct session *s, const struct journal_entry *entry,
                                   struct buf *roots)
{
    struct arena arena = {0};
    struct footprint f = {0};
    const char *sql = table_watch_sql(entry, &arena);
    bool complete = sql && !plan_find_footprint(s, sql, &f) && !f.uses_virtual;

    if (complete) buf_printf(roots, "%s", (const char *)f.roots[0].data);
    plan_fini_footprint(&f);
    arena_fini(&arena);
    return complete;
}

/* For each table of a marked read: a query for a row beyond the limit, and one for all. */
static int table_digest_list_tables(struct session *s, struct spool *out)
{
    struct buf roots = {0};
    bool complete = true;

    for (const struct journal_entry *entry = s->snapshot.reads.first; entry && complete;
         entry = entry->next)
        complete = !entry->differs || table_watch_is_unchanged(entry) ||
                   table_digest_add_roots(s, entry, &roots);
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

static int table_digest_add(struct session *s, struct query *next, const char *sql,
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
static int table_digest_compute(struct session *s, struct query *next, uint64_t *digest)
{
    struct spool tables = {0};
    int code = table_digest_list_tables(s, &tables);

    if (!code) code = table_digest_add(s, next, READ_CATALOG, digest);
    while (!code && spool_next_row(&tables)) {
        const char *find_excess = spool_take(&tables).data;
        uint64_t excess = 0;

        /* The list can grow between two digests, and an empty table has no rows to show that. */
        *digest = sip_hash(*digest, find_excess, strlen(find_excess));
        code = table_digest_add(s, next, find_excess, &excess);
        if (!code)
            code = excess ? session_status(s, SQLITE_BUSY_SNAPSHOT)
                          : table_digest_add(s, next, spool_take(&tables).data, digest);
    }
    if (!code) code = session_status(s, tables.error);
    spool_clear(&tables);
    return code;
}

/* The connection's own writes may have changed a read's result, even so that it omits rows
 * that the application still holds. The snapshot includes those writes, so any difference
 * between its tables and the newest is another client's. */
static int table_digest_compare_kept(struct session *s, struct query *next,
                                     uint64_t *index)
{
    uint64_t before = 0, after = 0;
    bool in_doubt = false, marked = false;

    if (replay_reopen(s, next, false, index)) return s->code;
    if (!snapshot_is_at(&s->snapshot, *index))
        return session_status(s, SQLITE_BUSY_SNAPSHOT);
    /* Other clients can write until the lease is taken again. */
    if (table_digest_compute(s, next, &before) || replay_reopen(s, next, true, index) ||
        table_watch_check(s, next, &in_doubt) ||
        snapshot_repeat_reads(s, next, true, &marked) ||
        table_digest_compute(s, next, &after))
        return s->code;
    return session_status(s, before == after ? SQLITE_OK : SQLITE_BUSY_SNAPSHOT);
}

static int table_digest_compare_local(struct session *s, struct query *next)
{
    uint64_t ours = 0, theirs = 0;

    if (table_digest_compute(s, NULL, &ours) || table_digest_compute(s, next, &theirs))
        return s->code;
    return session_status(s, ours == theirs ? SQLITE_OK : SQLITE_BUSY_SNAPSHOT);
}

int table_digest_compare(struct session *s, struct query *next, uint64_t *index)
{
    return s->snapshot.is_local ? table_digest_compare_local(s, next)
                                : table_digest_compare_kept(s, next, index);
}
