/* SPDX-License-Identifier: MIT */
/* gcs: a bucket of Google Cloud Storage, by its JSON API and the key of a service account
 * [backup-config#gcs]. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/backup/store/bucket.h"
#include "core/base/base64.h"
#include "core/base/fields.h"
#include "core/base/clock.h"
#include "core/base/crc32c.h"
#include "core/base/logger.h"
#include "core/base/rand.h"
#include "core/base/text.h"
#include "core/net/tls/sign.h"

#define ENDPOINT  "https://storage.googleapis.com"
#define TOKEN_URI "https://oauth2.googleapis.com/token"
#define SCOPE     "https://www.googleapis.com/auth/devstorage.read_write"
#define ID_KEY    "rqlite-auto-backup-id"

enum { TOKEN_MAX = 8192, HOUR_S = 3600, EARLY_S = 120, TOKEN_MS = 30000 };

struct gcs {
    struct bucket b;       /* first */
    char token[TOKEN_MAX]; /* what the key was exchanged for */
    uint64_t until_ns;     /* then a new one is due */
    bool overdue;          /* it is kept because no new one could be had */
};

static const char *gcs_quoted(struct bucket_call *c, const char *text)
{
    struct buf b;

    buf_init(&b, 0);
    logger_put_json(&b, text, strlen(text));
    return bucket_keep(c, &b);
}

/* NULL if it is no JSON object. */
static const struct doc *gcs_answer(struct bucket_call *c)
{
    const struct doc *d;

    return fields_parse(&d, &c->arena, c->a.body.data, c->a.body.len, NULL) ? NULL : d;
}

static enum err gcs_refused(struct bucket_call *c, struct why *why)
{
    const struct doc *d = gcs_answer(c);
    const char *said = fields_text_of(fields_get(d, "error"), "message");

    if (!*said) said = fields_text_of(d, "error_description");
    if (!*said) said = fields_text_of(d, "error");
    if (!d && c->a.body.data[0] != '<') said = (const char *)c->a.body.data;
    return bucket_refused(c, said, why);
}

/* The response that ends an upload describes the object. */
static enum err gcs_confirm(const struct gcs *g, struct bucket_call *c, struct why *why)
{
    return *fields_text_of(gcs_answer(c), "name") ? ERR_OK
                                                  : bucket_unconfirmed(&g->b, why);
}

/* --- logging in ------------------------------------------------------------------- */

/* The request for a token (RFC 7523).  The file is read each time: keys are replaced. */
static enum err gcs_assert(const struct store *store, struct bucket_call *c,
                           struct why *why)
{
    static const char head[] = "{\"alg\":\"RS256\",\"typ\":\"JWT\"}";
    uint64_t now = clock_wall_ns(clock_real()) / 1000000000;
    const struct doc *key = NULL;
    struct buf jwt, signature;
    const char *claims, *signs;
    char *text;
    enum err e = fields_read_file(&text, &c->arena, store->o->credentials_path, why);

    if (e) return e == ERR_NOT_FOUND ? ERR_UNAUTHORIZED : e;
    e = fields_parse(&key, &c->arena, text, strlen(text), why);
    if (!e && !*fields_text_of(key, "client_email"))
        e = why_set(why, ERR_INVALID, "no \"client_email\", as a service account has it");
    if (e) return err_wrap(why, e, "%s", store->o->credentials_path);
    c->q.url =
        *fields_text_of(key, "token_uri") ? fields_text_of(key, "token_uri") : TOKEN_URI;
    claims = bucket_text(c,
                         "{\"iss\":%s,\"scope\":\"" SCOPE "\",\"aud\":\"" TOKEN_URI
                         "\",\"iat\":%" PRIu64 ",\"exp\":%" PRIu64 "}",
                         gcs_quoted(c, fields_text_of(key, "client_email")), now,
                         now + HOUR_S);
    buf_init(&jwt, 0);
    buf_init(&signature, 0);
    base64_encode(&jwt, head, strlen(head), BASE64_URL | BASE64_NO_PADDING);
    buf_append_u8(&jwt, '.');
    base64_encode(&jwt, claims, strlen(claims), BASE64_URL | BASE64_NO_PADDING);
    signs = bucket_keep(c, &jwt);
    e = sign_rs256(&signature, fields_text_of(key, "private_key"), signs, strlen(signs),
                   why);
    if (!e)
        base64_encode(&jwt, signature.data, signature.len,
                      BASE64_URL | BASE64_NO_PADDING);
    buf_fini(&signature);
    c->q.body = bucket_text(c,
                            "grant_type=urn%%3Aietf%%3Aparams%%3Aoauth%%3Agrant-type%%3A"
                            "jwt-bearer&assertion=%s.%s",
                            signs, bucket_keep(c, &jwt));
    c->q.body_bytes = strlen(c->q.body);
    bucket_header(c, "Content-Type: application/x-www-form-urlencoded");
    return e ? err_wrap(why, e, "\"private_key\" in %s", store->o->credentials_path)
             : ERR_OK;
}

