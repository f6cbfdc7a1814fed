/* SPDX-License-Identifier: MIT */
#include "core/node/startup/recover.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/list.h"
#include "core/base/log_index.h"
#include "core/base/logger.h"
#include "core/base/rand.h"
#include "core/node/startup/belong.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/keyring.h"
#include "core/node/startup/role.h"
#include "core/node/startup/options.h"
#include "core/node/startup/pages.h"
#include "core/node/startup/restart.h"
#include "core/node/startup/settings.h"
#include "core/db/engine/variant.h"
#include "core/db/sql/verdict_table.h"
#include "core/fsm/apply/blame.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/apply/skip.h"

enum { BATCH_BYTES = 4 << 20, BATCH_ENTRIES = 4096 };

struct recovery {
    const struct node_options *o;
    const struct raft_config *config;
    recover_majority_check *is_running; /* may be NULL */
    struct restarted found;
    struct db *db; /* owned, as the next */
    struct applier *applier;
    struct verdict_table verdicts;
    struct skips skips;
    uint64_t from;       /* the cluster that is recovered */
    uint64_t cluster_id; /* the one that goes on */
    uint64_t followed;   /* if again: the one that it was in since the last time */
    uint64_t origin, old_last;
    bool log_has_all; /* that the snapshot had, which is damaged */
    bool again;       /* recover_is_done_again() */
    char scratch[4096], db_path[4200];
};

/* The file cannot name the data directories; whoever has one with data, under the name of
 * a member, will be the member that is listed without (raft_same_directory()). */
static enum err recover_open_to_any_number(struct recovery *r, struct why *why)
{
    char dir[IDENTITY_DIR_MAX];

    identity_log_dir(dir, r->o->data_dir);
    return identity_save(r->o->io, dir, DIRECTORY_ID, r->found.directory | 1, why);
}

/* ERR_NOTHING at an entry that a leader does not make by itself: a write, or other members
 * than those of first. */
static enum err recover_changes_nothing(const struct raft_entry *e, void *first,
                                        struct why *why)
{
    struct raft_config c = {0};
    bool same;

    (void)why;
    if (e->type != RAFT_ENTRY_CONFIG)
        return e->type == RAFT_ENTRY_NOOP || e->type == COMMAND_QUERY ? ERR_OK
                                                                      : ERR_NOTHING;
    same = e->payload &&
           !raft_config_decode(&c, e->payload->data, e->payload->len, NULL) &&
           identity_recovered_cluster(0, &c) == identity_recovered_cluster(0, first);
    raft_config_fini(&c);
    return same ? ERR_OK : ERR_NOTHING;
}

/* Is the snapshot still that of the last time, and has nothing been written since, whoever
 * has led?  Then this is the same recovery, done anew: somebody had forgotten a node, or
 * mistyped an address. */
static bool recover_is_done_again(struct recovery *r)
{
    struct snapshot_meta *s = &r->found.snapshot;

    if (s->config.old_last == 0 || s->config.index != s->index) return false;
    if (r->found.lacks_applied > s->index)
        return false; /* what is gone may have been writes */
    for (uint64_t at = s->index + 1; at <= wal_last(r->found.wal); at++)
        if (wal_read(r->found.wal, at, at, 1, recover_changes_nothing, &s->config, NULL))
            return false;
    return true;
}

/* All who are given the same configuration have to come to the same new one.  What the file
 * does not say the snapshot may, or the log. */
static enum err recover_find_cluster(struct recovery *r, struct why *why)
{
    const struct node_options *o = r->o;
    enum err e = ERR_OK;

    r->again = recover_is_done_again(r);
    if (r->again) e = identity_load(o->io, o->data_dir, RECOVERED_FROM, &r->from, why);
    if (r->from)
        r->followed = identity_recovered_cluster(r->from, &r->found.snapshot.config);
    if (!e && r->from == 0)
        e = identity_load(o->io, o->data_dir, CLUSTER_ID, &r->from, why);
    if (!e || e == ERR_CORRUPT) {
        if (r->from == 0 || e) r->from = r->found.snapshot.cluster_id;
        if (r->from == 0) r->from = belong_cluster_of_log(o->io, o->data_dir);
        if (r->from != 0 || r->config->n == 1) e = ERR_OK;
    }
    if (e == ERR_CORRUPT)
        return err_wrap(why, e,
                        "copy the file " RECOVERED_FROM " of a member that has been "
                        "recovered, or else " CLUSTER_ID " of another, to " CLUSTER_ID);
    r->cluster_id = identity_recovered_cluster(r->from, r->config);
    /* A node that goes on alone has to agree with nobody.  So another copy of its disk,
     * recovered by the same file, is another cluster [A7]. */
    if (r->config->n == 1)
        r->cluster_id = identity_sibling(r->cluster_id, rand_entropy());
    return e;
}

