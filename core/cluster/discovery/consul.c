/* SPDX-License-Identifier: MIT */
/* consul: one key of Consul's KV store, by its HTTP API. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/base/text.h"
#include "core/cluster/discovery/internal.h"

#define LOGIN "\"token\" in -disco-config, which must allow to read and write the key"

/* --- configuration: what it lacks comes from Consul's own variables ---------------- */

static bool consul_env_bool(const char *name, bool otherwise)
{
    const char *v = getenv(name);

    return v && *v ? strchr("1tT", *v) != NULL : otherwise;
}

static const char *consul_pem(struct config *c, const struct doc *tls, const char *key)
{
    const char *pem = NULL;
    struct buf b;

    buf_init(&b, 0);
    if (kv_unbase64(&b, config_text(c, tls, key, NULL)))
        pem = arena_strdup(c->arena, (char *)b.data);
    else
        config_refuse(c, "\"%s\" must be PEM in base64", key);
    buf_fini(&b);
    return pem ? pem : "";
}

static void consul_configure_tls(struct web_tls *t, struct config *c)
{
    const struct doc *tls = config_object(c, c->root, "tls_config");
    const char *name = config_text(c, tls, "address", "CONSUL_TLS_SERVER_NAME");

    config_known(c, tls,
                 "address ca_pem cert_pem key_pem ca_path ca_file cert_file key_file "
                 "insecure_skip_verify");
    if (config_is_address(name))
        name = arena_strndup(c->arena, name, (size_t)(strrchr(name, ':') - name));
    t->server_name = name;
    t->ca_pem = consul_pem(c, tls, "ca_pem");
    t->cert_pem = consul_pem(c, tls, "cert_pem");
    t->key_pem = consul_pem(c, tls, "key_pem");
    t->ca_dir = config_path(c, tls, "ca_path", "CONSUL_CAPATH");
    t->ca_file = config_path(c, tls, "ca_file", *t->ca_pem ? NULL : "CONSUL_CACERT");
    t->cert_file =
        config_path(c, tls, "cert_file", *t->cert_pem ? NULL : "CONSUL_CLIENT_CERT");
    t->key_file =
        config_path(c, tls, "key_file", *t->key_pem ? NULL : "CONSUL_CLIENT_KEY");
    t->insecure = config_bool(c, tls, "insecure_skip_verify") ||
                  !consul_env_bool("CONSUL_HTTP_SSL_VERIFY", true);
    if ((*t->cert_file || *t->cert_pem) != (*t->key_file || *t->key_pem))
        config_refuse(c,
                      "\"tls_config\" needs both a certificate and its key, or neither");
}

static void consul_configure_address(struct kv *s, struct config *c)
{
    const char *scheme = config_text(c, c->root, "scheme", NULL);
    const char *address = config_text(c, c->root, "address", NULL);
    bool https = *scheme ? strcmp(scheme, "https") == 0
                         : consul_env_bool("CONSUL_HTTP_SSL", false);

    if (strncasecmp(address, "http://", 7) == 0 ||
        strncasecmp(address, "https://", 8) == 0)
        config_refuse(c, "address should not contain HTTP or HTTPS");
    if (*scheme && !https && strcmp(scheme, "http") != 0)
        config_refuse(c, "\"scheme\" must be http or https");
    address = config_text(c, c->root, "address", "CONSUL_HTTP_ADDR");
    s->urls[s->n_urls++] =
        config_url(c, *address ? address : "127.0.0.1:8500", https, "\"address\"");
}

static void consul_configure_token(struct kv *s, struct config *c)
{
    bool given = *config_text(c, c->root, "token", NULL);
    const char *token = config_text(c, c->root, "token", "CONSUL_HTTP_TOKEN");
    const char *file =
        config_text(c, c->root, "token_file", given ? NULL : "CONSUL_HTTP_TOKEN_FILE");
    size_t n;

    if (*file) token = config_file(c, file);
    token += strspn(token, " \t\r\n");
    for (n = strlen(token); n > 0 && strchr(" \t\r\n", token[n - 1]);) n--;
    if (n == 0) return;
    s->token_header = arena_printf(c->arena, "X-Consul-Token: %.*s", (int)n, token);
    if (s->token_header && !text_is_plain(s->token_header))
        config_refuse(c, "the token must be one line of text");
}

