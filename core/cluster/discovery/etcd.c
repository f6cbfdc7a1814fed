/* SPDX-License-Identifier: MIT */
/* etcd: one key of etcd, by the JSON gateway to its API of version 3. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/text.h"
#include "core/cluster/discovery/internal.h"

#define LOGIN                                                                            \
    "\"username\" and \"password\" in -disco-config: that user must be allowed to read " \
    "and "                                                                               \
    "write the key"

enum { DIAL_MIN_MS = 100, DIAL_MAX_MS = 60000 };

/* --- configuration ---------------------------------------------------------------- */

static void etcd_configure_tls(struct web_tls *t, struct config *c, const struct doc *tls)
{
    config_known(c, tls, "ca_file cert_file key_file server_name insecure_skip_verify");
    t->ca_file = config_path(c, tls, "ca_file", NULL);
    t->cert_file = config_path(c, tls, "cert_file", NULL);
    t->key_file = config_path(c, tls, "key_file", NULL);
    t->server_name = config_text(c, tls, "server_name", NULL);
    t->insecure = config_bool(c, tls, "insecure_skip_verify");
    if (!*t->cert_file != !*t->key_file)
        config_refuse(c, "\"tls\" needs both \"cert_file\" and \"key_file\", or neither");
}

static void etcd_configure_dial(struct kv *s, struct config *c)
{
    int64_t ns = 0, ms;

    if (fields_duration(&ns, c->root, "dial-timeout", NULL))
        config_refuse(c, "\"dial-timeout\" must be nanoseconds, or a duration as \"5s\"");
    fields_warn_nanoseconds(c->root, "dial-timeout", 1000000, "-disco-config", c->logger);
    ms = ns / 1000000;
    if (ms >= DIAL_MIN_MS) s->connect_ms = ms < DIAL_MAX_MS ? (uint32_t)ms : DIAL_MAX_MS;
}

static void etcd_configure(struct kv *s, struct config *c, const char *prefix)
{
    const struct doc *tls = config_object(c, c->root, "tls");
    const struct doc *list = fields_get(c->root, "endpoints"), *one = NULL;

    config_known(c, c->root, "endpoints username password tls dial-timeout");
    if (list && (list->type != DOC_ARRAY || list->v.kids.n > KV_URLS_MAX))
        config_refuse(c, "\"endpoints\" must be a list of at most %d addresses",
                      KV_URLS_MAX);
    else if (list)
        one = list->v.kids.first;
    for (; one; one = one->next)
        s->urls[s->n_urls++] = config_url(c, one->type == DOC_TEXT ? one->v.text.s : "",
                                          tls, "each of \"endpoints\"");
    if (s->n_urls == 0) s->urls[s->n_urls++] = config_url(c, "localhost:2379", tls, "");
    s->key = arena_printf(c->arena, "/%s/leader", prefix);
    s->user = config_text(c, c->root, "username", NULL);
    s->password = config_text(c, c->root, "password", NULL);
    etcd_configure_tls(&s->tls, c, tls);
    etcd_configure_dial(s, c);
}

/* --- calls ------------------------------------------------------------------------ */

/* After ERR_OK the caller owns *reply.  ERR_NOTHING: etcd has no users. */
static enum err etcd_post(struct kv_link *l, const char *path, const json_t *request,
                          json_t **reply, struct why *why)
{
    const char *headers[] = {"Content-Type: application/json", l->token_header, NULL};
    char *body = request ? json_dumps(request, JSON_COMPACT) : NULL;
    struct web_answer a = {0};
    enum err e =
        body ? kv_call(l, path, (struct web_request){.headers = headers, .body = body},
                       &a, why)
             : why_set(why, ERR_NOMEM, "out of memory");

    *reply = e ? NULL : json_loadb((char *)a.body.data, a.body.len, 0, NULL);
    if (!e && (a.status != 200 || json_object_get(*reply, "header") == NULL)) {
        const char *said = (char *)a.body.data;

        /* Its statuses for these differ from version to version. */
        if (strstr(said, "user name is empty") || strstr(said, "authentication failed") ||
            strstr(said, "revision of auth store is old"))
            a.status = 401;
        e = kv_refused(&a, LOGIN, why);
        if (a.status == 404)
            err_wrap(why, e,
                     "no JSON gateway (set enable-grpc-gateway: true in etcd's "
                     "configuration)");
        if (strstr(said, "authentication is not enabled")) e = ERR_NOTHING;
        json_decref(*reply);
        *reply = NULL;
    }
    web_answer_fini(&a);
    free(body);
    return e;
}

