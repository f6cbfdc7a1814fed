/* SPDX-License-Identifier: MIT */
#include "core/apply/once.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/list.h"
#include "core/apply/remember.h"
#include "core/apply/results.h"
#include "core/apply/tally.h"

enum {
    SERIAL = 8,       /* bytes of a request's number */
    RULES_FAIR = 5,   /* DB_RULES since which each user has his share of the table */
    RULES_TALLY = 10, /* and what is told of queued writes is a tally */
    RULES_UNDONE = 10 /* and it is kept that nothing of a request stays */
};

static bool once_is_queue(const ProtobufCBinaryData *key)
{
    static const uint8_t zeros[KEY_QUEUE_ZEROS];

    return key->len == KEY_QUEUE_BYTES && memcmp(key->data, zeros, sizeof zeros) == 0;
}

bool once_key_is_of(const char *user, const ProtobufCBinaryData *key)
{
    size_t n = user ? strlen(user) : 0;

    if (once_is_queue(key))
        return true; /* its user is one of those who may write; nobody can guess it */
    return key->len > n + 1 && (n == 0 || memcmp(key->data, user, n) == 0) &&
           key->data[n] == 0;
}

/* A sink that keeps what it tells another one.  What is kept must be the same on every
 * node, so it does not depend on the other sink, which is there on one node only. */
struct recorder {
    struct row_sink sink;
    struct row_sink *to; /* NULL: nobody else wants to know */
    struct results_writer kept;
    bool keeps_undone;
    bool too_large;
    bool failed; /* something did: the words are SQLite's, and may change with its version
                  */
};

struct once {
    struct remember *answers; /* owned */
    struct recorder recorder;
};

/* --- recording -------------------------------------------------------------------- */

static struct recorder *once_recorder_of(struct row_sink *s)
{
    return LIST_ITEM(s, struct recorder, sink);
}

static bool once_keep_no_more(struct results_writer *w)
{
    LIST_ITEM(w, struct recorder, kept)->too_large = true;
    return false;
}

static void once_record_columns(struct row_sink *s, const struct row_column *cols,
                                size_t n)
{
    struct recorder *r = once_recorder_of(s);

    r->kept.sink.ops->columns(&r->kept.sink, cols, n);
    if (r->to) r->to->ops->columns(r->to, cols, n);
}

static bool once_record_row(struct row_sink *s, const struct db_value *values, size_t n)
{
    struct recorder *r = once_recorder_of(s);

    if (!s->of_node) (void)r->kept.sink.ops->row(&r->kept.sink, values, n);
    if (r->to) (void)r->to->ops->row(r->to, values, n);
    return true;
}

static void once_record_rows_end(struct row_sink *s, uint64_t elapsed_ns)
{
    struct recorder *r = once_recorder_of(s);

    r->kept.sink.ops->rows_end(&r->kept.sink, 0);
    if (r->to) r->to->ops->rows_end(r->to, elapsed_ns);
}

static void once_record_written(struct row_sink *s, int64_t last_insert_id,
                                int64_t rows_affected, uint64_t elapsed_ns)
{
    struct recorder *r = once_recorder_of(s);

    r->kept.sink.ops->written(&r->kept.sink, last_insert_id, rows_affected, 0);
    if (r->to) r->to->ops->written(r->to, last_insert_id, rows_affected, elapsed_ns);
}

static void once_record_failed(struct row_sink *s, bool read_side, const char *text,
                               size_t len)
{
    struct recorder *r = once_recorder_of(s);

    r->failed = true;
    r->kept.sink.ops->failed(&r->kept.sink, read_side, text, len);
    if (r->to) r->to->ops->failed(r->to, read_side, text, len);
}

static void once_record_request_failed(struct row_sink *s, bool undone, const char *text,
                                       size_t len)
{
    struct recorder *r = once_recorder_of(s);

    r->failed = true;
    r->kept.sink.ops->request_failed(&r->kept.sink, undone && r->keeps_undone, text, len);
    if (r->to) r->to->ops->request_failed(r->to, undone, text, len);
}

static void once_record_tally(struct row_sink *s, const struct row_tally *t)
{
    struct recorder *r = once_recorder_of(s);

    r->failed = t->failed + t->late > 0;
    r->kept.sink.ops->tally(&r->kept.sink, t);
    if (r->to && r->to->ops->tally) r->to->ops->tally(r->to, t);
}

static const struct row_sink_ops recorder_ops = {.columns = once_record_columns,
                                                 .row = once_record_row,
                                                 .rows_end = once_record_rows_end,
                                                 .written = once_record_written,
                                                 .failed = once_record_failed,
                                                 .request_failed =
                                                     once_record_request_failed,
                                                 .tally = once_record_tally};

/* --- life ------------------------------------------------------------------------- */

enum err once_new(struct once **out)
{
    struct once *o = calloc(1, sizeof *o);

    if (o == NULL) return ERR_NOMEM;
    if (remember_new(&o->answers) != ERR_OK) {
        free(o);
        return ERR_NOMEM;
    }
    o->recorder.sink.ops = &recorder_ops;
    *out = o;
    return ERR_OK;
}

void once_free(struct once *o)
{
    if (o == NULL) return;
    remember_free(o->answers);
    free(o);
}