static enum err gcs_take_token(struct gcs *g, struct bucket_call *c, struct why *why)
{
    const struct doc *d = gcs_answer(c);
    const char *token = fields_text_of(d, "access_token");
    uint64_t lasts = 0;
    enum err e;

    if (c->a.status != 200) {
        e = gcs_refused(c, why);
        return e == ERR_UNREACHABLE ? e : ERR_UNAUTHORIZED;
    }
    if (!*token || strlen(token) >= sizeof g->token || !text_is_plain(token))
        return why_set(why, ERR_UNAUTHORIZED, "the response has no \"access_token\"");
    strcpy(g->token, token);
    if (fields_count(&lasts, d, "expires_in", NULL) || lasts > HOUR_S) lasts = HOUR_S;
    g->until_ns = clock_mono_ns(clock_real()) +
                  (lasts > EARLY_S ? lasts - EARLY_S : 0) * 1000000000;
    return ERR_OK;
}

static enum err gcs_log_in(struct gcs *g, struct why *why)
{
    struct bucket_call c;
    enum err e;

    if (clock_mono_ns(clock_real()) < g->until_ns) return ERR_OK;
    bucket_call_init(&c, "POST");
    c.q.tls.with_system_cas = true;
    c.q.total_ms = TOKEN_MS;
    e = gcs_assert(g->b.store, &c, why);
    if (!e) e = bucket_exchange(&g->b, &c, false, why);
    if (!e) e = gcs_take_token(g, &c, why);
    bucket_call_fini(&c);
    g->overdue = *g->token && (e == ERR_UNREACHABLE || e == ERR_TIMEOUT);
    if (g->overdue) {
        g->until_ns = clock_mono_ns(clock_real()) + EARLY_S * UINT64_C(1000000000);
        return ERR_OK;
    }
    return e ? err_wrap(why, e, "logging in") : ERR_OK;
}

static enum err gcs_ask(struct bucket *b, struct bucket_call *c, struct why *why)
{
    struct gcs *g = (struct gcs *)b;
    enum err e = gcs_log_in(g, why);

    if (e) return e;
    bucket_header(c, bucket_text(c, "Authorization: Bearer %s", g->token));
    e = bucket_exchange(b, c, false, why);
    if (e) return e;
    if (c->a.status / 100 == 2) return c->q.read ? gcs_confirm(g, c, why) : ERR_OK;
    e = gcs_refused(c, why);
    if (c->a.status != 401) return e;
    *g->token = '\0';
    g->until_ns = 0;
    return g->overdue ? err_wrap(why, ERR_UNREACHABLE, "the token has expired") : e;
}

/* --- opening ---------------------------------------------------------------------- */

static enum err gcs_open(struct store *store, struct why *why)
{
    struct gcs *g = store->own = calloc(1, sizeof *g);
    struct bucket_call c;
    enum err e;

    if (!g) return why_set(why, ERR_NOMEM, "out of memory");
    g->b.ask = gcs_ask;
    e = bucket_open(&g->b, store, why);
    if (e) return e;
    if (!*g->b.endpoint) g->b.endpoint = ENDPOINT;
    bucket_call_init(&c, NULL);
    e = gcs_assert(store, &c, why); /* a bad key is told now, not at the first backup */
    bucket_call_fini(&c);
    return e;
}

