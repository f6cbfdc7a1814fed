/* SPDX-License-Identifier: MIT */
/* Explains to the operator why this node has no leader. */
#include "core/node/standing/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/net/rpc/liveness.h"
#include "core/net/rpc/resolve.h"
#include "core/node/repair/heal.h"
#include "core/node/repair/room.h"
#include "core/node/repair/salvage.h"
#include "core/node/startup/identity.h"
#include "core/raft/transport/peers.h"

enum {
    LEADERLESS_MS = 5000, /* until it is said who is missing */
    DNS_CACHE_MS = 60000, /* twice what cluster DNS usually keeps a former address */
    LOOK_MS = 1000,
    /* By then, the connections to unreachable voters have been closed. */
    SILENCE_MS = LIVENESS_IDLE_PING_MS + 2 * LIVENESS_PONG_MS,
    ELECTIONS = 5 /* that may fail for no lasting reason */
};

#define NODE_REMOVED                                                                     \
    "this node was removed from the cluster. To bring it back, restart it with -join"

/* A damaged log may have more than a whole one. */
#define NAME_ALL                                                                         \
    "every node that still has a data directory, corrupt or not, needs a "               \
    "raft/peers.json that names them all: see docs/guides/runbooks/quorum-loss.md"

/* Is who goes by this name where the member is listed? */
static bool diagnosis_is_at_home(const struct standing *s, const struct raft_member *m)
{
    bool self = strcmp(m->id, s->o.node->id) == 0;

    return strcmp(self ? s->o.node->raft_addr : peers_address(s->parts.peers, m->id),
                  m->addr) == 0;
}

/* Is somebody there who does not count as this member, for he has another data directory? */
static bool diagnosis_is_other(const struct standing *s, const struct raft_member *m)
{
    uint64_t theirs;

    if (strcmp(m->id, s->o.node->id) == 0) return raft_is_turned_away(s->o.raft);
    theirs = peers_up(s->parts.peers, m->id) ? peers_directory(s->parts.peers, m->id) : 0;
    return theirs != 0 && !raft_config_counts(raft_config(s->o.raft), m, theirs);
}

/* Who is somewhere else may be a copy, which has no vote yet. */
static bool diagnosis_is_silent(const struct standing *s, const struct raft_member *m)
{
    if (diagnosis_is_other(s, m)) return true;
    return strcmp(m->id, s->o.node->id) != 0 &&
           (!peers_up(s->parts.peers, m->id) || !diagnosis_is_at_home(s, m));
}

static bool diagnosis_misses_a_voter(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);

    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].voter && diagnosis_is_silent(s, &c->members[i])) return true;
    return false;
}

/* How many voters do not answer, or else have come back without their data, as a list; 0
 * if the others are a majority. */
static size_t diagnosis_missing_voters(const struct standing *s, bool silent, char *names,
                                       size_t size)
{
    const struct raft_config *c = raft_config(s->o.raft);
    size_t voters = raft_config_voters(c), missing = 0, len = 0;

    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];

        if (!m->voter) continue;
        if (silent ? !diagnosis_is_silent(s, m) : !peers_stranger(s->parts.peers, m->id))
            continue;
        if (len < size)
            len += (size_t)snprintf(names + len, size - len, "%s%s", missing ? ", " : "",
                                    m->id);
        if (silent && len < size)
            len += (size_t)snprintf(names + len, size - len, " at %s%s", m->addr,
                                    diagnosis_is_other(s, m) && diagnosis_is_at_home(s, m)
                                        ? " (another data directory is there)"
                                        : "");
        missing++;
    }
    return voters - missing <= voters / 2 ? missing : 0;
}

/* Why a voter that is there and this node do not want each other; NULL if there is none. */
static const char *diagnosis_first_refusal(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);
    const char *why = NULL;

    for (size_t i = 0; i < c->n && why == NULL; i++)
        if (c->members[i].voter) why = peers_refusal(s->parts.peers, c->members[i].id);
    return why;
}