static bool recover_keeps_members(const struct recovery *r,
                                  const struct raft_config *former)
{
    for (size_t i = 0; i < former->n; i++)
        if (!raft_config_find(r->config, former->members[i].id)) return false;
    return true;
}

/* Marks the new cluster's ID if clients must not prefer it (core/base/lineage.h). Several survivors
 * must arrive at one ID, whatever each can reach when it starts, so theirs is never marked. */
static void recover_mark_contested(struct recovery *r)
{
    const struct raft_config *former = raft_config(r->found.raft);
    const struct snapshot_meta *snapshot = &r->found.snapshot;
    const uint64_t last = wal_last(r->found.wal);
    const uint64_t index = last > snapshot->index ? last : snapshot->index;
    const struct lineage own =
        lineage_at(r->again ? snapshot->cluster_id : r->from, index);

    if (r->config->n > 1) return;
    /* A repeated recovery no longer knows the members that the first one left out. */
    if (!(lineage_is_contested(own) && recover_keeps_members(r, former)) &&
        !(r->is_running && r->is_running(r->o, own, former, r->config)))
        return;
    r->cluster_id |= LINEAGE_CONTESTED;
    logger_warn(
        r->o->logger, "store",
        "this node is recovered although its cluster had not lost its quorum. Clients "
        "that list both sides stay with the other nodes. Back up both sides, and see "
        "docs/guides/runbooks/quorum-loss.md#recovery-beside-a-running-cluster");
}

static enum err recover_open_all(struct recovery *r, struct why *why)
{
    const struct node_options *o = r->o;
    struct restart_options ro = {.io = o->io,
                                 .logger = o->logger,
                                 .data_dir = o->data_dir,
                                 .accept_loss = true,
                                 .raft = {.id = o->id,
                                          .seed = rand_entropy(),
                                          .heartbeat_ms = o->heartbeat_ms,
                                          .election_ms = o->election_ms,
                                          .lease_ms = o->lease_ms,
                                          .commit_ms = o->commit_ms}};
    struct db_options dbo = {.path = o->on_disk ? r->db_path : NULL,
                             .scratch_dir = r->scratch,
                             .foreign_keys = o->foreign_keys,
                             .extensions = o->extensions,
                             .n_extensions = o->n_extensions,
                             .logger = o->logger};
    struct restarted_database d;
    struct net_settings settings;
    enum restart_spare spare;
    uint64_t since;
    enum err e = o->io->ops->mkdir(o->io, r->scratch, why);

    if (!e) e = restart_open(&r->found, &ro, why);
    if (e == ERR_NOT_FOUND)
        return why_set(
            why, e,
            "refused to recover cluster with no initial state, this is "
            "probably an operator error. If log and snapshots are lost, load "
            "db.sqlite-found, db.sqlite or a backup into a node with an empty directory");
    if (!e) e = recover_find_cluster(r, why);
    if (!e) e = settings_read(&settings, o, why);
    if (!e)
        e = settings_keep(&settings, o, r->found.wal, r->found.snapshot.index, &since,
                          why);
    if (e) return e;
    recover_mark_contested(r);
    dbo.extensions_id = settings.extensions;
    spare =
        wal_first(r->found.wal) == 1 && wal_last(r->found.wal) >= r->found.snapshot.index
            ? SPARE_LOG
            : SPARE_NONE;
    e = restart_database(&d, &dbo, r->found.store, &r->found.snapshot, o->id, spare, why);
    r->log_has_all = e == ERR_CORRUPT && d.damaged && spare == SPARE_LOG;
    r->db = d.db;
    r->applier = d.applier;
    if (!e) e = skips_load(&r->skips, o->io, o->data_dir, why);
    if (!e) applier_skip(r->applier, &r->skips);
    if (!e) applier_set_barrier(r->applier, o->barrier.index);
    return e;
}

/* Whether anything was written since the last recovery a node cannot know by itself.  So it
 * notes from which cluster those go on who have decided otherwise (core/node/standing/recovered.c).
 * Only who had a leader there is sure to have no more than they. */