static void gcs_close(struct store *store)
{
    struct gcs *g = store->own;

    if (!g) return;
    bucket_close(&g->b);
    explicit_bzero(g->token, sizeof g->token);
    free(g);
}

static void gcs_where(const struct store *store, const char *name,
                      char out[STORE_WHERE_MAX])
{
    snprintf(out, STORE_WHERE_MAX, "gs://%s/%s", store->o->bucket, name);
}

/* --- objects ---------------------------------------------------------------------- */

static void gcs_call(struct gcs *g, struct bucket_call *c, const char *method,
                     const char *name, const char *query)
{
    bucket_call_init(c, method);
    c->q.url = bucket_text(c, "%s/storage/v1/b/%s/o/%s%s", g->b.endpoint,
                           g->b.store->o->bucket, bucket_escaped(c, name, NULL), query);
}

static bool gcs_lacks_bucket(const struct bucket_call *c)
{
    return strstr((const char *)c->a.body.data, "bucket does not exist") != NULL;
}

/* Of a call about one object, which it ends. */
static enum err gcs_outcome(struct bucket_call *c, enum err e, struct why *why)
{
    if (e == ERR_INVALID && c->a.status == 404 && !gcs_lacks_bucket(c))
        e = why_set(why, ERR_NOT_FOUND, "HTTP 404: there is no such object");
    bucket_call_fini(c);
    return e;
}

static enum err gcs_id(struct store *store, const char *name, char id[STORE_ID_MAX + 1],
                       struct why *why)
{
    struct gcs *g = store->own;
    struct bucket_call c;
    enum err e;

    gcs_call(g, &c, "GET", name, "");
    e = bucket_ask(&g->b, &c, why);
    snprintf(id, STORE_ID_MAX + 1, "%s",
             e ? "" : fields_text_of(fields_get(gcs_answer(&c), "metadata"), ID_KEY));
    return gcs_outcome(&c, e, why);
}

static enum err gcs_version(struct store *store, const char *name,
                            char out[STORE_VERSION_MAX], struct why *why)
{
    struct gcs *g = store->own;
    struct bucket_call c;
    enum err e;

    gcs_call(g, &c, "GET", name, "");
    e = bucket_ask(&g->b, &c, why);
    snprintf(out, STORE_VERSION_MAX, "%s",
             e ? "" : fields_text_of(gcs_answer(&c), "generation"));
    return gcs_outcome(&c, e, why);
}

static enum err gcs_get(struct store *store, const char *name,
                        const struct store_sink *sink, struct why *why)
{
    struct gcs *g = store->own;
    struct bucket_call c;

    gcs_call(g, &c, "GET", name, "?alt=media");
    return gcs_outcome(&c, bucket_get(&g->b, &c, sink, why), why);
}

static enum err gcs_remove(struct store *store, const char *name, struct why *why)
{
    struct gcs *g = store->own;
    struct bucket_call c;

    gcs_call(g, &c, "DELETE", name, "");
    return gcs_outcome(&c, bucket_ask(&g->b, &c, why), why);
}

/* --- putting ---------------------------------------------------------------------- */

/* With its sum, so that what is damaged on the way replaces nothing. */
static enum err gcs_describe(struct gcs *g, struct bucket_call *c,
                             const struct store_put *p, const char **json,
                             struct why *why)
{
    struct bucket_pieces pieces = {.store = g->b.store, .of = p, .end = p->size};
    const void *data;
    uint32_t crc = 0;
    struct buf sum;
    size_t len;
    enum err e;

    while (!(e = bucket_next_piece(&pieces, &data, &len, why)) && len > 0)
        crc = crc32c(crc, data, len);
    buf_init(&sum, 0);
    base64_encode(&sum, (uint8_t[]){crc >> 24, crc >> 16, crc >> 8, crc}, 4, 0);
    *json = bucket_text(
        c,
        "{\"name\":%s,\"crc32c\":\"%s\",\"contentType\":\"application/octet-stream\"%s}",
        gcs_quoted(c, p->name), bucket_keep(c, &sum),
        p->id ? bucket_text(c, ",\"metadata\":{\"" ID_KEY "\":\"%s\"}", p->id) : "");
    return e;
}

