/* SPDX-License-Identifier: MIT */
/* .user and .users: the users that the cluster keeps. */
#include <stdlib.h>
#include <string.h>

#include "cli/shell/commands.h"
#include "cli/shell/session.h"
#include "cli/text/json.h"

#define USAGE                                                                            \
    "usage: .user add NAME PERMISSION... [--expires 30d] | grant NAME PERMISSION... | "  \
    "revoke NAME PERMISSION... | password NAME | expire NAME 30d|DATE|never | remove "   \
    "NAME"

/* The body of the request that the words after the name make; NULL if they make none. */
static json_t *users_parse_change(const char *verb, char *rest)
{
    const bool adds = strcmp(verb, "add") == 0;
    json_t *body = json_pack("{sb}", "exists", !adds), *perms = json_array();
    const char *expires = strcmp(verb, "expire") == 0 ? commands_word(&rest) : NULL;
    bool failed = false;

    for (const char *word; *(word = commands_word(&rest));)
        if (adds && strcmp(word, "--expires") == 0)
            expires = commands_word(&rest);
        else if (adds && strncmp(word, "--expires=", strlen("--expires=")) == 0)
            expires = strchr(word, '=') + 1;
        else
            failed |= *word == '-' || json_array_append_new(perms, json_string(word));
    if (expires)
        failed |= !*expires ||
                  json_object_set_new(body, "expires",
                                      strcmp(expires, "never") ? json_string(expires)
                                                               : json_null());
    if (adds || strcmp(verb, "grant") == 0 || strcmp(verb, "revoke") == 0)
        failed |= json_array_size(perms) == 0 ||
                  json_object_set(body, adds ? "perms" : verb, perms);
    else if (strcmp(verb, "password") == 0)
        failed |= json_array_size(perms) > 0 ||
                  json_object_set_new(body, "new_password", json_true());
    else
        failed |= json_array_size(perms) > 0 || !expires;
    json_decref(perms);
    if (!failed) return body;
    json_decref(body);
    return NULL;
}

/* Without a change, it removes the user. */
static void users_send(struct session *s, const char *name, const json_t *change)
{
    const size_t len = json_dumpb(change, NULL, 0, JSON_COMPACT);
    char *body = malloc(len + 1);
    struct client_request request = {.method = change ? "PUT" : "DELETE"};
    struct client_reply reply = {};
    json_t *user = NULL;
    struct buf path = {};

    buf_append_str(&path, "users/");
    client_append_escaped(&path, name);
    buf_append_u8(&path, 0);
    request.path = (const char *)path.data;
    if (change) request.body = (struct client_body){"application/json", body, len, NULL};
    if (buf_error(&path) || !body || json_dumpb(change, body, len, JSON_COMPACT) != len)
        session_fail(s, "out of memory");
    else if (session_send_ok(s, &request, &reply) &&
             !json_read(&user, (const char *)reply.body.data, reply.body.len, NULL) &&
             json_is_string(json_object_get(user, "password")))
        printf("password: %s\n", json_string_value(json_object_get(user, "password")));
    json_decref(user);
    client_reply_fini(&reply);
    buf_fini(&path);
    free(body);
}

void command_user(struct session *s, const char *arg)
{
    char *copy = strdup(arg), *rest = copy;

    if (!copy) {
        session_fail(s, "out of memory");
        return;
    }
    const char *verb = commands_word(&rest), *name = commands_word(&rest);
    const bool removes = strcmp(verb, "remove") == 0 && !*commands_word(&rest);
    json_t *change = users_parse_change(verb, rest);

    if (name[strspn(name, ".")] && *name != '-' && (removes || change))
        users_send(s, name, change);
    else
        session_fail(s, USAGE);
    json_decref(change);
    free(copy);
}

static json_t *users_row(const json_t *user)
{
    const char *expires = json_string_value(json_object_get(user, "expires"));
    struct buf perms = {};
    const json_t *list = json_object_get(user, "perms");

    for (size_t i = 0; json_is_string(json_array_get(list, i)); i++)
        buf_printf(&perms, "%s%s", i ? " " : "",
                   json_string_value(json_array_get(list, i)));
    buf_append_u8(&perms, 0);
    json_t *row = json_pack("[Oss]", json_object_get(user, "username"),
                            buf_error(&perms) ? NULL : (const char *)perms.data,
                            expires ? expires : "never");

    buf_fini(&perms);
    return row;
}

void command_users(struct session *s, const char *arg)
{
    if (*arg) {
        session_fail(s, "usage: .users");
        return;
    }
    json_t *users = session_get_json(s, "users"), *rows = json_array();
    json_t *result = json_pack("{s[sss]so}", "columns", "user", "permissions", "expires",
                               "values", rows);
    bool failed = !result;

    for (size_t i = 0; i < json_array_size(users) && !failed; i++)
        failed = json_array_append_new(rows, users_row(json_array_get(users, i)));
    if (failed)
        session_fail(s, "out of memory");
    else if (users)
        session_show_table(s, result);
    (void)session_flush(s);
    json_decref(result);
    json_decref(users);
}
