/* SPDX-License-Identifier: MIT */
/* Copies what Raft and heal know into the node state. */
#include "core/node/standing/internal.h"

#include <stdio.h>

#include "core/node/repair/heal.h"
#include "core/node/replica/readers.h"
#include "core/raft/transport/peers.h"

static void publish_log_replaced(const struct standing *s)
{
    struct node_facts before;

    state_read(s->o.state, &before);
    if (!before.replaced)
        logger_warn(
            s->o.node->logger, "store",
            "node %s is listed with another data directory than %s, which must be "
            "from before that. " STATE_TURNED_AWAY,
            s->o.node->id, s->o.node->data_dir);
}

void standing_publish(struct standing *s)
{
    const struct raft *r = s->o.raft;
    const uint64_t commit = raft_commit(r);
    const struct raft_config *committed = raft_config_at(r, commit);
    const bool leader = raft_role(r) == RAFT_LEADER;
    struct node_facts f = {.term = raft_term(r),
                           .last_index = raft_last_index(r),
                           .commit = commit,
                           .commit_term = raft_term_of(r, commit),
                           .config_index = committed ? committed->index : 0,
                           .lease_end_ms = raft_lease_end_ms(r),
                           .last_contact_ms = raft_last_contact_ms(r),
                           .in_touch_ms = raft_in_touch_ms(r),
                           .leader = leader,
                           .has_leader = !s->halted && raft_leader(r)[0] != '\0',
                           .caught_up = leader && member_caught_up(s->parts.member),
                           .replaced = raft_is_replaced(r),
                           .handed_over = !raft_leader(r)[0] && raft_is_handed_over(r),
                           .turned_away = raft_is_turned_away(r)};

    f.leader_commit = raft_leader_commit(r, &f.leader_commit_ms);
    if (f.has_leader && !leader) atomic_store(&s->dismissed, false);
    if (f.replaced) publish_log_replaced(s);
    state_publish(s->o.state, &f);
}

/* A node that has just joined hears its leader before it has a configuration. */
const char *publish_address_of(const struct standing *s, const char *id)
{
    const struct raft_member *m = raft_config_find(raft_config(s->o.raft), id);

    return m ? m->addr : s->parts.peers ? peers_address(s->parts.peers, id) : "";
}

void publish_members(struct standing *s)
{
    const char *leader = s->halted ? "" : raft_leader(s->o.raft);
    bool was_voter = state_is_voter(s->o.state);

    state_publish_members(s->o.state, raft_config(s->o.raft), leader,
                          leader[0] ? publish_address_of(s, leader) : "");
    if (!was_voter && state_is_voter(s->o.state) && s->o.node->non_voter &&
        !state_wants_to_vote(s->o.state))
        logger_warn(s->o.node->logger, "store",
                    "this node is listed as a voter, and may lead: -raft-non-voter takes "
                    "its vote only together with -join");
}

static void publish_condition(struct standing *s, enum node_condition c, bool holds,
                              const char *reason)
{
    char sentence[sizeof((struct why){0}).text];

    if (!holds) {
        state_clear(s->o.state, c);
        return;
    }
    snprintf(sentence, sizeof sentence, "this node %.501s", reason);
    state_set(s->o.state, c, sentence);
}

/* It supersedes NODE_UNSOUND, so that the operator can take a backup. */
void publish_disowned(struct standing *s, const char *reason)
{
    publish_condition(s, NODE_DISOWNED, true, reason);
    state_clear(s->o.state, NODE_UNSOUND);
}

void publish_new_database(struct standing *s)
{
    state_reset_data_age(s->o.state);
    standing_publish(s);
    readers_refresh(*s->parts.readers);
}

void standing_on_soundness_change(struct standing *s)
{
    const struct heal *h = s->parts.heal;

    publish_condition(s, NODE_ON_TRIAL, heal_is_on_trial(h), heal_why(h));
    if (state_holds(s->o.state, NODE_DISOWNED)) return;
    state_reset_data_age(s->o.state); /* before reads are admitted again */
    publish_condition(s, NODE_UNSOUND, !heal_is_sound(h), heal_why(h));
    publish_new_database(s);
}
