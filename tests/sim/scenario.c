/* SPDX-License-Identifier: MIT */
/*
 * Stories: a few verbs make a cluster do something, and what it said is kept below a line
 * of dashes.  Verbs are separated by commas or ends of lines:
 *
 *     cluster N           of N voters
 *     leases MS [N]       N, or all, hold read leases of this period from their next start
 *     priority N P        N has this -raft-priority from its next start
 *     transactions        before the first election: create the tables for tx
 *     releases            before cluster: entries name their SQLite
 *     upgrade N, downgrade N    N, or all, restart with the new release, or the previous
 *     barrier             wait until a leader has appended one
 *     switching N         wait until N has recorded the switch, but not yet stopped
 *     elect N [only]      N's clock hurries until it leads; only: look no further
 *     write N [KEY]       a client writes at N, and waits; KEY is x, y, z or w
 *     read N LEVEL [KEY]  a client reads at N, and waits
 *     fill N COUNT        so many writes at N, left out of the transcript
 *     begin write ... , begin read ...    the same without waiting
 *     tx N ID REQUEST     request 0, 1 or 2 (COMMIT) of transaction ID reaches N
 *     cut A B | C         nothing passes between the two sides; cut A > B: one way
 *     disconnect          connections across the cut are closed, as by a proxy
 *     hangup N            the same, unnoticed by N; new ones are accepted and closed
 *     timers              all election timers run again; elect holds back the others
 *     heal
 *     crash N, kill N, stop N, start N    power, process, SIGTERM; N or all
 *     start N non-voter
 *     terminate N         SIGTERM, with the release of its read lease and the step-down
 *     release N           only the release
 *     step-down N         POST /leader at N, which first lets transactions finish
 *     pace N PPM          N's clock runs so much faster from now on, or slower
 *     pause N MS          SIGSTOP
 *     hold N, free N      N's log is written and synced no more, or again
 *     hold N readers, free N readers    the same for its reader threads
 *     slow MS             each sync takes up to so long from now on
 *     disk N MS           each sync of N takes that long from now on
 *     applies N MS        N takes that long for each entry from now on
 *     small               who starts from now on sends entries one by one
 *     small cache         the same, and it reads them from its disk
 *     small segments      the same, and its log has segments of 4 KiB
 *     die N COUNT         N's power goes in its COUNT-th disk operation from now
 *     fail N COUNT        that operation fails with an I/O error instead
 *     full N, room N      N's disk has no free space, or has again
 *     lose N              N's disk is replaced by an empty one
 *     copy N, restore N   a copy of N's disk is kept, and put back later
 *     restore N files     as files, not as an image of the disk
 *     restore N checked   N hears the leader first, and must then notice what it lacks
 *     move N [copied]     N, which is down, goes on at another address, or a copy of it
 *     recover N M ...     those, which are down, go on by hand without the others
 *     forget              from now on a majority may lack what was acknowledged
 *     hurt N              N's database is not what was agreed any more
 *     resolve             if the leader reports a split, the operator follows the runbook
 *     remedy              the operator does what a node's diagnosis asks for (remedies.c)
 *     rot N AT            a byte of the first file of N's log changes
 *     truncate N          the last file of N's log is cut to its header
 *     stumble N COUNT     N starts COUNT times, each with an I/O error one operation later
 *     snapshot N [T]      take one, keep T entries before it
 *     archive N           N keeps its log, as for an incremental backup
 *     join N              N asks to be let in, as if started with -join, until it is
 *     rejoin N            N asks again by itself, as after it has lost its leader
 *     add N, remove N, transfer N    somebody asks the leader, and N is not told
 *     invite N            the same by POST /join: N is to vote once it can
 *     dismiss N           DELETE /remove, which waits for a change that is under way
 *     promote N, demote N    POST /promote and /demote
 *     user N NAME [RECORD]    N proposes that record for one of the cluster's users, or none
 *     users N             the records that N has applied
 *     lasting FAULT MS    restart with default settings, and demand progress (lasting.c)
 *     wait MS
 *     show N              what N thinks
 *     leads N             it is a violation if N does not lead
 *     acknowledged        likewise, if any write so far was not
 *     check               each node that was replaced knows it
 *     agree               until all members have everything; compares the databases
 */
