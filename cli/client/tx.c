/* SPDX-License-Identifier: MIT */
#include "cli/client/tx.h"

#include <poll.h>
#include <string.h>

#include "cli/terminal/cancel.h"
#include "cli/text/json.h"

enum { TRIES = 2, COMMIT_TRIES = 8, PAUSE_MS = 400, DROP_MS = 2000 };

/* A user who may not both read and write has one of the other two. */
static const char *const ENDPOINTS[] = {"db/request", "db/execute", "db/query"};

/* Without an answer the status is 0. */
static void tx_post(const struct tx *tx, struct client *c, const char *endpoint,
                    const struct tx_request *request, uint64_t timeout_ms,
                    struct client_reply *reply, struct why *why)
{
    struct buf path;
    enum err e;

    buf_init(&path, 0);
    buf_printf(&path, "%s?%s%s", endpoint, request->connection ? "" : "tx",
               *tx->name ? "=" : "");
    client_append_escaped(&path, tx->name);
    buf_append(&path, request->flags, strlen(request->flags) + 1);

    const struct client_request post = {
        .method = "POST",
        .effect = CLIENT_NAMED,
        .path = (const char *)path.data,
        .body = {"application/json", request->body, strlen(request->body), NULL},
        .tells = true,
        .no_timeout = request->no_timeout,
        .timeout_ms = timeout_ms};

    *reply = (struct client_reply){0};
    e = buf_error(&path) ? why_set(why, ERR_NOMEM, "out of memory")
        : request->connection
            ? connection_send(request->connection, c, &post, "", reply, why)
            : client_send(c, &post, reply, why);
    if (e) reply->status = 0;
    buf_fini(&path);
}

/* An answer with status 200. */
static enum tx_outcome tx_read_answer(struct tx *tx, const struct client_reply *reply,
                                      bool commits)
{
    enum tx_outcome outcome = TX_UNKNOWN;
    json_t *json = NULL;

    if (json_read(&json, (const char *)reply->body.data, reply->body.len, NULL))
        return outcome;
    const char *name = json_string_value(json_object_get(json, "tx"));
    bool failed = json_object_get(json, "error") || !json_object_get(json, "results");

    if (name && *name && strlen(name) < sizeof tx->name && !(commits && failed)) {
        memcpy(tx->name, name, strlen(name) + 1);
        outcome = TX_OPEN;
    } else if (!name && (!failed || !*tx->name)) { /* an older server refuses a BEGIN */
        outcome = TX_OVER;
    }
    json_decref(json);
    return outcome;
}

static enum tx_outcome tx_judge(struct tx *tx, const struct client_reply *reply,
                                bool commits)
{
    int status = reply->status;
    const char *text = reply->body.len > 0 ? (const char *)reply->body.data : "";

    if (status == 200) return tx_read_answer(tx, reply, commits);
    if ((status == 409 || status == 413) && strncmp(text, "transaction ", 12) == 0)
        return TX_LOST;
    if (reply->doubtful || (status == 503 && *text == '{')) return TX_UNKNOWN;
    return status < 500 || status == 501 || status == 503 ? TX_REFUSED : TX_UNKNOWN;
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

        tx_post(tx, c, endpoint, request, 0, reply, why);
        if (reply->status == 200) tx->endpoint = endpoint;
        if (tx->endpoint || (reply->status != 401 && reply->status != 403) ||
            i + 1 == sizeof ENDPOINTS / sizeof *ENDPOINTS)
            return request->connection ? tx_connection_outcome(request->connection, reply)
                                       : tx_judge(tx, reply, request->commits);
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

void tx_drop(struct tx *tx, struct client *c)
{
    static const struct tx_request ROLLBACK = {.body = "[\"ROLLBACK\"]", .flags = ""};
    bool open = *tx->name != '\0';

    /* The first may only fetch an answer that was missed, and with it the right name. */
    for (int i = 0; i < 2 && open; i++) {
        struct client_reply reply;

        tx_post(tx, c, tx->endpoint, &ROLLBACK, DROP_MS, &reply, NULL);
        open = tx_judge(tx, &reply, false) == TX_OPEN;
        client_reply_fini(&reply);
    }
    *tx = (struct tx){0};
}