static enum err recover_note_other_way(struct recovery *r, struct why *why)
{
    const struct node_options *o = r->o;
    uint64_t before;

    if (r->again)
        return r->followed && wal_last(r->found.wal) > r->found.snapshot.index
                   ? identity_save(o->io, o->data_dir, RECOVERED_AFTER, r->followed, why)
                   : ERR_OK;
    if (!identity_load(o->io, o->data_dir, RECOVERED_FROM, &before, NULL) && before &&
        before != r->from) {
        enum err e = identity_save(o->io, o->data_dir, RECOVERED_BEFORE, before, why);

        if (e) return e;
    }
    return identity_forget(o->io, o->data_dir, RECOVERED_AFTER, why);
}

/* The new log may end before what was applied here, and owes nothing for that. */
static enum err recover_accept_loss(const struct recovery *r, struct why *why)
{
    const struct node_options *o = r->o;
    struct blame *b;
    enum err e = restart_keep_lost(&r->found, o, why);

    if (!e)
        e = blame_open(&b, o->io, o->data_dir, o->version ? o->version : "",
                       wal_last(r->found.wal), why);
    if (e) return e;
    e = blame_forget_last(b, why);
    blame_close(b);
    return e ? e : identity_forget(o->io, o->data_dir, KEPT_FOR, why);
}

/* Everything could be read.  What is of no use to the cluster that goes on is let go only
 * now, so that a node that is refused can still start as it was. */
static enum err recover_let_go(struct recovery *r, struct why *why)
{
    const struct node_options *o = r->o;
    const struct raft_member *me = raft_config_find(r->config, o->id);
    enum err e = recover_accept_loss(r, why);

    if (!e && me && !me->voter) e = identity_save(o->io, o->data_dir, READ_ONLY, 1, why);
    if (!e && me) e = role_end_override(!me->voter, o->io, o->data_dir, why);
    /* Those who are given the same configuration come to a new secret. */
    if (!e) e = keyring_forget(o->io, o->data_dir, why);
    if (!e) e = recover_note_other_way(r, why);
    if (!e) e = identity_save(o->io, o->data_dir, RECOVERED_FROM, r->from, why);
    return e ? e : recover_open_to_any_number(r, why);
}

/* What this node has: equal for equal logs, and for no others. */
static void recover_name_origin(struct recovery *r, uint64_t last, uint64_t term)
{
    const struct raft_config *c = &r->found.snapshot.config;

    if (r->again) {
        r->origin = c->origin;
        r->old_last = c->old_last;
    } else {
        struct rand mix;

        rand_init(&mix, term);
        rand_init(&mix, rand_u64(&mix) + last);
        r->origin = rand_u64(&mix) | 1;
        r->old_last = last;
    }
}

/* --- the log into the database ---------------------------------------------------- */

static enum err recover_take_entry(const struct raft_entry *e, void *arg, struct why *why)
{
    struct apply_job *job = arg;

    (void)why;
    if (job->n == job->cap) return ERR_NOTHING; /* the rest comes with the next batch */
    blob_ref(e->payload);
    job->items[job->n++] = (struct apply_item){.entry = *e};
    /* The cluster that goes on appends its own barrier. */
    if (command_barrier_sqlite(e) > variant_number(db_sqlite_version()))
        job->items[job->n - 1].entry.type = RAFT_ENTRY_NOOP;
    return ERR_OK;
}

static enum err recover_apply_batch(struct recovery *r, uint64_t *next, uint64_t last,
                                    struct why *why)
{
    struct apply_job *job = apply_job_new(BATCH_ENTRIES);
    enum err e;

