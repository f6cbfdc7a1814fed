/* SPDX-License-Identifier: MIT */
/*
 * majority: why this node has no leader, in words for whoever looks after it.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/node/repair/heal.h"
#include "core/node/repair/salvage.h"
#include "core/node/runtime/parts.h"
#include "core/node/startup/identity.h"
#include "core/raft/transport/peers.h"

enum {
    LEADERLESS_MS = 5000, /* until it is said who is missing */
    LOOK_MS = 1000,
    ELECTIONS = 5 /* that may fail for no lasting reason */
};

/* A damaged log may have more than a whole one. */
#define NAME_ALL                                                                         \
    "every node that still has a data directory, damaged or not, needs a "               \
    "raft/peers.json that names them all: see \"When a majority is lost\" in "           \
    "docs/operations.md"

/* Is who goes by this name where the member is listed? */
static bool node_is_at_home(const struct node *n, const struct raft_member *m)
{
    bool self = strcmp(m->id, n->o.id) == 0;

    return strcmp(self ? n->o.raft_addr : peers_address(n->peers, m->id), m->addr) == 0;
}

/* Is somebody there who does not count as this member, for he has another data directory? */
static bool node_is_other(const struct node *n, const struct raft_member *m)
{
    uint64_t theirs;

    if (strcmp(m->id, n->o.id) == 0) return raft_is_turned_away(n->raft);
    theirs = peers_up(n->peers, m->id) ? peers_directory(n->peers, m->id) : 0;
    return theirs != 0 && !raft_config_counts(raft_config(n->raft), m, theirs);
}

/* Who is somewhere else may be a copy, which has no vote yet. */
static bool node_is_silent(const struct node *n, const struct raft_member *m)
{
    if (node_is_other(n, m)) return true;
    return strcmp(m->id, n->o.id) != 0 &&
           (!peers_up(n->peers, m->id) || !node_is_at_home(n, m));
}

static bool node_misses_a_voter(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);

    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].voter && node_is_silent(n, &c->members[i])) return true;
    return false;
}

/* How many voters do not answer, or else have come back without their data, as a list; 0
 * if the others are a majority. */
static size_t node_missing_voters(const struct node *n, bool silent, char *names,
                                  size_t size)
{
    const struct raft_config *c = raft_config(n->raft);
    size_t voters = raft_config_voters(c), missing = 0, len = 0;

    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];

        if (!m->voter) continue;
        if (silent ? !node_is_silent(n, m) : !peers_stranger(n->peers, m->id)) continue;
        if (len < size)
            len += (size_t)snprintf(names + len, size - len, "%s%s", missing ? ", " : "",
                                    m->id);
        if (silent && len < size)
            len += (size_t)snprintf(names + len, size - len, " at %s%s", m->addr,
                                    node_is_other(n, m) && node_is_at_home(n, m)
                                        ? " (another data directory is there)"
                                        : "");
        missing++;
    }
    return voters - missing <= voters / 2 ? missing : 0;
}

/* Why a voter that is there and this node do not want each other; NULL if there is none. */
static const char *node_first_refusal(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    const char *why = NULL;

    for (size_t i = 0; i < c->n && why == NULL; i++)
        if (c->members[i].voter) why = peers_refusal(n->peers, c->members[i].id);
    return why;
}

static void node_say_out_of_reach(const struct node *n, const char *names, char *out,
                                  size_t size)
{
    const char *refusal = node_first_refusal(n);

    if (refusal)
        snprintf(out, size,
                 "there is no connection to node %s, and the other voters are no "
                 "majority. %s",
                 names, refusal);
    else
        snprintf(
            out, size,
            "nobody answers for node %s, and the other voters are no majority. Start "
            "them again. If they are lost for good, or nodes have other addresses now, "
            "those that are left need raft/peers.json: see \"When a majority is lost\" "
            "in "
            "docs/operations.md",
            names);
}

