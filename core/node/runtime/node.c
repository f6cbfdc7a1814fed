/* SPDX-License-Identifier: MIT */
/* Gives other modules access to the node's components and to its loop. */
#include "core/node/runtime/internal.h"

#include <string.h>

#include "core/node/startup/written.h"

struct node_state *node_state(const struct node *n)
{
    return n->state;
}

struct standing *node_standing(const struct node *n)
{
    return n->standing;
}

struct serve *node_serve(const struct node *n)
{
    return n->serve;
}

struct verdicts *node_verdicts(const struct node *n)
{
    return n->verdicts;
}

struct stored_users *node_users(const struct node *n)
{
    return applier_users(n->applier);
}

struct past *node_past(const struct node *n)
{
    return n->past;
}

struct event_base *node_base(struct node *n)
{
    return loop_base(n->loop);
}

struct net *node_net(struct node *n)
{
    return n->net;
}

struct net_server *node_server(struct node *n)
{
    return n->server;
}

uint64_t node_now_ms(const struct node *n)
{
    return clock_mono_ns(n->o.clock) / 1000000;
}

const char *node_scratch_dir(const struct node *n)
{
    return n->scratch_dir;
}

void node_on_leader(struct node *n, void (*on_leader)(void *arg), void *arg)
{
    n->on_leader = on_leader;
    n->on_leader_arg = arg;
}

bool node_post(struct node *n, struct mail *m,
               void (*deliver)(struct mail *m, void *node))
{
    m->deliver = deliver;
    return loop_post(n->loop, m);
}

bool node_ask(struct node *n, struct request *c,
              void (*deliver)(struct mail *m, void *node),
              void (*meanwhile)(struct request *c, void *node))
{
    c->meanwhile = meanwhile;
    c->mail.deliver = deliver;
    if (!wal_lane_blocks_loop(n->wal_lane))
        return mailbox_post_always(n->questions, &c->mail) == ERR_OK;
    meanwhile(c, n);
    return true;
}

static void node_deliver_release(struct mail *m, void *node)
{
    struct node *n = node;

    (void)m;
    member_release_read_lease(n->member, node_now_ms(n));
}

void node_release_read_lease(struct node *n)
{
    if (n->o.read_lease_ms) (void)node_post(n, &n->release, node_deliver_release);
}

bool node_read_lease_is_released(const struct node *n)
{
    return holder_is_released(n->holder);
}

bool node_expects_queued_writes(const struct node *n)
{
    enum { QUIET_MS = 1000, BUSY_MS = 5000 };
    const uint64_t now_ms = clock_real_ms();
    /* A queue's next batch may be waiting behind other writes. */
    const bool is_busy = applier_entry_ms(n->applier) > now_ms - QUIET_MS;

    return applier_queued_ms(n->applier) > now_ms - (is_busy ? BUSY_MS : QUIET_MS);
}

bool node_has_long_backlog(const struct node *n, uint64_t arrived_by_ms)
{
    return member_has_long_backlog(n->member, arrived_by_ms);
}

bool node_owes_results(const struct node *n)
{
    return applier_responded_index(n->applier) < member_flushed_index(n->member);
}

bool node_has_peers(const struct node *n)
{
    return raft_config(n->raft)->n > 0; /* before node_start(): nobody else looks */
}

bool node_holds_data(struct node *n)
{
    return db_changed_index(n->db) > 0 || n->no_snapshot.code ||
           written_log_has_writes(n->wal, n->blame);
}

void node_progress(struct node *n, struct node_progress *out)
{
    struct node_identity *identity = state_identity(n->state);
    struct node_facts f;
    struct raft_member me;

    state_read(n->state, &f);
    *out = (struct node_progress){.term = f.term,
                                  .commit_index = f.commit,
                                  .commit_term = f.commit_term,
                                  .config_index = f.config_index,
                                  .last_index = f.last_index,
                                  .cluster_id = identity->cluster_id,
                                  .directory = identity->directory,
                                  .leader = f.leader,
                                  .caught_up = f.caught_up,
                                  .replaced = f.replaced,
                                  .read_lease_ms = n->o.read_lease_ms,
                                  .disowned = state_holds(n->state, NODE_DISOWNED),
                                  .filled = state_is_filled(n->state)};
    out->assignment = identity->assignment;
    out->wants_vote = state_wants_to_vote(n->state);
    applier_progress(n->applier, &out->applied_index, &out->effect_hash);
    if (f.replaced || !state_own_member(n->state, &me)) return;
    out->member = true;
    out->voter = me.voter;
    out->moved = strcmp(me.addr, n->o.raft_addr) != 0 ||
                 raft_is_heir(me.directory, out->directory);
}

bool node_follow_cluster(struct node *n)
{
    return succession_follow_cluster(n->succession);
}