#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#include "core/fsm/apply/stored_users.h"
#include "core/cluster/membership/membership.h"
#include "core/cluster/router/router.h"
#include "tests/sim/sim.h"

enum { WORDS_MAX = 16, STEP_MS = 5000 };

struct story {
    struct sim *w;
    char *words[WORDS_MAX];
    size_t n;
    int client; /* the next begun in the background is the one after */
    bool bad;
};

static void complain(struct story *s, const char *what)
{
    sim_say(s->w, 0, NULL, "?? %s: %s", s->n ? s->words[0] : "", what);
    s->bad = true;
}

static const char *word(const struct story *s, size_t i)
{
    return i < s->n ? s->words[i] : "";
}

static struct host *host_named(struct story *s, const char *id)
{
    struct host *h = host_find(s->w, id);

    if (h == NULL) complain(s, "no such node");
    return h;
}

static struct host *host_up(struct story *s, const char *id)
{
    struct host *h = host_named(s, id);

    if (h && !h->up) complain(s, "it is down");
    return h && h->up ? h : NULL;
}

static void pass(struct story *s, uint64_t ms)
{
    sim_run_until(s->w, s->w->now + ms * MS);
}

/* --- verbs --------------------------------------------------------------------- */

static void verb_cluster(struct story *s)
{
    struct sim *w = s->w;

    w->c.voters = (uint32_t)strtoul(word(s, 1), NULL, 10);
    for (uint32_t i = 0; i < w->c.voters && i < HOSTS; i++) {
        w->hosts[i].member_of_story = true;
        if (!host_start(&w->hosts[i])) complain(s, "a node does not start");
    }
    w->candidate = &w->hosts[HOSTS - 1]; /* nobody: it is not there */
    sim_bootstrap(w, true);
    pass(s, 20);
}

static void set_up(struct story *s, struct host *h)
{
    struct op *o = client_begin(s->w, 0, h, OP_SETUP, 0, RQLITE__LEVEL__WEAK);

    for (int i = 0; i < STEP_MS && o->state == OP_OPEN; i++) pass(s, 1);
    if (!s->w->set_up) complain(s, "the tables cannot be made");
}

static void verb_elect(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h == NULL) return;
    s->w->candidate = h;
    for (int i = 0; i < STEP_MS * 10; i++) {
        if (!h->up || raft_role(h->raft) == RAFT_LEADER) break;
        if (i % 100 == 0) host_hurry(h, 2 * HEARTBEAT_MS);
        sim_run_until(s->w, s->w->now + 100);
    }
    if (!h->up || raft_role(h->raft) != RAFT_LEADER) {
        complain(s, "it was not elected");
        return;
    }
    if (strcmp(word(s, 2), "only") == 0) return;
    pass(s, 30);
    if (!s->w->set_up) set_up(s, h);
}

static int key_of(const char *text)
{
    const char *at = text[0] ? strchr("xyzw", text[0]) : NULL;

    return at ? (int)(at - "xyzw") : 0;
}

static Rqlite__Level level_of(const char *text)
{
    if (strcmp(text, "none") == 0) return RQLITE__LEVEL__NONE;
    if (strcmp(text, "weak") == 0) return RQLITE__LEVEL__WEAK;
    if (strcmp(text, "strong") == 0) return RQLITE__LEVEL__STRONG;
    return RQLITE__LEVEL__LINEARIZABLE;
}

static void ask(struct story *s, size_t first, bool wait)
{
    bool read = strcmp(word(s, first), "read") == 0;
    struct host *h = host_named(s, word(s, first + 1));
    struct op *o;

    if (h == NULL) return;
    o = client_begin(s->w, s->client, h, read ? OP_READ : OP_APPEND,
                     key_of(word(s, first + (read ? 3 : 2))),
                     level_of(word(s, first + 2)));
    if (!wait) {
        sim_say(s->w, 0, h, "%s %" PRIu64 " begins", read ? "read" : "write", o->id);
        s->client = (s->client + 1) % CLIENTS;
        pass(s, 3);
        return;
    }
    for (int i = 0; i < STEP_MS && o->state == OP_OPEN; i++) pass(s, 1);
}

static void verb_write(struct story *s)
{
    ask(s, 0, true);
}

static void verb_begin(struct story *s)
{
    ask(s, 1, false);
}

