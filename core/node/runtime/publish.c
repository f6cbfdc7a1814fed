/* SPDX-License-Identifier: MIT */
/*
 * publish: what the node thread knows, put where any thread can look.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/node/runtime/parts.h"
#include "core/raft/transport/peers.h"

/* What was said first counts until it is here: under load there is always something newer
 * to wait for.  Written in this order for node_data_ms(). */
static void node_publish_age(struct node *n)
{
    uint64_t said_ms, commit = raft_leader_commit(n->raft, &said_ms);

    if (applier_index(n->applier) < atomic_load(&n->said.commit)) return;
    atomic_store(&n->data_ms, atomic_load(&n->said.ms));
    atomic_store(&n->said.commit, commit);
    atomic_store(&n->said.ms, said_ms);
}

uint64_t node_term(const struct node *n)
{
    return atomic_load(&n->term);
}

uint64_t node_data_ms(const struct node *n)
{
    uint64_t said_ms = atomic_load(&n->said.ms);
    bool here = applier_index(n->applier) >= atomic_load(&n->said.commit);

    return here ? said_ms : atomic_load(&n->data_ms);
}

/* The leader's word does not make fresh what is here, unless it sends us what is new. */
static void node_publish_standing(struct node *n)
{
    bool replaced = raft_is_replaced(n->raft), away = raft_is_turned_away(n->raft);

    if (replaced && !atomic_load(&n->replaced))
        logger_warn(
            n->o.logger, "store",
            "node %s is listed with another data directory than %s, which must be "
            "from before that. " NODE_TURNED_AWAY,
            n->o.id, n->o.data_dir);
    atomic_store(&n->replaced, replaced);
    atomic_store(&n->turned_away, away);
    if (away) return;
    atomic_store(&n->last_contact_ms, raft_last_contact_ms(n->raft));
    atomic_store(&n->in_touch_ms, raft_in_touch_ms(n->raft));
    node_publish_age(n);
}

/* What the leader has committed, which may be more than has come so far. */
static void node_note_first_commit(struct node *n)
{
    uint64_t said_ms, commit = raft_leader_commit(n->raft, &said_ms);

    if (atomic_load(&n->first_commit) == 0 && raft_leader(n->raft)[0] && said_ms > 0)
        atomic_store(&n->first_commit, commit);
}

void node_publish(struct node *n)
{
    const struct raft_config *committed = raft_config_at(n->raft, raft_commit(n->raft));
    bool leader = raft_role(n->raft) == RAFT_LEADER,
         known = !n->halted && raft_leader(n->raft)[0] != '\0';

    if (!known && atomic_load(&n->has_leader))
        atomic_store(&n->leader_lost_ms, node_now_ms(n));
    if (known && !atomic_load(&n->has_leader)) n->leader_found_ms = node_now_ms(n);
    atomic_store(&n->caught_up, leader && member_caught_up(n->member));
    atomic_store(&n->is_leader, leader);
    atomic_store(&n->lease_end_ms, raft_lease_end_ms(n->raft));
    atomic_store(&n->has_leader, known);
    if (known && !leader) atomic_store(&n->dismissed, false);
    atomic_store(&n->term, raft_term(n->raft));
    atomic_store(&n->commit, raft_commit(n->raft));
    atomic_store(&n->commit_term, raft_term_of(n->raft, raft_commit(n->raft)));
    atomic_store(&n->committed_config, committed ? committed->index : 0);
    atomic_store(&n->last_index, raft_last_index(n->raft));
    node_note_first_commit(n);
    node_publish_standing(n);
    atomic_store(&n->strong_read_term, member_strong_read_term(n->member));
}

/* A node that has just joined hears its leader before it has a configuration. */
const char *node_address_of(const struct node *n, const char *id)
{
    const struct raft_member *m = raft_config_find(raft_config(n->raft), id);

    return m ? m->addr : n->peers ? peers_address(n->peers, id) : "";
}

static void node_publish_vote(struct node *n)
{
    const struct raft_member *me = raft_config_find(raft_config(n->raft), n->o.id);
    bool votes = me && me->voter;

    if (!atomic_exchange(&n->votes, votes) && votes && n->o.non_voter)
        logger_warn(n->o.logger, "store",
                    "this node is listed as a voter, and may lead: -raft-non-voter takes "
                    "its vote only together with -join");
}

void node_publish_view(struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    const char *id = n->halted ? "" : raft_leader(n->raft);
    struct raft_member *copy = NULL;

    node_publish_vote(n);
    if (c->n > 0) {
        copy = malloc(c->n * sizeof *copy);
        if (copy) memcpy(copy, c->members, c->n * sizeof *copy);
    }
    pthread_mutex_lock(&n->lock);
    snprintf(n->leader_id, sizeof n->leader_id, "%s", id);
    snprintf(n->leader_addr, sizeof n->leader_addr, "%s",
             id[0] ? node_address_of(n, id) : "");
    free(n->view.members);
    n->view.members = copy;
    n->view.n = copy ? c->n : 0;
    n->view.index = c->index;
    pthread_cond_broadcast(&n->lock_changed);
    pthread_mutex_unlock(&n->lock);
}

void node_set_unsound(struct node *n, bool unsound, const char *why)
{
    pthread_mutex_lock(&n->lock);
    snprintf(n->unsound_why, sizeof n->unsound_why, "this node %s", why);
    pthread_mutex_unlock(&n->lock);
    /* Other data may be here now, with fewer entries. */
    atomic_store(&n->data_ms, 0);
    atomic_store(&n->said.ms, 0);
    atomic_store(&n->said.commit, 0);
    atomic_store(&n->unsound, unsound);
    node_publish(n);
    readers_refresh(n->readers);
}