static enum err etcd_log_in(struct kv_link *l, struct why *why)
{
    json_t *reply, *request = json_pack("{s:s,s:s}", "name", l->store->user, "password",
                                        l->store->password);
    enum err e = etcd_post(l, "/v3/auth/authenticate", request, &reply, why);
    const char *token = json_string_value(json_object_get(reply, "token"));

    if (!e && (token == NULL || !text_is_plain(token)))
        e = why_set(why, ERR_CORRUPT, "the response to the login has no token");
    if (!e && asprintf(&l->token_header, "Authorization: %s", token) < 0) {
        l->token_header = NULL;
        e = why_set(why, ERR_NOMEM, "out of memory");
    }
    json_decref(request);
    json_decref(reply);
    return e == ERR_NOTHING ? ERR_OK : e;
}

/* Frees request.  A token serves until it is refused. */
static enum err etcd_call(struct kv_link *l, const char *path, json_t *request,
                          json_t **reply, struct why *why)
{
    enum err e = ERR_UNAUTHORIZED;

    *reply = NULL;
    if (l->token_header) e = etcd_post(l, path, request, reply, why);
    if (e) {
        free(l->token_header);
        l->token_header = NULL;
    }
    if (e == ERR_UNAUTHORIZED || e == ERR_NOTHING) {
        e = *l->store->user ? etcd_log_in(l, why) : ERR_OK;
        if (!e) e = etcd_post(l, path, request, reply, why);
    }
    json_decref(request);
    return e;
}

static json_t *etcd_bytes(const char *text)
{
    json_t *v = NULL;
    struct buf b;

    buf_init(&b, 0);
    kv_base64(&b, text);
    if (!buf_error(&b)) v = json_string((char *)b.data);
    buf_fini(&b);
    return v;
}

static enum err etcd_get(struct kv_link *l, struct buf *value, struct why *why)
{
    json_t *reply, *request = json_pack("{s:o}", "key", etcd_bytes(l->store->key));
    enum err e = etcd_call(l, "/v3/kv/range", request, &reply, why);
    json_t *pair = json_array_get(json_object_get(reply, "kvs"), 0);
    const char *text = json_string_value(json_object_get(pair, "value"));

    if (!e && pair == NULL) e = ERR_NOT_FOUND;
    if (!e && !kv_unbase64(value, text ? text : ""))
        e = why_set(why, ERR_CORRUPT, "the value in the response is not base64");
    json_decref(reply);
    return e;
}

static enum err etcd_put(struct kv_link *l, const char *value, bool if_absent,
                         struct why *why)
{
    const char *key = l->store->key;
    json_t *reply, *request = json_pack("{s:o,s:o}", "key", etcd_bytes(key), "value",
                                        etcd_bytes(value));
    enum err e;

    if (if_absent)
        request = json_pack("{s:[{s:o,s:s,s:s,s:s}],s:[{s:o}]}", "compare", "key",
                            etcd_bytes(key), "target", "VERSION", "result", "EQUAL",
                            "version", "0", "success", "request_put", request);
    e = etcd_call(l, if_absent ? "/v3/kv/txn" : "/v3/kv/put", request, &reply, why);
    json_decref(reply);
    return e;
}

const struct kv_kind etcd_kind = {"etcd", etcd_configure, etcd_get, etcd_put};