static void verb_fill(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));
    const int trace = s->w->trace;
    bool done = true;

    s->w->trace = -1;
    for (size_t n = strtoul(word(s, 2), NULL, 10); h && done && n > 0; n--) {
        struct op *o =
            client_begin(s->w, s->client, h, OP_APPEND, 0, RQLITE__LEVEL__WEAK);

        for (int i = 0; i < STEP_MS && o->state == OP_OPEN; i++) pass(s, 1);
        done = o->state == OP_DONE;
    }
    s->w->trace = trace;
    if (!done) complain(s, s->w->violation[0] ? s->w->violation : "a write has failed");
}

static void verb_transactions(struct story *s)
{
    s->w->c.transactions = true;
}

static void verb_tx(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h && !transactions_send(h, strtoul(word(s, 2), NULL, 10),
                                strtoul(word(s, 3), NULL, 10)))
        complain(s, "there is no such request yet");
    pass(s, 30);
}

static void verb_cut(struct story *s)
{
    size_t bar = 1;
    bool one_way;

    while (bar < s->n && strcmp(s->words[bar], "|") != 0 && strcmp(s->words[bar], ">"))
        bar++;
    if (bar == s->n) {
        complain(s, "between whom?");
        return;
    }
    one_way = s->words[bar][0] == '>';
    for (size_t i = 1; i < bar; i++) {
        for (size_t k = bar + 1; k < s->n; k++) {
            struct host *a = host_named(s, s->words[i]), *b = host_named(s, s->words[k]);

            if (a == NULL || b == NULL) return;
            s->w->cut[a->number - 1][b->number - 1] = true;
            if (!one_way) s->w->cut[b->number - 1][a->number - 1] = true;
        }
    }
}

static void verb_disconnect(struct story *s)
{
    net_close_cut_links(s->w);
}

static void verb_hangup(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) net_hang_up(h);
}

static void verb_timers(struct story *s)
{
    s->w->candidate = NULL;
}

static void verb_heal(struct story *s)
{
    memset(s->w->cut, 0, sizeof s->w->cut);
}

static void end_or_start(struct story *s, struct host *h)
{
    const char *verb = word(s, 0);

    if (strcmp(verb, "start") == 0 && !h->up) {
        h->member_of_story = true;
        h->non_voter = strcmp(word(s, 2), "non-voter") == 0;
        (void)host_start(h);
    } else if (h->up && strcmp(verb, "start") != 0) {
        host_end(h, strcmp(verb, "crash") == 0  ? HOST_POWER
                    : strcmp(verb, "kill") == 0 ? HOST_KILL
                                                : HOST_STOP);
    } else {
        complain(s, "it is so already");
    }
}

static void verb_end_or_start(struct story *s)
{
    bool all = strcmp(word(s, 1), "all") == 0;

    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &s->w->hosts[i];

        if (all ? h->member_of_story : strcmp(h->id, word(s, 1)) == 0) end_or_start(s, h);
    }
    pass(s, 10);
}

static void verb_releases(struct story *s)
{
    s->w->switches = true;
}

static void verb_upgrade(struct story *s)
{
    for (struct host *h = s->w->hosts; h < s->w->hosts + HOSTS; h++)
        if (strcmp(word(s, 1), "all") == 0 ? h->member_of_story
                                           : !strcmp(h->id, word(s, 1)))
            switches_install(h, strcmp(word(s, 0), "upgrade") == 0);
    pass(s, 10);
}

static void verb_barrier(struct story *s)
{
    for (int i = 0; i < STEP_MS * 20 && !s->w->barrier.index; i++)
        sim_run_until(s->w, s->w->now + 50);
    if (!s->w->barrier.index) complain(s, "there is none");
}

static void verb_switching(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    for (int i = 0; h && i < STEP_MS * 2 && !state_holds(h->node->state, NODE_CLOSED);
         i++)
        sim_run_until(s->w, s->w->now + MS / 2);
}

static void verb_leases(struct story *s)
{
    s->w->c.read_leases = true;
    for (struct host *h = s->w->hosts; h < s->w->hosts + HOSTS; h++)
        if (s->n < 3 || strcmp(h->id, word(s, 2)) == 0)
            h->read_lease_ms = (uint32_t)strtoul(word(s, 1), NULL, 10);
}

static void verb_terminate(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h == NULL) return;
    s->w->candidate = NULL;
    read_leases_terminate(h);
    for (int i = 0; i < STEP_MS && h->up; i++) pass(s, 1);
}

