/* SPDX-License-Identifier: MIT */
/* Checks the order of the node loop's work: wake-ups, and the end of the leader lease. */
#include "core/raft/transport/peers.h"
#include "tests/sim/sim.h"

struct schedule *__real_schedule_new(uint64_t sweep_ms);
struct schedule *__wrap_schedule_new(uint64_t sweep_ms);
void __real_peers_send(struct peers *p, const struct raft_message *messages,
                       size_t count);
void __wrap_peers_send(struct peers *p, const struct raft_message *messages,
                       size_t count);

/* The periodic sweep would hide a missed wake-up. */
struct schedule *__wrap_schedule_new(uint64_t sweep_ms)
{
    (void)sweep_ms;
    return __real_schedule_new(0);
}

/* Simulated readers never run within a turn, but real ones do. */
static void check_lease_ended(struct host *h)
{
    struct node_facts f;

    state_read(h->node->state, &f);
    if (node_now_ms(h->node) < f.lease_end_ms)
        sim_violated(h->w, "%s sends TIMEOUT_NOW while its readers still see a lease",
                     h->id);
}

void __wrap_peers_send(struct peers *p, const struct raft_message *messages, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (messages[i].type != RAFT_MSG_TIMEOUT_NOW) continue;
        struct host *h = host_find(host_world(), messages[i].from);

        if (h && h->up) check_lease_ended(h);
    }
    __real_peers_send(p, messages, count);
}
