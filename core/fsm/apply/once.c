/* SPDX-License-Identifier: MIT */
#include "core/fsm/apply/once.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/clock.h"
#include "core/base/conn_settings.h"
#include "core/base/mutation.h"
#include "core/fsm/apply/recorder.h"
#include "core/fsm/apply/remember.h"
#include "core/fsm/apply/tally.h"

enum { SERIAL = 8 }; /* bytes of a request's number */

static bool once_is_queue(const ProtobufCBinaryData *key)
{
    return key_is_of_queue(key->data, key->len);
}

bool once_key_is_of(const char *user, const ProtobufCBinaryData *key)
{
    size_t n = user ? strlen(user) : 0;

    if (once_is_queue(key))
        return true; /* its user is one of those who may write; nobody can guess it */
    return key->len > n + 1 && (n == 0 || memcmp(key->data, user, n) == 0) &&
           key->data[n] == 0;
}

struct once {
    struct remember *answers; /* owned */
    struct recorder recorder;
};

/* --- life ------------------------------------------------------------------------- */

enum err once_new(struct once **out)
{
    struct once *o = calloc(1, sizeof *o);

    if (o == NULL) return ERR_NOMEM;
    if (remember_new(&o->answers) != ERR_OK) {
        free(o);
        return ERR_NOMEM;
    }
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

/* What a request is kept with: its print, or its number and half of the print. */
static void once_print_of(uint8_t out[KEY_PRINT_BYTES], const Rqlite__ExecuteRequest *m)
{
    size_t used = m->once_serial ? SERIAL : 0;

    if (used) put_le64(out, m->once_serial);
    memcpy(out + used, m->once_print.data, KEY_PRINT_BYTES - used);
}

/* A connection's stored fingerprint of an older format cannot be compared. Its key and its serial
 * number still identify the request, whose retry may follow an upgrade. */
static bool once_is_same(const struct remembered *known, const struct remembered *fresh)
{
    return memcmp(known->print, fresh->print, KEY_PRINT_BYTES) == 0 ||
           (get_le32(fresh->print + SERIAL) == KEY_PRINT_OF_VALUES &&
            get_le32(known->print + SERIAL) != KEY_PRINT_OF_VALUES);
}

/* Into the recorder, too. */
static enum err once_run(struct once *o, struct db *d, const struct db_context *ctx,
                         const struct db_request *req, const ProtobufCBinaryData *key,
                         struct why *why)
{
    struct row_sink *record = &o->recorder.sink;
    struct tally tally;
    enum err e;

    if (!once_is_queue(key)) return db_apply(d, ctx, req, record, why);
    tally_init(&tally);
    tally.counters_to = o->recorder.to;
    tally.sink.received_ns = record->received_ns;
    uint64_t begun_ns = clock_mono_ns(clock_real());

    e = db_apply(d, ctx, req, &tally.sink, why);
    tally.found.apply_ns = clock_mono_ns(clock_real()) - begun_ns;
    tally_tell(&tally, record);
    return e;
}

static enum err once_keep(struct once *o, const ProtobufCBinaryData *key,
                          const struct remembered *answer, struct why *why)
{
    enum err e = remember_put(o->answers, key->data, key->len, answer);

    return e ? why_set(why, e, "keep an answer: out of memory") : ERR_OK;
}

/* answer has its age and its print; that of a transaction gets the verdict in front. */
static enum err once_run_and_keep(struct once *o, struct db *d,
                                  const struct db_context *ctx, struct remembered answer,
                                  const struct db_request *req,
                                  const ProtobufCBinaryData *key, struct row_sink *sink,
                                  struct why *why)
{
    struct recorder *r = &o->recorder;
    enum err e;

    recorder_init(r, sink);
    r->passes_counters = !req->told && !(req->conn_settings & CONN_HAS_COUNTERS);
    e = once_run(o, d, ctx, req, key, why);
    if (recorder_end(r, ctx->index) && !e)
        e = why_set(why, ERR_NOMEM, "keep an answer: out of memory");
    if (!e) {
        answer.index = ctx->index;
        answer.answer = r->kept.out.data;
        answer.len = r->kept.out.len;
        if (r->too_large || answer.len > REMEMBER_ANSWER_MAX)
            answer.len = REMEMBER_ANSWER_MAX + 1;
        if (req->told) answer.print[0] = (uint8_t)db_verdict(d);
        db_effect_add(d, answer.answer, r->too_large || r->failed ? 0 : answer.len);
        e = once_keep(o, key, &answer, why);
    }
    recorder_fini(r);
    return e;
}

static enum err once_tell_again(const struct remembered *known, struct row_sink *sink,
                                struct why *why)
{
    bool kept = known->len <= REMEMBER_ANSWER_MAX;

