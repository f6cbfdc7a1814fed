/* SPDX-License-Identifier: MIT */
/* A random run: a character, bad luck for some seconds, then calm, and progress is due.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/node/startup/keyring.h"
#include "tests/sim/sim.h"

enum {
    CALM_MS = 60000,     /* a database that was hurt often pauses before it heals */
    OPERATOR_MS = 20000, /* of calm, after which the operator steps in */
    STABLE_MS = 1500,
    MEMBERS_MOST = 7,
    CLOCK_S = 60
};

/* --- the character of a run ---------------------------------------------------- */

static uint32_t one_of(struct sim *w, const uint32_t *of, size_t n)
{
    return of[rand_below(&w->rand, n)];
}
#define ONE_OF(w, ...)                                                                   \
    one_of(w, (const uint32_t[]){__VA_ARGS__},                                           \
           sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t))

static void draw_character(struct sim *w)
{
    struct character *c = &w->c;

    c->voters = ONE_OF(w, 1, 2, 3, 3, 3, 3, 4, 5, 5, 7);
    c->non_voters = ONE_OF(w, 0, 0, 1);
    if (c->voters == 7) c->non_voters = 0;
    c->loss = ONE_OF(w, 0, 0, 5, 50, 200);
    c->duplicate = ONE_OF(w, 0, 0, 20, 200);
    c->meddle = ONE_OF(w, 0, 100, 500);
    c->quick = ONE_OF(w, 0, 200, 900);
    c->delay_us = ONE_OF(w, 300, 1000, 3000, 10000, 40000);
    c->sync_us = ONE_OF(w, 100, 1000, 5000, 20000, 60000);
    c->apply_us = ONE_OF(w, 50, 500, 5000, 40000);
    c->propose = ONE_OF(w, 20, 60, 200);
    c->read = ONE_OF(w, 5, 20, 60);
    c->change = ONE_OF(w, 0, 0, 2, 15, 40);
    c->transfer = ONE_OF(w, 0, 1, 4);
    c->snapshot = ONE_OF(w, 0, 3, 10);
    c->partition = ONE_OF(w, 0, 1, 3, 8);
    c->crash = ONE_OF(w, 0, 1, 3, 8);
    c->pause = ONE_OF(w, 0, 0, 1, 4);
    c->disk = ONE_OF(w, 0, 0, 1, 3);
    c->stream_cut = ONE_OF(w, 0, 20, 200);
    c->skew_ppm = ONE_OF(w, 0, 100, 50000, 500000);
    c->trailing = ONE_OF(w, 0, 3, 20);
    c->segment_bytes = ONE_OF(w, 4 << 10, 16 << 10, 128 << 10);
    c->piece_pages = ONE_OF(w, 1, 2, 64);
    c->append_bytes = ONE_OF(w, 1, 500, 0);
    c->inflight_bytes = ONE_OF(w, 1, 2000, 0);
    c->cache_bytes = ONE_OF(w, 1, 2000, 20000, 0);
    c->uncommitted_bytes = ONE_OF(w, 1000, 20000, 0);
    c->chaos_ms = ONE_OF(w, 3000, 6000, 12000);
    if (sim_chance(w, 100)) { /* configurations that succeed one another quickly */
        c->voters = ONE_OF(w, 2, 4, 4, 4);
        c->meddle = 900;
        c->change = 15;
        c->partition = ONE_OF(w, 3, 8);
        c->crash = ONE_OF(w, 0, 1);
        c->delay_us = ONE_OF(w, 300, 3000);
        c->sync_us = 1000;
        c->loss = 0;
    } else if (sim_chance(w, 150)) { /* one that differs, and a majority that does not */
        c->voters = ONE_OF(w, 3, 3, 5);
        c->hurt = ONE_OF(w, 2, 20);
        c->change = 0;
        c->snapshot = ONE_OF(w, 0, 3, 10);
        w->victim = &w->hosts[sim_below(w, c->voters)];
    } else if (sim_chance(w, 100)) { /* leaders that do not know they are none */
        c->voters = ONE_OF(w, 3, 5);
        c->partition = 8;
        c->read = 200;
        c->skew_ppm = 500000;
        c->crash = 0;
        c->delay_us = 300;
    }
    c->wrong = !w->plain && rand_below(&w->settings, 4) == 0 ? 50 : 0;
    c->repeat = !w->plain && rand_below(&w->repeats, 3) == 0 ? 300 : 0;
    c->losses = rand_below(&w->fates, 3) == 0;
    if (c->losses && !c->hurt) /* who is left alone has nobody to tell that it differs */
        c->change = (uint32_t[]){0, 5, 15, 40}[rand_below(&w->fates, 4)];
}

