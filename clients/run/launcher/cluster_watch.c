/* SPDX-License-Identifier: MIT */
/*
 * Looks for a recovered cluster among all of --nodes, at the start and every few seconds. A
 * cluster that a recovery has replaced lacks a member, so one request to a complete cluster
 * shows that there is nothing to look for.
 */
#include <openssl/crypto.h>
#include <poll.h>
#include <stdatomic.h>

#include "clients/run/common/child.h"
#include "clients/run/common/known_cluster.h"
#include "clients/run/common/nodes.h"
#include "clients/run/common/resolver.h"
#include "clients/run/launcher/launcher.h"
#include "clients/run/pages/report.h"
#include "core/base/clock.h"

enum { INTERVAL_MS = 5000, SEARCH_MS = 1000, SEARCH_ROUND_TRIPS = 6, POLL_MS = 2 };

/* A search's thread for one name. It may outlast the search if the host is down. */
static struct searcher {
    const char *name;
    struct lineage
        preferred; /* of the node in use; only its family counts, if it is known */
    atomic_bool is_running;
} searchers[CONFIG_NODES_MAX];

static void *cluster_watch_search_name(void *context)
{
    struct searcher *searcher = context;
    struct socket_addresses all;
    struct call_outcome outcome;
    struct lineage found;

    if (resolver_find(&all, searcher->name, &outcome.why)) all.n = 0;
    for (int i = 0; i < all.n; i++) {
        struct socket_addresses one = {{all.list[i]}, 1};
        struct channel *channel = channel_open(searcher->name, &one, &outcome.why);

        if (!channel) continue;
        /* The cluster in use counts too: an old server shows its recoveries only to a probe. */
        if (known_cluster_probe(channel, &found, &outcome) &&
            (!searcher->preferred.cluster_id ||
             searcher->preferred.cluster_id == found.cluster_id ||
             lineage_is_older(searcher->preferred, found)))
            known_cluster_note(found);
        channel_close(channel);
    }
    searcher->is_running = false;
    return NULL;
}

static void cluster_watch_search(struct lineage preferred)
{
    const uint64_t until_ms = clock_real_ms() + SEARCH_MS +
                              (uint64_t)socket_round_trip_ms() * SEARCH_ROUND_TRIPS;

    for (int i = 0; i < config.n_nodes; i++) {
        struct searcher *searcher = &searchers[i];
        pthread_t thread;

        if (searcher->is_running) continue;
        *searcher = (struct searcher){config.nodes[i], preferred, true};
        if (child_start_thread(&thread, cluster_watch_search_name, searcher))
            pthread_detach(thread);
        else
            searcher->is_running = false;
    }
    for (int i = 0; i < config.n_nodes; i++)
        while (searchers[i].is_running && clock_real_ms() < until_ms)
            poll(NULL, 0, POLL_MS);
}

struct cluster_view {
    struct lineage lineage;
    bool is_complete, is_split, is_refused;
};

static bool cluster_watch_on_identity(void *context, const void *message)
{
    const Pb__IdentifyResponse *identity = message;
    const Pb__ClusterHealth *health = identity->health;
    const struct lineage known = known_cluster_get();
    struct cluster_view *view = context;

    view->lineage = identity->cluster_id == known.cluster_id
                        ? known
                        : (struct lineage){identity->cluster_id, 0};
    view->is_split = health && health->split;
    view->is_complete =
        health && health->voters && !health->n_unavailable && !health->split;
    known_cluster_expect_old_servers(!identity->generation);
    return true;
}

static struct cluster_view cluster_watch_look(void)
{
    Pb__IdentifyRequest request = PB__IDENTIFY_REQUEST__INIT;
    struct cluster_view view = {0};
    struct call call = {.method = CHANNEL_METHOD("Identify"),
                        .request = &request.base,
                        .response_type = &pb__identify_response__descriptor,
                        .context = &view,
                        .on_response = cluster_watch_on_identity};

    (void)nodes_call(&call);
    view.is_refused = channel_is_refusal(&call.outcome);
    if (!view.is_refused && !view.is_complete &&
        (nodes_count() > 1 || known_cluster_has_old_servers()))
        cluster_watch_search(view.lineage);
    return view;
}

static void *cluster_watch_run(void *context)
{
    const struct options *options = context;

    for (;;) {
        poll(NULL, 0, INTERVAL_MS);
        const struct cluster_view view = cluster_watch_look();

        /* With --pages, the table of problems reports it. */
        if (view.is_refused && !options->uses_pages && user_file_source())
            report_warning("the cluster refuses the credentials; put a password that the "
                           "nodes accept into the file of --user-file");
        cluster_record_save(); /* its directory may not have existed */
        /* Statement forwarding needs no writable directory. */
        if (options->uses_pages || view.is_split) cluster_record_report();
    }
    return NULL;
}

void cluster_watch_start(const struct options *options, bool continues)
{
    pthread_t thread;

    /* Its cleanup would race with these threads. */
    if (config.tls) OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
    (void)cluster_watch_look();
    if (continues && child_start_thread(&thread, cluster_watch_run, (void *)options))
        pthread_detach(thread);
}
