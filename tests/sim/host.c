/* SPDX-License-Identifier: MIT */
/*
 * One host: a real node (core/node/runtime) on a simulated machine, with power, clocks and a disk.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "core/db/engine/internal.h"
#include "core/cluster/router/router.h"
#include "tests/sim/sim.h"

enum { LIMIT_MS = 1, SNAPSHOT_INTERVAL_MS = 4000 };

static struct host *opening;
static struct sim *world; /* there is one at a time */

struct sim *host_world(void)
{
    return world;
}

struct host *host_opening(void)
{
    return opening;
}

/* --- what it says -------------------------------------------------------------- */

static void on_fatal(void *arg, const struct why *why)
{
    struct host *h = arg;

    h->failed = true;
    if (!h->up || faulty_dead(h->disk)) return;
    sim_say(h->w, 0, h, "stops serving: %s", why->text);
    if (why->code == ERR_NO_SPACE)
        sim_violated(h->w, "%s ends for want of room: %s", h->id, why->text);
}

uint64_t host_newest_snapshot(const struct host *h)
{
    struct snapshot_meta m;
    uint64_t index;

    if (snapshot_newest(h->node->store, &m) != ERR_OK) return 0;
    index = m.index;
    snapshot_meta_fini(&m);
    return index;
}

/* After each turn of the node. */
void host_look(struct host *h)
{
    const struct node *n = h->node;
    bool sound;

    if (!h->up || n == NULL) return;
    h->cluster = state_identity(n->state)->cluster_id;
    h->directory = state_identity(n->state)->directory;
    h->is_leader = state_is_leader(n->state);
    sound = heal_is_sound(h->heal);
    if (sound != h->seen.sound) {
        const char *why = sound ? "is sound again" : heal_why(h->heal);
        const char *path = strstr(why, ": /"); /* it differs between runs */

        sim_say(h->w, 0, h, "%.*s", path ? (int)(path - why) : -1, why);
    }
    h->seen.sound = sound;
    check_turn(h);
}

void host_turn_end(struct host *h)
{
    lanes_turn_end(h->node->loop);
}

/* --- life and death ------------------------------------------------------------ */

void host_init(struct sim *w, int number)
{
    struct host *h = &w->hosts[number - 1];

    memset(h, 0, sizeof *h);
    h->w = w;
    h->number = number;
    host_clock_init(h);
    snprintf(h->id, sizeof h->id, "%d", number);
    snprintf(h->addr, sizeof h->addr, "host%d:4002", number);
    snprintf(h->dir, sizeof h->dir, "%.70s/%d", w->root, number);
    snprintf(h->scratch, sizeof h->scratch, "%.70s/%d/scratch", w->root, number);
    h->disk = faulty_new();
    faulty_import(h->disk);
    h->life = 1;
    world = w;
}

void host_free(struct host *h)
{
    free(h->writes);
    faulty_free(h->disk);
    if (h->copy) faulty_free(h->copy);
}

struct host *host_find(struct sim *w, const char *id)
{
    for (int i = 0; i < HOSTS; i++)
        if (strcmp(w->hosts[i].id, id) == 0) return &w->hosts[i];
    return NULL;
}

struct host *host_stopping(const struct raft *r)
{
    return world->stopping && world->stopping->raft == r ? world->stopping : NULL;
}

struct host *host_running(const struct raft *r, const struct wal *l,
                          const struct applier *a)
{
    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &world->hosts[i];

        if (h->up && (h->raft == r || h->node->wal == l || h->applier == a)) return h;
    }
    return NULL;
}

bool host_is_outside(const struct host *h)
{
    return h->w->cluster != FIRST_CLUSTER && h->cluster != h->w->cluster;
}

static void make_scratch(struct host *h)
{
    char path[110];

    snprintf(path, sizeof path, "%s", h->scratch);
    for (char *p = path + 1; (p = strchr(p, '/')) != NULL; p++) {
        *p = '\0';
        (void)mkdir(path, 0700);
        *p = '/';
    }
    (void)mkdir(path, 0700);
}