    if (job == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    e = wal_read(r->found.wal, *next, last, BATCH_BYTES, recover_take_entry, job, why);
    if ((e && e != ERR_NOTHING) || job->n == 0) {
        apply_job_free(job);
        return e ? e : why_set(why, ERR_CORRUPT, "the log has no entry %" PRIu64, *next);
    }
    *next += job->n;
    job->mail.next = NULL;
    return applier_run(r->applier, &job->mail, why);
}

/* Should it end the process again, this is the last word.  Nothing is noted of what a recovery
 * applies: that need not be committed. */
static void recover_name_suspect(const struct recovery *r, uint64_t last)
{
    const struct node_options *o = r->o;
    struct blame *b;

    if (blame_open(&b, o->io, o->data_dir, o->version ? o->version : "", last, NULL))
        return;
    if (blame_suspect(b))
        logger_warn(
            o->logger, "store",
            "this process has ended at entry %" PRIu64 " before. If it crashes or "
            "hangs now, run `rqlited -skip-entry %" PRIu64 " %.200s`, and start it again",
            blame_suspect(b), blame_suspect(b), o->data_dir);
    blame_close(b);
}

/* No leader is left to decide. Later entries may depend on the statement, so it runs to its end.
 * Its step budget ends an endless one. */
static void recover_decide(void *recovery)
{
    struct recovery *r = recovery;
    struct held_statement h;

    if (!verdict_table_is_pending(&r->verdicts)) return;
    (void)verdict_table_look(&r->verdicts, &h, NULL);
    if (!h.foreign)
        logger_warn(r->o->logger, "store",
                    "the long write at index %" PRIu64
                    " has no outcome in this log, and runs until it ends or reaches its "
                    "time limit: %.200s",
                    h.index, h.sql);
    if (verdict_table_record(&r->verdicts, 0,
                             (struct verdict){h.index, VERDICT_WHOLE_ENTRY, 0}))
        verdict_table_suspend(&r->verdicts);
}

/* All of it, committed or not: nobody is left who could tell. */
static enum err recover_apply_log(struct recovery *r, uint64_t last, struct why *why)
{
    uint64_t next = r->found.snapshot.index + 1;
    enum err e = ERR_OK;

    recover_name_suspect(r, last);
    applier_alone_to(r->applier, last); /* as a node does when a batch has failed */
    verdict_table_init(&r->verdicts, next - 1);
    r->verdicts.on_hold = recover_decide;
    r->verdicts.arg = r;
    applier_verdicts(r->applier, &r->verdicts);
    if (next <= last)
        e = wal_read(r->found.wal, next, last, SIZE_MAX, command_record_verdict,
                     &r->verdicts, why);
    while (!e && next <= last) e = recover_apply_batch(r, &next, last, why);
    applier_verdicts(r->applier, NULL);
    verdict_table_fini(&r->verdicts);
    return e;
}

/* --- the snapshot ----------------------------------------------------------------- */

struct last { /* the state after the whole log, on its way into the store */
    struct apply_capture capture;
    struct snapshot_store *store; /* borrowed */
    struct snapshot_meta meta;
    uint64_t wall_ms;
    struct why why;
};

static enum err recover_put_pages(void *writer, uint32_t first, uint32_t n,
                                  const void *data, struct why *why)
{
    return snapshot_put(writer, first, n, data, why);
}

static enum err recover_write_snapshot(struct last *l, struct db *d, struct why *why)
{
    struct snapshot_writer *w;
    struct db_reader *r;
    enum err e = db_snapshot_pin(d, &r, why);

    if (e) return e;
    e = snapshot_begin_base(l->store, &w, &l->meta, l->wall_ms, why);
    if (!e) {
        e = db_reader_pages(r, recover_put_pages, w, why);
        if (e)
            snapshot_abort(w);
        else
            e = snapshot_commit(w, why);
    }
    db_reader_close(r);
    return e;
}

static enum err recover_take_last(struct apply_capture *c, struct db *d, struct why *why)
{
    struct last *l = LIST_ITEM(c, struct last, capture);

    (void)why;
    l->why = c->why;
    if (l->why.code) return ERR_OK;
    pages_describe(&l->meta, &c->state, c->time_ns);
    /* Writes may be lost, which who follows the changes has got already. */
    if (l->meta.changed_index > 0) l->meta.changed_index = l->meta.index;
    l->meta.extra = c->extra;
    l->why.code = recover_write_snapshot(l, d, &l->why);
    return ERR_OK;
}

static enum err recover_take_snapshot(struct recovery *r, uint64_t index, uint64_t term,
                                      struct why *why)
{
    struct last l = {.capture.run = recover_take_last,
                     .store = r->found.store,
                     .wall_ms = clock_wall_ns(r->o->clock) / 1000000};
    struct apply_job *job = apply_job_new(0);
    enum err e;