static void verb_release(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) node_release_read_lease(h->node);
}

static void verb_step_down(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) requests_hand_over(h, NULL);
}

static void verb_resolve(struct story *s)
{
    if (!splits_resolve(s->w)) sim_say(s->w, 0, NULL, "no split is reported");
}

static void verb_remedy(struct story *s)
{
    if (!remedies_apply(s->w)) complain(s, "no node asks for one");
}

static void verb_pace(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) host_pace(h, strtoll(word(s, 2), NULL, 10));
}

static void verb_pause(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) h->paused_until = s->w->now + strtoull(word(s, 2), NULL, 10) * MS;
}

static void verb_hold(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));
    const bool hold = strcmp(word(s, 0), "hold") == 0;

    if (h && strcmp(word(s, 2), "readers") == 0)
        h->readers_held = hold;
    else if (h)
        host_hold_disk(h, hold);
    pass(s, 10);
}

static void verb_die(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) faulty_die_at(h->disk, strtoull(word(s, 2), NULL, 10));
}

static void verb_fail(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) faulty_fail_at(h->disk, strtoull(word(s, 2), NULL, 10), ERR_IO);
}

static void verb_full(struct story *s)
{
    struct host *h = host_named(s, word(s, 1));

    if (h && strcmp(word(s, 0), "full") == 0)
        faulty_fill(h->disk, 0);
    else if (h)
        faulty_make_room(h->disk);
}

static void verb_disk(struct story *s)
{
    struct host *h = host_named(s, word(s, 1));

    if (h == NULL) return;
    if (strcmp(word(s, 0), "lose") == 0)
        losses_lose(h);
    else if (strcmp(word(s, 0), "copy") == 0)
        losses_copy(h);
    else if (h->copy)
        losses_restore(h, strcmp(word(s, 2), "files") == 0);
    else
        complain(s, "there is no copy");
    if (strcmp(word(s, 2), "checked") != 0 || sim_leader(s->w) == NULL) return;
    h->hears_only = sim_leader(s->w)->number;
    h->hears_term = raft_term(sim_leader(s->w)->raft);
}

static void verb_move(struct story *s)
{
    struct host *h = host_named(s, word(s, 1));

    if (h && h->up)
        complain(s, "it is not down");
    else if (h)
        losses_move(h, strcmp(word(s, 2), "copied") == 0);
}

static void verb_recover(struct story *s)
{
    struct raft_config left;

    raft_config_init(&left);
    for (size_t i = 1; i < s->n; i++) {
        const struct host *h = host_named(s, s->words[i]);

        if (h && h->up) complain(s, "it is not down");
        if (h) CHECK(raft_config_put(&left, h->id, h->addr, true) == ERR_OK);
    }
    if (!s->bad) recovery_by_hand(s->w, &left);
    raft_config_fini(&left);
}

static void verb_forget(struct story *s)
{
    s->w->forked = true;
}

static void verb_hurt(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h == NULL) return;
    s->w->victim = h;
    disks_hurt(h);
}

static void verb_rot(struct story *s)
{
    struct host *h = host_named(s, word(s, 1));

    if (h) disks_rot(h, strtoull(word(s, 2), NULL, 10));
}

static void verb_truncate(struct story *s)
{
    struct host *h = host_named(s, word(s, 1));

    if (h) disks_truncate(h);
}

/* Each start must succeed, or report the I/O error. The host is down afterwards. */
static void verb_stumble(struct story *s)
{
    struct sim *w = s->w;
    struct host *h = host_named(s, word(s, 1));
    const uint64_t count = strtoull(word(s, 2), NULL, 10);
    const int trace = w->trace;

    w->trace = -1;
    for (uint64_t op = 1; h && op <= count && !w->violation[0]; op++) {
        if (h->up) host_end(h, HOST_KILL);
        faulty_fail_at(h->disk, op, ERR_IO);
        if (host_start(h)) host_end(h, HOST_KILL);
        faulty_spare(h->disk);
    }
    w->trace = trace;
    if (w->violation[0]) sim_say(w, 0, NULL, "VIOLATED %s", w->violation);
}