/* --- applying --------------------------------------------------------------------- */

static enum err once_tell_again(const struct remembered *known, struct row_sink *sink,
                                struct why *why)
{
    static const char gone[] =
        "the request was carried out before; there was no room to keep its results";
    struct results_reader reader;
    enum err e = ERR_OK;

    if (sink == NULL) return ERR_OK;
    if (known->len > REMEMBER_ANSWER_MAX) {
        sink->ops->request_failed(sink, false, gone, sizeof gone - 1);
        return ERR_OK;
    }
    results_reader_init(&reader, sink);
    e = results_read(&reader, known->answer, known->len, why);
    results_reader_fini(&reader);
    return e;
}

/* What a request is kept with: its print, or its number and half of the print. */
static void once_print_of(uint8_t out[KEY_PRINT_BYTES], const Rqlite__ExecuteRequest *m)
{
    size_t used = m->once_serial ? SERIAL : 0;

    if (used) put_le64(out, m->once_serial);
    memcpy(out + used, m->once_print.data, KEY_PRINT_BYTES - used);
}

/* Into the recorder, too. */
static enum err once_run(struct once *o, struct db *d, const struct db_context *ctx,
                         const struct db_request *req, const Rqlite__ExecuteRequest *m,
                         struct why *why)
{
    struct row_sink *record = &o->recorder.sink;
    struct tally tally;
    enum err e;

    if (ctx->rules < RULES_TALLY || !once_is_queue(&m->once_key))
        return db_apply(d, ctx, req, record, why);
    tally_init(&tally);
    e = db_apply(d, ctx, req, &tally.sink, why);
    tally_tell(&tally, record);
    return e;
}

static enum err once_run_and_keep(struct once *o, struct db *d,
                                  const struct db_context *ctx, uint64_t age_ns,
                                  const struct db_request *req,
                                  const Rqlite__ExecuteRequest *m, struct row_sink *sink,
                                  struct why *why)
{
    struct recorder *r = &o->recorder;
    struct remembered answer = {.index = ctx->index, .age_ns = age_ns};
    enum err e;

    r->to = sink;
    r->keeps_undone = ctx->rules >= RULES_UNDONE;
    r->too_large = r->failed = false;
    results_writer_init(&r->kept, once_keep_no_more);
    e = once_run(o, d, ctx, req, m, why);
    results_writer_end(&r->kept, ctx->index);
    if (!e && r->kept.error == ERR_TOO_BIG) r->too_large = true;
    if (!e && r->kept.error && !r->too_large)
        e = why_set(why, r->kept.error, "keep an answer: out of memory");
    if (!e) {
        answer.answer = r->kept.out.data;
        answer.len = r->kept.out.len;
        if (r->too_large || answer.len > REMEMBER_ANSWER_MAX)
            answer.len = REMEMBER_ANSWER_MAX + 1;
        once_print_of(answer.print, m);
        db_effect_add(d, answer.answer, r->too_large || r->failed ? 0 : answer.len);
        e = remember_put(o->answers, m->once_key.data, m->once_key.len, &answer,
                         ctx->rules >= RULES_FAIR);
        if (e) (void)why_set(why, e, "keep an answer: out of memory");
    }
    results_writer_fini(&r->kept);
    return e;
}

enum err once_apply(struct once *o, struct db *d, const struct db_context *ctx,
                    uint64_t age_ns, const struct db_request *req,
                    const Rqlite__ExecuteRequest *m, struct row_sink *sink,
                    struct once_outcome *out, struct why *why)
{
    uint8_t print[KEY_PRINT_BYTES];
    struct remembered known;

    out->index = ctx->index;
    out->refusal = (struct why){0};
    if (m->once_key.len > REMEMBER_KEY_MAX || m->once_print.len != KEY_PRINT_BYTES) {
        db_apply_nothing(d, ctx);
        (void)why_set(&out->refusal, ERR_INVALID, "invalid idempotency key");
        return ERR_OK;
    }
    if (!remember_find(o->answers, m->once_key.data, m->once_key.len, age_ns, &known))
        return once_run_and_keep(o, d, ctx, age_ns, req, m, sink, why);
    if (m->once_serial && m->once_serial > get_le64(known.print)) {
        remember_forget(o->answers, m->once_key.data, m->once_key.len);
        return once_run_and_keep(o, d, ctx, age_ns, req, m, sink, why);
    }
    db_apply_nothing(d, ctx);
    if (m->once_serial && m->once_serial < get_le64(known.print)) {
        (void)why_set(&out->refusal, ERR_CONFLICT,
                      "a later request with this idempotency key was carried out");
        return ERR_OK;
    }
    once_print_of(print, m);
    if (memcmp(known.print, print, KEY_PRINT_BYTES) != 0) {
        (void)why_set(&out->refusal, ERR_CONFLICT,
                      "the idempotency key was used for another request");
        return ERR_OK;
    }
    out->index = known.index;
    return once_tell_again(&known, sink, why);
}

enum err once_save(const struct once *o, uint64_t age_ns, struct blob **out)
{
    return remember_encode(o->answers, age_ns, out);
}

enum err once_load(struct once *o, const struct blob *b, uint64_t age_ns, struct why *why)
{
    return remember_decode(o->answers, b, age_ns, why);
}
