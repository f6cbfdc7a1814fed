/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/past.h"

#include <inttypes.h>
#include <sys/param.h>

#include "core/node/snapshotter/snapshots.h"
#include "core/db/engine/delivered.h"
#include "core/db/engine/uploads.h"
#include "core/fsm/apply/command.h"
#include "core/node/runtime/parts.h"

enum { FETCH_BYTES = 256 << 10 /* writes wait behind a fetch */, STOP_LOOK_MS = 50 };
enum { TELL_WAIT_MS = 10000 };

struct looking {
    struct mail mail;
    struct past_mark mark;
    enum err result;
};

/* The time first, then how far it is: what was acknowledged by then had been applied. */
static void past_deliver_look(struct mail *mail, void *node)
{
    struct looking *l = LIST_ITEM(mail, struct looking, mail);
    struct past_mark *m = &l->mark;
    struct node *n = node;

    m->taken_ms = node_now_ms(n);
    m->time_ns = member_wall_ns(n->member, m->taken_ms);
    m->trust = applier_trust(n->applier);
    applier_progress(n->applier, &m->index, &m->hash);
    m->changed_index = db_changed_index(n->db);
    /* An entry counts as a change as soon as it is begun. */
    if (m->changed_index > m->index) m->changed_index = m->index;
    m->first = MAX(raft_first_index(n->raft), n->withheld_to + 1);
    m->term = raft_term(n->raft);
    m->cluster_id = atomic_load(&n->cluster_id);
    if (!atomic_load(&n->open) || atomic_load(&n->unsound) ||
        !member_caught_up(n->member) || node_now_ms(n) >= raft_lease_end_ms(n->raft))
        l->result = ERR_NOT_LEADER;
}

enum err past_look(struct node *n, struct past_mark *out)
{
    struct looking l = {.mail.deliver = past_deliver_look};

    if (!loop_call(n->loop, &l.mail)) return ERR_NOT_LEADER;
    *out = l.mark;
    return l.result;
}

static void past_deliver_confirm(struct mail *mail, void *node)
{
    static const enum err results[] = {
        [HEAL_YES] = ERR_OK, [HEAL_NOT_YET] = ERR_BUSY, [HEAL_NO] = ERR_NOT_LEADER};
    struct looking *l = LIST_ITEM(mail, struct looking, mail);
    const struct past_mark *m = &l->mark;
    struct node *n = node;

    l->result =
        applier_trust(n->applier) != m->trust
            ? ERR_NOT_LEADER
            : results[heal_may_keep(n->heal, m->index, m->taken_ms, node_now_ms(n))];
}

enum err past_confirm(struct node *n, const struct past_mark *m)
{
    struct looking l = {.mail.deliver = past_deliver_confirm, .mark = *m};

    return loop_call(n->loop, &l.mail) ? l.result : ERR_NOT_LEADER;
}

/* --- what is elsewhere -------------------------------------------------------------- */

void past_uploads(const struct node *n, struct uploads *out)
{
    uploads_of(n->db, out);
}

uint64_t past_delivered(const struct node *n)
{
    return delivered_of(n->db);
}

static void past_on_told(struct request *q, void *node)
{
    (void)node;
    q->settled(q);
}

static void past_deliver_told(struct mail *m, void *node)
{
    struct node *n = node;

    member_propose_query(n->member, LIST_ITEM(m, struct request_query, base.mail),
                         TELL_WAIT_MS, node_now_ms(n));
}

void past_tell(struct node *n, struct request *q)
{
    q->owner = n;
    q->resume = past_on_told;
    if (!node_post(n, &q->mail, past_deliver_told))
        request_fail(q, ERR_NOT_OPEN, "store not open");
}

/* --- the log ------------------------------------------------------------------------ */

static void past_deliver_fetched(struct mail *m, void *node)
{
    struct node *n = node;

    n->at_wal--;
    if (mailbox_post_always(n->fetched, m))
        walworker_free_job(LIST_ITEM(m, struct wal_job, mail));
}

static void past_deliver_fetch(struct mail *m, void *node)
{
    m->deliver = past_deliver_fetched;
    node_port_to_wal(node, LIST_ITEM(m, struct wal_job, mail));
}

