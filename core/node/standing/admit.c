/* SPDX-License-Identifier: MIT */
/* Decides which peers, and which of their Raft messages, this node accepts. */
#include "core/node/standing/internal.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/node/replica/sharing.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/restart.h"
#include "core/raft/transport/peers.h"

enum err standing_check_peer(struct standing *s, const struct net_peer *peer,
                             const struct raft_message *m, struct why *why)
{
    const struct net_hello *from = &peer->hello;

    switch (identity_kinship(s->identity->cluster_id, s->identity->directory,
                             from->cluster_id, m->listed)) {
    case KIN_SAME: return ERR_OK;
    case KIN_TAKES_IN: return standing_set_cluster_id(s, from->cluster_id, why);
    case KIN_FORMER:
        return why_set(why, ERR_CONFLICT,
                       "node %s at %s belongs to cluster %016" PRIx64 " now",
                       s->o.node->id, s->o.node->raft_addr, s->identity->cluster_id);
    case KIN_STRANGER: break;
    }
    return why_set(why, ERR_CONFLICT,
                   "node %s at %s has an empty data directory, which is no member of "
                   "cluster %016" PRIx64,
                   s->o.node->id, s->o.node->raft_addr, from->cluster_id);
}

static bool admit_is_answer(const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_VOTE_REPLY:
    case RAFT_MSG_APPEND_REPLY:
    case RAFT_MSG_SNAPSHOT_REPLY: return true;
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_VOTE:
    case RAFT_MSG_APPEND:
    case RAFT_MSG_SNAPSHOT:
    case RAFT_MSG_TIMEOUT_NOW: break;
    }
    return false;
}

/* A read-only node answers; it neither leads nor campaigns.  That somebody else leads by
 * now we hear from those who vote.  But an old copy of the only voter has nobody else to tell it
 * which terms it has led.  That costs it a moment, so it is believed a few times in a run. */
static bool admit_may_say(struct standing *s, const struct raft_message *m)
{
    enum { TIMES = 3 };
    uint64_t term = raft_term(s->o.raft);

    if (!admit_is_answer(m)) return false;
    if (m->term <= term) return true;
    if (raft_role(s->o.raft) != RAFT_LEADER ||
        raft_config_voters(raft_config(s->o.raft)) != 1 ||
        m->term - term > TERM_STEP / 10 || s->terms_believed == TIMES)
        return false;
    s->terms_believed++;
    return true;
}

/* A leader knows who stands for a member now.  Whoever did so before may still be there.
 */
static bool admit_sender_was_replaced(const struct standing *s,
                                      const struct raft_message *m)
{
    const struct raft_member *listed = raft_config_find(raft_config(s->o.raft), m->from);

    return raft_role(s->o.raft) == RAFT_LEADER && listed && m->directory != 0 &&
           !raft_same_directory(listed->directory, m->directory);
}

/* Everybody who lists the heir of a directory knows as much of that one.  What it is
 * answered would reach the heir, who has not asked.  Since then it may have been listed
 * again, which is news here. */
static bool admit_has_an_heir(const struct standing *s, const struct raft_message *m)
{
    const struct raft_member *listed = raft_config_find(raft_config(s->o.raft), m->from);

    return listed && raft_is_heir(m->directory, listed->directory) &&
           !raft_knows_ours(s->o.raft, m);
}

/* Stays as it is: that leader's snapshot would take the place of the only copy. */
static bool admit_keeps_own_data(struct standing *s, const struct raft_message *m)
{
    if (m->type != RAFT_MSG_APPEND && m->type != RAFT_MSG_SNAPSHOT) return false;
    if (raft_is_of_the_past(s->o.raft, m)) {
        snprintf(s->diagnosis.other_history, sizeof s->diagnosis.other_history, "%s",
                 m->from);
        standing_diagnose(s);
        return true;
    }
    /* Once it is known, it stays so when the leader has forgotten. */
    if (s->has_more_than != m->origin || m->origin == 0)
        directory_keep_has_more(s, recovered_may_take_over(s, m) ? 0 : m->origin);
    if (s->has_more_than) standing_diagnose(s);
    return s->has_more_than != 0;
}

bool standing_admit_message(struct standing *s, const struct net_peer *from,
                            const struct raft_message *m)
{
    if (from->standing == NET_READER && !admit_may_say(s, m)) return false;
    /* A voter's messages decide commits and elections, so it must have proved the secret. */
    if (sharing_is_lesser(from, raft_config_find(raft_config(s->o.raft), m->from)))
        return false;
    bool heir = admit_has_an_heir(s, m);

    if (admit_sender_was_replaced(s, m) || (heir && !admit_is_answer(m)))
        peers_turn_away(s->parts.peers, m->from);
    return !heir && !admit_keeps_own_data(s, m);
}

void standing_on_foreign_hello(struct standing *s, const struct net_hello *peer)
{
    recovered_meet(s, peer);
    if (s->foreign_observer) s->foreign_observer(s->foreign_arg, peer);
}

void standing_observe_foreign(struct standing *s,
                              void (*observer)(void *arg, const struct net_hello *from),
                              void *arg)
{
    s->foreign_observer = observer;
    s->foreign_arg = arg;
}
