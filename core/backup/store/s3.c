/* SPDX-License-Identifier: MIT */
/*
 * s3: a bucket of Amazon S3, or of what speaks as it does [backup-config#s3].
 *
 * URLs are signed as they are written, so each parameter has its "=", and they are sorted.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/backup/store/aws.h"
#include "core/backup/store/aws_settings.h"
#include "core/backup/store/sigv4.h"
#include "core/backup/store/xml.h"
#include "core/base/base64.h"
#include "core/base/text.h"
#include "core/net/tls/sign.h"

#define ID_HEADER  "x-amz-meta-x-rqlite-auto-backup-id"
#define SSE_HEADER "x-amz-server-side-encryption"
#define NO_BYTES   "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

enum { PARTS_MAX = 10000, TOKEN_MAX = 4096, CODE_MAX = 64 };
#define ABORT_NS UINT64_C(1000000000)

struct s3 {
    struct bucket b; /* first */
    const char *region;
    const char *base; /* the bucket's URL, without a final "/" */
    struct aws_keys keys;
    bool no_conditions; /* it has refused If-Match or If-None-Match */
};

static struct xml s3_answer(const struct bucket_call *c)
{
    const char *body = c->a.body.data ? (const char *)c->a.body.data : "";

    return (struct xml){body, body + c->a.body.len};
}

static bool s3_has(const struct bucket_call *c, const char *element, struct xml *inside)
{
    struct xml all = s3_answer(c);

    return xml_next(&all, element, inside);
}

static bool s3_says(const struct bucket_call *c, const char *code)
{
    char said[CODE_MAX];

    return xml_text(s3_answer(c), "Code", said, sizeof said) && strcmp(said, code) == 0;
}

/* As opposed to denying one action. */
static bool s3_rejects_keys(const struct bucket_call *c)
{
    return s3_says(c, "ExpiredToken") || s3_says(c, "InvalidToken") ||
           s3_says(c, "TokenRefreshRequired") || s3_says(c, "InvalidAccessKeyId");
}

static enum err s3_refused(struct s3 *s, struct bucket_call *c, struct why *why)
{
    static const struct {
        const char *code;
        enum err e;
    } codes[] = {{"NoSuchKey", ERR_NOT_FOUND},
                 {"ExpiredToken", ERR_UNAUTHORIZED},
                 {"InvalidToken", ERR_UNAUTHORIZED},
                 {"IncompleteBody", ERR_UNREACHABLE},
                 {"BadDigest", ERR_UNREACHABLE},
                 {"XAmzContentSHA256Mismatch", ERR_UNREACHABLE}};
    const char *region = web_header(&c->a, "x-amz-bucket-region");
    char code[CODE_MAX], message[1024];
    enum err e;

    (void)xml_text(s3_answer(c), "Code", code, sizeof code);
    (void)xml_text(s3_answer(c), "Message", message, sizeof message);
    if (region && *region && strcmp(region, s->region) != 0 && c->a.status != 404)
        snprintf(message, sizeof message, "the \"region\" of this bucket is %s", region);
    e = bucket_refused(
        c, bucket_text(c, "%s%s%s", code, *code && *message ? ": " : "", message), why);
    if (c->a.status == 200 || aws_is_transient(code)) e = ERR_UNREACHABLE;
    if (c->a.status == 404 && strcmp(c->q.method, "HEAD") == 0) e = ERR_NOT_FOUND;
    for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
        if (strcmp(code, codes[i].code) == 0) e = codes[i].e;
    /* There may be new keys. A HEAD with expired ones gets a bare 400. */
    if (e == ERR_UNAUTHORIZED || (s->keys.overdue && c->a.status == 400))
        s->keys.until_ns = 0;
    if (s->keys.overdue && s3_rejects_keys(c)) {
        *s->keys.id = '\0';
        s->keys.until_ns = 0;
        e = ERR_UNREACHABLE; /* wait for their source */
    }
    if (why) why->code = e;
    return e;
}

static enum err s3_ask(struct bucket *b, struct bucket_call *c, struct why *why)
{
    struct s3 *s = (struct s3 *)b;
    struct xml found;
    enum err e = aws_find_keys(&s->keys, b, s->region, why);