static void verb_join(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h == NULL) return;
    joins_ask(h, 1);
    for (int i = 0; i < STEP_MS && h->up && !h->joined; i++) pass(s, 1);
    if (!h->joined) complain(s, "it is not let in");
    pass(s, 30);
}

static void verb_rejoin(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h == NULL) return;
    h->again = true;
    joins_ask(h, 1);
    for (int i = 0; i < STEP_MS && h->up && !h->joined; i++) pass(s, 1);
    sim_say(s->w, 0, h, h->joined ? "has rejoined" : "stays out");
    pass(s, 30);
}

static void verb_snapshot(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h == NULL) return;
    host_snapshot(h, strtoull(word(s, 2), NULL, 10));
    pass(s, 30);
    for (int i = 0; i < STEP_MS / 10 && h->up && snapshots_busy(h->node->snapshots); i++)
        pass(s, 10);
}

/* The node keeps its log, as for an incremental backup. */
static void verb_archive(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) snapshots_keep_log(h->node->snapshots);
}

static void verb_members(struct story *s)
{
    struct host *leader = sim_leader(s->w), *h = host_named(s, word(s, 1));
    struct raft_change to = {.op = RAFT_CHANGE_REMOVE, .voter = true};
    uint64_t index;
    enum err e;

    if (leader == NULL || h == NULL) {
        complain(s, "nobody leads");
        return;
    }
    if (strcmp(word(s, 0), "add") == 0) to.op = RAFT_CHANGE_PUT;
    to.id = h->id;
    to.addr = h->addr;
    to.directory = h->directory;
    if (strcmp(word(s, 0), "transfer") == 0)
        e = member_transfer(leader->member, h->id, host_now_ms(leader));
    else
        e = member_change_config(leader->member, &to, &index, host_now_ms(leader));
    if (e)
        sim_say(s->w, 0, leader, "refuses to %s %s: %s", word(s, 0), h->id, err_name(e));
    host_turn_end(leader);
    pass(s, 30);
}

static void invited(struct request *q)
{
    free(LIST_ITEM(q, struct request_join, base));
}

static void verb_invite(struct story *s)
{
    struct host *leader = sim_leader(s->w), *h = host_named(s, word(s, 1));
    struct request_join *q = calloc(1, sizeof *q);

    CHECK(q != NULL);
    if (leader == NULL || h == NULL) {
        complain(s, "nobody leads");
        free(q);
        return;
    }
    q->id = h->id;
    q->addr = h->addr;
    q->voter = true;
    q->base.settled = invited;
    membership_join(router_membership(leader->router), q);
    pass(s, 3);
}

static void verb_operator(struct story *s)
{
    struct host *leader = sim_leader(s->w), *h = host_named(s, word(s, 1));

    if (leader == NULL || h == NULL) {
        complain(s, "nobody leads");
        return;
    }
    if (strcmp(word(s, 0), "dismiss") == 0)
        requests_remove(leader, h);
    else
        requests_assign_role(leader, h, strcmp(word(s, 0), "promote") == 0);
    pass(s, 3);
}

static void verb_user(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h) requests_change_user(h, word(s, 2), word(s, 3));
}

static void verb_users(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));
    struct buf list = {};

    if (!h) return;
    (void)stored_users_list(applier_users(h->applier), &list);
    sim_say(s->w, 0, h, "has the users %s", (const char *)list.data);
    buf_fini(&list);
}

static void verb_wait(struct story *s)
{
    s->w->candidate = NULL;
    pass(s, strtoull(word(s, 1), NULL, 10));
}

static void verb_show(struct story *s)
{
    struct host *h = host_up(s, word(s, 1));

    if (h)
        sim_say(s->w, 0, h,
                "is %s of term %" PRIu64 ", leader is %s, last entry %" PRIu64
                ", committed %" PRIu64 ", applied %" PRIu64 ", snapshot at %" PRIu64,
                raft_role_name(raft_role(h->raft)), raft_term(h->raft),
                raft_leader(h->raft)[0] ? raft_leader(h->raft) : "unknown",
                raft_last_index(h->raft), raft_commit(h->raft), applier_index(h->applier),
                raft_snapshot_index(h->raft));
}

static void verb_check(struct story *s)
{
    losses_check(s->w);
}

static void verb_priority(struct story *s)
{
    struct host *h = host_named(s, word(s, 1));

    if (h) h->priority = (int32_t)strtol(word(s, 2), NULL, 10);
}

