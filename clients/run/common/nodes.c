/* SPDX-License-Identifier: MIT */
#include "clients/run/common/nodes.h"

#include <poll.h>
#include <strings.h>

#include "clients/run/common/config.h"
#include "clients/run/common/resolver.h"
#include "core/base/clock.h"

enum { IDLE_MAX = 32, AVOID_MS = 10000, MOVE_INTERVAL_MS = 1000, PAUSE_MAX_MS = 200 };

/* One of config.nodes. */
struct nodes_name {
    struct socket_addresses order; /* in which to try them; any others come last */
    int n_further;                 /* addresses beyond the first, at the latest lookup */
    union socket_address avoided;  /* not followed as the leader until that time */
    uint64_t avoid_until_ms;
};

/* Where one attempt went. */
struct nodes_route {
    int name;
    uint64_t epoch;
    bool refused; /* by all addresses of the name */
};

static struct {
    pthread_mutex_t mutex;
    struct nodes_name names[CONFIG_NODES_MAX];
    int preferred;                  /* this name's first address is the preferred node */
    int failures;                   /* since that name became the preferred one */
    uint64_t epoch;                 /* counts changes of the preferred node */
    struct channel *idle[IDLE_MAX]; /* to the preferred node; any more are closed */
    int n_idle;
    uint64_t next_leader_lookup_ms;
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
    nodes.next_leader_lookup_ms = 0;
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

/* Locked. Attempts that are under way no longer affect the choice. */
static void nodes_prefer(int name)
{
    if (name != nodes.preferred) nodes.failures = 0;
    nodes.preferred = name;
    nodes.epoch++;
    nodes_close_idle();
}

static bool nodes_contains(const struct socket_addresses *all,
                           const union socket_address *address)
{
    for (int i = 0; i < all->n; i++)
        if (socket_address_equal(&all->list[i], address)) return true;
    return false;
}

/* Appends the candidates that are also in `allowed`, without duplicates. */
static void nodes_append(struct socket_addresses *to,
                         const struct socket_addresses *candidates,
                         const struct socket_addresses *allowed)
{
    for (int i = 0; i < candidates->n; i++)
        if (nodes_contains(allowed, &candidates->list[i]) &&
            !nodes_contains(to, &candidates->list[i]))
            to->list[to->n++] = candidates->list[i];
}

/* Known addresses keep their order, because name servers shuffle theirs. */
static struct channel *nodes_open(struct nodes_route *route,
                                  const struct socket_addresses *known, struct why *why)
{
    struct nodes_name *name = &nodes.names[route->name];
    struct socket_addresses found, order = {0};
    struct channel *channel = NULL;

    if (resolver_find(&found, config.nodes[route->name], why) == ERR_TIMEOUT) {
        why->code = ERR_UNREACHABLE;
    } else {
        nodes_append(&order, known, &found);
        nodes_append(&order, &found, &found);
    }
    int n = order.n;

    if (n > 0) channel = channel_open(config.nodes[route->name], &order, why);
    if (!channel) err_wrap(why, why->code, "%s", config.nodes[route->name]);
    route->refused = order.n == 0;
    nodes_lock();
    name->n_further = n > 0 ? n - 1 : 0;
    if (route->epoch == nodes.epoch) {
        if (name->order.n && !socket_address_equal(name->order.list, order.list)) {
            nodes_prefer(route->name);
            route->epoch = nodes.epoch;
        }
        name->order = order;
    }
    nodes_unlock();
    return channel;
}

static struct channel *nodes_acquire(struct nodes_route *route, struct why *why)
{
    for (;;) {
        struct socket_addresses known;

        nodes_lock();
        struct channel *channel = nodes.n_idle ? nodes.idle[--nodes.n_idle] : NULL;

        *route = (struct nodes_route){.name = nodes.preferred, .epoch = nodes.epoch};
        if (!channel) known = nodes.names[route->name].order;
        nodes_unlock();
        if (!channel) return nodes_open(route, &known, why);
        if (channel_is_usable(channel)) return channel;
        channel_close(channel);
    }
}

/* Locked. Prefers the name's next address, or the next name once each has had its turn. */
static void nodes_leave(const struct nodes_route *route, const struct call_outcome *out)
{
    struct nodes_name *name = &nodes.names[route->name];
    bool exhausted = route->refused || ++nodes.failures > name->n_further;

    if (out->status == GRPC_NO_STATUS || out->status == GRPC_UNIMPLEMENTED) {
        name->avoided = name->order.list[0];
        name->avoid_until_ms = clock_real_ms() + AVOID_MS;
    }
    socket_addresses_remove_first(&name->order);
    if (exhausted) nodes.failures = 0;
    nodes_prefer((route->name + exhausted) % config.n_nodes);
}

/* Locked. Returns true if the leader may be another address of the preferred name. */
static bool nodes_follow_by_name(const char *leader)
{
    uint64_t now_ms = clock_real_ms();

    for (int i = 0; i < config.n_nodes; i++) {
        if (strcasecmp(config.nodes[i], leader) != 0) continue;
        if (i != nodes.preferred && now_ms > nodes.names[i].avoid_until_ms)
            nodes_prefer(i);
        return false;
    }
    if (!nodes.names[nodes.preferred].n_further || now_ms < nodes.next_leader_lookup_ms)
        return false;
    nodes.next_leader_lookup_ms = UINT64_MAX; /* one thread waits for DNS */
    return true;
}

static void nodes_follow_by_address(const struct nodes_route *route, const char *leader)
{
    struct nodes_name *name = &nodes.names[route->name];
    struct socket_addresses advertised, found = {0}, order = {0};
    enum err e = resolver_find_quickly(&advertised, leader);

    if (!e) resolver_find_quickly(&found, config.nodes[route->name]);
    nodes_append(&order, &advertised, &found);
    nodes_lock();
    uint64_t now_ms = clock_real_ms();
    bool avoided =
        now_ms < name->avoid_until_ms && nodes_contains(&order, &name->avoided);
    bool moves = order.n > 0 && !avoided && !nodes_contains(&order, name->order.list);

    nodes.next_leader_lookup_ms =
        now_ms + (moves || e == ERR_TIMEOUT ? MOVE_INTERVAL_MS : AVOID_MS);
    if (moves && route->epoch == nodes.epoch) {
        nodes_append(&order, &name->order, &found);
        name->order = order;
        nodes_prefer(route->name);
    }
    nodes_unlock();
}

bool nodes_call(struct call *call)
{
    struct call_outcome *out = &call->outcome;
    struct nodes_route route;
    bool looks_up_leader = false;

    *out = (struct call_outcome){.status = GRPC_NO_STATUS};
    struct channel *channel = nodes_acquire(&route, &out->why);
    bool keep = channel && channel_call(channel, call);

    if (!channel) out->failure = PB__FAILURE__NOT_EXECUTED;
    if (out->status == GRPC_UNIMPLEMENTED) {
        out->failure = PB__FAILURE__NOT_EXECUTED;
        why_set(&out->why, ERR_INVALID, "%s is too old: upgrade the servers first",
                config.nodes[route.name]);
    }
    nodes_lock();
    if (route.epoch == nodes.epoch && nodes_is_transient(out))
        nodes_leave(&route, out);
    else if (route.epoch == nodes.epoch && *out->leader)
        looks_up_leader = nodes_follow_by_name(out->leader);
    keep = keep && route.epoch == nodes.epoch && nodes.n_idle < IDLE_MAX;
    if (keep) nodes.idle[nodes.n_idle++] = channel;
    nodes_unlock();
    if (channel && !keep) channel_close(channel);
    if (looks_up_leader) nodes_follow_by_address(&route, out->leader);
    return out->status == GRPC_OK;
}

static unsigned nodes_count(void)
{
    int count = config.n_nodes;

    nodes_lock();
    for (int i = 0; i < config.n_nodes; i++) count += nodes.names[i].n_further;
    nodes_unlock();
    return (unsigned)count;
}

bool nodes_should_retry(struct nodes_retry *retry, const struct call *call)
{
    if (!nodes_is_transient(&call->outcome)) return false;
    if (retry->failures++ == 0) retry->deadline_ms = clock_real_ms() + config.timeout_ms;
    retry->misconfigured += call->outcome.why.code == ERR_INVALID;
    if (retry->failures < nodes_count()) return true;
    if (retry->misconfigured == retry->failures || clock_real_ms() >= retry->deadline_ms)
        return false;
    poll(NULL, 0,
         retry->failures * 10 < PAUSE_MAX_MS ? (int)retry->failures * 10 : PAUSE_MAX_MS);
    return true;
}

static bool nodes_on_identity(void *identity, const void *message)
{
    *(Pb__IdentifyResponse *)identity = *(const Pb__IdentifyResponse *)message;
    return true;
}

static enum err nodes_fetch_identity(Pb__IdentifyResponse *out, struct nodes_retry *retry,
                                     struct why *why)
{
    Pb__IdentifyRequest request = PB__IDENTIFY_REQUEST__INIT;
    struct call call = {.method = CHANNEL_METHOD("Identify"),
                        .request = &request.base,
                        .response_type = &pb__identify_response__descriptor,
                        .context = out,
                        .on_response = nodes_on_identity};

    while (!nodes_call(&call))
        if (!retry || !nodes_should_retry(retry, &call))
            return why_set(why, ERR_IO, "cannot identify the cluster: %s",
                           call.outcome.why.text);
    return ERR_OK;
}

enum err nodes_identify(uint64_t *cluster, struct nodes_retry *retry, struct why *why)
{
    Pb__IdentifyResponse identity = PB__IDENTIFY_RESPONSE__INIT;
    enum err e = nodes_fetch_identity(&identity, retry, why);

    if (!e) *cluster = identity.cluster_id;
    return e;
}

uint64_t nodes_free_bytes(void)
{
    Pb__IdentifyResponse identity = PB__IDENTIFY_RESPONSE__INIT;
    struct why why;

    return nodes_fetch_identity(&identity, NULL, &why) || !identity.free_bytes
               ? UINT64_MAX
               : identity.free_bytes - 1;
}