    if (e) return e;
    if (*s->keys.token)
        bucket_header(c, bucket_text(c, "x-amz-security-token: %s", s->keys.token));
    if (!c->q.read) bucket_header(c, "x-amz-content-sha256: " NO_BYTES);
    e = sigv4_sign(c, &s->keys, s->region, time(NULL), why);
    if (!e) e = bucket_exchange(b, c, false, why);
    if (e) return e;
    const bool post = strcmp(c->q.method, "POST") == 0;

    /* Joining parts takes long, so its status is sent before its outcome is known. */
    if (c->a.status / 100 != 2 || (post && s3_has(c, "Error", &found)))
        return s3_refused(s, c, why);
    /* The AWS SDK ignores the name of the root element, so a store may use another. */
    if (post && c->q.read && !s3_has(c, "CompleteMultipartUploadResult", &found) &&
        !s3_has(c, "ETag", &found))
        return bucket_unconfirmed(b, why);
    return ERR_OK;
}

static void s3_call(struct s3 *s, struct bucket_call *c, const char *method,
                    const char *name)
{
    bucket_call_init(c, method);
    c->q.url = bucket_text(c, "%s/%s", s->base, bucket_escaped(c, name, "/"));
}

/* --- opening ---------------------------------------------------------------------- */

/* A name with a dot is in no certificate, and an address has nothing before it. */
static bool s3_may_lead_host(const char *bucket, const char *endpoint)
{
    const char *host = strstr(endpoint, "://") + 3;
    bool secure = endpoint[4] == 's';

    return !bucket[strspn(bucket, secure ? "abcdefghijklmnopqrstuvwxyz0123456789-"
                                         : "abcdefghijklmnopqrstuvwxyz0123456789-.")] &&
           *host != '[' && strspn(host, "0123456789.") < strcspn(host, ":/");
}

static enum err s3_open(struct store *store, struct why *why)
{
    const struct store_options *o = store->o;
    struct s3 *s = store->own = calloc(1, sizeof *s);
    struct aws_profile profile;
    const char *at;
    enum err e;

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    s->b.ask = s3_ask;
    e = bucket_open(&s->b, store, why);
    if (e) return e;
    /* An unreadable file is reported if credentials are needed from it. */
    (void)aws_profile_load(&profile, &s->b.arena, NULL);
    e = bucket_configure(
        &s->b, *o->endpoint ? o->endpoint : aws_custom_endpoint(&profile, "s3"),
        *o->ca_file ? o->ca_file : aws_setting(&profile, "AWS_CA_BUNDLE", "ca_bundle"),
        why);
    if (e) return err_wrap(why, e, "AWS_ENDPOINT_URL, AWS_CA_BUNDLE or the AWS profile");
    s->region = *o->region ? o->region : aws_region(&profile);
    if (strlen(s->region) > 60 || strpbrk(s->region, ":/?#@% "))
        return why_set(why, ERR_INVALID, "\"region\" must be like us-east-1");
    at = *s->b.endpoint ? s->b.endpoint : aws_default_endpoint(&profile, "s3", s->region);
    if (*at && !o->force_path_style && s3_may_lead_host(o->bucket, at))
        s->base = arena_printf(&s->b.arena, "%.*s://%s.%s", (int)strcspn(at, ":"), at,
                               o->bucket, strstr(at, "://") + 3);
    else
        s->base = arena_printf(&s->b.arena, "%s/%s", at, o->bucket);
    return arena_failed(&s->b.arena) ? why_set(why, ERR_NOMEM, "out of memory") : ERR_OK;
}

static void s3_close(struct store *store)
{
    struct s3 *s = store->own;

    if (!s) return;
    bucket_close(&s->b);
    explicit_bzero(&s->keys, sizeof s->keys);
    free(s);
}

static void s3_where(const struct store *store, const char *name,
                     char out[STORE_WHERE_MAX])
{
    const char *at = ((const struct s3 *)store->own)->b.endpoint;
    size_t len = strlen(at);
    bool amazon = len == 0 || (len > 13 && strcmp(at + len - 13, "amazonaws.com") == 0);

    snprintf(out, STORE_WHERE_MAX, "%s/%s/%s", amazon ? "s3:/" : at, store->o->bucket,
             name);
}

/* --- objects ---------------------------------------------------------------------- */

