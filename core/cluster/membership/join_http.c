/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/join_http.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/text.h"
#include "core/cluster/membership/json.h"
#include "core/node/runtime/node.h"
#include "core/net/web/web.h"

enum {
    ANSWER_MS = 5000,
    PROBE_MS = 2000,
    REDIRECTS_MAX = 5,
    SECRET_MAX = 64 << 10,
    SHOWN_MAX = 200 /* bytes of an answer in a log line */
};

struct exchange {
    const struct join_options *o;
    const struct address *t;
    const char *path;
    const char *body; /* NULL: GET */
    uint32_t timeout_ms;
    struct web_answer answer;
};

/* Every release of rqlited names its features, or has a version v1.x. */
static bool join_http_is_rqlite(const struct web_answer *answer)
{
    const char *version = web_header(answer, "X-Rqlite-Version");

    return version && !web_header(answer, "X-Rqlite-Features") &&
           strncmp(version, "v1.", 3) != 0;
}

/* rqlite would list this node as a voter that it cannot reach, and might lose its quorum. */
static enum err join_http_refuse_rqlite(const struct exchange *x, struct why *why)
{
    if (!join_http_is_rqlite(&x->answer)) return ERR_OK;
    return why_set(
        why, ERR_UNREACHABLE,
        "%s runs rqlite %.40s, which cannot share a cluster with rqlited; no join "
        "request was sent; see docs/getting-started/migrate-from-rqlite.md",
        x->t->at, web_header(&x->answer, "X-Rqlite-Version"));
}

/* ERR_OK: there is an answer, of whatever status. */
static enum err join_http_run(struct exchange *x, struct why *why)
{
    static const char *const json[] = {"Content-Type: application/json", NULL};
    const struct join_options *o = x->o;
    const struct address *t = x->t;
    uint32_t connect_ms = o->asker.connect_ms ? o->asker.connect_ms : ASK_CONNECT_MS;
    char url[ADDRESS_URL_MAX + 64], base[ADDRESS_URL_MAX];
    struct web_request q = {
        .url = url,
        .headers = x->body ? json : NULL,
        .user = t->user[0] ? t->user : o->asker.user,
        .password = t->user[0] ? t->password : o->asker.password,
        .tls = {.ca_file = o->ca_file, .insecure = o->http_no_verify},
        .redirects = REDIRECTS_MAX,
        .source_ip = o->source_ip,
        .body = x->body,
        .body_bytes = x->body ? strlen(x->body) : 0,
        .connect_ms = connect_ms,
        .total_ms = (uint64_t)connect_ms + x->timeout_ms,
        .stop_fd = &o->asker.cancel_fd,
    };
    enum err e;

    address_text(t, base);
    snprintf(url, sizeof url, "%s%s", base, x->path);
    e = web_call(NULL, &q, &x->answer, why);
    if (e == ERR_OK || e == ERR_CANCELLED || e == ERR_NOMEM) return e;
    if (why && strstr(why->text, "HTTP/0.9")) /* libcurl's name for what is no HTTP */
        (void)why_set(why, e,
                      "that is no HTTP port; a Raft address is given without http://");
    if (why) why->code = ERR_UNREACHABLE;
    return ERR_UNREACHABLE;
}

static enum err join_http_check_status(const struct exchange *x, struct why *why)
{
    if (x->answer.status == 200) return ERR_OK;
    return why_set(why, x->answer.status == 401 ? ERR_UNAUTHORIZED : ERR_UNREACHABLE,
                   "HTTP status %d: (%.*s)", x->answer.status,
                   x->answer.body.len < SHOWN_MAX ? (int)x->answer.body.len : SHOWN_MAX,
                   (const char *)x->answer.body.data);
}

static enum err join_http_get(const struct join_options *o, const struct address *t,
                              const char *path, char out[ASK_ADDR_MAX],
                              enum err (*read)(char *, size_t, const void *, size_t,
                                               struct why *),
                              struct why *why)
{
    struct exchange x = {.o = o, .t = t, .path = path, .timeout_ms = ANSWER_MS};
    enum err e = join_http_run(&x, why);

    if (!e) e = join_http_refuse_rqlite(&x, why);
    if (!e) e = join_http_check_status(&x, why);
    if (!e) e = read(out, ASK_ADDR_MAX, x.answer.body.data, x.answer.body.len, why);
    web_answer_fini(&x.answer);
    return e;
}

