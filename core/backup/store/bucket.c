/* SPDX-License-Identifier: MIT */
#include "core/backup/store/bucket.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/mask.h"
#include "core/base/rand.h"
#include "core/base/text.h"

enum {
    /* After these, a failure is reported, or ends a request that has little chance. */
    FEW_TRIES = 3,
    FIRST_PAUSE_MS = 200,
    LONGEST_PAUSE_MS = 3200,
    /* A request that fails so soon after another gave up does not wait again. */
    FOLLOW_UP_MS = 2000,
    LOOK_MS = 20,
    VERSION_MAX = 200
};

enum err bucket_configure(struct bucket *b, const char *given, const char *ca,
                          struct why *why)
{
    const struct store *s = b->store;
    size_t len = strlen(given);

    b->ca_file = ca;
    if (strpbrk(given, "@?# ")) /* not shown: it may have a password */
        return why_set(why, ERR_INVALID, "\"endpoint\" must be like https://host:port");
    if (strstr(given, "://") && strncmp(given, "http://", 7) != 0 &&
        strncmp(given, "https://", 8) != 0)
        return why_set(why, ERR_INVALID,
                       "\"endpoint\" must begin with https:// or http://");
    if (strpbrk(s->o->bucket, "/:?#@% "))
        return why_set(why, ERR_INVALID, "\"bucket\" must be a name, not %s",
                       mask_address((char[MASK_MAX]){0}, s->o->bucket));
    if (*ca && access(ca, R_OK) != 0) return why_errno(why, "open %s", ca);
    while (len > 0 && given[len - 1] == '/') len--;
    b->endpoint =
        arena_printf(&b->arena, "%s%.*s", len && !strstr(given, "://") ? "https://" : "",
                     (int)len, given);
    return b->endpoint ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
}

enum err bucket_open(struct bucket *b, struct store *s, struct why *why)
{
    enum err e;

    b->store = s;
    arena_init(&b->arena, 0);
    e = bucket_configure(b, s->o->endpoint, s->o->ca_file, why);
    return e ? e : web_new(&b->web, why);
}

void bucket_close(struct bucket *b)
{
    web_free(b->web);
    arena_fini(&b->arena);
}

/* --- making a request ------------------------------------------------------------- */

void bucket_call_init(struct bucket_call *c, const char *method)
{
    *c = (struct bucket_call){.q.method = method};
    arena_init(&c->arena, 0);
}

void bucket_call_fini(struct bucket_call *c)
{
    web_answer_fini(&c->a);
    arena_fini(&c->arena);
}

const char *bucket_text(struct bucket_call *c, const char *fmt, ...)
{
    const char *kept = NULL;
    va_list args;
    char *text;

    va_start(args, fmt);
    if (vasprintf(&text, fmt, args) >= 0) {
        kept = arena_strdup(&c->arena, text);
        free(text);
    }
    va_end(args);
    if (!kept) c->arena.failed = true;
    return kept ? kept : "";
}

const char *bucket_keep(struct bucket_call *c, struct buf *text)
{
    const char *kept =
        bucket_text(c, "%.*s", (int)text->len, text->len ? (const char *)text->data : "");

    if (buf_error(text)) c->arena.failed = true;
    buf_fini(text);
    return kept;
}

const char *bucket_escaped(struct bucket_call *c, const char *text, const char *keep)
{
    struct buf b;

    buf_init(&b, 0);
    web_escape(&b, text, keep);
    return bucket_keep(c, &b);
}

void bucket_header(struct bucket_call *c, const char *line)
{
    CHECK(c->n_headers < BUCKET_HEADERS);
    c->headers[c->n_headers++] = line;
}

static size_t bucket_give_text(const char **text, void *out, size_t cap)
{
    size_t n = strnlen(*text, cap);

    memcpy(out, *text, n);
    *text += n;
    return n;
}

static enum err bucket_read(void *arg, void *out, size_t cap, size_t *n, struct why *why)
{
    struct bucket_call *c = arg;
    uint64_t left = c->body.end - c->body.at;

    if (*c->body.before || left == 0) {
        *n = bucket_give_text(*c->body.before ? &c->body.before : &c->body.after, out,
                              cap);
        return ERR_OK;
    }
    *n = left < cap ? (size_t)left : cap;
    c->body.at += *n;
    return store_read(c->body.of, c->body.at - *n, out, *n, why);
}

void bucket_send(struct bucket_call *c, const char *before, const struct store_put *p,
                 uint64_t at, uint64_t len, const char *after)
{
    c->body.before = before;
    c->body.after = after;
    c->body.of = p;
    c->body.at = at;
    c->body.end = at + len;
    c->q.body_bytes = strlen(before) + len + strlen(after);
    c->q.read = bucket_read;
}