static void verb_leads(struct story *s)
{
    const struct host *h = host_named(s, word(s, 1));

    if (h && h != sim_leader(s->w)) sim_violated(s->w, "%s does not lead", h->id);
}

static void verb_acknowledged(struct story *s)
{
    for (size_t i = 0; i < s->w->n_ops; i++) {
        const struct op *o = s->w->ops[i];

        if (o->kind != OP_READ && o->state != OP_DONE)
            sim_violated(s->w, "write %" PRIu64 " was not acknowledged", o->id);
    }
}

static void verb_agree(struct story *s)
{
    s->w->candidate = NULL;
    if (chaos_converge(s->w, 10000)) sim_say(s->w, 0, NULL, "all agree");
}

static void verb_slow(struct story *s)
{
    s->w->c.sync_us = (uint32_t)(strtoul(word(s, 1), NULL, 10) * MS);
}

static void verb_disk_speed(struct story *s)
{
    struct host *h = host_named(s, word(s, 1));

    if (h) h->sync_us = (uint32_t)(strtoul(word(s, 2), NULL, 10) * MS);
}

static void verb_applies(struct story *s)
{
    struct host *h = host_named(s, word(s, 1));

    if (h) h->entry_us = (uint32_t)(strtoul(word(s, 2), NULL, 10) * MS);
}

static void verb_lasting(struct story *s)
{
    if (!lasting_tell(s->w, word(s, 1), strtoull(word(s, 2), NULL, 10)))
        complain(s, "no such fault, or no leader");
}

/* meters N: the Nth node to start counts steps differently, so each entry needs a verdict. */
static void verb_meters(struct story *s)
{
    s->w->meters = strtoull(word(s, 1), NULL, 10);
}

static void verb_small(struct story *s)
{
    s->w->c.append_bytes = 1;
    if (strcmp(word(s, 1), "cache") == 0) s->w->c.cache_bytes = 1;
    if (strcmp(word(s, 1), "segments") == 0) s->w->c.segment_bytes = 4 << 10;
}

static const struct {
    const char *name;
    void (*run)(struct story *s);
} verbs[] = {
    {"cluster", verb_cluster},
    {"elect", verb_elect},
    {"user", verb_user},
    {"users", verb_users},
    {"write", verb_write},
    {"read", verb_write},
    {"begin", verb_begin},
    {"cut", verb_cut},
    {"timers", verb_timers},
    {"disconnect", verb_disconnect},
    {"heal", verb_heal},
    {"crash", verb_end_or_start},
    {"kill", verb_end_or_start},
    {"stop", verb_end_or_start},
    {"start", verb_end_or_start},
    {"pause", verb_pause},
    {"hold", verb_hold},
    {"free", verb_hold},
    {"slow", verb_slow},
    {"disk", verb_disk_speed},
    {"applies", verb_applies},
    {"die", verb_die},
    {"lose", verb_disk},
    {"copy", verb_disk},
    {"restore", verb_disk},
    {"forget", verb_forget},
    {"hurt", verb_hurt},
    {"rot", verb_rot},
    {"snapshot", verb_snapshot},
    {"archive", verb_archive},
    {"add", verb_members},
    {"remove", verb_members},
    {"transfer", verb_members},
    {"wait", verb_wait},
    {"show", verb_show},
    {"agree", verb_agree},
    {"join", verb_join},
    {"rejoin", verb_rejoin},
    {"move", verb_move},
    {"recover", verb_recover},
    {"small", verb_small},
    {"promote", verb_operator},
    {"demote", verb_operator},
    {"invite", verb_invite},
    {"dismiss", verb_operator},
    {"hangup", verb_hangup},
    {"leases", verb_leases},
    {"terminate", verb_terminate},
    {"resolve", verb_resolve},
    {"remedy", verb_remedy},
    {"fill", verb_fill},
    {"pace", verb_pace},
    {"release", verb_release},
    {"step-down", verb_step_down},
    {"check", verb_check},
    {"transactions", verb_transactions},
    {"tx", verb_tx},
    {"priority", verb_priority},
    {"leads", verb_leads},
    {"acknowledged", verb_acknowledged},
    {"fail", verb_fail},
    {"full", verb_full},
    {"room", verb_full},
    {"truncate", verb_truncate},
    {"stumble", verb_stumble},
    {"lasting", verb_lasting},
    {"meters", verb_meters},
    {"releases", verb_releases},
    {"upgrade", verb_upgrade},
    {"downgrade", verb_upgrade},
    {"barrier", verb_barrier},
    {"switching", verb_switching},
};

