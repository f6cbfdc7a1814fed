/* SPDX-License-Identifier: MIT */
#include "clients/run/common/nodes.h"

#include <poll.h>
#include <strings.h>

#include "clients/run/common/config.h"
#include "core/base/clock.h"

enum { IDLE_MAX = 32, AVOID_MS = 10000, PAUSE_MAX_MS = 200 };

static struct {
    pthread_mutex_t mutex;
    int preferred;
    struct channel *idle[IDLE_MAX]; /* to the preferred node; any more are closed */
    int n_idle;
    uint64_t avoid_until_ms[CONFIG_NODES_MAX];
} nodes = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void nodes_lock(void)
{
    pthread_mutex_lock(&nodes.mutex);
}

static void nodes_unlock(void)
{
    pthread_mutex_unlock(&nodes.mutex);
}

static void nodes_close_idle(void)
{
    while (nodes.n_idle > 0) channel_close(nodes.idle[--nodes.n_idle]);
}

static void nodes_after_fork(void)
{
    nodes_close_idle();
    nodes_unlock();
}

__attribute__((constructor)) static void nodes_init(void)
{
    pthread_atfork(nodes_lock, nodes_unlock, nodes_after_fork);
}

static bool nodes_is_transient(const struct call_outcome *out)
{
    if (out->status == GRPC_OK || out->status == GRPC_CANCELLED) return false;
    return out->failure == PB__FAILURE__NOT_EXECUTED ||
           out->failure == PB__FAILURE__OUTCOME_UNKNOWN;
}

static int nodes_choose_next(int node, const struct call_outcome *out)
{
    if (out->status == GRPC_NO_STATUS || out->status == GRPC_UNIMPLEMENTED)
        nodes.avoid_until_ms[node] = clock_real_ms() + AVOID_MS;
    if (nodes_is_transient(out)) return (node + 1) % config.n_nodes;
    for (int i = 0; *out->leader && i < config.n_nodes; i++)
        if (!strcasecmp(config.nodes[i], out->leader) &&
            clock_real_ms() > nodes.avoid_until_ms[i])
            return i;
    return node;
}

static struct channel *nodes_acquire(int *node, struct why *why)
{
    for (;;) {
        nodes_lock();
        struct channel *channel = nodes.n_idle ? nodes.idle[--nodes.n_idle] : NULL;

        *node = nodes.preferred;
        nodes_unlock();
        if (!channel) return channel_open(config.nodes[*node], why);
        if (channel_is_usable(channel)) return channel;
        channel_close(channel);
    }
}

bool nodes_call(struct call *call)
{
    struct call_outcome *out = &call->outcome;
    int node;

    *out = (struct call_outcome){.status = GRPC_NO_STATUS};
    struct channel *channel = nodes_acquire(&node, &out->why);
    bool keep = channel && channel_call(channel, call);

    if (!channel) out->failure = PB__FAILURE__NOT_EXECUTED;
    if (out->status == GRPC_UNIMPLEMENTED) {
        out->failure = PB__FAILURE__NOT_EXECUTED;
        why_set(&out->why, ERR_INVALID, "%s is too old: upgrade the servers first",
                config.nodes[node]);
    }
    nodes_lock();
    if (node == nodes.preferred) {
        nodes.preferred = nodes_choose_next(node, out);
        if (node != nodes.preferred) nodes_close_idle();
    }
    keep = keep && node == nodes.preferred && nodes.n_idle < IDLE_MAX;
    if (keep) nodes.idle[nodes.n_idle++] = channel;
    nodes_unlock();
    if (channel && !keep) channel_close(channel);
    return out->status == GRPC_OK;
}

bool nodes_should_retry(struct nodes_retry *retry, const struct call *call)
{
    if (!nodes_is_transient(&call->outcome)) return false;
    if (retry->failures++ == 0) retry->deadline_ms = clock_real_ms() + config.timeout_ms;
    retry->misconfigured += call->outcome.why.code == ERR_INVALID;
    if (retry->failures < (unsigned)config.n_nodes) return true;
    if (retry->misconfigured == retry->failures || clock_real_ms() >= retry->deadline_ms)
        return false;
    poll(NULL, 0,
         retry->failures * 10 < PAUSE_MAX_MS ? (int)retry->failures * 10 : PAUSE_MAX_MS);
    return true;
}