static enum err s3_head(struct store *store, const char *name, const char *header,
                        char *out, size_t size, struct why *why)
{
    struct s3 *s = store->own;
    struct bucket_call c;
    const char *found;
    enum err e;

    s3_call(s, &c, "HEAD", name);
    e = bucket_ask(&s->b, &c, why);
    found = e ? NULL : web_header(&c.a, header);
    snprintf(out, size, "%s", found && text_is_plain(found) ? found : "");
    bucket_call_fini(&c);
    return e;
}

static enum err s3_id(struct store *store, const char *name, char id[STORE_ID_MAX + 1],
                      struct why *why)
{
    return s3_head(store, name, ID_HEADER, id, STORE_ID_MAX + 1, why);
}

static enum err s3_version(struct store *store, const char *name,
                           char out[STORE_VERSION_MAX], struct why *why)
{
    return s3_head(store, name, "ETag", out, STORE_VERSION_MAX, why);
}

static enum err s3_get(struct store *store, const char *name,
                       const struct store_sink *sink, struct why *why)
{
    struct s3 *s = store->own;
    struct bucket_call c;
    enum err e;

    s3_call(s, &c, "GET", name);
    e = bucket_get(&s->b, &c, sink, why);
    bucket_call_fini(&c);
    return e;
}

static enum err s3_remove(struct store *store, const char *name, struct why *why)
{
    struct s3 *s = store->own;
    struct bucket_call c;
    enum err e;

    s3_call(s, &c, "DELETE", name);
    e = bucket_ask(&s->b, &c, why);
    bucket_call_fini(&c);
    return e;
}

/* --- putting ---------------------------------------------------------------------- */

/* With its sums, so that what is damaged on the way replaces nothing.  A bucket whose objects
 * are locked insists on MD5.  ends: the put whose condition counts now, or NULL. */
static enum err s3_send(struct s3 *s, struct bucket_call *c, const struct store_put *p,
                        uint64_t at, uint64_t len, const struct store_put *ends,
                        struct why *why)
{
    struct bucket_pieces pieces = {
        .store = s->b.store, .of = p, .at = at, .end = at + len};
    struct sign_sums sums;
    char hex[2 * sizeof sums.sha256 + 1];
    struct buf md5;
    enum err e = sign_sum(&sums, bucket_next_piece, &pieces, why);

    if (e) return e;
    text_hex(hex, sums.sha256, sizeof sums.sha256);
    bucket_header(c, bucket_text(c, "x-amz-content-sha256: %s", hex));
    if (sums.has_md5) {
        buf_init(&md5, 0);
        base64_encode(&md5, sums.md5, sizeof sums.md5, 0);
        bucket_header(c, bucket_text(c, "Content-MD5: %s", bucket_keep(c, &md5)));
    }
    bucket_send(c, "", p, at, len, "");
    if (!ends || (!ends->if_absent && !ends->if_version) || s->no_conditions)
        return bucket_ask(&s->b, c, why);
    bucket_header(c, ends->if_absent ? "If-None-Match: *"
                                     : bucket_text(c, "If-Match: %s", ends->if_version));
    e = bucket_ask(&s->b, c, why);
    if (c->a.status != 501) return e;
    s->no_conditions = true;
    c->n_headers--;
    return bucket_ask(&s->b, c, why);
}

/* For the request that creates an object: S3 rejects the encryption headers on parts. */
static void s3_describe(const struct s3 *s, struct bucket_call *c,
                        const struct store_put *p)
{
    const struct store_options *o = s->b.store->o;

    if (*o->sse) bucket_header(c, bucket_text(c, SSE_HEADER ": %s", o->sse));
    if (*o->sse_key_id)
        bucket_header(c, bucket_text(c, SSE_HEADER "-aws-kms-key-id: %s", o->sse_key_id));
    bucket_header(c, "Content-Type: application/octet-stream");
    if (p->id) bucket_header(c, bucket_text(c, ID_HEADER ": %s", p->id));
}

struct parts {
    struct s3 *s;
    const struct store_put *of;
    char id[TOKEN_MAX];
    struct buf list; /* of those that are there, as XML */
};

static enum err s3_begin_parts(struct parts *u, struct why *why)
{
    struct bucket_call c;
    enum err e;

    s3_call(u->s, &c, "POST", u->of->name);
    c.q.url = bucket_text(&c, "%s?uploads=", c.q.url);
    s3_describe(u->s, &c, u->of);
    e = bucket_ask(&u->s->b, &c, why);
    if (!e && (!xml_text(s3_answer(&c), "UploadId", u->id, sizeof u->id) || !*u->id))
        e = why_set(why, ERR_INVALID, "not an S3 response: it names no upload");
    bucket_call_fini(&c);
    return e;
}