/* --- bad luck ------------------------------------------------------------------ */

static struct host *some_up(struct sim *w)
{
    int start = (int)sim_below(w, HOSTS);

    for (int k = 0; k < HOSTS; k++)
        if (w->hosts[(start + k) % HOSTS].up) return &w->hosts[(start + k) % HOSTS];
    return NULL;
}

/* A node alone or with one other: where old terms live on to meet new ones. */
static void isolate(struct sim *w, int node, int companion)
{
    memset(w->cut, 0, sizeof w->cut);
    for (int k = 0; k < HOSTS; k++)
        if (k != companion && k != node) w->cut[node][k] = w->cut[k][node] = true;
}

static void read_at(struct sim *w, struct host *h, Rqlite__Level level)
{
    int client = (int)sim_below(w, CLIENTS);

    if (w->set_up && !w->calm && w->clients[client] == NULL)
        (void)client_begin(w, client, h, OP_READ, (int)sim_below(w, KEYS), level);
}

/* Does it still answer, when others may lead? */
static void ask_former(struct sim *w, struct event *e)
{
    read_at(w, e->host, RQLITE__LEVEL__LINEARIZABLE);
}

static void partition(struct sim *w)
{
    uint32_t how = (uint32_t)sim_below(w, 6);
    struct host *leader = sim_leader(w);

    memset(w->cut, 0, sizeof w->cut);
    sim_say(w, 1, NULL, "the network changes");
    if (how == 0) return;
    if (how == 1) { /* one link, one way */
        w->cut[sim_below(w, HOSTS)][sim_below(w, HOSTS)] = true;
        return;
    }
    for (int i = 0; i < HOSTS && how == 2; i++) {
        bool side = sim_chance(w, 500);

        for (int k = 0; k < HOSTS; k++)
            if (side && i != k) w->cut[i][k] = sim_chance(w, 500);
    }
    if (how == 3) {
        uint64_t side = rand_u64(&w->rand);

        for (int i = 0; i < HOSTS; i++)
            for (int k = 0; k < HOSTS; k++)
                w->cut[i][k] = ((side >> i) ^ (side >> k)) & 1;
    }
    if (how >= 4 && leader) {
        isolate(w, leader->number - 1, how == 5 ? (int)sim_below(w, HOSTS) : -1);
        for (int i = 0; i < 3; i++)
            host_post(leader, sim_below(w, 4 * HEARTBEAT_MS * MS), ask_former, NULL,
                      NULL);
    }
    for (int i = 0; i < HOSTS; i++) w->cut[i][i] = false;
    if (sim_chance(w, 300)) net_close_cut_links(w);
}

static void start(struct host *h)
{
    /* It may lose its power again before it has read what is there. */
    if (h->w->c.disk && sim_chance(h->w, 200))
        faulty_die_at(h->disk, 1 + sim_below(h->w, 60));
    else if (h->w->c.disk && sim_chance(h->w, 50))
        faulty_fail_at(h->disk, 1 + sim_below(h->w, 60), ERR_IO);
    (void)host_start(h);
}

static void crash_or_start(struct sim *w)
{
    struct host *h = sim_chance(w, 400) ? sim_leader(w) : some_up(w);
    struct host *down = &w->hosts[sim_below(w, HOSTS)];
    enum host_end how = (enum host_end)sim_below(w, 3);

    if (sim_chance(w, 150)) { /* everywhere at once */
        bool was[HOSTS];

        for (int k = 0; k < HOSTS; k++) {
            was[k] = w->hosts[k].up;
            if (was[k]) host_end(&w->hosts[k], HOST_POWER);
        }
        for (int k = 0; k < HOSTS; k++)
            if (was[k]) start(&w->hosts[k]);
    } else if (!down->up && down->member_of_story) {
        start(down);
    } else if (h) {
        host_end(h, how);
        if (sim_chance(w, 500)) start(h); /* at once: only what is lost is noticed */
    }
}

/* Power goes between any two operations, or one of them fails. */
static void hurt_disk(struct sim *w)
{
    struct host *h = sim_chance(w, 400) ? sim_leader(w) : some_up(w);

    if (h == NULL) return;
    if (sim_chance(w, 700)) {
        faulty_die_at(h->disk, 1 + sim_below(w, 40));
        sim_say(w, 1, h, "will lose power");
    } else {
        faulty_fail_at(h->disk, 1 + sim_below(w, 40), ERR_IO);
        sim_say(w, 1, h, "will have a disk error");
    }
}

