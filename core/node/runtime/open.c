/* SPDX-License-Identifier: MIT */
/*
 * open: a node from its options to its first turn, and its end.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/fsm/apply/blame.h"
#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/process.h"
#include "core/base/text.h"
#include "core/node/snapshotter/snapshots.h"
#include "core/db/feed/feed.h"
#include "core/node/repair/heal.h"
#include "core/node/repair/salvage.h"
#include "core/node/repair/scrub.h"
#include "core/net/rpc/server.h"
#include "core/node/runtime/elder.h"
#include "core/node/runtime/maintenance.h"
#include "core/node/runtime/parts.h"
#include "core/node/runtime/past.h"
#include "core/node/replica/sharing.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/keyring.h"
#include "core/node/startup/restart.h"
#include "core/node/startup/settings.h"
#include "core/db/feed/tap.h"
#include "core/raft/transport/peers.h"
#include "core/fsm/transaction/transactions.h"

enum {
    PATIENCE = 10,      /* heartbeat timeouts to wait for a voter's opinion */
    DATA_DIR_MAX = 3800 /* bytes: the longest name below it still fits a path */
};

/* All reads together may use four times as much. */
static uint64_t node_usual_read_memory(void)
{
    static const uint64_t LEAST = 16 << 20, USUAL = 256 << 20;
    uint64_t part = process_memory() / 16;

    return part < LEAST ? LEAST : part < USUAL ? part : USUAL;
}

static enum err node_copy_options(struct node *n, const struct node_options *o,
                                  struct why *why)
{
    const char **ext;

    n->o = *o;
    arena_init(&n->names, 0);
    n->o.id = arena_strdup(&n->names, o->id);
    n->o.data_dir = arena_strdup(&n->names, o->data_dir);
    n->o.raft_addr = arena_strdup(&n->names, o->raft_addr);
    n->o.http_addr = arena_strdup(&n->names, o->http_addr);
    n->o.version = arena_strdup(&n->names, o->version);
    n->o.raft_log_level =
        arena_strdup(&n->names, o->raft_log_level ? o->raft_log_level : "WARN");
    if (o->on_disk_path) n->o.on_disk_path = arena_strdup(&n->names, o->on_disk_path);
    ext = arena_calloc(&n->names, o->n_extensions + 1, sizeof *ext);
    for (size_t i = 0; ext && i < o->n_extensions; i++)
        ext[i] = arena_strdup(&n->names, o->extensions[i]);
    n->o.extensions = ext;
    if (n->o.readers == 0) n->o.readers = process_cores();
    if (n->o.max_readers == 0) n->o.max_readers = 256;
    /* Their stacks must leave most of the address space to the database. */
    uint64_t stacks = process_address_space() / 8 / DB_STACK_BYTES;
    if (n->o.max_readers > stacks) n->o.max_readers = stacks > 0 ? (unsigned)stacks : 1;
    if (n->o.readers > n->o.max_readers) n->o.readers = n->o.max_readers;
    if (n->o.read_memory == 0) n->o.read_memory = node_usual_read_memory();
    if (arena_failed(&n->names)) return why_set(why, ERR_NOMEM, "out of memory");
    if (strlen(o->id) > RAFT_ID_MAX)
        return why_set(why, ERR_INVALID, "node ID is longer than %d bytes", RAFT_ID_MAX);
    if (strlen(o->raft_addr) > RAFT_ADDR_MAX)
        return why_set(why, ERR_INVALID, "Raft address is longer than %d bytes",
                       RAFT_ADDR_MAX);
    if (strlen(o->data_dir) > DATA_DIR_MAX)
        return why_set(why, ERR_INVALID, "data directory path is longer than %d bytes",
                       DATA_DIR_MAX);
    snprintf(n->scratch_dir, sizeof n->scratch_dir, "%.4000s/scratch", o->data_dir);
    if (o->on_disk) restart_database_file(o, n->db_path, sizeof n->db_path);
    return ERR_OK;
}

static bool node_was_read_only(const struct node *n)
{
    uint64_t noted;

    return identity_load(n->o.io, n->o.data_dir, READ_ONLY, &noted, NULL) || noted;
}

/* The flag gives or takes a vote only when the node is told to join.  That a member is listed
 * without one says nothing: it may be on its way to it. */