enum err bucket_next_piece(void *pieces, const void **data, size_t *len, struct why *why)
{
    struct bucket_pieces *p = pieces;
    enum err e = store_go_on(p->store, why);

    *data = p->piece;
    *len = p->end - p->at < sizeof p->piece ? (size_t)(p->end - p->at) : sizeof p->piece;
    p->at += *len;
    return e ? e : store_read(p->of, p->at - *len, p->piece, *len, why);
}

/* --- asking ----------------------------------------------------------------------- */

static bool bucket_is_here(const char *url)
{
    const char *host = strstr(url, "://");

    return host &&
           (strncmp(host + 3, "127.", 4) == 0 || strncmp(host + 3, "[::1]", 5) == 0 ||
            strncmp(host + 3, "localhost", 9) == 0);
}

enum err bucket_exchange(struct bucket *b, struct bucket_call *c, bool direct,
                         struct why *why)
{
    const struct store *s = b->store;
    uint64_t now_ns = clock_mono_ns(clock_real());
    struct bucket_call sending = {.body = c->body}; /* each try from the beginning */
    struct web_request q = c->q;
    enum err e = store_go_on(s, why);

    web_answer_fini(&c->a);
    c->a.status = 0;
    if (e) return e;
    if (arena_failed(&c->arena)) return why_set(why, ERR_NOMEM, "out of memory");
    c->headers[c->n_headers] = NULL;
    q.headers = c->headers;
    q.proxy = !direct && !bucket_is_here(q.url);
    q.tls.ca_file = b->ca_file;
    q.stop = s->stop;
    q.stall_ms = s->silence_ms;
    if (q.read) q.arg = &sending;
    if (s->until_ns) {
        uint64_t left_ms = (s->until_ns - now_ns) / 1000000 + 2;

        if (q.total_ms == 0 || left_ms < q.total_ms) q.total_ms = left_ms;
    }
    e = web_call(b->web, &q, &c->a, why);
    b->retry_after_ms = c->a.retry_after_ms;
    b->misconfigured = c->a.misconfigured;
    return e;
}

enum err bucket_refused(const struct bucket_call *c, const char *said, struct why *why)
{
    int status = c->a.status;
    char brief[TEXT_BRIEF_MAX];
    enum err e = ERR_INVALID;

    if (status == 401 || status == 403) e = ERR_UNAUTHORIZED;
    if (status == 412) e = ERR_EXISTS;
    if (status == 408 || status == 429 || (status >= 500 && status != 501))
        e = ERR_UNREACHABLE;
    text_brief(brief, said);
    return why_set(why, e, "HTTP %d%s%s", status, *brief ? ": " : "", brief);
}

enum err bucket_unconfirmed(const struct bucket *b, struct why *why)
{
    if (!b->store->o->no_read_back) return ERR_OK;
    return why_set(why, ERR_UNREACHABLE, "the store did not confirm the upload");
}

enum err bucket_cannot_list(const struct bucket *b, struct why *why)
{
    const char *bucket = b->store->o->bucket;
    const struct why cause = why ? *why : (struct why){0};

    return why_set(
        why, ERR_INVALID,
        "%s (listing the bucket failed: if \"endpoint\" ends with the bucket's "
        "name, remove it there, and put \"%s/\" before the object's path to "
        "reach the existing backups)",
        cause.text, bucket);
}

/* Between half and all of a pause that doubles with each attempt. */
static uint64_t bucket_backoff_ms(unsigned tries)
{
    uint64_t ms = FIRST_PAUSE_MS;

    while (--tries > 0 && ms < LONGEST_PAUSE_MS) ms *= 2;
    return ms - rand_entropy() % (ms / 2);
}

void bucket_end_retries(struct bucket *b, unsigned *tries)
{
    const struct store_options *o = b->store->o;

    if (*tries >= FEW_TRIES && o->on_retry) o->on_retry(o->retry_arg, NULL);
    *tries = 0;
}