enum err join_http_own(const struct join_options *o, const struct address *t,
                       char out[ASK_ADDR_MAX], struct why *why)
{
    return join_http_get(o, t, "/status", out, json_read_own_addr, why);
}

enum err join_http_find(const struct join_options *o, const struct address *t,
                        char out[ASK_ADDR_MAX], struct why *why)
{
    enum err e = join_http_get(o, t, "/nodes?ver=2", out, json_read_nodes, why);

    /* No member of anything, but it may become one, or the list is not for us. */
    if (e == ERR_NOT_FOUND && join_http_own(o, t, out, NULL) == ERR_OK) e = ERR_OK;
    return e;
}

/* What came with the answer to a join: who is a member must be able to prove it. */
static enum err join_http_take_secret(struct exchange *x, struct why *why)
{
    static const size_t max = SECRET_MAX;
    char *text = malloc(2 * max + 1);
    uint8_t *sealed = malloc(max);
    size_t len = 0;
    enum err e = text && sealed ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");

    if (!e)
        e = json_read_secret(text, 2 * max + 1, x->answer.body.data, x->answer.body.len,
                             why);
    if (!e) len = strlen(text) / 2;
    if (!e && !text_unhex(sealed, len, text))
        e = why_set(why, ERR_INVALID, "the secret in the response is not hex");
    if (!e) e = standing_learn_secret(node_standing(x->o->asker.node), sealed, len, why);
    free(text);
    free(sealed);
    return e;
}

/* Any status will do, since each response has the headers. */
static enum err join_http_check_server(const struct join_options *o,
                                       const struct address *t, struct why *why)
{
    struct exchange x = {
        .o = o, .t = t, .path = "/readyz?noleader", .timeout_ms = ANSWER_MS};
    enum err e = join_http_run(&x, why);

    if (!e) e = join_http_refuse_rqlite(&x, why);
    web_answer_fini(&x.answer);
    return e;
}

static enum err join_http_post_to(const struct join_options *o, const struct address *t,
                                  const char *path, bool joins, struct why *why)
{
    struct exchange x = {.o = o, .t = t, .path = path, .timeout_ms = ANSWER_MS};
    const uint8_t *key = standing_public_key(node_standing(o->asker.node));
    char hex[2 * NODE_KEY_BYTES + 1] = "", *body;
    struct node_progress mine;
    enum err e = join_http_check_server(o, t, why);

    if (e) return e;
    if (key) text_hex(hex, key, NODE_KEY_BYTES);
    node_progress(o->asker.node, &mine);
    body = json_join_body(o->id, o->raft_addr, o->voter, mine.directory, hex);
    if (body == NULL) e = why_set(why, ERR_NOMEM, "out of memory");
    x.body = body;
    if (!e) e = join_http_run(&x, why);
    if (!e) e = join_http_check_status(&x, why);
    if (!e && joins) e = join_http_take_secret(&x, why);
    web_answer_fini(&x.answer);
    free(body);
    return e;
}

enum err join_http_post(const struct join_options *o, const struct address *t,
                        struct why *why)
{
    return join_http_post_to(o, t, "/join", true, why);
}

enum err join_http_notify(const struct join_options *o, const struct address *t,
                          struct why *why)
{
    return join_http_post_to(o, t, "/notify", false, why);
}

bool join_http_serves(const struct join_options *o, const struct address *t,
                      struct address *as)
{
    struct join_options probe = *o;

    /* Nobody knows yet who that is. */
    probe.http_no_verify = true;
    probe.asker.user = probe.asker.password = NULL;
    probe.asker.connect_ms = PROBE_MS;
    /* HTTPS first: its port has an answer to clear text as well, a refusal. */
    for (int https = 1; https >= 0; https--) {
        struct exchange x = {
            .o = &probe, .t = as, .path = "/status", .timeout_ms = PROBE_MS};
        enum err e;

        if (!https && o->encrypted && o->asker.user) break;
        *as = *t;
        as->http = true;
        as->https = https;
        e = join_http_run(&x, NULL);
        web_answer_fini(&x.answer);
        if (!e) return true;
        if (e == ERR_CANCELLED) break;
    }
    return false;
}
