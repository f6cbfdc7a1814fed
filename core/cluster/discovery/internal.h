/* SPDX-License-Identifier: MIT */
/* What the files of core/cluster/discovery share. */
#ifndef CORE_DISCOVER_INTERNAL_H
#define CORE_DISCOVER_INTERNAL_H

#include <jansson.h>

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/base/fields.h"
#include "core/cluster/discovery/discover.h"
#include "core/net/web/web.h"

/* --- config.c: -disco-config ------------------------------------------------------ */

/* The first thing that is wrong is remembered, so whoever reads checks once, at the end. */
struct config {
    const struct doc *root; /* NULL without a configuration */
    struct arena *arena;    /* of the texts that are handed out */
    struct logger *logger;  /* for warnings; may be NULL */
    struct why wrong;
};

/* flag: JSON, the path of a file with it, or "". */
void config_init(struct config *c, const char *flag, struct arena *arena);
MUST_USE enum err config_fini(struct config *c, struct why *why);
void config_refuse(struct config *c, const char *fmt, ...) PRINTF_LIKE(2, 3);

/* Members of in, which may be NULL, as by fields_get(). */
const struct doc *config_object(struct config *c, const struct doc *in, const char *key);
/* Never NULL: what is missing or empty is the variable env, if that is given, else "". */
const char *config_text(struct config *c, const struct doc *in, const char *key,
                        const char *env);
const char *config_path(struct config *c, const struct doc *in, const char *key,
                        const char *env);
bool config_bool(struct config *c, const struct doc *in, const char *key);
/* Warn of the members of in that are not in the space-separated list. */
void config_known(struct config *c, const struct doc *in, const char *keys);
/* All of a small file, or "". */
const char *config_file(struct config *c, const char *path);

/* "host:port" with nothing in it that means something else in a URL or a log line? */
bool config_is_address(const char *text);
/* "http(s)://host[:port]" of what may lack the scheme. */
const char *config_url(struct config *c, const char *text, bool https, const char *what);

/* --- dns.c ------------------------------------------------------------------------ */

enum { DNS_NAME_MAX = 253 };

struct dns_query {
    char name[DNS_NAME_MAX + 1];
    char service[64];                /* "" = A and AAAA */
    char srv[DNS_NAME_MAX + 64 + 8]; /* "_service._tcp.name" */
    uint16_t port;
};

struct dns_answer {
    struct why why;
    struct why skipped; /* the first name of an SRV record that has no address */
    struct discover_found found;
};

struct dns_lookup; /* opaque */

void dns_configure(struct dns_query *q, struct config *c, bool srv, uint16_t port);

/* *pending is a lookup that nobody has waited out: it is taken up by the next call, or ended
 * by dns_abandon(). */
void dns_find(struct dns_lookup **pending, const struct dns_query *q,
              const struct discover_wait *w, struct dns_answer *out);
void dns_abandon(struct dns_lookup *l); /* NULL is allowed */

/* Each SRV record of a DNS message; false if it is malformed.  Pure. */
bool dns_each_srv(const uint8_t *message, size_t len, void *arg,
                  void (*each)(void *arg, const char *target, uint16_t port));

/* --- kv.c, consul.c, etcd.c: one key ------------------------------------------- */

enum { KV_URLS_MAX = 16, KV_CONNECT_MS = 3000, KV_ANSWER_MS = 5000 };

struct kv { /* how to reach it; never changes */
    const struct kv_kind *kind;
    const char *urls[KV_URLS_MAX];
    size_t n_urls;
    const char *key;
    const char *user, *password; /* "" = none */
    const char *token_header;    /* Consul; NULL = none */
    const char *query;           /* Consul: "&dc=..." */
    struct web_tls tls;
    uint32_t connect_ms;
};

struct kv_link { /* one thread's way to it */
    const struct kv *store;
    int stop_fd;
    size_t url;         /* the one to try first */
    char *token_header; /* etcd; owned */
};

struct kv_kind {
    const char *name;
    void (*configure)(struct kv *s, struct config *c, const char *prefix);
    /* ERR_NOT_FOUND: the key is not set. */
    enum err (*get)(struct kv_link *l, struct buf *value, struct why *why);
    /* That the key is set already, and stays, is no error. */
    enum err (*put)(struct kv_link *l, const char *value, bool if_absent,
                    struct why *why);
};

extern const struct kv_kind consul_kind, etcd_kind;

/* Each URL in turn, until one of them does it. */
MUST_USE enum err kv_get(struct kv_link *l, struct buf *value, struct why *why);
MUST_USE enum err kv_put(struct kv_link *l, const char *value, bool if_absent,
                         struct why *why);

/* q, with what all requests have in common, to the link's URL + path. */
MUST_USE enum err kv_call(struct kv_link *l, const char *path, struct web_request q,
                          struct web_answer *a, struct why *why);
/* An error for an answer that is not the one hoped for; login: what to look at if it is
 * about rights. */
enum err kv_refused(const struct web_answer *a, const char *login, struct why *why);

/* Appends a zero byte, too. */
void kv_base64(struct buf *out, const char *text);
bool kv_unbase64(struct buf *out, const char *text);

#endif
