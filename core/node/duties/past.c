/* SPDX-License-Identifier: MIT */
#include "core/node/duties/past.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "core/base/list.h"
#include "core/db/engine/delivered.h"
#include "core/db/engine/uploads.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/apply/skip.h"
#include "core/net/rpc/frame.h"
#include "core/net/rpc/loop.h"
#include "core/node/repair/heal.h"
#include "core/node/snapshotter/snapshots.h"
#include "core/node/snapshotter/staged.h"
#include "core/node/state/state.h"
#include "core/raft/wal/wal.h"

enum { FETCH_BYTES = 256 << 10 /* writes wait behind a fetch */, STOP_LOOK_MS = 50 };

struct past {
    struct past_options o;
    struct mailbox *fetched; /* NULL until the log is first read */
};

struct past *past_new(const struct past_options *o)
{
    struct past *p = calloc(1, sizeof *p);

    if (!p) return NULL;
    p->o = *o;
    return p;
}

struct looking {
    struct mail mail;
    struct past *past;
    struct past_mark mark;
    enum err result;
};

/* The time first, then how far it is: what was acknowledged by then had been applied. */
static void past_deliver_look(struct mail *mail, void *host)
{
    struct looking *l = LIST_ITEM(mail, struct looking, mail);
    struct past_mark *m = &l->mark;
    struct past *p = l->past;

    (void)host;
    m->taken_ms = state_now_ms(p->o.state);
    m->time_ns = member_wall_ns(p->o.member, m->taken_ms);
    m->trust = applier_trust(p->o.applier);
    applier_progress(p->o.applier, &m->index, &m->hash);
    m->changed_index = db_changed_index(p->o.db);
    /* An entry counts as a change as soon as it is begun. */
    if (m->changed_index > m->index) m->changed_index = m->index;
    m->data_index = MIN(db_data_index(p->o.db), m->index);
    m->first_of_any = MAX(raft_first_index(p->o.raft), staged_index(p->o.snapshots) + 1);
    m->first = MAX(m->first_of_any, p->o.withheld_to + 1);
    m->barrier = p->o.settings->barrier.index;
    m->term = raft_term(p->o.raft);
    m->cluster_id = state_identity(p->o.state)->cluster_id;
    if (state_obstacle(p->o.state, ACCESS_EXPORT) || !member_caught_up(p->o.member) ||
        raft_lease_end_ms(p->o.raft) == 0 ||
        state_now_ms(p->o.state) >= raft_step_down_ms(p->o.raft))
        l->result = ERR_NOT_LEADER;
}

enum err past_look(struct past *p, struct past_mark *out)
{
    struct looking l = {.mail.deliver = past_deliver_look, .past = p};

    if (!loop_call(p->o.loop, &l.mail)) return ERR_NOT_LEADER;
    *out = l.mark;
    return l.result;
}

static void past_deliver_confirm(struct mail *mail, void *host)
{
    static const enum err results[] = {
        [HEAL_YES] = ERR_OK, [HEAL_NOT_YET] = ERR_BUSY, [HEAL_NO] = ERR_NOT_LEADER};
    struct looking *l = LIST_ITEM(mail, struct looking, mail);
    const struct past_mark *m = &l->mark;
    struct past *p = l->past;

    (void)host;
    l->result = applier_trust(p->o.applier) != m->trust
                    ? ERR_NOT_LEADER
                    : results[heal_may_keep(p->o.heal, m->index, m->taken_ms,
                                            state_now_ms(p->o.state))];
}

enum err past_confirm(struct past *p, const struct past_mark *m)
{
    struct looking l = {.mail.deliver = past_deliver_confirm, .past = p, .mark = *m};

    return loop_call(p->o.loop, &l.mail) ? l.result : ERR_NOT_LEADER;
}

/* --- what is elsewhere -------------------------------------------------------------- */

void past_uploads(const struct past *p, struct uploads *out)
{
    uploads_of(p->o.db, out);
}

uint64_t past_delivered(const struct past *p)
{
    return delivered_of(p->o.db);
}

