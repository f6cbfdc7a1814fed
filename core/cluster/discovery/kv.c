/* SPDX-License-Identifier: MIT */
/* kv: what Consul and etcd have in common. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/base64.h"
#include "core/base/text.h"
#include "core/cluster/discovery/internal.h"

enum { ANSWER_MAX = 64 << 10 };

void kv_base64(struct buf *out, const char *text)
{
    base64_encode(out, text, strlen(text), 0);
    buf_append_u8(out, '\0');
}

bool kv_unbase64(struct buf *out, const char *text)
{
    size_t len = strlen(text), cap = len * 3 / 4;
    uint8_t *to = buf_reserve(out, cap + 1);
    ptrdiff_t n = to ? base64_decode(to, cap, text, len, BASE64_MULTILINE) : -1;

    if (n < 0) return false;
    to[n] = '\0';
    buf_advance(out, (size_t)n + 1);
    return true;
}

enum err kv_call(struct kv_link *l, const char *path, struct web_request q,
                 struct web_answer *a, struct why *why)
{
    const struct kv *s = l->store;
    char *url;
    enum err e;

    *a = (struct web_answer){0};
    if (asprintf(&url, "%s%s", s->urls[l->url], path) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    q.url = url;
    q.tls = s->tls;
    q.body_bytes = q.body ? strlen(q.body) : 0;
    q.answer_max = ANSWER_MAX;
    q.connect_ms = s->connect_ms;
    q.total_ms = (uint64_t)s->connect_ms + KV_ANSWER_MS;
    q.stop_fd = &l->stop_fd;
    e = web_call(NULL, &q, a, why);
    free(url);
    return e;
}

enum err kv_refused(const struct web_answer *a, const char *login, struct why *why)
{
    bool rights = a->status == 401 || a->status == 403;
    char said[TEXT_BRIEF_MAX], line[1024];
    const char *body = (const char *)a->body.data;

    if (a->status == 200)
        return why_set(why, ERR_CORRUPT,
                       "the response is not from this kind of store: check its address");
    snprintf(line, sizeof line, "%.*s", (int)strcspn(body, "\r\n"), body);
    text_brief(said, line);
    return why_set(why, rights ? ERR_UNAUTHORIZED : ERR_UNREACHABLE,
                   "HTTP status %d: (%s)%s%s", a->status, said, rights ? ": see " : "",
                   rights ? login : "");
}

/* Is another URL to be tried?  If not, why has the one that failed last. */
static bool kv_goes_on(struct kv_link *l, enum err e, size_t *tried, struct why *why)
{
    const struct kv *s = l->store;

    if (e == ERR_OK || e == ERR_NOT_FOUND || e == ERR_CANCELLED) return false;
    err_wrap(why, e, "%s at %s", s->kind->name, s->urls[l->url]);
    if (e == ERR_UNAUTHORIZED) return false; /* the others would say the same */
    l->url = (l->url + 1) % s->n_urls;
    return ++*tried < s->n_urls;
}

enum err kv_get(struct kv_link *l, struct buf *value, struct why *why)
{
    size_t tried = 0;
    enum err e;

    do {
        buf_clear(value);
        e = l->store->kind->get(l, value, why);
    } while (kv_goes_on(l, e, &tried, why));
    return e;
}

enum err kv_put(struct kv_link *l, const char *value, bool if_absent, struct why *why)
{
    size_t tried = 0;
    enum err e;

    do e = l->store->kind->put(l, value, if_absent, why);
    while (kv_goes_on(l, e, &tried, why));
    return e;
}
