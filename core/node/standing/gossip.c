/* SPDX-License-Identifier: MIT */
/* What the leader adds to its Raft messages, since any follower may lead next: the members that an
 * operator has removed, and whether it is waiting for a restore. */
#include "core/node/standing/internal.h"

bool standing_leader_restores(const struct standing *s)
{
    return atomic_load(&s->leader_restores);
}

void standing_seal(void *standing, struct raft_message *messages, size_t count)
{
    struct standing *s = standing;

    removals_seal(s, messages, count);
    if (!state_holds(s->o.state, NODE_RESTORING)) return;
    for (size_t i = 0; i < count; i++)
        messages[i].restoring = messages[i].type == RAFT_MSG_APPEND;
}

void standing_receive(void *standing, const struct raft_message *m)
{
    struct standing *s = standing;

    removals_receive(s, m);
    if (m->removals.serial) assignments_accept(s);
    if (m->type == RAFT_MSG_APPEND && m->term >= raft_term(s->o.raft))
        atomic_store_explicit(&s->leader_restores, m->restoring, memory_order_relaxed);
}
