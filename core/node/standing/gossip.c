/* SPDX-License-Identifier: MIT */
/* What the leader adds to its Raft messages, since any follower may lead next: the members that an
 * operator has removed, and whether it is waiting for a restore. */
#include "core/node/standing/internal.h"

#include <string.h>

#include "core/base/fnv.h"
#include "core/base/rand.h"

/* Its place; DISMISSED_MAX: there is none. */
static size_t gossip_find(const struct standing *s, uint64_t id)
{
    size_t i = 0;

    while (i < DISMISSED_MAX && s->gone[i].id != id) i++;
    return i;
}

static void gossip_note(struct standing *s, uint64_t id, uint64_t ms_ago)
{
    size_t i = gossip_find(s, id);

    if (i == DISMISSED_MAX) i = s->n_gone++ % DISMISSED_MAX;
    s->gone[i].id = id;
    s->gone[i].ms = state_now_ms(s->o.state) - ms_ago;
}

bool standing_has_dismissed(const struct standing *s, const char *id, uint64_t ms)
{
    size_t i = gossip_find(s, fnv_text(FNV_BEGIN, id));

    return i < DISMISSED_MAX && state_now_ms(s->o.state) - s->gone[i].ms <= ms;
}

void gossip_forget_members(struct standing *s)
{
    const struct raft_config *c = raft_config(s->o.raft);

    for (size_t m = 0; m < c->n; m++) {
        size_t i = gossip_find(s, fnv_text(FNV_BEGIN, c->members[m].id));

        if (i < DISMISSED_MAX) s->gone[i].id = 0;
    }
}

/* One at a time, and any: all hear of all sooner or later. */
static void gossip_seal_dismissal(struct standing *s, struct raft_message *messages,
                                  size_t count)
{
    size_t i = rand_below(s->o.rand, DISMISSED_MAX), looked = 0;

    if (raft_role(s->o.raft) != RAFT_LEADER) return;
    while (s->gone[i].id == 0 && ++looked < DISMISSED_MAX) i = (i + 1) % DISMISSED_MAX;
    for (size_t k = 0; k < count && s->gone[i].id; k++) {
        messages[k].dismissed = s->gone[i].id;
        messages[k].dismissed_ms = state_now_ms(s->o.state) - s->gone[i].ms;
    }
}

void standing_dismiss(struct standing *s, const char *id)
{
    gossip_note(s, fnv_text(FNV_BEGIN, id), 0);
    if (strcmp(id, s->o.node->id) == 0) atomic_store(&s->dismissed, true);
}

bool standing_is_dismissed(const struct standing *s)
{
    return atomic_load(&s->dismissed);
}

bool standing_leader_restores(const struct standing *s)
{
    return atomic_load(&s->leader_restores);
}

void standing_seal(void *standing, struct raft_message *messages, size_t count)
{
    struct standing *s = standing;

    gossip_seal_dismissal(s, messages, count);
    if (!state_holds(s->o.state, NODE_RESTORING)) return;
    for (size_t i = 0; i < count; i++)
        messages[i].restoring = messages[i].type == RAFT_MSG_APPEND;
}

void standing_receive(void *standing, const struct raft_message *m)
{
    struct standing *s = standing;
    bool leads = m->type == RAFT_MSG_APPEND || m->type == RAFT_MSG_TIMEOUT_NOW;

    if (leads && m->dismissed) gossip_note(s, m->dismissed, m->dismissed_ms);
    if (m->type == RAFT_MSG_APPEND && m->term >= raft_term(s->o.raft))
        atomic_store_explicit(&s->leader_restores, m->restoring, memory_order_relaxed);
}