/* An operator removes a member, or starts a node that asks to be one (joins.c), or to be a
 * voter or none from now on.  Gives whom it was about. */
static struct host *change(struct host *leader)
{
    struct sim *w = leader->w;
    const struct raft_config *c = raft_config(leader->raft);
    struct host *target = &w->hosts[sim_below(w, HOSTS)];
    bool member = raft_config_find(c, target->id) != NULL;
    bool votes = w->c.losses || sim_chance(w, 700); /* no vote may go with the disks */

    if (member && sim_chance(w, 500)) {
        if (c->n > 1 && (!w->c.losses || losses_may_remove(leader, target->id)))
            requests_remove(leader, target);
        return target;
    }
    if (target == leader || (!member && c->n >= MEMBERS_MOST)) return target;
    if (target->up && member && target->non_voter != votes) return target; /* it is so */
    if (target->up) host_end(target, HOST_STOP);
    target->non_voter = !votes;
    target->member_of_story = true;
    start(target);
    return target;
}

/* New leaders are where most can go wrong: what they were left with is not settled. */
static void meddle(struct sim *w, struct event *e)
{
    struct host *h = e->host, *about = NULL;

    if (w->calm || raft_role(h->raft) != RAFT_LEADER) return;
    if (w->c.change && sim_chance(w, 700)) about = change(h);
    if (w->c.partition && sim_chance(w, 500)) {
        if (about == NULL || sim_chance(w, 300)) about = &w->hosts[sim_below(w, HOSTS)];
        isolate(w, h->number - 1, sim_chance(w, 700) ? about->number - 1 : -1);
        sim_say(w, 1, h, "is alone, or nearly");
    } else if (w->c.crash && sim_chance(w, 300)) {
        host_end(h, HOST_POWER);
    }
}

void chaos_elected(struct host *h)
{
    struct sim *w = h->w;

    if (w->calm || w->story) return;
    if (sim_chance(w, 500)) read_at(w, h, RQLITE__LEVEL__LINEARIZABLE);
    if (!sim_chance(w, w->c.meddle)) return;
    host_post(h, sim_below(w, 3 * (uint64_t)w->c.delay_us), meddle, NULL, NULL);
}

static void transfer(struct host *h)
{
    struct sim *w = h->w;
    const char *to = sim_chance(w, 700) ? w->hosts[sim_below(w, HOSTS)].id : NULL;
    enum err e = member_transfer(h->member, to, host_now_ms(h));

    sim_say(w, 1, h, "hands over to %s: %s", to ? to : "anybody", err_name(e));
    host_turn_end(h);
}

static void lose_connection(struct sim *w)
{
    struct host *h = sim_leader(w);

    if (h == NULL) return;
    member_peer_lost(h->member, w->hosts[sim_below(w, HOSTS)].id, host_now_ms(h));
    host_turn_end(h);
}

/* One at a time: once it has healed it may be another's turn. */
static void choose_victim(struct sim *w)
{
    if (disks_is_victim(w->victim)) return;
    w->victim = &w->hosts[rand_below(&w->disks, w->c.voters + w->c.non_voters)];
}

static void do_chaos(struct sim *w)
{
    const struct character *c = &w->c;
    struct host *leader = sim_leader(w), *any = some_up(w);
    uint32_t weights[] = {c->propose,  c->read,      c->change, c->snapshot,
                          c->transfer, c->partition, c->crash,  c->pause,
                          c->disk,     c->hurt,      2};
    uint32_t total = 0, pick;
    size_t what = 0;

    for (size_t i = 0; i < sizeof weights / sizeof weights[0]; i++) total += weights[i];
    pick = (uint32_t)sim_below(w, total);
    while (pick >= weights[what]) pick -= weights[what++];
    switch (what) {
    case 0: client_chaos(w, false); break;
    case 1: client_chaos(w, true); break;
    case 2:
        if (leader && leader->paused_until <= w->now) (void)change(leader);
        break;
    case 3:
        if (any && any->paused_until <= w->now) host_snapshot(any, sim_below(w, 12));
        break;
    case 4:
        if (leader && leader->paused_until <= w->now) transfer(leader);
        break;
    case 5: partition(w); break;
    case 6: crash_or_start(w); break;
    case 7:
        if (leader && sim_chance(w, 500)) any = leader;
        if (any && any->paused_until <= w->now)
            any->paused_until = w->now + sim_below(w, 600 * MS);
        break;
    case 8: hurt_disk(w); break;
    case 9:
        choose_victim(w);
        if (w->victim->up && w->victim->paused_until <= w->now &&
            (!w->c.losses || losses_may_hurt(w->victim)))
            disks_hurt(w->victim);
        break;
    default: lose_connection(w); break;
    }
}

