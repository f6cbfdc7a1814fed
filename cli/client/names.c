/* SPDX-License-Identifier: MIT */
#include "cli/client/names.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "cli/text/json.h"

enum { PATIENCE_MS = 1000 }; /* somebody sits there and types */

static const char QUERY[] =
    "/* nostats */ SELECT name FROM sqlite_master WHERE type IN ('table','view') UNION "
    "SELECT c.name FROM sqlite_master t, pragma_table_info(t.name) c "
    "WHERE t.type='table' AND t.sql NOT LIKE 'CREATE VIRTUAL%' ORDER BY 1";

void names_fini(struct names *n)
{
    for (char **name = n->list; name && *name; name++) free(*name);
    free(n->list);
    n->list = NULL;
}

/* Others would need quotes. */
static bool names_is_plain(const char *name)
{
    for (const char *p = name; *p; p++)
        if (!isalnum((unsigned char)*p) && *p != '_' && (unsigned char)*p < 0x80)
            return false;
    return *name && !isdigit((unsigned char)*name);
}

static void names_keep(struct names *n, const json_t *rows)
{
    size_t kept = 0;

    names_fini(n);
    n->list = calloc(json_array_size(rows) + 1, sizeof(*n->list));
    for (size_t i = 0; n->list && i < json_array_size(rows); i++) {
        const char *name = json_string_value(json_array_get(json_array_get(rows, i), 0));
        if (!name || !names_is_plain(name)) continue;
        n->list[kept] = strdup(name);
        kept += n->list[kept] != NULL;
    }
}

const char *const *names_ask(struct names *n)
{
    static const char *const none[] = {NULL};
    struct client_request request = {.method = "GET", .timeout_ms = PATIENCE_MS};
    struct client_reply reply = {0};
    json_t *json = NULL;
    struct buf path;

    buf_init(&path, 0);
    buf_append_str(&path, "db/query?level=none&q=");
    client_append_escaped(&path, QUERY);
    buf_append(&path, "", 1);
    request.path = (const char *)path.data;
    if (!buf_error(&path) && !client_send(n->client, &request, &reply, NULL) &&
        reply.status == 200 &&
        !json_read(&json, (const char *)reply.body.data, reply.body.len, NULL))
        names_keep(n, json_object_get(json_array_get(json_object_get(json, "results"), 0),
                                      "values"));
    json_decref(json);
    client_reply_fini(&reply);
    buf_fini(&path);
    return n->list ? (const char *const *)n->list : none;
}