static void node_settle_role(struct node *n, const struct restarted *r,
                             bool was_read_only)
{
    const struct raft_member *me = raft_config_find(raft_config(r->raft), n->o.id);
    bool read_only = n->o.non_voter;
    struct why why;

    if (n->o.keeps_role) {
        read_only = me && !me->voter && (read_only || was_read_only);
        if (read_only && !n->o.non_voter)
            logger_info(
                n->o.logger, "store",
                "this node stays read-only: only with -join does it ask for a vote");
        n->o.non_voter |= read_only;
    }
    if (read_only == was_read_only) return;
    if (read_only ? identity_save(n->o.io, n->o.data_dir, READ_ONLY, 1, &why)
                  : identity_forget(n->o.io, n->o.data_dir, READ_ONLY, &why))
        logger_warn(n->o.logger, "store", "%s", why.text);
}

static enum err node_restart(struct node *n, struct restarted *r, struct why *why)
{
    enum { TERM_LEAP = 1000 };
    const bool was_read_only = node_was_read_only(n);
    struct restart_options ro = {
        .io = n->o.io,
        .logger = n->o.logger,
        .data_dir = n->o.data_dir,
        .segment_bytes = n->o.sizes.segment_bytes ? n->o.sizes.segment_bytes
                                                  : space_segment_bytes(n->o.data_dir),
        .on_disk = n->o.on_disk,
        .non_voter = n->o.non_voter || was_read_only,
        .prepare_in_background = n->o.sizes.segment_bytes == 0,
        .raft = {.id = n->o.id,
                 .seed = rand_entropy(),
                 .heartbeat_ms = n->o.heartbeat_ms,
                 .election_ms = n->o.election_ms,
                 .lease_ms = n->o.lease_ms,
                 .commit_ms = n->o.commit_ms,
                 .max_append_bytes = n->o.sizes.append_bytes,
                 .max_inflight_bytes = n->o.sizes.inflight_bytes,
                 .max_uncommitted_bytes = n->o.sizes.uncommitted_bytes,
                 .cache_bytes = n->o.sizes.cache_bytes,
                 .term_leap = n->o.sizes.term_leap ? n->o.sizes.term_leap : TERM_LEAP}};
    char file[4200];
    enum err e = restart_open(r, &ro, why);

    if (!e && r->fresh && n->o.on_disk) {
        restart_database_file(&n->o, file, sizeof file);
        e = restart_keep_file(file, n->o.logger, "the log that it was made from is gone",
                              why);
    }
    if (!e) e = restart_keep_lost(r, &n->o, why);
    if (e) return e;
    node_settle_role(n, r, was_read_only);
    atomic_store(&n->directory, r->directory);
    if (r->fresh) atomic_store(&n->cluster_id, 0); /* of what was in here before */
    node_recall_recovered(n);
    if (r->snapshot.cluster_id && r->snapshot.cluster_id != n->cluster_id &&
        !node_has_gone_over(n, &r->snapshot.config)) {
        /* It was recovered by hand since (recover.c), which is complete only now. */
        e = node_set_cluster_id(n, r->snapshot.cluster_id, why);
    } else if (n->cluster_id == 0 && !r->fresh && raft_config(r->raft)->n == 1) {
        /* The file is lost, and there is nobody to learn the number from. */
        e = node_set_cluster_id(n, rand_entropy() | 1, why);
    }
    if (e) return e;
    n->wal = r->wal;
    wal_time_syncs(n->wal, n->o.metrics, n->o.clock);
    n->raft = r->raft;
    r->wal = NULL;
    r->raft = NULL;
    n->store = r->store;
    r->store = NULL;
    return ERR_OK;
}

/* Rows are to be deleted, or a log replayed: only the apply thread waits, until the node
 * stops. */
static bool node_make_room(void *node)
{
    struct node *n = node;

    return room_for_database(&n->room,
                             lane_is_here(n->apply_lane) && !lane_stops(n->apply_lane));
}

