/* SPDX-License-Identifier: MIT */
/*
 * dismissed: whom somebody has removed, as the leader tells it to the others.
 */
#include "core/base/fnv.h"
#include "core/node/runtime/internal.h"

/* Its place; DISMISSED_MAX: there is none. */
static size_t dismissed_find(const struct node *n, uint64_t id)
{
    size_t i = 0;

    while (i < DISMISSED_MAX && n->gone[i].id != id) i++;
    return i;
}

void dismissed_note(struct node *n, uint64_t id, uint64_t ms_ago)
{
    size_t i = dismissed_find(n, id);

    if (i == DISMISSED_MAX) i = n->n_gone++ % DISMISSED_MAX;
    n->gone[i].id = id;
    n->gone[i].ms = node_now_ms(n) - ms_ago;
}

bool node_has_dismissed(const struct node *n, const char *id, uint64_t ms)
{
    size_t i = dismissed_find(n, fnv_text(FNV_BEGIN, id));

    return i < DISMISSED_MAX && node_now_ms(n) - n->gone[i].ms <= ms;
}

void dismissed_forget(struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);

    for (size_t m = 0; m < c->n; m++) {
        size_t i = dismissed_find(n, fnv_text(FNV_BEGIN, c->members[m].id));

        if (i < DISMISSED_MAX) n->gone[i].id = 0;
    }
}

/* One at a time, and any: all hear of all sooner or later. */
void dismissed_tell(struct node *n, struct raft_message *messages, size_t count)
{
    size_t i = rand_below(&n->rand, DISMISSED_MAX), looked = 0;

    if (raft_role(n->raft) != RAFT_LEADER) return;
    while (n->gone[i].id == 0 && ++looked < DISMISSED_MAX) i = (i + 1) % DISMISSED_MAX;
    for (size_t k = 0; k < count && n->gone[i].id; k++) {
        messages[k].dismissed = n->gone[i].id;
        messages[k].dismissed_ms = node_now_ms(n) - n->gone[i].ms;
    }
}

void dismissed_hear(struct node *n, const struct raft_message *m)
{
    bool leads = m->type == RAFT_MSG_APPEND || m->type == RAFT_MSG_TIMEOUT_NOW;

    if (leads && m->dismissed) dismissed_note(n, m->dismissed, m->dismissed_ms);
}
