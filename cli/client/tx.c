/* SPDX-License-Identifier: MIT */
#include "cli/client/tx.h"

#include <poll.h>
#include <string.h>

#include "cli/terminal/cancel.h"

enum { TRIES = 2, COMMIT_TRIES = 8, PAUSE_MS = 400 };

/* A user who may not both read and write has one of the other two. */
static const char *const ENDPOINTS[] = {"db/request", "db/execute", "db/query"};

/* Without an answer the status is 0. */
static void tx_post(struct client *c, const char *endpoint,
                    const struct tx_request *request, struct client_reply *reply,
                    struct why *why)
{
    struct buf path;
    enum err e;

    buf_init(&path, 0);
    buf_printf(&path, "%s?", endpoint);
    buf_append(&path, request->flags, strlen(request->flags) + 1);

    const struct client_request post = {
        .method = "POST",
        .effect = CLIENT_NAMED,
        .path = (const char *)path.data,
        .body = {"application/json", request->body, strlen(request->body), NULL},
        .tells = true,
        .no_timeout = request->no_timeout};

    *reply = (struct client_reply){0};
    e = buf_error(&path) ? why_set(why, ERR_NOMEM, "out of memory")
                         : connection_send(request->connection, c, &post, "", reply, why);
    if (e) reply->status = 0;
    buf_fini(&path);
}

static enum tx_outcome tx_connection_outcome(const struct connection *c,
                                             const struct client_reply *reply)
{
    switch (c->failure) {
    case CONNECTION_OK: return c->in_transaction ? TX_OPEN : TX_OVER;
    case CONNECTION_ABORTED: return TX_LOST;
    case CONNECTION_UNKNOWN: return TX_UNKNOWN;
    default: break;
    }
    bool refused = reply->status == 0 || reply->status / 100 == 4 || reply->status == 503;

    return refused && !reply->doubtful ? TX_REFUSED : TX_UNKNOWN;
}

static enum tx_outcome tx_try(struct tx *tx, struct client *c,
                              const struct tx_request *request,
                              struct client_reply *reply, struct why *why)
{
    for (size_t i = 0;; i++) {
        const char *endpoint = tx->endpoint ? tx->endpoint : ENDPOINTS[i];

        tx_post(c, endpoint, request, reply, why);
        if (reply->status == 200) tx->endpoint = endpoint;
        if (tx->endpoint || (reply->status != 401 && reply->status != 403) ||
            i + 1 == sizeof ENDPOINTS / sizeof *ENDPOINTS)
            return tx_connection_outcome(request->connection, reply);
        client_reply_fini(reply);
    }
}

/* False: Ctrl-C has ended it. */
static bool tx_pause(void)
{
    struct pollfd cancel = {.fd = cancel_fd(), .events = POLLIN};

    (void)poll(&cancel, 1, PAUSE_MS);
    return !cancel_wished();
}

enum tx_outcome tx_send(struct tx *tx, struct client *c, const struct tx_request *request,
                        struct client_reply *reply, struct why *why)
{
    enum tx_outcome outcome = tx_try(tx, c, request, reply, why);

    for (int left = request->commits ? COMMIT_TRIES : TRIES;
         outcome == TX_UNKNOWN && --left > 0 && tx_pause();) {
        client_reply_fini(reply);
        outcome = tx_try(tx, c, request, reply, why);
        if (outcome == TX_REFUSED) outcome = TX_UNKNOWN; /* the first may have arrived */
    }
    if (outcome == TX_OVER || outcome == TX_LOST) *tx = (struct tx){0};
    return outcome;
}
