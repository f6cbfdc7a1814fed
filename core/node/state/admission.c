/* SPDX-License-Identifier: MIT */
/* Decides from the node's conditions whether it may serve an access. */
#include "core/node/state/internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

struct admission_rule {
    enum node_condition refuses;
    enum node_condition only_while; /* NODE_OK: always */
};

/* The first rule that matches gives the error. Clients match its text, so the order is part of
 * the API [architecture#admission]. */
/* clang-format off */
static const struct admission_rule admission_table[NODE_ACCESSES][NODE_CONDITIONS] = {
#define IF(condition) {NODE_##condition, NODE_OK}
#define IF_BOTH(condition, other) {NODE_##condition, NODE_##other}
    [ACCESS_STATUS]        = {IF(CLOSED)},
    [ACCESS_LOCAL]         = {IF(CLOSED), IF(DISOWNED)},
    [ACCESS_WRITE]         = {IF(CLOSED), IF(DISOWNED), IF(NOT_LEADER)},
    [ACCESS_CLASSIFY]      = {IF_BOTH(NOT_LEADER, DISOWNED), IF_BOTH(NOT_LEADER, UNSOUND),
                              IF(DISOWNED), IF(UNSOUND)},
    [ACCESS_READ_NONE]     = {IF(DISOWNED), IF(UNSOUND), IF(JOINING), IF(LOST_ENTRIES),
                              IF(UNFILLED)},
    [ACCESS_READ_LEADER]   = {IF(NOT_LEADER), IF(RESTORING)},
    [ACCESS_READ_LEASED]   = {IF(DISOWNED), IF(UNSOUND), IF(JOINING), IF(LOST_ENTRIES),
                              IF(RESTORING)},
    [ACCESS_DATABASE]      = {IF(DISOWNED), IF(UNSOUND)},
    [ACCESS_PROPOSE]       = {IF(ON_TRIAL)},
    [ACCESS_APPEND]        = {IF(RESTORING)},
    /* A disowned node may have the only copy of what was written to it. */
    [ACCESS_BACKUP_LOCAL]  = {IF(CLOSED), IF(UNSOUND), IF(JOINING), IF(LOST_ENTRIES),
                              IF(UNFILLED)},
    [ACCESS_BACKUP_LEADER] = {IF(CLOSED), IF(NOT_LEADER), IF(RESTORING)},
    [ACCESS_BACKUP_COPY]   = {IF(UNSOUND)},
    [ACCESS_LOAD]          = {IF_BOTH(NOT_LEADER, RESTORING), IF(RESTORING), IF(CLOSED),
                              IF(NOT_LEADER), IF(DISOWNED)},
    [ACCESS_RESTORE]       = {IF(CLOSED), IF(NOT_LEADER), IF(DISOWNED)},
    [ACCESS_EXPORT]        = {IF(CLOSED), IF(DISOWNED), IF(UNSOUND)},
    [ACCESS_READY]         = {IF(DISOWNED), IF(UNSOUND), IF(DISK_FULL), IF(TURNED_AWAY),
                              IF(RESTORING), IF(CATCHING_UP), IF(AWAITING_VOTE),
                              IF(SWITCHING)},
};
/* clang-format on */

/* --- conditions ------------------------------------------------------------------- */

void state_set(struct node_state *s, enum node_condition c, const char *reason)
{
    CHECK(c != NODE_OK && (int)c < STORED_CONDITIONS);
    if (reason) {
        pthread_mutex_lock(&s->lock);
        snprintf(s->reasons[c], sizeof s->reasons[c], "%s", reason);
        pthread_mutex_unlock(&s->lock);
    }
    atomic_fetch_or(&s->conditions, 1u << c);
}

void state_clear(struct node_state *s, enum node_condition c)
{
    atomic_fetch_and(&s->conditions, ~(1u << c));
}

void state_set_unfilled(struct node_state *s, uint64_t last_index)
{
    atomic_store(&s->unfilled_to, last_index);
    state_set(s, NODE_UNFILLED, NULL);
}

static struct node_facts admission_facts(const struct node_state *s)
{
    struct node_facts f;

    state_read(s, &f);
    return f;
}

static bool admission_has_caught_up(const struct node_state *s)
{
    uint64_t first_commit = atomic_load(&s->first_commit);
    const struct node_facts f = admission_facts(s);

    if (f.leader) return f.caught_up;
    return first_commit > 0 && state_applied_index(s) >= first_commit;
}

/* Entries that a new leader has truncated were never committed. */
static bool admission_has_replayed(const struct node_state *s)
{
    uint64_t to = atomic_load(&s->unfilled_to), last = admission_facts(s).last_index;

    return state_applied_index(s) >= MIN(to, last);
}

/* The end of a startup condition is detected when it is read, because the node loop may not
 * have had a turn since the entry was applied. It does not return afterwards. */
static bool admission_holds_until(struct node_state *s, enum node_condition c,
                                  bool (*has_ended)(const struct node_state *s))
{
    if (!state_is_set(s, c)) return false;
    if (!has_ended(s)) return true;
    state_clear(s, c);
    return false;
}

bool state_is_filled(struct node_state *s)
{
    return admission_has_caught_up(s) &&
           (state_is_leader(s) ||
            !admission_holds_until(s, NODE_UNFILLED, admission_has_replayed));
}

static bool admission_may_hold(unsigned stored, enum node_condition c)
{
    return (int)c >= STORED_CONDITIONS || stored >> c & 1;
}