    return recorder_tell_again(kept ? known->answer : NULL, known->len, sink, why);
}

enum err once_apply(struct once *o, struct db *d, const struct db_context *ctx,
                    uint64_t age_ns, const struct db_request *req,
                    const Rqlite__ExecuteRequest *m, struct row_sink *sink,
                    struct once_outcome *out, struct why *why)
{
    struct remembered known, fresh = {.age_ns = age_ns};

    out->index = ctx->index;
    out->refusal = (struct why){0};
    if (m->once_key.len > REMEMBER_KEY_MAX || m->once_print.len != KEY_PRINT_BYTES) {
        db_apply_nothing(d, ctx);
        (void)why_set(&out->refusal, ERR_INVALID, "invalid idempotency key");
        return ERR_OK;
    }
    once_print_of(fresh.print, m);
    if (!remember_find(o->answers, m->once_key.data, m->once_key.len, age_ns, &known)) {
        if (m->retry_from == 0 || remember_forgot_to(o->answers) < m->retry_from)
            return once_run_and_keep(o, d, ctx, fresh, req, &m->once_key, sink, why);
        db_apply_nothing(d, ctx);
        (void)why_set(&out->refusal, ERR_CONFLICT,
                      "the idempotency key may have been evicted");
        return ERR_OK;
    }
    if (m->once_serial && m->once_serial > get_le64(known.print)) {
        remember_forget(o->answers, m->once_key.data, m->once_key.len);
        return once_run_and_keep(o, d, ctx, fresh, req, &m->once_key, sink, why);
    }
    db_apply_nothing(d, ctx);
    if (m->once_serial && m->once_serial < get_le64(known.print)) {
        (void)why_set(&out->refusal, ERR_CONFLICT,
                      "a later request with this idempotency key was carried out");
        return ERR_OK;
    }
    if (!once_is_same(&known, &fresh)) {
        (void)why_set(&out->refusal, ERR_CONFLICT,
                      "the idempotency key was used for another request");
        return ERR_OK;
    }
    out->index = known.index;
    return once_tell_again(&known, sink, why);
}

/* To the repeat of a COMMIT that was committed or undone.  That much is known even if its results
 * are not. */
static enum err once_commit_again(const struct remembered *known, uint64_t print,
                                  struct row_sink *sink, struct once_outcome *out,
                                  struct why *why)
{
    bool undone = out->verdict == VERDICT_UNDONE;
    const char *text =
        undone ? "the transaction was rolled back by an error at its COMMIT; there was "
                 "no room to keep which"
               : "the transaction was committed; there was no room to keep its results";

    if (print && print != get_le64(known->print + SERIAL))
        out->verdict = VERDICT_OTHER;
    else if (known->len <= REMEMBER_ANSWER_MAX)
        return once_tell_again(known, sink, why);
    else if (sink && !undone && !print)
        sink->ops->written(sink, 0, 0, 0);
    else if (sink)
        sink->ops->request_failed(sink, undone, text, strlen(text));
    return ERR_OK;
}

enum err once_commit(struct once *o, struct db *d, const struct db_context *ctx,
                     uint64_t age_ns, const struct db_request *req,
                     const Rqlite__TransactionEntry *m, struct row_sink *sink,
                     struct once_outcome *out, struct why *why)
{
    struct remembered known = {.index = ctx->index, .age_ns = age_ns};
    const ProtobufCBinaryData *key = &m->once_key;
    bool found = remember_find(o->answers, key->data, key->len, age_ns, &known);
    enum err e = ERR_OK;

    out->index = known.index;
    if (!found && !m->asks) {
        put_le64(known.print + SERIAL, m->print);
        e = once_run_and_keep(o, d, ctx, known, req, key, sink, why);
        out->verdict = db_verdict(d);
        return e;
    }
    db_apply_nothing(d, ctx);
    if (!found) {
        bool sure = remember_forgot_to(o->answers) <= m->base_index;

        known.print[0] = sure ? VERDICT_LOST : VERDICT_UNKNOWN;
        if (!mutation_made(NODE_MUT_LOST_NOT_STORED)) e = once_keep(o, key, &known, why);
    }
    out->verdict = known.print[0] < VERDICT_UNKNOWN ? (enum db_verdict)known.print[0]
                                                    : VERDICT_UNKNOWN;
    if (out->verdict != VERDICT_COMMITTED && out->verdict != VERDICT_UNDONE) return e;
    return once_commit_again(&known, m->print, sink, out, why);
}

void once_went_back(struct once *o, uint64_t age_ns)
{
    remember_went_back(o->answers, age_ns);
}

enum err once_save(const struct once *o, uint64_t age_ns, struct blob **out)
{
    return remember_encode(o->answers, age_ns, out);
}

enum err once_load(struct once *o, const struct blob *b, uint64_t age_ns, struct why *why)
{
    return remember_decode(o->answers, b, age_ns, why);
}
