/* SPDX-License-Identifier: MIT */
/*
 * Safe refusals that need an operator. The simulator does what a node's diagnosis asks for, and
 * then demands progress. Each remedy applies only where the cluster cannot help itself.
 */
#include <string.h>

#include "core/raft/transport/peers.h"
#include "tests/sim/sim.h"

static bool says(const struct host *h, const char *words)
{
    char text[STATE_DIAGNOSIS_MAX];

    if (!h->up) return false;
    state_diagnosis(node_state(h->node), text, sizeof text);
    return strstr(text, words) != NULL;
}

static void restart_at(struct host *h, const char *addr)
{
    char copy[sizeof h->addr];

    snprintf(copy, sizeof copy, "%.15s", addr);
    sim_say(h->w, 0, h, "is restarted by the operator at %s", copy);
    host_end(h, HOST_STOP);
    memcpy(h->addr, copy, sizeof copy);
    if (host_start(h) && h->w->story) joins_ask(h, 1);
}

/* Its copy is listed and gone. Only a new start may take the ID back. */
static bool readmit_original(struct host *h)
{
    if (!says(h, "stop the other one, and start this one with -join")) return false;
    restart_at(h, h->addr);
    return true;
}

static bool is_reached(struct sim *w, const struct raft_config *c, const struct host *h)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct host *other = host_find(w, c->members[i].id);

        if (c->members[i].voter && other != h && other->up &&
            peers_up(other->node->peers, h->id))
            return true;
    }
    return false;
}

/* A voter has moved, and knows none of the present voters. It must start where they look for it. */
static bool move_back(struct host *caller)
{
    struct sim *w = caller->w;
    const struct raft_config *c = raft_config(caller->raft);

    if (!says(caller, "Start them again")) return false;
    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];
        struct host *h = host_find(w, m->id);

        if (!m->voter || h == caller || !h->up || strcmp(m->addr, h->addr) == 0 ||
            !raft_is_heir(m->directory, h->directory) || is_reached(w, c, h))
            continue;
        restart_at(h, m->addr);
        return true;
    }
    return false;
}

/* Its -join named nodes of both the recovered cluster and the former one. Both admitted it, and the
 * former one's log came first. */
static bool rejoin_recovered(struct host *h)
{
    const struct host *leader = sim_leader(h->w);

    if (!h->asked_former || !host_is_outside(h) || !leader ||
        !raft_config_find(raft_config(leader->raft), h->id))
        return false;
    sim_say(h->w, 0, h, "has joined the former cluster, and the operator empties it");
    h->avoids_former = true;
    losses_lose(h);
    return host_start(h);
}

bool remedies_apply(struct sim *w)
{
    struct host *newest = NULL;
    bool applied = false;

    for (struct host *h = w->hosts; h < w->hosts + HOSTS; h++) {
        applied |= readmit_original(h) || rejoin_recovered(h);
        if (h->up &&
            (!newest || raft_config(h->raft)->index > raft_config(newest->raft)->index))
            newest = h;
    }
    return applied || (newest && !sim_leader(w) && move_back(newest));
}
