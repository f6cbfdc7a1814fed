/* SPDX-License-Identifier: MIT */
/*
 * Most members are lost for good, and an operator has the others go on without them
 * (raft/peers.json).
 *
 * One of them has everything that was acknowledged, another may have missed the end of it.
 * So nothing may be lost, and all come to have the same; also where power goes in the middle
 * of a recovery, which is then made again.
 *
 * The others may also come back one day, as what they were.  Then there are two clusters at
 * the same addresses, and they have nothing to do with one another [A7].  One of the others
 * may join the cluster that goes on, on an empty disk, while the former one still calls it.
 */
#include <string.h>

#include "core/base/clock.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/options.h"
#include "core/node/startup/recover.h"
#include "core/node/startup/restart.h"
#include "tests/sim/sim.h"

enum { OPS_MAX = 150, WRITES = 3, JOIN_MS = 20000 };

static bool chance(struct sim *w, uint64_t one_in)
{
    return rand_below(&w->recoveries, one_in) == 0;
}

/* --- one node ------------------------------------------------------------------ */

static uint64_t some_time(const struct clock *c)
{
    (void)c;
    return 1700000000000000000;
}

static const struct clock still = {.mono_ns = some_time, .wall_ns = some_time};

static enum err recover(struct host *h, const struct raft_config *c, struct why *why)
{
    struct node_options o = {.id = h->id,
                             .data_dir = h->dir,
                             .raft_addr = h->addr,
                             .foreign_keys = settings_fk(h),
                             .heartbeat_ms = HEARTBEAT_MS,
                             .election_ms = HEARTBEAT_MS,
                             .lease_ms = LEASE_MS,
                             .commit_ms = 10,
                             .clock = &still,
                             .io = faulty_io(h->disk)};

    return recover_with(&o, c, why);
}

/* Who goes on alone has drawn it. */
static uint64_t drawn_cluster(struct host *h)
{
    struct restart_options o = {.io = faulty_io(h->disk),
                                .data_dir = h->dir,
                                .raft = {.id = h->id,
                                         .heartbeat_ms = HEARTBEAT_MS,
                                         .election_ms = HEARTBEAT_MS,
                                         .lease_ms = LEASE_MS,
                                         .commit_ms = 10}};
    struct restarted found = {0};
    struct why why = {0};
    uint64_t id;

    if (restart_open(&found, &o, &why)) sim_violated(h->w, "%s: %s", h->id, why.text);
    id = found.snapshot.cluster_id;
    restart_close(&found);
    return id;
}

static void recover_one(struct host *h, const struct raft_config *c)
{
    struct sim *w = h->w;
    struct why why = {0};
    enum err e;

    if (!w->story && chance(w, 2))
        faulty_die_at(h->disk, 1 + rand_below(&w->recoveries, OPS_MAX));
    while ((e = recover(h, c, &why)) != ERR_OK && faulty_dead(h->disk)) {
        sim_say(w, 0, h, "loses power while it is recovered");
        faulty_crash(h->disk, &w->recoveries, chance(w, 2) ? 512 : 4096);
        w->stats.crashes++;
    }
    if (faulty_dead(h->disk)) /* at its last step, which had nothing to do */
        faulty_crash(h->disk, &w->recoveries, 512);
    faulty_spare(h->disk);
    if (e) sim_violated(w, "%s cannot be recovered: %s", h->id, why.text);
    sim_say(w, 0, h, "is recovered by hand");
    if (c->n == 1 && !e) w->cluster = drawn_cluster(h);
    h->cluster = w->cluster;
}

/* --- a cluster ----------------------------------------------------------------- */

void recovery_by_hand(struct sim *w, const struct raft_config *left)
{
    check_begin_anew(w);
    raft_config_fini(&w->founders);
    w->cluster = identity_recovered_cluster(w->cluster, left);
    for (size_t i = 0; i < left->n && !w->violation[0]; i++)
        recover_one(host_find(w, left->members[i].id), left);
}

/* Who has just joined may have nothing yet to go on with. */
static bool has_log(const struct host *h)
{
    return h->up && raft_last_index(h->raft) > 0;
}

/* Somebody misses the end of what is acknowledged. */
static struct host *end_early(struct sim *w, struct host *leader)
{
    const struct raft_config *c = raft_config(leader->raft);
    struct host *late = host_find(w, c->members[rand_below(&w->recoveries, c->n)].id);

    if (late == leader || raft_config_voters(c) < 3 || !has_log(late)) return NULL;
    host_end(late, chance(w, 2) ? HOST_POWER : HOST_STOP);
    for (int i = 0; i < WRITES; i++) {
        if (w->clients[i] == NULL)
            (void)client_begin(w, i, leader, OP_APPEND, i, RQLITE__LEVEL__WEAK);
        sim_run_until(w, w->now + rand_below(&w->recoveries, 50 * MS));
    }
    return late;
}

static void end_all(struct sim *w, const struct raft_config *left)
{
    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];

        if (h->up) host_end(h, chance(w, 2) ? HOST_POWER : HOST_KILL);
        if (!raft_config_find(left, h->id)) h->member_of_story = false;
    }
}

static void wake_the_others(struct sim *w)
{
    for (int i = 0; i < HOSTS; i++)
        if (w->hosts[i].cluster == FIRST_CLUSTER && chance(w, 2))
            (void)host_start(&w->hosts[i]);
}

void recovery_chaos(struct sim *w)
{
    struct host *leader = sim_leader(w), *late;
    struct raft_config left;

    late = end_early(w, leader);
    if (w->violation[0]) return;
    raft_config_init(&left);
    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];
        bool member = raft_config_find(raft_config(leader->raft), h->id) != NULL;

        if (h == leader || h == late || (member && chance(w, 3) && has_log(h)))
            CHECK(raft_config_put(&left, h->id, h->addr, true) == ERR_OK);
    }
    w->stats.recovered++;
    end_all(w, &left);
    recovery_by_hand(w, &left);
    raft_config_fini(&left);
    if (!w->violation[0]) wake_the_others(w);
}

void recovery_join(struct sim *w)
{
    struct host *h = &w->hosts[rand_below(&w->recoveries, HOSTS)];
    uint64_t end = w->now + JOIN_MS * MS;

    if (raft_config_find(raft_config(sim_leader(w)->raft), h->id)) return;
    losses_lose(h);
    h->member_of_story = true;
    h->asked_former = false;
    if (!host_start(h)) return;
    joins_ask(h, 1);
    while (!w->violation[0] && !raft_config_find(raft_config(h->raft), h->id)) {
        if (w->now > end) sim_violated(w, "%s cannot join", h->id);
        sim_run_until(w, w->now + 20 * MS);
    }
}