/* Whether a voter may be unreachable only because DNS still returns its former IP address. */
static bool diagnosis_awaits_dns(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);

    if (state_now_ms(s->o.state) - s->diagnosis.leaderless_ms >= DNS_CACHE_MS)
        return false;
    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];
        char host[RESOLVE_HOST_MAX + 1];
        uint16_t port;

        if (m->voter && diagnosis_is_silent(s, m) &&
            !resolve_split(m->addr, host, &port, NULL) && !resolve_is_numeric(host) &&
            strcmp(host, "localhost") != 0)
            return true;
    }
    return false;
}

/* A voter that reports another node than this one as its leader; NULL if there is none. */
static const char *diagnosis_voter_with_leader(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);

    for (size_t i = 0; i < c->n; i++) {
        const char *leader = peers_leader(s->parts.peers, c->members[i].id);

        if (c->members[i].voter && leader[0] && strcmp(leader, s->o.node->id) != 0)
            return c->members[i].id;
    }
    return NULL;
}

static void diagnosis_say_unreached(const struct standing *s, const char *id, char *out,
                                    size_t size)
{
    snprintf(out, size,
             "node %s is running but has not reached this node at %s yet, so the "
             "cluster may have a leader. DNS caches can keep a former IP address for a "
             "while. If this lasts, check -raft-adv-addr, DNS and the firewall",
             id, s->o.node->raft_addr);
}

static void diagnosis_say_out_of_reach(const struct standing *s, const char *names,
                                       char *out, size_t size)
{
    const char *refusal = diagnosis_first_refusal(s),
               *voter = diagnosis_voter_with_leader(s);

    if (refusal)
        snprintf(out, size,
                 "there is no connection to node %s, and the other voters are no "
                 "majority. %s",
                 names, refusal);
    else if (voter)
        diagnosis_say_unreached(s, peers_leader(s->parts.peers, voter), out, size);
    else if (diagnosis_awaits_dns(s))
        snprintf(out, size,
                 "no response from node %s, and the other voters are no majority. Start "
                 "them again. If they are running, wait a minute: DNS caches can keep a "
                 "former IP address",
                 names);
    else
        snprintf(
            out, size,
            "no response from node %s, and the other voters are no majority. Start them "
            "again. If they are lost for good, or nodes have other addresses now, those "
            "that are left need raft/peers.json: see docs/guides/runbooks/quorum-loss.md",
            names);
}

static bool diagnosis_is_leaderless(struct standing *s)
{
    uint64_t now = state_now_ms(s->o.state);

    if (raft_leader(s->o.raft)[0] || raft_config(s->o.raft)->n == 0)
        s->diagnosis.leaderless_ms = 0;
    else if (s->diagnosis.leaderless_ms == 0)
        s->diagnosis.leaderless_ms = now;
    /* Elections get their time from the moment at which they can succeed. */
    if (!s->diagnosis.leaderless_ms || diagnosis_missing_voters(s, true, NULL, 0))
        s->diagnosis.quorum_ms = 0;
    else if (s->diagnosis.quorum_ms == 0)
        s->diagnosis.quorum_ms = now;
    return s->diagnosis.leaderless_ms &&
           now - s->diagnosis.leaderless_ms >= LEADERLESS_MS;
}

/* A voter that accepts this node's connection but sends nothing may be a healthy leader. */
static const char *diagnosis_unheard_voter(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);

    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];

        if (m->voter && peers_up(s->parts.peers, m->id) && !diagnosis_is_silent(s, m) &&
            !peers_stranger(s->parts.peers, m->id) && !peers_heard(s->parts.peers, m->id))
            return m->id;
    }
    return NULL;
}