/* Of all clocks one may be wrong at a time, by seconds or by years. */
static void jump_clock(struct sim *w)
{
    int64_t by = (int64_t)1000000 << rand_below(&w->clocks, 31);

    for (int i = 0; i < HOSTS; i++) w->hosts[i].wall_offset_us = 0;
    w->hosts[rand_below(&w->clocks, HOSTS)].wall_offset_us =
        rand_below(&w->clocks, 2) ? by : -by;
}

/* What measures time-outs runs evenly nowhere: a virtual machine is held up, and makes up
 * for it. */
static void change_pace(struct sim *w)
{
    struct host *h = &w->hosts[rand_below(&w->clocks, HOSTS)];
    int64_t most = w->c.skew_ppm;
    int64_t ppm = (int64_t)rand_below(&w->clocks, 2 * (uint64_t)most + 1) - most;

    if (!h->up) return;
    host_pace(h, ppm);
    if (rand_below(&w->clocks, 4) == 0 && h->paused_until <= w->now)
        host_hurry(h, rand_below(&w->clocks, 5000));
}

/* A6: by how many seconds the newest entry's time is wrong, where three clocks can tell.
 */
static int64_t wrong_s(const struct host *leader)
{
    uint64_t shown = host_wall_ns(leader), written = applier_time_ns(leader->applier);

    if (raft_config_voters(raft_config(leader->raft)) < 3) return 0;
    return ((int64_t)(written - shown) + leader->wall_offset_us * 1000) / 1000000000;
}

static void ask_something(struct sim *w)
{
    struct host *h = &w->hosts[rand_below(&w->clocks, HOSTS)];

    /* Its step-downs would depose each leader before a handover is due. */
    if (w->c.handovers && sim_chance(w, 900)) return;
    if (h->up && h->paused_until <= w->now) requests_chaos(h);
}

static void on_chaos(struct sim *w, struct event *e)
{
    if (w->calm) return;
    do_chaos(w);
    if (rand_below(&w->clocks, 100) == 0) jump_clock(w);
    if (w->c.skew_ppm && !w->plain && rand_below(&w->clocks, 30) == 0) change_pace(w);
    if (rand_below(&w->clocks, 10) == 0 && !w->plain) ask_something(w);
    losses_chaos(w);
    disks_chaos(w);
    settings_chaos(w);
    transactions_chaos(w);
    connections_chaos(w);
    cancels_chaos(w);
    read_leases_chaos(w);
    handovers_chaos(w);
    switches_chaos(w);
    sim_post(w, 500 + sim_below(w, 8 * MS), *e);
}

/* --- calm ---------------------------------------------------------------------- */

/* A crash may have taken the bootstrap itself. */
static bool is_blank(const struct sim *w)
{
    for (int i = 0; i < HOSTS; i++)
        if (w->hosts[i].up && raft_config(w->hosts[i].raft)->n > 0) return false;
    return true;
}

static void start_missing(struct sim *w)
{
    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i];

        if (!h->up && h->member_of_story && !w->violation[0]) (void)host_start(h);
    }
}

void chaos_calm(struct sim *w)
{
    w->calm = true;
    w->c.loss = w->c.duplicate = 0;
    w->c.delay_us = 2 * MS;
    w->c.sync_us = w->c.apply_us = MS;
    for (int i = 0; i < HOSTS; i++) w->hosts[i].entry_us = 0;
    memset(w->cut, 0, sizeof w->cut);
    sim_say(w, 0, NULL, "calm");
    for (int i = 0; i < HOSTS; i++) {
        faulty_spare(w->hosts[i].disk);
        faulty_make_room(w->hosts[i].disk);
        w->hosts[i].sync_us = 0;
    }
    settings_calm(w);
    switches_calm(w);
    read_leases_calm(w);
    start_missing(w);
    if (!w->violation[0] && is_blank(w)) sim_bootstrap(w, true);
}