/* A node that closes drops the job, and one that comes back too late is past_free()'s. */
static enum err past_fetch(struct wal_job **out, struct node *n, uint64_t from,
                           uint64_t to, const atomic_bool *stop, struct why *why)
{
    struct wal_job *job;
    struct mail *back = NULL;
    enum err e = n->fetched ? ERR_OK : mailbox_new(&n->fetched, 0, false, why);

    if (e) return e;
    if (atomic_load(stop)) return why_set(why, ERR_CANCELLED, "stopped");
    job = walworker_fetch_job("", from, to, FETCH_BYTES);
    if (job == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    if (!node_post(n, &job->mail, past_deliver_fetch)) {
        walworker_free_job(job);
        return why_set(why, ERR_CANCELLED, "store not open");
    }
    while (!back && !atomic_load(stop)) back = mailbox_wait(n->fetched, STOP_LOOK_MS);
    if (!back) return why_set(why, ERR_CANCELLED, "stopped");
    *out = job;
    if (job->why.code == ERR_NOMEM) return why_set(why, ERR_NOMEM, "out of memory");
    if (job->why.code || job->n_entries == 0)
        return why_set(why, ERR_NOT_FOUND, "the log does not have entry %" PRIu64, from);
    return ERR_OK;
}

static enum err
past_scan(struct node *n, uint64_t from, uint64_t to, const atomic_bool *stop,
          enum err (*each)(const struct raft_entry *, void *, struct why *), void *arg,
          struct why *why)
{
    enum err e = ERR_OK;

    while (!e && from <= to) {
        struct wal_job *job = NULL;

        e = past_fetch(&job, n, from, to, stop, why);
        for (size_t i = 0; !e && i < job->n_entries; i++, from++)
            e = each(&job->entries[i], arg, why);
        walworker_free_job(job);
    }
    return e;
}

struct reading {
    struct node *node;
    const struct past_reader *reader;
    struct verdict_table verdicts;
};

/* A cancelled entry is returned with its STOP, so that a restore can end at any index. */
static enum err past_read_entry(const struct raft_entry *logged, void *arg,
                                struct why *why)
{
    struct reading *r = arg;
    struct raft_entry entry = *logged;
    uint32_t stop = verdict_table_stop_of(&r->verdicts, entry.index);

    if (stop && !(entry.payload = command_with_stop(entry.payload, stop)))
        return why_set(why, ERR_NOMEM, "out of memory");
    enum err e =
        r->reader->each(r->reader->arg, &entry, past_hash_at(r->node, entry.index),
                        skips_has(&r->node->skips, entry.index, entry.term), why);

    if (stop) blob_unref(entry.payload);
    return e;
}

enum err past_read(struct node *n, uint64_t from, uint64_t to,
                   const struct past_reader *reader, struct why *why)
{
    struct reading r = {.node = n, .reader = reader};

    verdict_table_init(&r.verdicts, from);
    enum err e = past_scan(n, from + 1, atomic_load(&n->verdicts.table.stops_end),
                           reader->stop, command_record_verdict, &r.verdicts, why);

    if (!e) e = past_scan(n, from, to, reader->stop, past_read_entry, &r, why);
    verdict_table_fini(&r.verdicts);
    return e;
}

void past_free(struct node *n)
{
    struct mail *late = n->fetched ? mailbox_take(n->fetched) : NULL;

    if (late) walworker_free_job(LIST_ITEM(late, struct wal_job, mail));
    mailbox_free(n->fetched);
}

uint64_t past_hash_at(const struct node *n, uint64_t index)
{
    return applier_hash_at(n->applier, index);
}

void past_keep_log(struct node *n)
{
    snapshots_keep_log(n->snapshots);
}

uint64_t past_log_bytes(const struct node *n)
{
    struct wal_stats log;

    wal_stats(n->wal, &log);
    return log.written_bytes;
}

bool past_is_beyond(const struct node *n, uint64_t index)
{
    return atomic_load(&n->is_leader) && index > atomic_load(&n->last_index) &&
           index > applier_index(n->applier);
}

struct feed *past_feed(struct node *n)
{
    return n->feed;
}

struct snapshot_store *past_snapshots(struct node *n)
{
    return n->store;
}

const struct net_settings *past_settings(const struct node *n)
{
    return &n->settings;
}

const struct node_options *past_options(const struct node *n)
{
    return &n->o;
}