/* As core/server/options.c sets them. */
static void use_defaults(struct node_options *o)
{
    o->heartbeat_ms = o->election_ms = 1000;
    o->step_down_ms = o->heartbeat_ms;
    o->lease_ms = 500;
    o->commit_ms = 50;
    o->apply_timeout_ms = 10000;
    o->snapshot_entries = 8192;
    o->snapshot_interval_ns = UINT64_C(10000000000);
}

static enum err open_node(struct host *h, struct why *why)
{
    struct sim *w = h->w;
    const struct character c = settings_of(w);
    struct node_options o = {
        .id = h->id,
        .data_dir = h->dir,
        .raft_addr = h->addr,
        .raft_bind = h->addr,
        .http_addr = "",
        .version = "sim",
        .non_voter = h->non_voter,
        .foreign_keys = settings_fk(h),
        .zone = settings_zone(w, (unsigned)h->number),
        .zone_is_named = settings_zones(w) == SIM_ZONES_NAMED,
        .write_time_ns = w->c.wrong ? (int64_t)LIMIT_MS * MS * 1000 * h->number : -1,
        .heartbeat_ms = HEARTBEAT_MS,
        .election_ms = HEARTBEAT_MS,
        .lease_ms = LEASE_MS,
        /* 0 is as with an explicit -raft-leader-lease-timeout. */
        .step_down_ms = w->story || w->seed % 3 == 0 ? 0 : HEARTBEAT_MS,
        .priority = h->priority,
        .commit_ms = 10,
        .read_lease_ms = read_leases_period_ms(h),
        .apply_timeout_ms = 1000,
        .snapshot_entries = c.trailing + 1,
        .keeps_log_for_members = !w->story && w->seed % 7 == 4,
        .snapshot_interval_ns =
            (uint64_t)SNAPSHOT_INTERVAL_MS * MS * 1000 * (w->story ? 1000 : 1),
        .compress_snapshots = !w->story && sim_chance(w, 300),
        .sizes = {.segment_bytes = c.segment_bytes,
                  .append_bytes = c.append_bytes,
                  .inflight_bytes = c.inflight_bytes,
                  .uncommitted_bytes = c.uncommitted_bytes,
                  .cache_bytes = c.cache_bytes,
                  .term_leap = sim_term_leap(w),
                  .piece_pages = c.piece_pages,
                  .pinned_delta_pages = !w->story && w->seed % 13 >= 11 ? 1 : 0},
        .clock = &h->clock,
        .io = faulty_io(h->disk),
        .metrics = h->metrics,
        .logger = w->trace >= 3 ? h->logger : NULL,
        .on_fatal = on_fatal,
        .on_fatal_arg = h};
    uint64_t index, hash;

    if (c.defaults) use_defaults(&o);
    enum err e = switches_choose_program(h, &o, why);

    if (!e) e = node_open(&h->node, &o, why);
    if (!e) e = standing_move(node_standing(h->node), why);
    if (e) return e;
    if (o.keeps_log_for_members && w->seed % 2 == 0) /* as for an incremental backup */
        snapshots_keep_log(h->node->snapshots);
    h->raft = h->node->raft;
    h->db = h->node->db;
    h->applier = h->node->applier;
    h->member = h->node->member;
    h->heal = h->node->heal;
    h->commit = h->applied = raft_snapshot_index(h->raft);
    h->term = raft_term(h->raft);
    h->durable = (struct durable){
        .last = raft_last_index(h->raft), .term = h->term, .held = h->commit, .vote = -1};
    h->n_writes = 0;
    h->directory = state_identity(h->node->state)->directory;
    sim_say(w, 0, h,
            "starts with entries %" PRIu64 " to %" PRIu64 ", snapshot at %" PRIu64,
            wal_first(h->node->wal), wal_last(h->node->wal), h->commit);
    if (h->commit) {
        applier_progress(h->applier, &index, &hash);
        check_applied(h, index, hash);
        check_content(h, index);
    }
    e = joins_open(h, why);
    if (e) return e;
    h->up = true;
    e = node_start(h->node, why);
    if (!e) router_start(h->router);
    return e;
}

static void close_node(struct host *h)
{
    if (h->node) state_set(h->node->state, NODE_FAILED, NULL); /* it does nothing more */
    db_reader_close(h->reader);
    h->reader = NULL;
    if (h->node) (void)node_stop(h->node);
    joins_close(h);
    node_free(h->node);
    h->node = NULL;
    requests_check_end(h);
}