/* before: other parameters, each with its "&". */
static void s3_call_parts(struct parts *u, struct bucket_call *c, const char *method,
                          const char *before)
{
    s3_call(u->s, c, method, u->of->name);
    c->q.url = bucket_text(c, "%s?%suploadId=%s", c->q.url, before,
                           bucket_escaped(c, u->id, NULL));
}

static enum err s3_put_part(struct parts *u, unsigned number, uint64_t at, uint64_t len,
                            struct why *why)
{
    struct bucket_call c;
    const char *tag;
    char before[32];
    enum err e;

    snprintf(before, sizeof before, "partNumber=%u&", number);
    s3_call_parts(u, &c, "PUT", before);
    e = s3_send(u->s, &c, u->of, at, len, NULL, why);
    tag = e ? NULL : web_header(&c.a, "ETag");
    if (tag && strlen(tag) < 256 && !strpbrk(tag, "<>&"))
        buf_printf(&u->list, "<Part><PartNumber>%u</PartNumber><ETag>%s</ETag></Part>",
                   number, tag);
    else if (!e)
        e = why_set(why, ERR_INVALID, "not an S3 response: it has no ETag");
    bucket_call_fini(&c);
    return e ? err_wrap(why, e, "part %u", number) : ERR_OK;
}

static enum err s3_join_parts(struct parts *u, struct why *why)
{
    struct store_put list;
    struct bucket_call c;
    enum err e;

    buf_append_str(&u->list, "</CompleteMultipartUpload>");
    if (buf_error(&u->list)) return why_set(why, ERR_NOMEM, "out of memory");
    list = (struct store_put){.data = u->list.data, .size = u->list.len};
    s3_call_parts(u, &c, "POST", "");
    bucket_header(&c, "Content-Type: application/xml");
    e = s3_send(u->s, &c, &list, 0, list.size, u->of, why);
    /* The answer to an earlier try may have been lost.  Reading it back will tell. */
    if (e && s3_says(&c, "NoSuchUpload") && !u->s->b.store->o->no_read_back) e = ERR_OK;
    bucket_call_fini(&c);
    return e;
}

/* Parts are paid for until they are dropped: that is worth a moment, also of one who stops. */
static void s3_drop_parts(struct parts *u)
{
    struct store *store = u->s->b.store, before = *store;
    struct bucket_call c;

    if (store_go_on(store, NULL)) {
        store->stop = NULL;
        store_set_timeout(store, ABORT_NS);
    }
    s3_call_parts(u, &c, "DELETE", "");
    (void)!bucket_ask(&u->s->b, &c, NULL);
    bucket_call_fini(&c);
    *store = before;
}

static enum err s3_put_parts(struct s3 *s, const struct store_put *p, uint64_t part,
                             struct why *why)
{
    struct parts u = {.s = s, .of = p};
    enum err e = s3_begin_parts(&u, why);
    unsigned number = 1;

    if (e) return e;
    while (p->size / part >= PARTS_MAX) part *= 2;
    buf_init(&u.list, 0);
    buf_append_str(&u.list, "<CompleteMultipartUpload "
                            "xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">");
    for (uint64_t at = 0; !e && at < p->size; at += part)
        e = s3_put_part(&u, number++, at, p->size - at < part ? p->size - at : part, why);
    if (!e) e = s3_join_parts(&u, why);
    if (e) s3_drop_parts(&u);
    buf_fini(&u.list);
    return e;
}

static enum err s3_put(struct store *store, const struct store_put *p, struct why *why)
{
    uint64_t part = store->o->part_bytes ? store->o->part_bytes : BUCKET_PART_BYTES;
    struct s3 *s = store->own;
    char version[STORE_VERSION_MAX];
    struct bucket_call c;
    enum err e;

