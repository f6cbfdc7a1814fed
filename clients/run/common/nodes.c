/* SPDX-License-Identifier: MIT */
#include "clients/run/common/nodes.h"

#include <poll.h>
#include <stdatomic.h>
#include <strings.h>

#include "clients/run/common/config.h"
#include "clients/run/common/cluster_search.h"
#include "clients/run/common/known_cluster.h"
#include "clients/run/common/launcher_link.h"
#include "clients/run/common/resolver.h"
#include "core/base/clock.h"

enum { IDLE_MAX = 32, AVOID_MS = 10000, MOVE_INTERVAL_MS = 1000, PAUSE_MAX_MS = 200 };

/* The methods that are used for as long as the program runs. */
enum nodes_method {
    METHOD_OTHER = 1,
    METHOD_RUN = 2,
    METHOD_QUERY = 4,
    METHOD_EXECUTE = 8
};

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
    uint64_t cluster_id;    /* the known one, when the idle channels were admitted */
    struct lineage refused; /* the latest such cluster since the last success */
    atomic_uint worked;     /* enum nodes_method */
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

static struct channel *nodes_admit(struct channel *channel, struct call_outcome *out)
{
    if (channel && cluster_search_admit(channel, nodes_count() > 1, out)) return channel;
    if (channel) {
        channel_close(channel);
        return NULL;
    }
    out->failure = PB__FAILURE__NOT_EXECUTED;
    /* Certificates that have worked are being replaced, or will be. */
    out->awaits_files = out->why.code == ERR_INVALID && nodes.worked &&
                        !credentials_file_is_fixed(config.text[CONFIG_CA_CERT]);
    if (out->awaits_files) out->why.code = ERR_UNREACHABLE;
    return NULL;
}

static struct channel *nodes_acquire(struct nodes_route *route, struct call_outcome *out)
{
    const uint64_t cluster_id = known_cluster_get().cluster_id;

    for (;;) {
        struct socket_addresses known;

        nodes_lock();
        if (cluster_id != nodes.cluster_id) nodes_prefer(nodes.preferred);
        nodes.cluster_id = cluster_id;
        struct channel *channel = nodes.n_idle ? nodes.idle[--nodes.n_idle] : NULL;

        *route = (struct nodes_route){.name = nodes.preferred, .epoch = nodes.epoch};
        if (!channel) known = nodes.names[route->name].order;
        nodes_unlock();
        if (!channel) return nodes_admit(nodes_open(route, &known, &out->why), out);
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

static enum nodes_method nodes_method_of(const struct call *call)
{
    return !strcmp(call->method, CHANNEL_METHOD("Run"))       ? METHOD_RUN
           : !strcmp(call->method, CHANNEL_METHOD("Query"))   ? METHOD_QUERY
           : !strcmp(call->method, CHANNEL_METHOD("Execute")) ? METHOD_EXECUTE
                                                              : METHOD_OTHER;
}

/* Run is also refused for a statement that this user has never been allowed. */
static bool nodes_awaits_credentials(const struct call *call, bool launcher_worked)
{
    const enum nodes_method method = nodes_method_of(call);

    if (!credentials_may_change()) return false;
    if (method != METHOD_RUN) return method != METHOD_OTHER && nodes.worked & method;
    return call->outcome.status == GRPC_UNAUTHENTICATED &&
           (launcher_worked || nodes.worked & method);
}

/* The reason for refusing a cluster is reported whichever node is tried last. */
static void nodes_note_cluster(struct call_outcome *out)
{
    known_cluster_note(out->lineage);
    const bool is_refused = out->status == GRPC_UNAVAILABLE && !config.any_cluster &&
                            known_cluster_refusal(out->lineage);

    nodes_lock();
    if (is_refused) nodes.refused = out->lineage;
    if (out->status == GRPC_OK) nodes.refused = (struct lineage){0};
    const struct lineage refused = nodes.refused;

    nodes_unlock();
    if (is_refused) {
        known_cluster_explain(refused, NULL, &out->why);
    } else if (refused.cluster_id && out->status == GRPC_NO_STATUS) {
        const enum err code = out->why.code;

        known_cluster_explain(refused, out->why.text, &out->why);
        out->why.code = code;
    }
}

/* may_repeat: set if a refusal should be followed at once by an attempt with other credentials. */
static void nodes_attempt(struct call *call, bool *may_repeat)
{
    struct call_outcome *out = &call->outcome;
    struct nodes_route route;
    bool looks_up_leader = false, launcher_worked = launcher_link_refresh();

    *out = (struct call_outcome){.status = GRPC_NO_STATUS};
    struct channel *channel = nodes_acquire(&route, out);

    if (channel && !config.any_cluster) channel_require(channel, known_cluster_get());
    bool keep = channel && channel_call(channel, call);

    nodes_note_cluster(out);
    if (out->status == GRPC_OK) nodes.worked |= nodes_method_of(call);
    bool is_refused = channel_is_refusal(out) && out->failure == PB__FAILURE__REJECTED;
    bool is_replaced = is_refused && credentials_replace(out->credentials);

    *may_repeat &= is_replaced;
    if (is_refused && !*may_repeat && nodes_awaits_credentials(call, launcher_worked)) {
        out->failure = PB__FAILURE__NOT_EXECUTED;
        out->awaits_files = true;
    }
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
}

bool nodes_call(struct call *call)
{
    bool may_repeat = !call->next_request;

    nodes_attempt(call, &may_repeat);
    if (may_repeat) nodes_attempt(call, &(bool){false});
    return call->outcome.status == GRPC_OK;
}

unsigned nodes_count(void)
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
