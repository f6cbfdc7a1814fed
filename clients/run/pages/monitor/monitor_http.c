/* SPDX-License-Identifier: MIT */
/* The server of --http. Its clients are not trusted, and it reveals no data. */
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/util.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/monitor/exposition.h"
#include "clients/run/pages/monitor/monitor.h"
#include "core/base/hostport.h"

enum { CONNECTIONS_MAX = 64, HEADER_BYTES_MAX = 8192, TIMEOUT_S = 60 };

struct monitor_server {
    struct event_base *base;
    uint64_t lease_ms;
    bool has_directory;
    /* The latest connections. Each holds a reference, so it can be closed if still open. */
    struct bufferevent *connections[CONNECTIONS_MAX];
    size_t n_accepted;
};

/* Ends a connection, unless evhttp has, and then closes its socket. */
static void monitor_close(struct bufferevent **slot)
{
    const evutil_socket_t fd = bufferevent_getfd(*slot);

    bufferevent_trigger_event(*slot, BEV_EVENT_READING | BEV_EVENT_EOF, 0);
    /* libevent would close it only after it has accepted all waiting connections. */
    bufferevent_setfd(*slot, -1);
    evutil_closesocket(fd);
    bufferevent_decref(*slot);
    *slot = NULL;
}

/* evhttp does not report the end of a connection, but removes its callbacks. */
static void monitor_close_ended(struct monitor_server *server)
{
    for (size_t i = 0; i < CONNECTIONS_MAX; i++) {
        bufferevent_event_cb on_event;

        if (!server->connections[i]) continue;
        bufferevent_getcb(server->connections[i], NULL, NULL, &on_event, NULL);
        if (!on_event) monitor_close(&server->connections[i]);
    }
}

/* A new connection ends the oldest, so clients cannot use up the launcher's descriptors. */
static struct bufferevent *monitor_on_accept(struct event_base *base, void *context)
{
    struct monitor_server *server = context;
    struct bufferevent **slot =
        &server->connections[server->n_accepted++ % CONNECTIONS_MAX];

    if (*slot) monitor_close(slot);
    /* Without this option evhttp closes the socket, which our reference goes on reading. */
    *slot = bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
    if (*slot) bufferevent_incref(*slot);
    return *slot;
}

static void monitor_reply(struct evhttp_request *request, int status, const char *type)
{
    evhttp_add_header(evhttp_request_get_output_headers(request), "Content-Type", type);
    evhttp_add_header(evhttp_request_get_output_headers(request), "Connection", "close");
    evhttp_send_reply(request, status, NULL, NULL);
}

static void monitor_reply_text(struct evhttp_request *request, int status,
                               const char *text)
{
    if (evhttp_request_get_command(request) != EVHTTP_REQ_HEAD)
        evbuffer_add_printf(evhttp_request_get_output_buffer(request), "%s\n", text);
    monitor_reply(request, status, "text/plain");
}

static void monitor_on_owner(struct evhttp_request *request, void *context)
{
    struct monitor_state state = monitor_read();
    bool is_owner = monitor_is_owner(&state);

    (void)context;
    monitor_reply_text(request, is_owner && state.is_healthy ? HTTP_OK : HTTP_SERVUNAVAIL,
                       !is_owner          ? "standby"
                       : state.is_healthy ? "owner"
                                          : "owner, not healthy");
}

static void monitor_on_live(struct evhttp_request *request, void *context)
{
    (void)context;
    monitor_reply_text(request, HTTP_OK, "live");
}

static void monitor_on_metrics(struct evhttp_request *request, void *context)
{
    const struct monitor_server *server = context;

    if (evhttp_request_get_command(request) != EVHTTP_REQ_HEAD)
        exposition_write(evhttp_request_get_output_buffer(request), server->lease_ms,
                         server->has_directory);
    monitor_reply(request, HTTP_OK, "text/plain; version=0.0.4");
}

static void *monitor_run(void *context)
{
    struct monitor_server *server = context;

    while (!event_base_loop(server->base, EVLOOP_ONCE)) monitor_close_ended(server);
    return NULL;
}

static void monitor_ignore_log(int severity, const char *message)
{
    (void)severity, (void)message;
}

/* evhttp_bind_socket() would leave an unrelated errno. */
static enum err monitor_check_host(const char *host, struct why *why)
{
    struct evutil_addrinfo *found;
    int error = evutil_getaddrinfo(host, NULL, NULL, &found);

    if (error)
        return why_set(why, ERR_INVALID, "--http: cannot resolve %s: %s", host,
                       evutil_gai_strerror(error));
    evutil_freeaddrinfo(found);
    return ERR_OK;
}

enum err monitor_serve(const char *address, int64_t lease_ms, bool has_directory,
                       struct why *why)
{
    static struct monitor_server server;
    struct hostport parts;
    char host[256], *end;
    pthread_t thread;
    unsigned long port =
        hostport_split(&parts, address) ? strtoul(parts.port, &end, 10) : 0;

    if (!port || port > UINT16_MAX || *end ||
        !hostport_copy_host(&parts, host, sizeof host))
        return why_set(why, ERR_INVALID,
                       "--http must be HOST:PORT, or :PORT for all addresses");
    if (*host && monitor_check_host(host, why)) return why->code;
    event_set_log_callback(monitor_ignore_log);
    server.lease_ms = (uint64_t)lease_ms;
    server.has_directory = has_directory;
    struct evhttp *http =
        (server.base = event_base_new()) ? evhttp_new(server.base) : NULL;

    if (!http) return why_set(why, ERR_NOMEM, "out of memory");
    evhttp_set_allowed_methods(http,
                               EVHTTP_REQ_GET | EVHTTP_REQ_HEAD | EVHTTP_REQ_OPTIONS);
    evhttp_set_max_headers_size(http, HEADER_BYTES_MAX);
    evhttp_set_max_body_size(http, 0);
    evhttp_set_timeout(http, TIMEOUT_S);
    evhttp_set_bevcb(http, monitor_on_accept, &server);
    evhttp_set_cb(http, "/owner", monitor_on_owner, &server);
    evhttp_set_cb(http, "/live", monitor_on_live, &server);
    evhttp_set_cb(http, "/metrics", monitor_on_metrics, &server);
    bool is_bound = *host ? !evhttp_bind_socket(http, host, (uint16_t)port)
                          : !evhttp_bind_socket(http, "::", (uint16_t)port) ||
                                !evhttp_bind_socket(http, "0.0.0.0", (uint16_t)port);

    if (!is_bound || !child_start_thread(&thread, monitor_run, &server)) {
        enum err e = is_bound ? why_set(why, ERR_NOMEM, "cannot start a thread")
                              : why_errno(why, "cannot listen on --http %s", address);

        evhttp_free(http);
        return e;
    }
    pthread_detach(thread);
    return ERR_OK;
}