static enum err node_open_database(struct node *n, const struct snapshot_meta *m,
                                   struct why *why)
{
    struct db_options o = {.path = n->o.on_disk ? n->db_path : NULL,
                           .scratch_dir = n->scratch_dir,
                           .foreign_keys = n->o.foreign_keys,
                           .imitate_legacy = options_imitate_legacy(&n->o),
                           .extensions = n->o.extensions,
                           .n_extensions = n->o.n_extensions,
                           .extensions_id = n->settings.extensions,
                           .read_time_ns = n->o.read_time_ns,
                           .read_memory = n->o.read_memory,
                           .make_room = node_make_room,
                           .room_arg = n,
                           .damaged = node_on_damaged,
                           .damaged_arg = n,
                           .logger = n->o.logger,
                           .stats = n->o.stats,
                           .metrics = n->o.metrics};
    uint64_t begun_ns = clock_mono_ns(n->o.clock);
    struct restarted_database d;
    char took[TEXT_DURATION_MAX];
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *me = raft_config_find(c, n->o.id);
    bool others =
        raft_config_voters(c) > (me && me->voter); /* who can lead, and send it */
    enum restart_spare spare = others                   ? SPARE_OTHERS
                               : wal_first(n->wal) == 1 ? SPARE_LOG
                                                        : SPARE_NONE;
    enum err e = restart_database(&d, &o, n->store, m, n->o.id, spare, why);

    if (!e && o.path) e = restart_mark(&d, n->store, m, why);
    n->db = d.db;
    n->applier = d.applier;
    if (n->applier) applier_skip(n->applier, &n->skips);
    if (n->applier) applier_verdicts(n->applier, &n->verdicts.table);
    if (n->applier) applier_blame(n->applier, n->blame);
    n->no_snapshot = d.lost;
    n->damaged_snapshot = d.damaged;
    n->unchecked = d.unchecked;
    if (e) return e;
    if (d.reused) {
        logger_info(n->o.logger, "store",
                    "detected successful prior snapshot operation, skipping restore");
        metrics_add(n->o.metrics, METRIC_store_num_restores_start_skipped, 1);
    } else if (d.rebuilt) {
        text_duration(took, (int64_t)(clock_mono_ns(n->o.clock) - begun_ns));
        logger_info(n->o.logger, "store", "node restored in %s", took);
        metrics_add(n->o.metrics, METRIC_store_num_restores_start, 1);
    }
    return ERR_OK;
}

static enum err node_open_feed(struct node *n, struct why *why)
{
    const uint64_t most = tap_is_possible() ? space_for_changes(n->o.data_dir) : 0;
    char dir[4096];
    struct feed_options o = {.io = n->o.io,
                             .logger = n->o.logger,
                             .dir = dir,
                             .bytes = MIN(n->o.changes_bytes, most / 8),
                             .owed_bytes = MIN(n->o.owed_bytes, most)};

    snprintf(dir, sizeof dir, "%.4000s/changes", n->o.data_dir);
    enum err e = feed_open(&n->feed, &o, why);
    return e ? e : applier_feed(n->applier, n->feed, why);
}

static enum err node_new_heal(struct node *n, struct why *why)
{
    struct heal_options o = {.id = n->o.id,
                             .data_dir = n->o.data_dir,
                             .on_disk = n->o.on_disk,
                             .raft = n->raft,
                             .member = n->member,
                             .applier = n->applier,
                             .store = n->store,
                             .blame = n->blame,
                             .skips = &n->skips,
                             .logger = n->o.logger,
                             .patience_ms = PATIENCE * n->o.heartbeat_ms,
                             .ports = &node_heal_ports,
                             .host = n};

    return heal_new(&n->heal, &o, why);
}

static enum err node_new_snapshots(struct node *n, uint64_t last_changed, struct why *why)
{
    struct snapshots_options o = {.node = &n->o,
                                  .store = n->store,
                                  .raft = n->raft,
                                  .wal = n->wal,
                                  .db = n->db,
                                  .applier = n->applier,
                                  .feed = n->feed,
                                  .member = n->member,
                                  .room = &n->room,
                                  .heal = n->heal,
                                  .loop = n->loop,
                                  .net = n->net,
                                  .peers = n->peers,
                                  .rand = &n->rand,
                                  .cluster_id = &n->cluster_id,
                                  .rules = &n->rules.known,
                                  .last_changed = last_changed,
                                  .damaged = n->damaged_snapshot};

    return snapshots_new(&n->snapshots, &o, why);
}

static bool node_port_back(void *host, struct mail *m,
                           void (*deliver)(struct mail *m, void *host))
{
    return node_post(host, m, deliver);
}

static uint64_t node_room_snapshot_bytes(void *host)
{
    return snapshots_next_bytes(((struct node *)host)->snapshots);
}

static void node_room_make_room(void *host)
{
    snapshots_make_room(((struct node *)host)->snapshots);
}