static bool is_expected(const struct host *h, enum err e)
{
    return faulty_dead(h->disk) || (!h->w->calm && e == ERR_IO) ||
           (faulty_full(h->disk) && e == ERR_NO_SPACE) ||
           (h->otherwise && e == ERR_INVALID);
}

void host_snapshot(struct host *h, uint64_t trailing)
{
    struct why why = {0};

    if (snapshots_take(h->node->snapshots, trailing, false, &why) != ERR_OK)
        sim_say(h->w, h->w->story ? 0 : 1, h, "takes no snapshot: %s", why.text);
    host_turn_end(h);
}

bool host_start(struct host *h)
{
    struct sim *w = h->w;
    struct why why = {0};
    enum err e;
    bool dead;

    CHECK(!h->up);
    h->to_hurt = h->failed = h->is_leader = h->joined = h->again = false;
    h->started_at = w->now;
    h->clock_offset_us = (int64_t)sim_below(w, 100000 * MS) + MS;
    h->clock_ppm =
        (int64_t)sim_below(w, 2 * (uint64_t)w->c.skew_ppm + 1) - (int64_t)w->c.skew_ppm;
    h->n_grants = 0;
    h->role = RAFT_FOLLOWER;
    h->leader[0] = '\0';
    h->paused_until = h->stops_by = 0;
    memset(&h->seen, 0, sizeof h->seen);
    h->seen.sound = true;
    w->stats.restarts++;
    make_scratch(h);
    CHECK(metrics_new(&h->metrics) == ERR_OK);
    if (w->trace >= 3) CHECK(logger_new(&h->logger, 1, LOGGER_DEBUG) == ERR_OK);
    opening = h;
    e = open_node(h, &why);
    opening = NULL;
    if (e == ERR_OK) {
        h->noted = false;
        host_look(h);
        if (!w->story) sim_found(h, 100 * MS);
        if (!w->story) joins_begin(h);
        return true;
    }
    if (!is_expected(h, e)) sim_violated(w, "%s cannot start: %s", h->id, why.text);
    sim_say(w, 0, h, "cannot start: %s", why.text);
    dead = faulty_dead(h->disk);
    h->noted = !dead;
    host_end(h, dead ? HOST_POWER : HOST_KILL);
    return false;
}

static void stop(struct host *h)
{
    uint64_t newest = host_newest_snapshot(h);

    router_stop(h->router);
    (void)node_stop(h->node);
    if (host_newest_snapshot(h) == newest) return;
    h->w->stats.taken++;
    sim_say(h->w, 0, h, "has taken a last snapshot");
    /* Stopping may have interrupted a batch; the snapshot was then captured before it. */
    if (applier_is_trusted(h->applier)) check_content(h, applier_index(h->applier));
}

void host_end(struct host *h, enum host_end how)
{
    struct sim *w = h->w;
    bool was_up = h->up;

    transactions_release(h);
    if (was_up) net_host_ends(h, how == HOST_POWER);
    if (how != HOST_STOP && !faulty_dead(h->disk))
        faulty_die(h->disk); /* closing is for the memory's sake only */
    h->up = h->disk_held = h->readers_held = false;
    h->noted = how != HOST_POWER;
    if (how == HOST_STOP && !w->violation[0]) stop(w->stopping = h);
    w->stopping = NULL;
    close_node(h);
    sim_drop_events(w, h);
    metrics_free(h->metrics);
    logger_free(h->logger);
    h->metrics = NULL;
    h->logger = NULL;
    h->life++;
    if (how == HOST_POWER)
        faulty_crash(h->disk, &w->rand, sim_chance(w, 500) ? 512 : 4096);
    else
        faulty_restart(h->disk);
    if (!was_up) return;
    if (how == HOST_POWER)
        w->stats.crashes++;
    else
        w->stats.kills++;
    if (!faulty_dead(h->disk))
        sim_say(w, 0, h, "%s",
                how == HOST_POWER  ? "is without power"
                : how == HOST_KILL ? "is killed"
                                   : "is stopped");
}