static bool node_is_leaderless(struct node *n)
{
    uint64_t now = node_now_ms(n);

    if (raft_leader(n->raft)[0] || raft_config(n->raft)->n == 0)
        n->leaderless_ms = 0;
    else if (n->leaderless_ms == 0)
        n->leaderless_ms = now;
    return n->leaderless_ms && now - n->leaderless_ms >= LEADERLESS_MS;
}

/* A voter that accepts this node's connection but sends nothing may be a healthy leader. */
static const char *node_unheard_voter(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);

    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];

        if (m->voter && peers_up(n->peers, m->id) && !node_is_silent(n, m) &&
            !peers_stranger(n->peers, m->id) && !peers_heard(n->peers, m->id))
            return m->id;
    }
    return NULL;
}

/* Enough voters answer, and there is no leader.  After a recovery they wait for all. */
static void node_say_unelected(const struct node *n, char *out, size_t size)
{
    const struct raft_config *c = raft_config(n->raft);
    const struct raft_member *me = raft_config_find(c, n->o.id);
    uint64_t patience_ms = ELECTIONS * ((uint64_t)n->o.heartbeat_ms + n->o.election_ms);
    char which[80] = "";

    if (node_now_ms(n) - n->leaderless_ms < patience_ms) return;
    if (salvage_missing(n->salvage))
        snprintf(which, sizeof which, " No voter that answers has entry %" PRIu64 ".",
                 salvage_missing(n->salvage));
    if (raft_owes(n->raft))
        snprintf(
            out, size,
            "node %s has lost entries of its log, and votes for nobody who may lack "
            "them.%s If the others have a leader, move its data directory aside and "
            "start it with -join. Else start all voters; if they elect nobody, " NAME_ALL,
            n->o.id, which);
    else if (!me || !me->voter || (c->old_last && c->index == raft_last_index(n->raft)))
        return;
    else if (node_unheard_voter(n))
        snprintf(
            out, size,
            "node %s is running but has not reached this node at %s yet, so the "
            "cluster may have a leader. DNS caches can keep a former IP address for a "
            "while. If this lasts, check -raft-adv-addr, DNS and the firewall",
            node_unheard_voter(n), n->o.raft_addr);
    else
        snprintf(
            out, size,
            "enough voters answer, but elect nobody. Start all voters, and ask their "
            "/readyz. If some have lost entries of their logs that nobody "
            "has, " NAME_ALL);
}

static void node_say_unproven(const struct node *n, char *out, size_t size)
{
    snprintf(
        out, size,
        "node %.100s runs on a copy of its data directory, which may lack acknowledged "
        "writes: start all voters. If the copy is the newest, or the others are lost "
        "for good, remove wal/" PLACE_ID " there and restart that node",
        raft_unproven(n->raft));
}

/* When so many voters have come back without their data that the others are no majority,
 * nobody will lead any more: whoever looks after the cluster has to hear it, here and
 * from those who ask to join, and what is left must not be thrown away.  Those who do not
 * answer may be somewhere else now: nobody can find out where by himself. */