/* The leader's word has reached every member, and it can still take another. */
static bool all_agree(struct sim *w)
{
    struct host *leader = sim_leader(w);
    const struct raft_config *c;
    uint64_t index, hash;

    if (leader == NULL) return false;
    c = raft_config(leader->raft);
    applier_progress(leader->applier, &index, &hash);
    if (raft_last_index(leader->raft) != index) return false;
    for (size_t k = 0; k < c->n; k++) {
        const struct host *h = host_find(w, c->members[k].id);
        uint64_t its_index, its_hash;

        if (!h->up || !heal_is_sound(h->heal) || switches_is_due(h)) return false;
        applier_progress(h->applier, &its_index, &its_hash);
        if (its_index != index || its_hash != hash) return false;
        if (strcmp(raft_leader(h->raft), leader->id) != 0) return false;
    }
    return true;
}

static void check_dumps(struct sim *w)
{
    struct host *leader = sim_leader(w);
    const struct raft_config *c = raft_config(leader->raft);
    uint64_t dump = client_dump(leader);

    for (size_t k = 0; k < c->n && !w->violation[0]; k++) {
        struct host *h = host_find(w, c->members[k].id);

        if (disks_is_hurt(h)) sim_violated(w, "%s is still hurt", h->id);
        if (client_dump(h) != dump)
            sim_violated(w, "%s has another database than %s", h->id, leader->id);
        transactions_check_end(h);
        connections_check_end(h);
        cancels_check_end(h);
    }
    w->digest = sim_mix(w->digest, dump);
    client_check_end(w, leader);
}

/* Why is there no progress?  "!": another disk is there than the one that is listed. */
static void say_where_it_is(const struct host *h)
{
    const struct raft_config *c = h->up ? raft_config(h->raft) : NULL;
    char members[400] = "";

    if (c == NULL) return;
    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];

        snprintf(members + strlen(members), sizeof members - strlen(members),
                 " %.20s%s%s", m->id, m->voter ? "" : "/",
                 raft_same_directory(m->directory, host_find(h->w, m->id)->directory)
                     ? ""
                     : "!");
    }
    sim_say(h->w, 1, h,
            "%s of term %" PRIu64 ", entries to %" PRIu64 ", %" PRIu64
            " committed, knows %s%04" PRIx64 ", members are%s",
            raft_role_name(raft_role(h->raft)), raft_term(h->raft),
            raft_last_index(h->raft), raft_commit(h->raft),
            keyring_level(h->node->keyring) == KEYRING_SECRET ? "secret " : "no secret ",
            keyring_secret_id(h->node->keyring) >> 48, members);
}

bool chaos_converge(struct sim *w, uint64_t within_ms)
{
    uint64_t end = w->now + within_ms * MS, operator_at = w->now + OPERATOR_MS * MS;
    struct op *o = NULL;

    for (int i = 0; i < HOSTS; i++)
        end = MAX(end, w->hosts[i].slow_until + within_ms * MS);
    for (; !w->violation[0]; sim_run_until(w, w->now + 20 * MS)) {
        if (w->now > operator_at && (splits_resolve(w) || remedies_apply(w))) {
            operator_at = UINT64_MAX;
            end = w->now + within_ms * MS;
        }
        switches_calm(w);
        struct host *leader = sim_leader(w);

        start_missing(w);
        losses_give_up(w);
        if (w->now > end) {
            for (int i = 0; i < HOSTS; i++) say_where_it_is(&w->hosts[i]);
            sim_violated(w, "no progress: %" PRIu64 " committed, time wrong by %lld s",
                         w->max_commit, leader ? (long long)wrong_s(leader) : 0LL);
            return false;
        }
        if (o && o->state != OP_OPEN && o->state != OP_DONE) o = NULL;
        if (o && o->state == OP_DONE && all_agree(w)) {
            /* A leader's first entries may be older than its knowledge of other clocks.
             */
            if (llabs(wrong_s(leader)) <= CLOCK_S) break;
            o = NULL;
        }
        if (o || leader == NULL || w->clients[0]) continue;
        o = client_begin(w, 0, leader, w->set_up ? OP_APPEND : OP_SETUP, 0,
                         RQLITE__LEVEL__WEAK);
    }
    if (!w->violation[0]) check_dumps(w);
    return !w->violation[0];
}

/* Those who are no members, and have a later term than the leader, one bit each. */
static unsigned outside_and_ahead(struct sim *w, const struct host *leader)
{
    unsigned those = 0;

    for (int i = 0; i < HOSTS; i++) {
        const struct host *h = &w->hosts[i];

        if (h->up && raft_term(h->raft) > raft_term(leader->raft) &&
            !raft_config_find(raft_config(leader->raft), h->id))
            those |= 1u << i;
    }
    return those;
}