static void consul_configure_login(struct kv *s, struct config *c)
{
    const struct doc *basic = config_object(c, c->root, "basic_auth");
    const char *both = config_text(c, NULL, "", "CONSUL_HTTP_AUTH");
    size_t n = strcspn(both, ":");

    config_known(c, basic, "username password");
    s->user = config_text(c, basic, "username", NULL);
    s->password = config_text(c, basic, "password", NULL);
    if (basic) return;
    s->user = arena_strndup(c->arena, both, n);
    s->password = both + n + (both[n] == ':');
}

static void consul_configure(struct kv *s, struct config *c, const char *prefix)
{
    static const struct {
        const char *key, *env, *parameter;
    } scopes[] = {{"datacenter", NULL, "dc"},
                  {"namespace", "CONSUL_NAMESPACE", "ns"},
                  {"partition", "CONSUL_PARTITION", "partition"}};
    struct buf query;

    config_known(c, c->root,
                 "address scheme token token_file basic_auth tls_config datacenter "
                 "namespace partition");
    consul_configure_address(s, c);
    consul_configure_token(s, c);
    consul_configure_login(s, c);
    consul_configure_tls(&s->tls, c);
    s->key = arena_printf(c->arena, "%s/leader", prefix);
    buf_init(&query, 0);
    for (size_t i = 0; i < sizeof scopes / sizeof *scopes; i++) {
        const char *value = config_text(c, c->root, scopes[i].key, scopes[i].env);

        if (*value) buf_printf(&query, "&%s=", scopes[i].parameter);
        web_escape(&query, value, NULL);
    }
    buf_append_u8(&query, '\0');
    if (buf_error(&query))
        config_refuse(c, "out of memory");
    else
        s->query = arena_strdup(c->arena, (char *)query.data);
    buf_fini(&query);
}

/* --- the key ---------------------------------------------------------------------- */

/* With a value it is a PUT. */
static enum err consul_call(struct kv_link *l, const char *parameter, const char *value,
                            struct web_answer *a, struct why *why)
{
    const struct kv *s = l->store;
    const char *headers[] = {s->token_header, NULL};
    struct web_request q = {.method = value ? "PUT" : "GET",
                            .headers = headers,
                            .user = *s->user ? s->user : NULL,
                            .password = s->password,
                            .body = value};
    struct buf path;
    enum err e;

    buf_init(&path, 0);
    buf_append_str(&path, "/v1/kv/");
    web_escape(&path, s->key + strspn(s->key, "/"), "/");
    buf_printf(&path, "?%s%s", parameter, s->query);
    buf_append_u8(&path, '\0');
    *a = (struct web_answer){0};
    e = buf_error(&path) ? why_set(why, ERR_NOMEM, "out of memory")
                         : kv_call(l, (char *)path.data, q, a, why);
    buf_fini(&path);
    return e;
}

static enum err consul_get(struct kv_link *l, struct buf *value, struct why *why)
{
    struct web_answer a;
    enum err e = consul_call(l, "consistent", NULL, &a, why);
    json_t *all = e ? NULL : json_loadb((char *)a.body.data, a.body.len, 0, NULL);
    json_t *v = json_object_get(json_array_get(all, 0), "Value"); /* null if empty */

    if (!e && a.status == 404)
        e = ERR_NOT_FOUND;
    else if (!e && (a.status != 200 || v == NULL ||
                    !kv_unbase64(value, json_is_string(v) ? json_string_value(v) : "")))
        e = kv_refused(&a, LOGIN, why);
    json_decref(all);
    web_answer_fini(&a);
    return e;
}

static enum err consul_put(struct kv_link *l, const char *value, bool if_absent,
                           struct why *why)
{
    struct web_answer a;
    enum err e = consul_call(l, if_absent ? "cas=0" : "flags=0", value, &a, why);
    const char *said = (char *)a.body.data;

    if (!e && (a.status != 200 || (strncmp(said, "true", 4) != 0 &&
                                   (!if_absent || strncmp(said, "false", 5) != 0))))
        e = kv_refused(&a, LOGIN, why);
    web_answer_fini(&a);
    return e;
}

const struct kv_kind consul_kind = {"Consul", consul_configure, consul_get, consul_put};