static const struct room_ports room_ports = {.back = node_port_back,
                                             .snapshot_bytes = node_room_snapshot_bytes,
                                             .make_room = node_room_make_room};

static void node_begin_room(struct node *n)
{
    n->room.o =
        (struct room_options){.id = n->o.id,
                              .data_dir = n->o.data_dir,
                              .db_path = n->o.on_disk ? n->db_path : n->scratch_dir,
                              .on_disk = n->o.on_disk,
                              .raft = n->raft,
                              .member = n->member,
                              .db = n->db,
                              .feed = n->feed,
                              .wal = n->wal,
                              .clock = n->o.clock,
                              .logger = n->o.logger,
                              .ports = &room_ports,
                              .host = n};
}

static void node_begin_watch(struct node *n)
{
    n->watch = (struct watch){.raft = n->raft,
                              .db = n->db,
                              .applier = n->applier,
                              .lane = n->apply_lane,
                              .applying_ns = &n->applying_ns,
                              .write_time_ns = n->o.write_time_ns,
                              .logger = n->o.logger,
                              .on_endless = n->o.on_endless,
                              .on_endless_arg = n->o.on_fatal_arg,
                              .blame = n->blame};
}

static enum err node_new_salvage(struct node *n, struct why *why)
{
    struct salvage_options o = {.data_dir = n->o.data_dir,
                                .raft = n->raft,
                                .wal = n->wal,
                                .net = n->net,
                                .peers = n->peers,
                                .io = n->o.io,
                                .logger = n->o.logger,
                                .patience_ms =
                                    n->o.heartbeat_ms + 2ull * n->o.election_ms,
                                .loop = n->loop,
                                .readers = &n->readers,
                                .start_anew = n->o.on_endless,
                                .arg = n->o.on_fatal_arg,
                                .open = &n->open};

    return salvage_new(&n->salvage, &o, why);
}

/* Without room for so small a file the node does without it. */
static void node_open_blame(struct node *n)
{
    uint64_t index, term;
    char witness[4200];
    struct why why;

    if (blame_open(&n->blame, n->o.io, n->o.data_dir, n->o.version,
                   raft_last_index(n->raft), &why))
        logger_warn(n->o.logger, "store",
                    "an entry that ends this process will not be noticed: %s", why.text);
    else if (blame_suspect(n->blame))
        logger_warn(n->o.logger, "store",
                    "this process ended while it applied entry %" PRIu64
                    ", which %s; what leads there is applied one by one",
                    blame_suspect(n->blame),
                    blame_culprit(n->blame) ? "is not tried again"
                                            : "is tried once more");
    if (restart_witness_file(&n->o, witness, sizeof witness) &&
        blame_add_witness(n->blame, witness, &why))
        logger_warn(n->o.logger, "store", "cannot note how far the database file is: %s",
                    why.text);
    if (n->blame)
        blame_last(n->blame, &index, &term);
    else
        blame_look(n->o.io, n->o.data_dir, &index, &term);
    raft_restore_committed(n->raft, index, term);
}

