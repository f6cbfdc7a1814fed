/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <jansson.h>

#include "core/base/fields.h"
#include "core/base/text.h"

static enum err json_load(json_t **out, const void *data, size_t len, struct why *why)
{
    json_error_t error;

    if (len == 0) return why_set(why, ERR_INVALID, "invalid JSON: it is empty");
    *out = json_loadb(data, len, JSON_REJECT_DUPLICATES, &error);
    if (*out) return ERR_OK;
    return why_set(why, ERR_INVALID, "invalid JSON: %s (line %d)", error.text,
                   error.line);
}

/* --- peers.json ------------------------------------------------------------------- */

static enum err json_read_peer(struct raft_member *m, const struct doc *item,
                               struct why *why)
{
    const struct doc *id = fields_get(item, "id"), *addr = fields_get(item, "address");
    const struct doc *non_voter = fields_get(item, "non_voter");

    memset(m, 0, sizeof *m);
    if (item->type != DOC_OBJECT)
        return why_set(why, ERR_INVALID, "a member is no JSON object");
    if ((id && id->type != DOC_TEXT) || (addr && addr->type != DOC_TEXT))
        return why_set(why, ERR_INVALID, "id and address of a member must be strings");
    if (non_voter && non_voter->type != DOC_BOOL)
        return why_set(why, ERR_INVALID, "non_voter of a member must be true or false");
    if (id && id->v.text.n > RAFT_ID_MAX)
        return why_set(why, ERR_INVALID, "id of a member is longer than %d bytes",
                       RAFT_ID_MAX);
    if (addr && addr->v.text.n > RAFT_ADDR_MAX)
        return why_set(why, ERR_INVALID, "address of a member is longer than %d bytes",
                       RAFT_ADDR_MAX);
    if ((id && !text_is_plain(id->v.text.s)) || (addr && !text_is_plain(addr->v.text.s)))
        return why_set(why, ERR_INVALID,
                       "id or address of a member has control characters");
    if (id) snprintf(m->id, sizeof m->id, "%s", id->v.text.s);
    if (addr) snprintf(m->addr, sizeof m->addr, "%s", addr->v.text.s);
    m->voter = !non_voter || !non_voter->v.b;
    return ERR_OK;
}

enum err json_read_peers(struct raft_config *c, const void *data, size_t len,
                         struct logger *logger, struct why *why)
{
    const struct fields_format format = {.any_type = true, .strict = true};
    const struct doc *root;
    struct arena arena;
    enum err e;

    raft_config_init(c);
    if (len == 0) return why_set(why, ERR_INVALID, "invalid JSON: it is empty");
    arena_init(&arena, 0);
    e = fields_parse_config(&root, &arena, data, len, &format, why);
    if (!e && root->type != DOC_ARRAY)
        e = why_set(why, ERR_INVALID, "not a JSON array of members");
    if (!e && root->v.kids.n > RAFT_MEMBERS_MAX)
        e = why_set(why, ERR_INVALID, "more than %d members", RAFT_MEMBERS_MAX);
    if (!e && root->v.kids.n > 0) {
        c->members = calloc(root->v.kids.n, sizeof *c->members);
        if (c->members == NULL) e = why_set(why, ERR_NOMEM, "out of memory");
    }
    for (const struct doc *m = e ? NULL : root->v.kids.first; !e && m; m = m->next) {
        static const char keys[] = "id address non_voter";

        e = fields_refuse_misspelt(m, keys, "", why);
        if (!e) fields_warn_unknown(m, keys, "peers.json", logger);
        if (!e) e = json_read_peer(&c->members[c->n++], m, why);
    }
    arena_fini(&arena);
    if (e) raft_config_fini(c);
    return e;
}

/* --- what other nodes say --------------------------------------------------------- */

static bool json_take_text(char *out, size_t cap, json_t *value)
{
    if (!json_is_string(value) || json_string_length(value) == 0) return false;
    return (size_t)snprintf(out, cap, "%s", json_string_value(value)) < cap;
}

enum err json_read_nodes(char *addr, size_t cap, const void *data, size_t len,
                         struct why *why)
{
    json_t *root, *nodes, *node;
    bool found = false;
    size_t i;
    enum err e = json_load(&root, data, len, why);

    if (e) return e;
    nodes = json_object_get(root, "nodes");
    if (!json_is_array(nodes)) {
        json_decref(root);
        return why_set(why, ERR_INVALID, "no list of nodes in the response");
    }
    json_array_foreach(nodes, i, node)
    {
        bool leader = json_is_true(json_object_get(node, "leader"));
        bool usable = json_is_true(json_object_get(node, "reachable")) &&
                      json_is_true(json_object_get(node, "voter"));

        if (!leader && (found || !usable)) continue;
        found |= json_take_text(addr, cap, json_object_get(node, "addr"));
        if (leader && found) break;
    }
    json_decref(root);
    return found ? ERR_OK : why_set(why, ERR_NOT_FOUND, "no leader");
}

enum err json_read_own_addr(char *addr, size_t cap, const void *data, size_t len,
                            struct why *why)
{
    json_t *root;
    bool found;
    enum err e = json_load(&root, data, len, why);

    if (e) return e;
    found = json_take_text(addr, cap,
                           json_object_get(json_object_get(root, "store"), "addr"));
    json_decref(root);
    return found ? ERR_OK : why_set(why, ERR_NOT_FOUND, "its store is not open");
}

enum err json_read_secret(char *out, size_t cap, const void *data, size_t len,
                          struct why *why)
{
    json_t *root;
    bool found;
    enum err e = json_load(&root, data, len, why);

    if (e) return e;
    found = json_take_text(out, cap, json_object_get(root, "secret"));
    json_decref(root);
    return found ? ERR_OK : why_set(why, ERR_INVALID, "no secret came with the response");
}

char *json_join_body(const char *id, const char *addr, bool voter, uint64_t directory,
                     const char *key)
{
    char hex[17], *text;
    json_t *o;

    snprintf(hex, sizeof hex, "%016" PRIx64, directory);
    o = json_pack("{s:s,s:s,s:b,s:s,s:s}", "id", id, "addr", addr, "voter", voter,
                  "directory", hex, "key", key);
    text = o ? json_dumps(o, JSON_COMPACT) : NULL;
    json_decref(o);
    return text;
}