    if (p->if_absent || p->if_version) { /* some stores overlook the condition */
        e = s3_version(store, p->name, version, why);
        if (!e && (p->if_absent || strcmp(version, p->if_version) != 0))
            return why_set(why, ERR_EXISTS, "%s is there already", p->name);
        /* Who may not list is not told that an object is missing. */
        if (e && e != ERR_NOT_FOUND && e != ERR_UNAUTHORIZED && e != ERR_INVALID)
            return e;
    }
    if (p->size > part) return s3_put_parts(s, p, part, why);
    s3_call(s, &c, "PUT", p->name);
    s3_describe(s, &c, p);
    e = s3_send(s, &c, p, 0, p->size, p, why);
    bucket_call_fini(&c);
    return e;
}

/* --- listing ---------------------------------------------------------------------- */

/* Some stores truncate a page without a continuation token.  Version 1 of the listing then
 * continues after the last name. */
static enum err s3_turn_page(struct xml page, const char *last,
                             struct store_cursor *cursor, struct why *why)
{
    char more[8], token[TOKEN_MAX] = "";
    const char *next = token;

    (void)xml_text(page, "IsTruncated", more, sizeof more);
    cursor->done = strcmp(more, "true") != 0;
    if (cursor->done) return ERR_OK;
    if (!cursor->by_marker)
        (void)xml_text(page, "NextContinuationToken", token, sizeof token);
    if (!*token) next = last;
    if (!*next || strcmp(next, cursor->token) == 0)
        return why_set(why, ERR_INVALID, "the listing does not say how it goes on");
    cursor->by_marker = !*token;
    strcpy(cursor->token, next);
    return ERR_OK;
}

/* The name after which the next page begins, if no continuation token says so. */
static const char *s3_start(const struct store_cursor *cursor)
{
    return cursor->by_marker && strcmp(cursor->token, cursor->after) > 0 ? cursor->token
                                                                         : cursor->after;
}

static enum err s3_read_page(struct xml page, const char *prefix,
                             struct store_cursor *cursor,
                             const struct store_lister *lister, struct why *why)
{
    char name[STORE_NAME_MAX + 1] = "", number[24], time[40];
    enum err e = ERR_OK;

    for (struct xml rest = page, one; !e && xml_next(&rest, "Contents", &one);) {
        if (!xml_text(one, "Key", name, sizeof name) ||
            !xml_text(one, "Size", number, sizeof number))
            return why_set(why, ERR_INVALID, "the listing has an object without a name");
        (void)xml_text(one, "LastModified", time, sizeof time);
        if (store_is_in_range(name, prefix, s3_start(cursor)))
            e = lister->each(lister->arg,
                             &(struct store_object){name, strtoull(number, NULL, 10),
                                                    store_parse_time(time)},
                             why);
    }
    return e ? e : s3_turn_page(page, name, cursor, why);
}

static const char *s3_list_query(struct bucket_call *c, const char *prefix,
                                 const struct store_cursor *cursor)
{
    const char *start = bucket_escaped(c, s3_start(cursor), NULL);

    prefix = bucket_escaped(c, prefix, NULL);
    if (cursor->by_marker) return bucket_text(c, "marker=%s&prefix=%s", start, prefix);
    if (*cursor->token)
        return bucket_text(c, "continuation-token=%s&list-type=2&prefix=%s",
                           bucket_escaped(c, cursor->token, NULL), prefix);
    return bucket_text(c, "list-type=2&prefix=%s%s%s", prefix,
                       *start ? "&start-after=" : "", start);
}

static enum err s3_list_page(struct store *store, const char *prefix,
                             struct store_cursor *cursor,
                             const struct store_lister *lister, struct why *why)
{
    struct s3 *s = store->own;
    struct bucket_call c;
    struct xml page;
    enum err e;

    s3_call(s, &c, "GET", "");
    c.q.url = bucket_text(&c, "%s?%s", c.q.url, s3_list_query(&c, prefix, cursor));
    c.q.answer_max = BUCKET_LIST_BYTES;
    e = bucket_ask(&s->b, &c, why);
    if (!e && s3_has(&c, "ListBucketResult", &page)) {
        e = s3_read_page(page, prefix, cursor, lister, why);
    } else if (!e || (c.a.status == 404 && !s3_says(&c, "NoSuchBucket"))) {
        if (!e) (void)why_set(why, ERR_INVALID, "the response is not a listing of S3");
        e = bucket_cannot_list(&s->b, why);
    }
    bucket_call_fini(&c);
    return e;
}

const struct store_kind store_s3 = {
    .open = s3_open,
    .close = s3_close,
    .where = s3_where,
    .put = s3_put,
    .get = s3_get,
    .id = s3_id,
    .version = s3_version,
    .list_page = s3_list_page,
    .remove = s3_remove,
};