/* `stored` is one reading of the stored conditions, of which one may replace another. */
static bool admission_holds(struct node_state *s, unsigned stored, enum node_condition c)
{
    if (!admission_may_hold(stored, c)) return false;
    switch (c) {
    case NODE_LOST_ENTRIES: return admission_holds_until(s, c, admission_has_caught_up);
    case NODE_UNFILLED: return admission_holds_until(s, c, admission_has_replayed);
    case NODE_NOT_LEADER: return !state_is_leader(s);
    case NODE_DISK_FULL: return s->o.disk_is_full(s->o.host, NULL);
    case NODE_TURNED_AWAY: return admission_facts(s).turned_away;
    case NODE_CATCHING_UP: return state_is_set(s, NODE_JOINING) || !state_is_filled(s);
    /* A rolling restart must not proceed to the next node yet. */
    case NODE_AWAITING_VOTE: return state_wants_to_vote(s) && !state_is_voter(s);
    default: return (int)c < STORED_CONDITIONS;
    }
}

bool state_holds(struct node_state *s, enum node_condition c)
{
    return admission_holds(s, atomic_load(&s->conditions), c);
}

/* --- errors ----------------------------------------------------------------------- */

static enum err admission_explain_catching_up(struct node_state *s, struct why *why)
{
    uint64_t applied = state_applied_index(s), commit = state_commit_index(s);
    uint64_t first_commit = atomic_load(&s->first_commit), to = MAX(first_commit, commit);

    if (applied < to)
        return why_set(why, ERR_NOT_READY,
                       "this node catches up: it has applied %" PRIu64 " of %" PRIu64
                       " entries",
                       applied, to);
    return why_set(why, ERR_NOT_READY, "%s",
                   state_is_set(s, NODE_JOINING)
                       ? "this node is joining its cluster"
                       : "the leader is new, and has not yet reported what is committed");
}

/* The errors that quote a text which the lock guards. */
static enum err admission_quote(struct node_state *s, enum node_condition c,
                                struct why *why)
{
    pthread_mutex_lock(&s->lock);
    const char *colon = s->waiting_for[0] ? ": " : "";

    if ((int)c < STORED_CONDITIONS)
        (void)why_set(why, ERR_NOT_READY, "%s", s->reasons[c]);
    else if (c == NODE_TURNED_AWAY)
        (void)why_set(why, ERR_NOT_READY,
                      "node %s is listed with another data directory. " STATE_TURNED_AWAY
                      "%s%.300s",
                      s->o.id, colon, s->waiting_for);
    else
        (void)why_set(why, ERR_NOT_READY,
                      "this node has no vote yet, and is requesting one from the leader "
                      "(a read-only node needs -raft-non-voter)%s%.300s",
                      colon, s->waiting_for);
    pthread_mutex_unlock(&s->lock);
    return ERR_NOT_READY;
}

enum err state_explain(struct node_state *s, enum node_condition c, enum node_access a,
                       struct why *why)
{
    switch (c) {
    case NODE_CLOSED:
    case NODE_FAILED: return why_set(why, ERR_NOT_OPEN, "store not open");
    case NODE_DISOWNED:
    case NODE_UNSOUND:
    case NODE_ON_TRIAL:
    case NODE_TURNED_AWAY:
    case NODE_AWAITING_VOTE: return admission_quote(s, c, why);
    case NODE_JOINING:
        return why_set(why, ERR_NOT_READY,
                       "this node is joining its cluster, and has not got all data yet");
    case NODE_RESTORING:
        return why_set(why, ERR_NOT_READY,
                       "%sthe database is about to be restored from a backup",
                       a == ACCESS_READY ? "" : "store not ready: ");
    case NODE_SWITCHING:
        return why_set(why, ERR_NOT_READY, "the cluster is switching to its next SQLite");
    case NODE_LOST_ENTRIES:
        return why_set(why, ERR_NOT_READY,
                       "this node has lost entries of its log, and has no data to show "
                       "until it has them again");
    case NODE_UNFILLED:
        return why_set(
            why, ERR_NOT_READY, "%s",
            state_has_leader(s)
                ? "this node was just started, and still applies its log"
                : "this node was started without a leader, which must report what of its "
                  "log is committed: it has no data to show until then");
    case NODE_NOT_LEADER:
        return admission_facts(s).has_leader
                   ? why_set(why, ERR_NOT_LEADER, "not leader")
                   : why_set(why, ERR_NO_LEADER, "leader not found");
    case NODE_DISK_FULL:
        /* Space may have been freed since the check. */
        return s->o.disk_is_full(s->o.host, why)
                   ? ERR_NO_SPACE
                   : why_set(why, ERR_NO_SPACE,
                             "the disk is full, the log waits for free space");
    case NODE_CATCHING_UP: return admission_explain_catching_up(s, why);
    case NODE_OK:
    case NODE_CONDITIONS: break;
    }
    return ERR_OK;
}

/* --- admission -------------------------------------------------------------------- */

enum node_condition state_obstacle(struct node_state *s, enum node_access a)
{
    const struct admission_rule *rules = admission_table[a];
    unsigned stored = atomic_load(&s->conditions);

    for (size_t i = 0; i < NODE_CONDITIONS && rules[i].refuses; i++)
        if (admission_may_hold(stored, rules[i].refuses) &&
            (!rules[i].only_while || admission_holds(s, stored, rules[i].only_while)) &&
            admission_holds(s, stored, rules[i].refuses))
            return rules[i].refuses;
    return NODE_OK;
}

enum err state_admit(struct node_state *s, enum node_access a, struct why *why)
{
    enum node_condition c = state_obstacle(s, a);

    return c ? state_explain(s, c, a, why) : ERR_OK;
}