/* After so many attempts, of which the last failed with the transient error *e. */
static bool bucket_pause(struct bucket *b, enum err *e, unsigned tries, struct why *why)
{
    const struct store *s = b->store;
    const uint64_t now_ms = clock_real_ms();
    uint64_t end_ms;
    enum err ended;

    /* An attempt may have sent data for minutes, which is no silence. So the first does not
     * count, and the default limit leaves every request a few. */
    if (tries == 1 && !(*e == ERR_TIMEOUT && s->silence_ms)) b->progress_ms = now_ms;
    end_ms = b->progress_ms + (s->silence_ms ? s->silence_ms : WEB_STALL_MS);
    if (now_ms >= end_ms && (s->silence_ms || tries >= FEW_TRIES)) {
        b->gave_up_ms = now_ms;
        return false;
    }
    if (tries >= FEW_TRIES &&
        (b->misconfigured ||
         (b->gave_up_ms && b->progress_ms - b->gave_up_ms < FOLLOW_UP_MS)))
        return false;
    if (tries == FEW_TRIES && why && s->o->on_retry) s->o->on_retry(s->o->retry_arg, why);
    end_ms = MIN(end_ms, now_ms + bucket_backoff_ms(tries) + b->retry_after_ms);
    while (!(ended = store_go_on(s, NULL)) && clock_real_ms() < end_ms)
        (void)poll(NULL, 0, LOOK_MS);
    if (ended == ERR_TIMEOUT) b->gave_up_ms = clock_real_ms();
    /* At a deadline, the store's own error says more. */
    if (ended == ERR_CANCELLED || (ended && *e == ERR_TIMEOUT)) *e = store_go_on(s, why);
    return !ended && (!s->o->may_retry || s->o->may_retry(s->o->retry_arg));
}

bool bucket_again(struct bucket *b, enum err *e, unsigned *tries, struct why *why)
{
    if ((*e == ERR_UNREACHABLE || *e == ERR_TIMEOUT) && bucket_pause(b, e, ++*tries, why))
        return true;
    bucket_end_retries(b, tries);
    return false;
}

enum err bucket_ask(struct bucket *b, struct bucket_call *c, struct why *why)
{
    size_t n_headers = c->n_headers;
    unsigned tries = 0;
    enum err e;

    b->progress_ms = clock_real_ms();
    do {
        e = b->ask(b, c, why);
        c->n_headers = n_headers;
    } while (bucket_again(b, &e, &tries, why));
    return e;
}

/* --- downloading ------------------------------------------------------------------ */

struct download {
    struct bucket *bucket;
    unsigned tries;
    const struct store_sink *sink;
    const struct web_answer *answer;
    uint64_t given;            /* to the sink */
    char version[VERSION_MAX]; /* of which that is; "" = not told */
    bool begun;                /* this answer has, */
    uint64_t skip;             /* and repeats so much */
    bool refused;              /* by the sink: nothing to try again */
};

static enum err bucket_begin(struct download *d, struct why *why)
{
    const char *version = web_header(d->answer, "x-goog-generation");
    const char *range = web_header(d->answer, "Content-Range");
    char from[40];

    if (!version) version = web_header(d->answer, "ETag");
    d->begun = true;
    d->skip = range ? 0 : d->given;
    if (d->given == 0)
        snprintf(d->version, sizeof d->version, "%s", version ? version : "");
    else if (!version || strcmp(version, d->version) != 0)
        return why_set(why, ERR_CONFLICT, "the object was replaced during the download");
    snprintf(from, sizeof from, "bytes %" PRIu64 "-", d->given);
    if (range && strncmp(range, from, strlen(from)) != 0)
        return why_set(why, ERR_IO,
                       "the store sent a different range than the requested one");
    return ERR_OK;
}

static enum err bucket_write(void *arg, const void *data, size_t n, struct why *why)
{
    struct download *d = arg;
    enum err e = d->begun ? ERR_OK : bucket_begin(d, why);
    size_t skip = d->skip < n ? (size_t)d->skip : n;

    d->skip -= skip;
    if (e || skip == n) return e;
    bucket_end_retries(d->bucket, &d->tries);
    d->given += n - skip;
    e = d->sink->take(d->sink->arg, (const char *)data + skip, n - skip, why);
    d->refused = e != ERR_OK;
    return e;
}

enum err bucket_get(struct bucket *b, struct bucket_call *c,
                    const struct store_sink *sink, struct why *why)
{
    struct download d = {.bucket = b, .sink = sink, .answer = &c->a};
    size_t n_headers = c->n_headers;
    char range[48];
    enum err e;

    c->q.write = bucket_write;
    c->q.arg = &d;
    b->progress_ms = clock_real_ms();
    do {
        uint64_t before = d.given;

        snprintf(range, sizeof range, "Range: bytes=%" PRIu64 "-", before);
        if (before > 0) bucket_header(c, range);
        d.begun = false;
        e = b->ask(b, c, why);
        c->n_headers = n_headers;
        if (!e && before > 0 && (!d.begun || d.skip > 0))
            e = why_set(why, ERR_CONFLICT, "the object was replaced during the download");
        if (d.given > before) b->progress_ms = clock_real_ms();
    } while (!d.refused && (d.given == 0 || *d.version) &&
             bucket_again(b, &e, &d.tries, why));
    c->q.arg = NULL;
    return e;
}