    if (job == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    snapshot_meta_init(&l.meta);
    l.meta.index = index;
    l.meta.term = term;
    l.meta.cluster_id = r->cluster_id;
    e = raft_config_copy(&l.meta.config, r->config);
    l.meta.config.index = index;
    l.meta.config.origin = r->origin;
    l.meta.config.old_last = r->old_last;
    if (e) {
        apply_job_free(job);
        return why_set(why, e, "out of memory");
    }
    job->capture = &l.capture;
    job->mail.next = NULL;
    e = applier_run(r->applier, &job->mail, why);
    if (!e && l.why.code && why) *why = l.why;
    if (!e) e = l.why.code;
    snapshot_meta_fini(&l.meta);
    return e;
}

/* ---------------------------------------------------------------------------------- */

/* Votes of the past count for nothing in the cluster that goes on. */
static enum err recover_begin_log(struct recovery *r, uint64_t index, uint64_t term,
                                  struct why *why)
{
    uint64_t newest = (raft_term(r->found.raft) / TERM_STEP + 2) * TERM_STEP;
    enum err e = wal_reset(r->found.wal, index, term, why);

    if (!e) e = wal_save_hard(r->found.wal, newest, "", why);
    return e ? e : wal_sync(r->found.wal, why);
}

static enum err recover(struct recovery *r, struct why *why)
{
    struct raft_event tick = {.type = RAFT_TICK};
    struct raft_effects fx;
    uint64_t last, term, begin;
    enum err e = recover_open_all(r, why);

    if (e) return e;
    /* Was it cut short after that, so that the log is still the old one?  Or all that
     * came after it is lost. */
    if (r->found.snapshot.cluster_id == r->cluster_id &&
        wal_last(r->found.wal) <= r->found.snapshot.index) {
        e = recover_accept_loss(r, why);
        if (e) return e;
        return recover_begin_log(r, r->found.snapshot.index, r->found.snapshot.term, why);
    }
    raft_step(r->found.raft, &tick, &fx); /* decides whether log and snapshot agree */
    last = fx.reset_log || r->again ? r->found.snapshot.index
                                    : raft_last_index(r->found.raft);
    term = raft_term_of(r->found.raft, last);
    begin = r->again ? last : (last / LOG_INDEX_STEP + 1) * LOG_INDEX_STEP;
    recover_name_origin(r, last, term);
    e = recover_apply_log(r, last, why);
    applier_forget(r->applier); /* the log ends here: no more will come */
    if (!e) e = recover_let_go(r, why);
    /* The new snapshot has the index of the old one: after a crash, these entries would pass
     * for what has happened since.  None of them changes anything. */
    if (!e && r->again) e = wal_reset(r->found.wal, begin, term, why);
    if (!e && r->again) e = wal_sync(r->found.wal, why);
    if (!e) e = belong_announce(r->o->io, r->o->data_dir, begin, why);
    if (!e) e = recover_take_snapshot(r, begin, term, why);
    return e ? e : recover_begin_log(r, begin, term, why);
}

static void recover_remove_scratch(struct recovery *r)
{
    static const char *const ends[] = {"", "-wal", "-shm"};
    char path[4300];

    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        snprintf(path, sizeof path, "%s%s", r->db_path, ends[i]);
        unlink(path);
    }
}

static enum err recover_once(const struct node_options *o, const struct raft_config *c,
                             recover_majority_check *is_running, bool *log_has_all,
                             struct why *why)
{
    struct recovery r = {.o = o, .config = c, .is_running = is_running};
    enum err e;

    snprintf(r.scratch, sizeof r.scratch, "%.4000s/scratch", o->data_dir);
    snprintf(r.db_path, sizeof r.db_path, "%s/recovery.db", r.scratch);
    e = recover(&r, why);
    *log_has_all = r.log_has_all;
    applier_free(r.applier);
    db_close(r.db);
    restart_close(&r.found);
    recover_remove_scratch(&r);
    return e;
}

enum err recover_with_check(const struct node_options *o, const struct raft_config *c,
                            recover_majority_check *is_running, struct why *why)
{
    struct restart_aside aside;
    bool log_has_all;
    enum err e = recover_once(o, c, is_running, &log_has_all, why);

    /* They stay aside whatever follows: new ones may have been made by then. */
    if (log_has_all && restart_put_aside(&aside, o->io, o->data_dir) == ERR_OK) {
        logger_warn(o->logger, "store",
                    "the snapshot is corrupt; the log still holds everything, and is "
                    "applied again. The snapshots are in %s now",
                    aside.now);
        e = recover_once(o, c, is_running, &log_has_all, why);
    }
    if (!e) e = identity_forget(o->io, o->data_dir, DISOWNED, why);
    return e ? e : identity_forget(o->io, o->data_dir, HAS_MORE_THAN, why);
}

enum err recover_with(const struct node_options *o, const struct raft_config *c,
                      struct why *why)
{
    return recover_with_check(o, c, NULL, why);
}