static enum err gcs_put_at_once(struct gcs *g, struct bucket_call *c,
                                const struct store_put *p, const char *json,
                                struct why *why)
{
    const char *mark =
        bucket_text(c, "%016" PRIx64 "%016" PRIx64, rand_entropy(), rand_entropy());

    bucket_header(c,
                  bucket_text(c, "Content-Type: multipart/related; boundary=%s", mark));
    bucket_send(
        c,
        bucket_text(c,
                    "--%s\r\nContent-Type: application/json; charset=UTF-8\r\n\r\n%s\r\n"
                    "--%s\r\nContent-Type: application/octet-stream\r\n\r\n",
                    mark, json, mark),
        p, 0, p->size, bucket_text(c, "\r\n--%s--\r\n", mark));
    return bucket_ask(&g->b, c, why);
}

/* len bytes from *at, or with none the question how far it has got; *at becomes that.  The
 * URL of the session is all the right that it needs. */
static enum err gcs_put_part(struct gcs *g, const char *session,
                             const struct store_put *p, uint64_t *at, uint64_t len,
                             bool *done, struct why *why)
{
    struct bucket_call c;
    const char *has;
    enum err e;

    bucket_call_init(&c, "PUT");
    c.q.url = session;
    c.q.tls.ca_file = g->b.store->o->ca_file;
    bucket_header(
        &c, bucket_text(&c, "Content-Range: bytes %s/%" PRIu64,
                        len ? bucket_text(&c, "%" PRIu64 "-%" PRIu64, *at, *at + len - 1)
                            : "*",
                        p->size));
    bucket_header(&c, "Content-Type: application/octet-stream");
    bucket_send(&c, "", p, *at, len, "");
    e = bucket_exchange(&g->b, &c, false, why);
    *done = !e && c.a.status / 100 == 2;
    if (!e && c.a.status == 308) {
        has = web_header(&c.a, "Range");
        *at =
            has && strncmp(has, "bytes=0-", 8) == 0 ? strtoull(has + 8, NULL, 10) + 1 : 0;
        if (*at > p->size) e = why_set(why, ERR_IO, "the store has more than was sent");
    } else if (!e) {
        e = *done ? gcs_confirm(g, &c, why) : gcs_refused(&c, why);
        *done = !e;
    }
    bucket_call_fini(&c);
    return e;
}

static enum err gcs_put_parts(struct gcs *g, struct bucket_call *c,
                              const struct store_put *p, const char *json,
                              struct why *why)
{
    uint64_t at = 0, farthest = 0;
    bool done = false, sure = true; /* of at */
    unsigned tries = 0;
    const char *session;
    enum err e;

    bucket_header(c, "Content-Type: application/json; charset=UTF-8");
    bucket_header(c, bucket_text(c, "X-Upload-Content-Length: %" PRIu64, p->size));
    c->q.body = json;
    c->q.body_bytes = strlen(json);
    e = bucket_ask(&g->b, c, why);
    if (e) return e;
    session = web_header(&c->a, "Location");
    if (!session) return why_set(why, ERR_INVALID, "the response names no upload");
    while (!done) {
        uint64_t len =
            p->size - at < BUCKET_PART_BYTES ? p->size - at : BUCKET_PART_BYTES;

        e = gcs_put_part(g, session, p, &at, sure ? len : 0, &done, why);
        if (!e && !done && sure && at <= farthest)
            e = why_set(why, ERR_UNREACHABLE, "the upload does not get on");
        if (!e && (done || at > farthest)) {
            farthest = at;
            bucket_end_retries(&g->b, &tries);
        }
        if (e && !bucket_again(&g->b, &e, &tries, why)) return e;
        sure = !e;
    }
    return ERR_OK;
}

static enum err gcs_put(struct store *store, const struct store_put *p, struct why *why)
{
    bool large = p->size > BUCKET_PART_BYTES;
    struct gcs *g = store->own;
    const char *wanted = p->if_absent ? "0" : p->if_version;
    char version[STORE_VERSION_MAX];
    struct bucket_call c;
    const char *json;
    enum err e;