/* --- the log ------------------------------------------------------------------------ */

void past_fetched(struct past *p, struct wal_job *job)
{
    if (mailbox_post_always(p->fetched, &job->mail)) walworker_free_job(job);
}

/* A node that closes drops the job, and one that comes back too late is past_free()'s. */
static enum err past_fetch(struct wal_job **out, struct past *p, uint64_t from,
                           uint64_t to, const atomic_bool *stop, struct why *why)
{
    struct wal_job *job;
    struct mail *back = NULL;
    enum err e = p->fetched ? ERR_OK : mailbox_new(&p->fetched, 0, false, why);

    if (e) return e;
    if (atomic_load(stop)) return why_set(why, ERR_CANCELLED, "stopped");
    job = walworker_fetch_job("", from, to, FETCH_BYTES);
    if (job == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    if (!p->o.fetch(p->o.host, job)) {
        walworker_free_job(job);
        return why_set(why, ERR_CANCELLED, "store not open");
    }
    while (!back && !atomic_load(stop)) back = mailbox_wait(p->fetched, STOP_LOOK_MS);
    if (!back) return why_set(why, ERR_CANCELLED, "stopped");
    *out = job;
    if (job->why.code == ERR_NOMEM) return why_set(why, ERR_NOMEM, "out of memory");
    if (job->why.code || job->n_entries == 0)
        return why_set(why, ERR_NOT_FOUND, "the log does not have entry %" PRIu64, from);
    return ERR_OK;
}

static enum err
past_scan(struct past *p, uint64_t from, uint64_t to, const atomic_bool *stop,
          enum err (*each)(const struct raft_entry *, void *, struct why *), void *arg,
          struct why *why)
{
    enum err e = ERR_OK;

    while (!e && from <= to) {
        struct wal_job *job = NULL;

        e = past_fetch(&job, p, from, to, stop, why);
        for (size_t i = 0; !e && i < job->n_entries; i++, from++)
            e = each(&job->entries[i], arg, why);
        walworker_free_job(job);
    }
    return e;
}

struct reading {
    struct past *past;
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
        r->reader->each(r->reader->arg, &entry, past_hash_at(r->past, entry.index),
                        skips_has(r->past->o.skips, entry.index, entry.term), why);

    if (stop) blob_unref(entry.payload);
    return e;
}

enum err past_read(struct past *p, uint64_t from, uint64_t to,
                   const struct past_reader *reader, struct why *why)
{
    struct reading r = {.past = p, .reader = reader};

    verdict_table_init(&r.verdicts, from);
    enum err e = past_scan(p, from + 1, atomic_load(&p->o.verdicts->stops_end),
                           reader->stop, command_record_verdict, &r.verdicts, why);

    if (!e) e = past_scan(p, from, to, reader->stop, past_read_entry, &r, why);
    verdict_table_fini(&r.verdicts);
    return e;
}

void past_free(struct past *p)
{
    if (!p) return;
    struct mail *late = p->fetched ? mailbox_take(p->fetched) : NULL;

    if (late) walworker_free_job(LIST_ITEM(late, struct wal_job, mail));
    mailbox_free(p->fetched);
    free(p);
}

uint64_t past_hash_at(const struct past *p, uint64_t index)
{
    return applier_hash_at(p->o.applier, index);
}

void past_keep_log(struct past *p)
{
    snapshots_keep_log(p->o.snapshots);
}

uint64_t past_log_bytes(const struct past *p)
{
    struct wal_stats log;

    wal_stats(p->o.wal, &log);
    return log.written_bytes;
}

struct feed *past_feed(struct past *p)
{
    return p->o.feed;
}

struct snapshot_store *past_snapshots(struct past *p)
{
    return p->o.store;
}

const struct net_settings *past_settings(const struct past *p)
{
    return p->o.settings;
}

const struct node_options *past_options(const struct past *p)
{
    return p->o.node;
}

uint64_t past_changed_index(const struct past *p)
{
    return db_changed_index(p->o.db);
}

uint64_t past_data_index(const struct past *p)
{
    return db_data_index(p->o.db);
}