/* *unreadable: it could not, because of the newest snapshot, which the log does without. */
static enum err node_open_once(struct node **out, const struct node_options *o,
                               bool *unreadable, struct why *why)
{
    struct node *n = calloc(1, sizeof *n);
    struct member_options mo = {.ports = &node_member_ports};
    struct restarted found = {0};
    uint64_t cluster_id = 0;
    enum err e;

    if (n == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    pthread_mutex_init(&n->lock, NULL);
    turns_init(&n->backups);
    turns_init(&n->loads);
    clock_cond_init(&n->lock_changed);
    e = node_copy_options(n, o, why);
    if (e) goto fail;
    rand_init(&n->rand, rand_entropy());
    n->secret = rand_entropy();
    space_init(&n->room.space, n->o.data_dir, n->o.on_disk ? n->db_path : NULL);
    n->timer_ms = UINT64_MAX;
    n->own_jobs_end = &n->own_jobs;
    n->start_wall_ns = clock_wall_ns(o->clock);
    e = o->io->ops->mkdir(o->io, n->scratch_dir, why);
    if (!e) e = identity_load(o->io, o->data_dir, CLUSTER_ID, &cluster_id, why);
    if (e == ERR_CORRUPT) { /* other members tell it again, or a snapshot does */
        logger_warn(o->logger, "store", "%s/" CLUSTER_ID " is damaged", o->data_dir);
        cluster_id = 0;
        e = ERR_OK;
    }
    n->cluster_id = cluster_id;
    if (!e) e = skips_load(&n->skips, o->io, o->data_dir, why);
    if (!e) e = settings_read(&n->settings, &n->o, why);
    if (!e) e = node_restart(n, &found, why);
    elder_recall_rules(n);
    if (!e) node_recall_place(n);
    if (!e) e = node_recall_disowned(n, found.fresh, why);
    if (!e) node_recall_founded(n);
    if (!e && !found.fresh) node_recall_has_more(n);
    if (!e)
        e = settings_keep(&n->settings, &n->o, n->wal, found.snapshot.index,
                          &n->withheld_to, why);
    if (!e) e = settings_know_log(&n->o, n->wal, found.snapshot.index, why);
    if (e) goto fail;
    raft_restore_withheld(n->raft, n->withheld_to);
    atomic_store(&n->lost_entries, raft_owes(n->raft));
    node_open_blame(n);
    compare_init(n);
    verdicts_init(n);
    e = node_open_database(n, &found.snapshot, why);
    if (!e) e = node_open_feed(n, why);
    if (!e && found.snapshot.index == 0)
        atomic_store(&n->unfilled_to, raft_commit(n->raft) ? raft_commit(n->raft)
                                                           : raft_last_index(n->raft));
    mo.host = n;
    mo.verdicts = &n->verdicts.table;
    mo.apply_timeout_ms = o->apply_timeout_ms ? o->apply_timeout_ms : 10000;
    mo.limit_steps = request_max_steps(o->write_time_ns);
    mo.foreign_keys = o->foreign_keys;
    mo.metrics = o->metrics;
    if (!e) e = transact_open(n, why);
    if (!e) e = member_new(&n->member, n->raft, &mo, why);
    node_begin_room(n);
    if (!e) e = node_new_heal(n, why);
    if (!e) e = node_new_lanes(n, why);
    node_begin_watch(n);
    if (!e) e = maintenance_new(&n->maintenance, n, why);
    if (!e) e = node_new_loop(n, why);
    if (e) goto fail;
    if (n->o.raft_bind) {
        e = node_open_net(n, why);
        if (!e) e = node_new_salvage(n, why);
        if (e) goto fail;
    }
    e = node_new_snapshots(n, found.snapshot.changed_index, why);
    if (e) goto fail;
    node_publish_view(n);
    restart_close(&found);
    *out = n;
    return ERR_OK;
fail:
    *unreadable = e == ERR_CORRUPT && n->damaged_snapshot && wal_first(n->wal) == 1;
    restart_close(&found);
    node_free(n);
    return e;
}

enum err node_open(struct node **out, const struct node_options *o, struct why *why)
{
    struct restart_aside aside;
    struct why cause = {0};
    bool unreadable = false;
    enum err e = node_open_once(out, o, &unreadable, &cause);

    if (unreadable && restart_put_aside(&aside, o->io, o->data_dir) == ERR_OK) {
        e = node_open_once(out, o, &unreadable, NULL);
        if (e)
            restart_put_back(&aside);
        else
            logger_warn(o->logger, "store",
                        "%s; the log still holds everything, and is applied again. The "
                        "snapshots are in %s now",
                        cause.text, aside.now);
    }
    if (e && why) *why = cause;
    return e ? cause.code : ERR_OK;
}

bool node_has_peers(const struct node *n)
{
    return raft_config(n->raft)->n > 0; /* before node_start(): nobody else looks */
}

static void node_scrub_replace(void *host, bool snapshot)
{
    snapshots_replace(((struct node *)host)->snapshots, snapshot);
}

static bool node_scrub_lacks_entries(void *host)
{
    return node_lacks_entries(host);
}

static const struct scrub_ports scrub_ports = {.back = node_port_back,
                                               .lacks_entries = node_scrub_lacks_entries,
                                               .replace = node_scrub_replace};

static enum err node_start_scrub(struct node *n, struct why *why)
{
    struct scrub_options o = {.period_ns = n->o.check_disk_ns,
                              .data_dir = n->o.data_dir,
                              .store = n->store,
                              .db = n->o.on_disk ? n->db : NULL,
                              .faults = &n->damaged.times,
                              .io = n->o.io,
                              .clock = n->o.clock,
                              .logger = n->o.logger,
                              .ports = &scrub_ports,
                              .host = n};

    return scrub_start(&n->scrub, &o, why);
}

enum err node_start(struct node *n, struct why *why)
{
    const struct readers_options ro = {.threads = n->o.readers, .max = n->o.max_readers};
    enum err e;

    e = readers_start(&n->readers, n->db, &ro, n->o.logger, why);
    if (e) return e;
    snapshots_start(n->snapshots, n->readers);
    n->started = true;
    e = lane_start(n->wal_lane, why);
    if (!e) e = lane_start(n->apply_lane, why);
    if (e) return e;
    if (n->no_snapshot.code) member_hold(n->member); /* there is nothing to add to */
    member_tick(n->member,
                node_now_ms(n)); /* the first deadline; a sole voter campaigns */
    heal_begin_trial(n->heal);
    if (n->no_snapshot.code) heal_begin_without(n->heal, &n->no_snapshot, node_now_ms(n));
    node_after_turn(n);
    atomic_store(&n->open, true);
    e = node_start_scrub(n, why);
    if (e) return e;
    return loop_start(n->loop, why);
}

static void node_deliver_stop(struct mail *m, void *node)
{
    struct node *n = node;

    (void)m;
    lease_close(n->tx.lease);
    transactions_close(n->tx.all);
    member_stop(n->member, ERR_CLOSED, "store not open");
    calls_handed_over(n, ERR_CLOSED, "store not open");
    room_handed_over(&n->room, true);
    calls_changes_fail(n);
    calls_readies(n, true);
}

/* The order matters.  The node thread feeds the others, so it ends first.  A reader may
 * still wait for what it posted to it (a load's chunk), and what is in the box may still
 * want a reader: so the box is closed and emptied between the two. */
bool node_stop(struct node *n)
{
    struct mail stop = {.deliver = node_deliver_stop};
    bool ran;

    if (!n->started) return !n->reads_on;
    n->started = false;
    atomic_store(&n->open, false);
    scrub_stop(n->scrub);
    snapshots_hurry(n->snapshots);
    ran = loop_end(n->loop, &stop);
    node_stop_wal(n); /* what it has been given is still written and synced */
    db_give_up(n->db);
    verdict_table_suspend(&n->verdicts.table);
    lane_stop(n->apply_lane);
    mailbox_close(n->questions);
    node_deliver_all(n, mailbox_take(n->questions));
    /* Frees what came back; calls that came too late are refused. */
    node_deliver_all(n, loop_close(n->loop));
    member_flush(n->member, node_now_ms(n));
    node_run_own_jobs(n);
    n->reads_on = !readers_stop(n->readers);
    if (n->reads_on) db_end_reads(n->db); /* they would be in the snapshot's way */
    snapshots_stop(n->snapshots);
    if (!room_awaited(&n->room)) snapshots_look_for_files(n->snapshots);
    if (ran && !atomic_load(&n->failed)) snapshots_take_last(n->snapshots);
    return !n->reads_on;
}

void node_free(struct node *n)
{
    if (n == NULL || !node_stop(n)) return; /* rather lose the memory */
    scrub_free(n->scrub);
    readers_free(n->readers);
    turns_fini(&n->backups);
    turns_fini(&n->loads);
    peers_stop(n->peers);
    net_server_free(n->server); /* tells snapshots that what it receives is gone */
    snapshots_free(n->snapshots);
    snapshot_store_close(n->store);
    heal_free(n->heal);
    salvage_free(n->salvage);
    maintenance_free(n->maintenance);
    node_close_recovered(n);
    peers_free(n->peers);
    sharing_free(n->sharing);
    net_free(n->net);
    keyring_free(n->keyring);
    member_free(n->member);
    raft_free(n->raft);
    applier_free(n->applier);
    if (n->verdicts.table.arg) verdict_table_fini(&n->verdicts.table);
    transactions_free(n->tx.all);
    lease_free(n->tx.lease);
    db_close(n->db);
    feed_close(n->feed);
    blame_close(n->blame);
    wal_close(n->wal);
    loop_free(n->loop);
    mailbox_free(n->questions);
    past_free(n);
    lane_free(n->wal_lane);
    lane_free(n->apply_lane);
    free(n->view.members);
    arena_fini(&n->names);
    pthread_cond_destroy(&n->lock_changed);
    pthread_mutex_destroy(&n->lock);
    free(n);
}
