/* SPDX-License-Identifier: MIT */
/*
 * The operator's part of [divergence]. A run has one corrupt node at a time, so the cluster must
 * repair itself, unless another voter has only a copy of unconfirmed data.
 */
#include "core/node/startup/identity.h"
#include "tests/sim/sim.h"

enum { STEP_MS = 100, STEPS = 200 };

static bool is_member(const struct host *leader, const struct host *h)
{
    return raft_config_find(raft_config(leader->raft), h->id) != NULL;
}

static bool has_copy(struct sim *w, const struct host *leader)
{
    for (const struct host *h = w->hosts; h < w->hosts + HOSTS; h++) {
        uint64_t source = 0;

        if (h->up && is_member(leader, h) &&
            !identity_load(faulty_io(h->disk), h->dir, COPIED_FROM, &source, NULL) &&
            source)
            return true;
    }
    return false;
}

static struct host *find_correct_voter(struct sim *w, const struct host *leader)
{
    for (struct host *h = w->hosts; h < w->hosts + HOSTS; h++) {
        const struct raft_member *m = raft_config_find(raft_config(leader->raft), h->id);

        if (h->up && m && m->voter && heal_is_sound(h->heal) && !disks_is_hurt(h))
            return h;
    }
    return NULL;
}

/* Make the correct node the leader, then remove h and start it on an empty disk. */
static void replace(struct host *correct, struct host *h)
{
    struct sim *w = h->w;

    for (int i = 0; i < STEPS && !w->violation[0]; i++) {
        struct host *leader = sim_leader(w);

        if (leader && leader != correct) {
            requests_hand_over(leader, correct);
        } else if (leader && is_member(leader, h)) {
            if (!w->removals) requests_remove(leader, h);
        } else if (leader &&
                   raft_config(leader->raft)->index <= raft_commit(leader->raft)) {
            losses_lose(h);
            (void)host_start(h);
            return;
        }
        sim_run_until(w, w->now + (uint64_t)STEP_MS * MS);
    }
    sim_violated(w, "the operator cannot replace %s", h->id);
}

bool splits_resolve(struct sim *w)
{
    const struct host *leader = sim_leader(w);

    if (!leader || !heal_is_split(leader->heal) || !has_copy(w, leader)) return false;
    struct host *correct = find_correct_voter(w, leader);

    if (!correct) return false;
    sim_say(w, 0, leader, "reports a split, and the operator keeps the data of %s",
            correct->id);
    for (struct host *h = w->hosts; h < w->hosts + HOSTS; h++)
        if (h->up && disks_is_hurt(h)) replace(correct, h);
    return true;
}
