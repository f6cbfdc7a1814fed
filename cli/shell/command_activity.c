/* SPDX-License-Identifier: MIT */
/* .activity, .cancel and .top [activity]. */
#include <ctype.h>
#include <string.h>

#include "cli/shell/commands.h"
#include "cli/shell/session.h"
#include "cli/text/json.h"

/* Returns NULL after reporting a failure. */
static json_t *activity_get(struct session *s, const char *path)
{
    const struct client_request request = {.method = "GET", .path = path};
    struct client_reply reply;
    json_t *json = NULL;
    struct why why;

    if (session_send(s, &request, &reply)) {
        if (reply.status == 404)
            session_fail(s, "this server does not support the command; upgrade it");
        else if (reply.status != 200)
            session_fail_status(s, &reply);
        else if (json_read(&json, (const char *)reply.body.data, reply.body.len, &why))
            session_fail(s, "%s", why.text);
    }
    client_reply_fini(&reply);
    return json;
}

static json_t *activity_cell(const json_t *item, const char *column)
{
    json_t *value = json_object_get(item, column);

    if (strstr(column, "_time") || strcmp(column, "elapsed") == 0)
        return json_sprintf("%.4f", json_number_value(value));
    return value ? json_incref(value) : json_string("");
}

/* Show the named members of each item in the current output mode. */
static void activity_show(struct session *s, const json_t *items,
                          const char *const *names)
{
    json_t *columns = json_array(), *rows = json_array();
    int failed = 0;

    for (size_t c = 0; names[c]; c++)
        failed |= json_array_append_new(columns, json_string(names[c]));
    for (size_t i = 0; i < json_array_size(items); i++) {
        json_t *row = json_array();

        for (size_t c = 0; names[c]; c++)
            failed |= json_array_append_new(
                row, activity_cell(json_array_get(items, i), names[c]));
        failed |= json_array_append_new(rows, row);
    }
    json_t *result = json_pack("{soso}", "columns", columns, "values", rows);

    if (failed || !result)
        session_fail(s, "out of memory");
    else
        session_show_table(s, result);
    (void)session_flush(s);
    json_decref(result);
}

static void activity_show_warnings(const json_t *json)
{
    const json_t *warnings = json_object_get(json, "warnings");

    for (size_t i = 0; json_is_string(json_array_get(warnings, i)); i++)
        session_warn("%s", json_string_value(json_array_get(warnings, i)));
}

/* Fold the optional members into "state", to keep the table narrow. */
static void activity_describe_state(json_t *item)
{
    const char *state = json_string_value(json_object_get(item, "state"));
    const char *cause = json_string_value(json_object_get(item, "waiting_for"));
    const char *blocker = json_string_value(json_object_get(item, "blocked_by"));

    json_object_set_new(
        item, "state",
        json_sprintf("%s%s%s%s%s%s%s", state ? state : "", cause ? " for " : "",
                     cause ? cause : "", blocker ? " of " : "", blocker ? blocker : "",
                     json_object_get(item, "lease") ? ", holds lease" : "",
                     json_object_get(item, "cancelled") ? ", cancelling" : ""));
}

void command_activity(struct session *s, const char *arg)
{
    static const char *const columns[] = {"id",    "node",    "user", "kind",
                                          "state", "elapsed", "sql",  NULL};

    if (*arg) {
        session_fail(s, "usage: .activity");
        return;
    }
    json_t *json = activity_get(s, "db/activity");
    const json_t *items = json_object_get(json, "activity");

    for (size_t i = 0; i < json_array_size(items); i++)
        activity_describe_state(json_array_get(items, i));
    if (json) activity_show(s, items, columns);
    activity_show_warnings(json);
    json_decref(json);
}

void command_cancel(struct session *s, const char *arg)
{
    struct client_reply reply = {0};
    struct buf path = {0};

    buf_append_str(&path, "db/activity/");
    client_append_escaped(&path, arg);
    buf_append_u8(&path, 0);
    const struct client_request request = {
        .method = "DELETE", .effect = CLIENT_NAMED, .path = (const char *)path.data};

    if (!isalnum((unsigned char)*arg)) {
        session_fail(s, "usage: .cancel ID, with an ID from .activity");
    } else if (buf_error(&path)) {
        session_fail(s, "out of memory");
    } else if (session_send(s, &request, &reply)) {
        if (reply.status == 202)
            puts("cancel requested");
        else if (reply.status == 404)
            session_fail(s, "%s is not running, or you may not cancel it; see .activity",
                         arg);
        else
            session_fail_status(s, &reply);
    }
    client_reply_fini(&reply);
    buf_fini(&path);
}

static void activity_reset_top(struct session *s)
{
    const struct client_request request = {.method = "DELETE",
                                           .path = "db/statements?cluster"};
    struct client_reply reply;

    if (session_send(s, &request, &reply) && reply.status != 204)
        session_fail_status(s, &reply);
    client_reply_fini(&reply);
}

void command_top(struct session *s, const char *arg)
{
    static const char *const columns[] = {
        "calls",           "total_time", "max_time", "wait_time", "rows",
        "full_scan_steps", "conflicts",  "errors",   "sql",       NULL};
    char sort[32] = "", limit[10] = "10", path[96];
    int n = 0;

    if (strcmp(arg, "reset") == 0) {
        activity_reset_top(s);
        return;
    }
    if (sscanf(arg, "%31[a-z_] %n", sort, &n) == 1) arg += n;
    if (sscanf(arg, "%9[0-9] %n", limit, &n) == 1) arg += n;
    if (*arg) {
        session_fail(s, "usage: .top [COLUMN] [N], or .top reset");
        return;
    }
    snprintf(path, sizeof path, "db/statements?cluster&sort=%s&limit=%s", sort, limit);
    json_t *json = activity_get(s, path);

    if (json_is_false(json_object_get(json, "enabled"))) {
        session_fail(s, "statement statistics are off (-statement-stats=false)");
    } else if (json) {
        activity_show(s, json_object_get(json, "statements"), columns);
        activity_show_warnings(json);
    }
    json_decref(json);
}