/* Enough voters answer, and there is no leader.  After a recovery they wait for all. */
static void diagnosis_say_unelected(const struct standing *s, char *out, size_t size)
{
    const struct raft_config *c = raft_config(s->o.raft);
    const struct raft_member *me = raft_config_find(c, s->o.node->id);
    uint64_t patience_ms =
        ELECTIONS * ((uint64_t)s->o.node->heartbeat_ms + s->o.node->election_ms);
    const char *voter = diagnosis_voter_with_leader(s);
    const uint64_t waited_ms = state_now_ms(s->o.state) - s->diagnosis.quorum_ms;
    char which[80] = "";

    if (waited_ms < patience_ms) return;
    if (salvage_missing(s->parts.salvage))
        snprintf(which, sizeof which, " No reachable voter has entry %" PRIu64 ".",
                 salvage_missing(s->parts.salvage));
    if (raft_owes(s->o.raft))
        snprintf(out, size,
                 "node %s has lost entries of its log, and votes for no node that may "
                 "lack them.%s If the others have a leader, move its data directory "
                 "aside and start it with -join.%s",
                 s->o.node->id, which,
                 voter ? ""
                       : " Else start all voters; if they elect no leader, " NAME_ALL);
    else if (!me || !me->voter || (c->old_last && c->index == raft_last_index(s->o.raft)))
        return;
    else if (voter)
        diagnosis_say_unreached(s, peers_leader(s->parts.peers, voter), out, size);
    else if (diagnosis_unheard_voter(s))
        diagnosis_say_unreached(s, diagnosis_unheard_voter(s), out, size);
    else if (waited_ms >= SILENCE_MS)
        snprintf(out, size,
                 "enough voters respond, but elect no leader. Start all voters, and "
                 "check their /readyz. If some have lost entries of their logs that no "
                 "node has, " NAME_ALL);
}

/* A voter that is running but out of space, if the others that respond are no majority. */
static const char *diagnosis_full_voter(const struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);
    const char *full = NULL;
    size_t able = 0;

    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];

        if (!m->voter || diagnosis_is_silent(s, m)) continue;
        if (strcmp(m->id, s->o.node->id) == 0 ? room_is_low(s->parts.room)
                                              : room_lacks_space_at(s->parts.room, m->id))
            full = m->id;
        else
            able++;
    }
    return able <= raft_config_voters(c) / 2 ? full : NULL;
}

static void diagnosis_say_unproven(const struct standing *s, char *out, size_t size)
{
    snprintf(
        out, size,
        "node %.100s runs on a copy of its data directory, which may lack acknowledged "
        "writes: start all voters. If the copy is the newest, or the others are lost "
        "for good, remove wal/" PLACE_ID " there and restart that node",
        raft_unproven(s->o.raft));
}

/* When so many voters have come back without their data that the others are no majority,
 * nobody will lead any more: whoever looks after the cluster has to hear it, here and
 * from those who ask to join, and what is left must not be thrown away.  Those who do not
 * answer may be somewhere else now: nobody can find out where by himself. */