void node_look_for_majority(struct node *n)
{
    char names[300] = "", why[sizeof n->no_majority] = "";
    size_t missing;
    bool leaderless;

    if (n->peers == NULL) return;
    leaderless = node_is_leaderless(n);
    if (raft_leader(n->raft)[0] || atomic_load(&n->joining)) {
        atomic_store(&n->removed, false);
        n->other_addr[0] = '\0';
    }
    if (raft_leader(n->raft)[0]) n->other_history[0] = '\0';
    missing = node_missing_voters(n, false, names, sizeof names);
    if (n->has_more_than)
        snprintf(
            why, sizeof why,
            "node %s may have acknowledged writes that the leader, elected without it "
            "after the recovery, lacks: so it keeps its data, and does not follow. Do "
            "not delete %.200s, and see \"A node that has more than the leader\" in "
            "docs/operations.md",
            n->o.id, n->o.data_dir);
    else if (n->other_history[0])
        snprintf(
            why, sizeof why,
            "node %s has members and data that node %.100s lacks, and does not follow "
            "it: one of them goes on from an old copy of a disk. Keep both data "
            "directories, and see \"An old image\" in docs/operations.md",
            n->o.id, n->other_history);
    else if (leaderless && raft_shunned(n->raft)[0])
        snprintf(
            why, sizeof why,
            "node %s has acknowledged writes that node %s lacks, which has others: one "
            "of them goes on from a copy of a disk, and no majority tells which. Start "
            "all voters. Else keep both data directories, and see \"Two histories\" in "
            "docs/operations.md",
            n->o.id, raft_shunned(n->raft));
    else if (atomic_load(&n->removed))
        snprintf(why, sizeof why, "%s", atomic_load(&n->returning) ? "" : NODE_REMOVED);
    else if (n->other_addr[0] && strcmp(n->other_addr, n->o.raft_addr) == 0)
        snprintf(why, sizeof why,
                 "node %s is listed with another data directory than %s, and the leader "
                 "does not talk to this one. Start it with -join, and it is let in again",
                 n->o.id, n->o.data_dir);
    else if (n->other_addr[0])
        snprintf(why, sizeof why,
                 "node %s is listed at %s with another data directory, perhaps a copy of "
                 "this one, which has no vote. To add a member here, stop this "
                 "node, and start it with an empty directory, -join and another "
                 "-node-id. To have node %s here again, stop the other one, and start "
                 "this one with -join",
                 n->o.id, n->other_addr, n->o.id);
    else if (missing)
        snprintf(why, sizeof why,
                 "%zu of %zu voters are back without their data (%s), and the rest is no "
                 "majority. Keep the data directory of node %s, it may be all there is, "
                 "and see \"When a majority is lost\" in docs/operations.md",
                 missing, raft_config_voters(raft_config(n->raft)), names, n->o.id);
    else if (leaderless && node_missing_voters(n, true, names, sizeof names))
        node_say_out_of_reach(n, names, why, sizeof why);
    else if (leaderless && raft_unproven(n->raft)[0] && node_misses_a_voter(n))
        node_say_unproven(n, why, sizeof why);
    else if (leaderless)
        node_say_unelected(n, why, sizeof why);
    if (strcmp(why, n->no_majority) == 0) return;
    pthread_mutex_lock(&n->lock);
    memcpy(n->no_majority, why, sizeof why);
    pthread_mutex_unlock(&n->lock);
    if (why[0])
        logger_log(n->o.logger, missing || n->has_more_than ? LOGGER_ERROR : LOGGER_WARN,
                   "store", "%s", why);
}

/* Voters that may not campaign send nothing, and have no other timer. */
uint64_t node_majority_deadline_ms(const struct node *n)
{
    return n->leaderless_ms && !n->no_majority[0] ? node_now_ms(n) + LOOK_MS : UINT64_MAX;
}

void node_was_removed(struct node *n)
{
    atomic_store(&n->removed, true);
    node_look_for_majority(n);
}

void node_has_left(struct node *n)
{
    heal_has_left(n->heal);
}

void node_set_returning(struct node *n, bool returning)
{
    atomic_store(&n->returning, returning);
}

bool node_is_dismissed(const struct node *n)
{
    return atomic_load(&n->dismissed);
}

void node_was_replaced(struct node *n, const char *addr)
{
    snprintf(n->other_addr, sizeof n->other_addr, "%s", addr);
    node_look_for_majority(n);
}

void node_met_other_history(struct node *n, const char *id)
{
    snprintf(n->other_history, sizeof n->other_history, "%s", id);
    node_look_for_majority(n);
}

void node_why_no_leader(struct node *n, char *out, size_t size)
{
    pthread_mutex_lock(&n->lock);
    snprintf(out, size, "%s", n->no_majority);
    pthread_mutex_unlock(&n->lock);
}