static bool has_let_in(struct sim *w, const struct host *leader, unsigned those)
{
    for (int i = 0; i < HOSTS && leader->up; i++)
        if (those >> i & 1 && raft_config_find(raft_config(leader->raft), w->hosts[i].id))
            return true;
    return false;
}

/* Whoever was removed, or left behind, does not disturb; and reads are answered. */
static void demand_stability(struct sim *w)
{
    struct host *leader = sim_leader(w);
    uint64_t term = raft_term(leader->raft);
    unsigned ahead = outside_and_ahead(w, leader);
    struct op *o = NULL;

    if (w->clients[1] == NULL)
        o = client_begin(w, 1, leader, OP_READ, 0, RQLITE__LEVEL__LINEARIZABLE);
    sim_run_until(w, w->now + STABLE_MS * MS);
    if (w->violation[0]) return;
    /* Such a one takes nothing from a leader of an earlier term: that costs an election. */
    if (has_let_in(w, leader, ahead)) return;
    if (!leader->up || raft_role(leader->raft) != RAFT_LEADER ||
        raft_term(leader->raft) != term)
        sim_violated(w, "%s was deposed in term %" PRIu64 " for nothing", leader->id,
                     term);
    else if (o && o->state != OP_DONE && strcmp(o->text, "no answer") == 0)
        sim_violated(w, "%s never answered a read", leader->id);
}

/* Everybody loses power, and everything that was promised is there again. */
static void power_cycle(struct sim *w)
{
    sim_say(w, 0, NULL, "power goes everywhere");
    for (int i = 0; i < HOSTS; i++)
        if (w->hosts[i].up) host_end(&w->hosts[i], HOST_POWER);
    start_missing(w);
}

/* The later stages need a leader that stays, so no handover may be due. */
static bool end_handovers(struct sim *w)
{
    if (w->step_downs) { /* they wait for open transactions */
        sim_run_until(w, w->now + (uint64_t)(SERVE_BRIEF_MS + STABLE_MS) * MS);
        if (w->violation[0] || !chaos_converge(w, CALM_MS)) return false;
    }
    if (!w->c.handovers) return true;
    for (int i = 0; i < HOSTS; i++) w->hosts[i].priority = 0;
    power_cycle(w);
    return chaos_converge(w, CALM_MS);
}

bool chaos_run(struct sim *w, const char *root, uint64_t seed, uint32_t nodes,
               uint64_t steps, bool plain, int trace)
{
    memset(w, 0, sizeof *w);
    w->plain = plain;
    w->trace = trace;
    w->out = trace >= 0 ? stdout : NULL;
    sim_init(w, seed, root);
    draw_character(w);
    w->max_steps = steps;
    if (!w->plain) settings_init(w);
    disks_init(w);
    transactions_init(w);
    handovers_init(w);
    if (nodes) {
        w->c.voters = nodes;
        w->c.non_voters = 0;
    }
    read_leases_init(w);
    for (uint32_t i = 0; i < w->c.voters + w->c.non_voters; i++) {
        w->hosts[i].member_of_story = true;
        w->hosts[i].non_voter = i >= w->c.voters;
        (void)host_start(&w->hosts[i]);
    }
    sim_bootstrap(w, sim_chance(w, 500));
    sim_post(w, 0, (struct event){.run = on_chaos});
    sim_run_until(w, w->now + (uint64_t)w->c.chaos_ms * MS);
    if (!w->violation[0]) chaos_calm(w);
    if (!w->violation[0] && chaos_converge(w, CALM_MS) && end_handovers(w)) {
        demand_stability(w);
        read_leases_demand_grants(w);
        /* A joiner with a later term may just have caused an election. */
        if (!w->violation[0] && !sim_leader(w)) (void)chaos_converge(w, CALM_MS);
        if (!w->violation[0] && sim_chance(w, 500)) {
            power_cycle(w);
            if (!w->violation[0]) (void)chaos_converge(w, CALM_MS);
        }
        if (switches_run(w)) return w->violation[0] == '\0';
        if (!w->violation[0] && !w->plain && rand_below(&w->recoveries, 4) == 0 &&
            disks_are_whole(w)) {
            recovery_chaos(w);
            if (!w->violation[0] && chaos_converge(w, CALM_MS)) {
                recovery_join(w);
                (void)chaos_converge(w, CALM_MS);
            }
        }
        if (!w->violation[0] && !w->plain) lasting_chaos(w);
    }
    return w->violation[0] == '\0';
}