static void run_verb(struct story *s, char *text)
{
    char *at = text, *next;

    s->n = 0;
    while ((next = strtok_r(at, " \t", &at)) != NULL && s->n < WORDS_MAX)
        s->words[s->n++] = next;
    if (s->n == 0) return;
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
        if (strcmp(verbs[i].name, s->words[0]) != 0) continue;
        verbs[i].run(s);
        return;
    }
    complain(s, "no such verb");
}

/* --- files --------------------------------------------------------------------- */

static char *read_file(const char *path)
{
    FILE *f = fopen(path, "r");
    char *text;
    long size;

    if (f == NULL) return NULL;
    CHECK(fseek(f, 0, SEEK_END) == 0 && (size = ftell(f)) >= 0);
    rewind(f);
    text = calloc(1, (size_t)size + 1);
    CHECK(text != NULL && fread(text, 1, (size_t)size, f) == (size_t)size);
    fclose(f);
    return text;
}

/* What the verbs of text make the cluster say. */
static char *tell(const char *root, const char *text, bool *ok)
{
    struct sim *w = calloc(1, sizeof *w);
    struct story s = {.w = w};
    char *copy = strdup(text), *at = copy, *line, *said = NULL;
    size_t size;

    CHECK(w != NULL && copy != NULL);
    w->out = open_memstream(&said, &size);
    CHECK(w->out != NULL);
    w->story = true;
    sim_init(w, 1, root);
    w->c = (struct character){.delay_us = 500,
                              .sync_us = 300,
                              .apply_us = 100,
                              .segment_bytes = 64 << 10,
                              .piece_pages = 64};
    while ((line = strsep(&at, "\n")) != NULL && !s.bad && !w->violation[0]) {
        char *verb;

        if (line[0] == '#') continue;
        while ((verb = strsep(&line, ",")) != NULL && !s.bad && !w->violation[0])
            run_verb(&s, verb);
    }
    *ok = !s.bad && !w->violation[0];
    fflush(w->out);
    w->trace = -1; /* how it is cleared away is no part of the story */
    sim_free(w);
    fclose(w->out);
    free(w);
    free(copy);
    return said;
}

static bool write_file(const char *path, const char *head, const char *said)
{
    FILE *f = fopen(path, "w");

    if (f == NULL) return false;
    fprintf(f, "%s----\n%s", head, said);
    return fclose(f) == 0;
}

static bool run_file(const char *root, const char *path, bool update)
{
    char *text = read_file(path), *line, *recorded = NULL, *said;
    bool ok;

    CHECK(text != NULL);
    line = strncmp(text, "----\n", 5) == 0 ? text : strstr(text, "\n----\n");
    if (line) {
        line += line[0] == '\n';
        recorded = strdup(line + 5);
        *line = '\0';
    }
    said = tell(root, text, &ok);
    if (update && ok && (recorded == NULL || strcmp(recorded, said) != 0)) {
        ok = write_file(path, text, said);
        printf("%s: written\n", path);
    } else if (!ok || recorded == NULL || strcmp(recorded, said) != 0) {
        printf("--- %s: recorded was\n%s--- but it said\n%s", path,
               recorded ? recorded : "nothing\n", said);
        ok = false;
    }
    free(recorded);
    free(said);
    free(text);
    return ok;
}

static int is_story(const struct dirent *d)
{
    size_t len = strlen(d->d_name);

    return len > 4 && strcmp(d->d_name + len - 4, ".txt") == 0;
}

size_t scenario_run_all(const char *root, const char *dir, const char *match, bool update,
                        size_t *n)
{
    struct dirent **names;
    int count = scandir(dir, &names, is_story, alphasort);
    size_t bad = 0;

    *n = 0;
    for (int i = 0; i < count; i++) {
        char path[512];

        snprintf(path, sizeof path, "%s/%.200s", dir, names[i]->d_name);
        if (strstr(path, match)) {
            (*n)++;
            bad += !run_file(root, path, update);
        }
        free(names[i]);
    }
    if (count >= 0) free(names);
    return bad;
}
