/* SPDX-License-Identifier: MIT */
#include "cli/client/connection.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/conn_settings.h"

enum { CLEAN_UP_MS = 2000 };

/* The member follows the results, which may be large and which the caller parses. */
static json_t *connection_parse_report(const struct buf *body)
{
    static const char key[] = "\"connection\":{";
    const size_t len = sizeof key - 1;
    const char *text = (const char *)body->data;

    for (size_t end = body->len; end >= len; end--)
        if (memcmp(text + end - len, key, len) == 0)
            return json_loads(text + end - 1, JSON_DISABLE_EOF_CHECK, NULL);
    return NULL;
}

static enum connection_failure connection_parse_failure(const char *name)
{
    if (!name) return CONNECTION_OK;
    if (strcmp(name, "LOCKED") == 0) return CONNECTION_LOCKED;
    if (strcmp(name, "NOT_EXECUTED") == 0) return CONNECTION_NOT_EXECUTED;
    if (strcmp(name, "CONFLICT") == 0 || strcmp(name, "REJECTED") == 0 ||
        strcmp(name, "ROLLED_BACK") == 0)
        return CONNECTION_ABORTED;
    return CONNECTION_UNKNOWN;
}

static enum err connection_update(struct connection *c, const json_t *report,
                                  struct why *why)
{
    const char *state = json_string_value(json_object_get(report, "state"));
    const char *settings = json_string_value(json_object_get(report, "settings"));

    if (!state) return ERR_OK;
    c->failure =
        connection_parse_failure(json_string_value(json_object_get(report, "failure")));
    c->sqlite_code =
        (int)(json_integer_value(json_object_get(report, "sqlite_code")) & 0xff);
    /* Only the old state can repeat the request. */
    if (c->in_transaction && c->failure >= CONNECTION_NOT_EXECUTED) return ERR_OK;
    char *copy = strdup(state);

    if (!copy) return why_set(why, ERR_NOMEM, "out of memory");
    free(c->state);
    c->state = copy;
    c->detach = c->abort = false;
    c->in_transaction = !json_is_true(json_object_get(report, "autocommit"));
    c->has_temp =
        json_object_get(report, "has_temp") || json_object_get(report, "temp_lost");
    return conn_settings_parse(&c->settings, settings ? settings : "", why);
}

static bool connection_outcome_is_unknown(const struct connection *c,
                                          const struct client_reply *reply)
{
    if (c->failure != CONNECTION_NO_REPORT) return c->failure == CONNECTION_UNKNOWN;
    return reply->doubtful || reply->status == 200 || reply->status >= 500;
}

static enum err connection_exchange(struct connection *c, struct client *client,
                                    struct client_request request, const char *option,
                                    struct client_reply *reply, struct why *why)
{
    char *path;

    *reply = (struct client_reply){0};
    c->failure = CONNECTION_NO_REPORT;
    c->sqlite_code = 0;
    /* tx=- makes an older node refuse the request instead of ignoring the state. */
    if (asprintf(&path, "%s%ctx=-&connection=%s&connection_options=%s%s%s", request.path,
                 strchr(request.path, '?') ? '&' : '?', c->state ? c->state : "",
                 c->detach ? "detach," : "", c->abort ? "abort," : "", option) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    request.path = path;
    if (request.effect == CLIENT_WRITES_ONCE) {
        request.retry_suffix = ",retry";
        request.tells |=
            c->has_temp; /* such a write has no key, so every retry must be marked */
    }
    enum err e = client_send(client, &request, reply, why);

    free(path);
    if (!e) {
        json_t *report = connection_parse_report(&reply->body);

        e = connection_update(c, report, why);
        json_decref(report);
    }
    if (request.effect != CLIENT_READS && !c->in_transaction)
        c->abort |= connection_outcome_is_unknown(c, reply);
    return e;
}

enum err connection_send(struct connection *c, struct client *client,
                         const struct client_request *request, const char *option,
                         struct client_reply *reply, struct why *why)
{
    return c->state ? connection_exchange(c, client, *request, option, reply, why)
                    : client_send(client, request, reply, why);
}

/* A repeatable request, through whichever endpoint the user may use. Returns its status. */
static int connection_control(struct connection *c, struct client *client,
                              const char *body, const char *option)
{
    static const char *const endpoints[] = {"db/query", "db/execute"};
    bool denied = true;
    int status = 0;

    for (size_t i = 0; denied && i < sizeof endpoints / sizeof *endpoints; i++) {
        const struct client_request request = {
            .method = "POST",
            .effect = CLIENT_READS,
            .path = endpoints[i],
            .body = {"application/json", body, strlen(body), NULL},
            .timeout_ms = c->state ? CLEAN_UP_MS : 0};
        struct client_reply reply;

        denied = !connection_exchange(c, client, request, option, &reply, NULL) &&
                 (reply.status == 401 || reply.status == 403);
        status = reply.status;
        client_reply_fini(&reply);
    }
    return status;
}

enum err connection_open(struct connection *c, struct client *client, struct why *why)
{
    int status = connection_control(c, client, "[]", "");

    if (!c->state && (status == 400 || status == 409))
        return why_set(why, ERR_UNSUPPORTED,
                       "the server is too old for this shell; nothing was run; upgrade "
                       "the servers first");
    /* With an empty state, the next request opens the connection. */
    if (!c->state && !(c->state = strdup("")))
        return why_set(why, ERR_NOMEM, "out of memory");
    client_enable_cancel(client);
    return ERR_OK;
}

void connection_close(struct connection *c, struct client *client)
{
    if (c->in_transaction || c->has_temp) connection_control(c, client, "[]", "close");
    free(c->state);
    *c = (struct connection){0};
}

void connection_rollback(struct connection *c, struct client *client)
{
    if (c->in_transaction && !c->detach)
        connection_control(c, client, "[\"ROLLBACK\"]", "");
    c->detach = c->in_transaction;
}