void standing_diagnose(struct standing *s)
{
    char names[300] = "", why[sizeof s->diagnosis.text] = "";
    size_t missing;
    bool leaderless;

    if (s->parts.peers == NULL) return;
    leaderless = diagnosis_is_leaderless(s);
    if (raft_leader(s->o.raft)[0] || state_holds(s->o.state, NODE_JOINING)) {
        s->diagnosis.removed = false;
        s->diagnosis.other_addr[0] = '\0';
    }
    if (raft_leader(s->o.raft)[0]) s->diagnosis.other_history[0] = '\0';
    missing = diagnosis_missing_voters(s, false, names, sizeof names);
    if (s->has_more_than)
        snprintf(why, sizeof why,
                 "node %s may have acknowledged writes that the leader, elected without "
                 "it after the recovery, lacks: so it keeps its data, and does not "
                 "follow. Do not delete %.200s, and see "
                 "docs/guides/runbooks/quorum-loss.md#a-node-is-ahead-of-the-leader",
                 s->o.node->id, s->o.node->data_dir);
    else if (s->diagnosis.other_history[0])
        snprintf(
            why, sizeof why,
            "node %s has members and data that node %.100s lacks, and does not follow "
            "it: one of them goes on from an old copy of a disk. Keep both data "
            "directories, and see docs/guides/runbooks/corruption.md#split-cluster",
            s->o.node->id, s->diagnosis.other_history);
    else if (leaderless && raft_shunned(s->o.raft)[0])
        snprintf(why, sizeof why,
                 "node %s has acknowledged writes that node %s lacks, which has others: "
                 "one of them goes on from a copy of a disk, and no majority shows "
                 "which. Start all voters. Else keep both data directories, and see "
                 "docs/guides/runbooks/corruption.md#split-cluster",
                 s->o.node->id, raft_shunned(s->o.raft));
    else if (s->diagnosis.removed)
        snprintf(why, sizeof why, "%s",
                 atomic_load(&s->diagnosis.returning) ? "" : NODE_REMOVED);
    else if (s->diagnosis.other_addr[0] &&
             strcmp(s->diagnosis.other_addr, s->o.node->raft_addr) == 0)
        snprintf(
            why, sizeof why,
            "node %s is listed with another data directory than %s, and the leader does "
            "not talk to this one. Start it with -join, and it is admitted again",
            s->o.node->id, s->o.node->data_dir);
    else if (s->diagnosis.other_addr[0])
        snprintf(
            why, sizeof why,
            "node %s is listed at %s with another data directory, perhaps a copy of "
            "this one, which has no vote. To add a member here, stop this "
            "node, move its data directory aside, and start it with -join and another "
            "-node-id. To have node %s here again, stop the other one, and start "
            "this one with -join",
            s->o.node->id, s->diagnosis.other_addr, s->o.node->id);
    else if (missing)
        snprintf(why, sizeof why,
                 "%zu of %zu voters are back without their data (%s), and the rest is no "
                 "majority. Keep the data directory of node %s, it may be all there is, "
                 "and see docs/guides/runbooks/quorum-loss.md",
                 missing, raft_config_voters(raft_config(s->o.raft)), names,
                 s->o.node->id);
    else if (leaderless && diagnosis_missing_voters(s, true, names, sizeof names))
        diagnosis_say_out_of_reach(s, names, why, sizeof why);
    else if (leaderless && raft_unproven(s->o.raft)[0] && diagnosis_misses_a_voter(s))
        diagnosis_say_unproven(s, why, sizeof why);
    else if (leaderless && !raft_owes(s->o.raft) && diagnosis_full_voter(s))
        snprintf(why, sizeof why,
                 "the disk or memory of voter %s is full, and the other voters that "
                 "respond are no majority. Free or add space there, or start the missing "
                 "voters. No recovery is needed",
                 diagnosis_full_voter(s));
    else if (leaderless)
        diagnosis_say_unelected(s, why, sizeof why);
    if (strcmp(why, s->diagnosis.text) == 0) return;
    memcpy(s->diagnosis.text, why, sizeof why);
    state_set_diagnosis(s->o.state, why);
    if (!why[0]) return;
    schedule_wake(s->o.schedule, standing_run_diagnosis); /* to notice its end */
    logger_log(s->o.node->logger,
               missing || s->has_more_than ? LOGGER_ERROR : LOGGER_WARN, "store", "%s",
               why);
}

/* Voters that may not campaign send nothing, and have no other timer. */
uint64_t standing_run_diagnosis(void *standing, uint64_t now_ms)
{
    struct standing *s = standing;

    if (s->parts.peers) peers_set_leader(s->parts.peers, raft_leader(s->o.raft));
    standing_diagnose(s);
    return !raft_leader(s->o.raft)[0] || s->diagnosis.text[0] ? now_ms + LOOK_MS
                                                              : SCHEDULE_NEVER;
}

void standing_was_removed(struct standing *s)
{
    s->diagnosis.removed = true;
    standing_diagnose(s);
}

void standing_has_left(struct standing *s)
{
    heal_has_left(s->parts.heal);
}

void standing_set_returning(struct standing *s, bool returning)
{
    atomic_store(&s->diagnosis.returning, returning);
}

void standing_was_replaced(struct standing *s, const char *addr)
{
    snprintf(s->diagnosis.other_addr, sizeof s->diagnosis.other_addr, "%s", addr);
    standing_diagnose(s);
}