    if (wanted) { /* saves sending it, and emulators overlook the condition */
        e = gcs_version(store, p->name, version, why);
        if (!e && strcmp(version, wanted) != 0)
            return why_set(why, ERR_EXISTS, "%s is there already", p->name);
        if (e && e != ERR_NOT_FOUND && e != ERR_UNAUTHORIZED) return e;
    }
    bucket_call_init(&c, "POST");
    c.q.url =
        bucket_text(&c, "%s/upload/storage/v1/b/%s/o?uploadType=%s%s", g->b.endpoint,
                    store->o->bucket, large ? "resumable" : "multipart",
                    wanted ? bucket_text(&c, "&ifGenerationMatch=%s",
                                         bucket_escaped(&c, wanted, NULL))
                           : "");
    if (*store->o->sse_key_id)
        c.q.url = bucket_text(&c, "%s&kmsKeyName=%s", c.q.url,
                              bucket_escaped(&c, store->o->sse_key_id, NULL));
    e = gcs_describe(g, &c, p, &json, why);
    if (!e) e = (large ? gcs_put_parts : gcs_put_at_once)(g, &c, p, json, why);
    bucket_call_fini(&c);
    return e ? err_wrap(why, e, "upload failed") : ERR_OK;
}

/* --- listing ---------------------------------------------------------------------- */

static enum err gcs_read_page(const struct doc *page, const char *prefix,
                              struct store_cursor *cursor,
                              const struct store_lister *lister, struct why *why)
{
    const struct doc *items = fields_get(page, "items");
    const char *next = fields_text_of(page, "nextPageToken");
    enum err e = ERR_OK;

    if (items ? items->type != DOC_ARRAY : !*fields_text_of(page, "kind"))
        return why_set(why, ERR_INVALID, "the response is not a listing of GCS");
    if (strlen(next) >= sizeof cursor->token ||
        (*next && strcmp(next, cursor->token) == 0))
        return why_set(why, ERR_INVALID, "the listing does not say how it goes on");
    for (const struct doc *d = items ? items->v.kids.first : NULL; !e && d; d = d->next) {
        const char *name = fields_text_of(d, "name");
        const struct store_object o = {name,
                                       strtoull(fields_text_of(d, "size"), NULL, 10),
                                       store_parse_time(fields_text_of(d, "updated"))};

        if (store_is_in_range(name, prefix, cursor->after))
            e = lister->each(lister->arg, &o, why);
    }
    strcpy(cursor->token, next);
    cursor->done = !*next;
    return e;
}

static enum err gcs_list_page(struct store *store, const char *prefix,
                              struct store_cursor *cursor,
                              const struct store_lister *lister, struct why *why)
{
    struct gcs *g = store->own;
    struct bucket_call c;
    enum err e;

    bucket_call_init(&c, "GET");
    c.q.url = bucket_text(
        &c, "%s/storage/v1/b/%s/o?prefix=%s%s%s%s%s", g->b.endpoint, store->o->bucket,
        bucket_escaped(&c, prefix, NULL), *cursor->after ? "&startOffset=" : "",
        bucket_escaped(&c, cursor->after, NULL), *cursor->token ? "&pageToken=" : "",
        bucket_escaped(&c, cursor->token, NULL));
    c.q.answer_max = BUCKET_LIST_BYTES;
    e = bucket_ask(&g->b, &c, why);
    if (e == ERR_INVALID && c.a.status == 404 && !gcs_lacks_bucket(&c))
        e = bucket_cannot_list(&g->b, why);
    if (!e) e = gcs_read_page(gcs_answer(&c), prefix, cursor, lister, why);
    bucket_call_fini(&c);
    return e;
}

const struct store_kind store_gcs = {
    .open = gcs_open,
    .close = gcs_close,
    .where = gcs_where,
    .put = gcs_put,
    .get = gcs_get,
    .id = gcs_id,
    .version = gcs_version,
    .list_page = gcs_list_page,
    .remove = gcs_remove,
};
