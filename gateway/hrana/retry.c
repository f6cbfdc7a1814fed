/* SPDX-License-Identifier: MIT */
/*
 * Decides whether a client may send a request twice [libsql#retries].
 *
 * An idempotency key covers one call of the connection layer, so all writes of a keyed request
 * must share a call. A request within a transaction needs no key: the leader recognizes it by
 * the token in its baton.
 */
#include "core/cluster/connection/pragma.h"
#include "gateway/common/build.h"
#include "gateway/hrana/batch.h"
#include "gateway/hrana/call.h"

static bool retry_writes(const struct hrana_statement *s)
{
    return sql_verb_writes(s->class.verb) || s->class.assigns ||
           pragma_may_write(&s->class);
}

/* The number of steps from this one that share a call; 0 if it opens a transaction. */
static size_t retry_call_length(const struct hrana_pipeline *p, size_t request,
                                size_t first)
{
    const struct hrana_request *r = &p->requests[request];
    const enum sql_verb verb = r->steps[first].statement.class.verb;
    size_t end = first + 1;

    if (verb == SQL_BEGIN)
        return hrana_whole_transaction(r, first, hrana_closes_after(p, request));
    if (sql_verb_is_control(verb)) return verb == SQL_SAVEPOINT ? 0 : 1;
    while (r->type == HRANA_SEQUENCE && end < r->n_steps &&
           !sql_verb_is_control(r->steps[end].statement.class.verb) &&
           pragma_foreign_keys(&r->steps[end].statement.class) < 0)
        end++;
    return end - first;
}

/* The reason why these steps, which share a call, rule out a key; else NULL. */
static const char *retry_add_call(struct hrana_call *c, const struct hrana_step *steps,
                                  size_t n, bool *has_read)
{
    bool writes = false;

    if (n == 0) return "an interactive transaction";
    for (size_t i = 0; i < n; i++) {
        const struct hrana_statement *s = &steps[i].statement;

        if (sql_creates_temp(&s->class) || s->class.verb == SQL_ATTACH)
            return "TEMP objects or ATTACH";
        if (s->alter_column) return "ALTER COLUMN";
        writes |= retry_writes(s);
    }
    if (writes && (c->retry.keyed || *has_read))
        return "a write that follows another statement outside its transaction";
    if (writes) c->retry.keyed = steps;
    *has_read |= steps->statement.class.verb != SQL_ROLLBACK;
    return NULL;
}

/* Sets c->retry.keyed. Returns what rules out a key, or NULL. */
static const char *retry_find_write(struct hrana_call *c)
{
    const struct hrana_pipeline *p = &c->pipeline;
    const char *obstacle = NULL;
    bool has_read = false;

    if (!state_is_autocommit(&p->stream.state)) return "an interactive transaction";
    if (p->stream.state.temp || p->stream.state.n_lost) return "TEMP objects or ATTACH";
    for (size_t request = 0; request < p->n_requests; request++) {
        const struct hrana_request *r = &p->requests[request];

        if (r->type == HRANA_DESCRIBE) continue;
        for (size_t i = 0, n; i < r->n_steps && !obstacle; i += n) {
            n = 1;
            if (pragma_foreign_keys(&r->steps[i].statement.class) >= 0) continue;
            n = retry_call_length(p, request, i);
            obstacle = retry_add_call(c, &r->steps[i], n, &has_read);
        }
    }
    return obstacle;
}

/* Whether every step runs in an interactive transaction, and only a lone one can commit it. */
static bool retry_stays_in_transaction(const struct hrana_pipeline *p)
{
    bool open = !state_is_autocommit(&p->stream.state);

    for (const struct hrana_request *r = p->requests; r < p->requests + p->n_requests;
         r++) {
        /* It lets statements run again after one has rolled the transaction back. */
        if (r->type == HRANA_GET_AUTOCOMMIT) open = false;
        for (size_t i = 0; i < r->n_steps; i++) {
            const struct hrana_statement *s = &r->steps[i].statement;
            const enum sql_verb verb = s->class.verb;

            if (verb == SQL_COMMIT ||
                (verb == SQL_RELEASE && p->stream.state.by_savepoint))
                return p->n_steps == 1 &&
                       !p->stream.state.next_temp; /* see temp_guard.c */
            if (verb == SQL_ROLLBACK)
                open = false;
            else if (verb == SQL_BEGIN && r->type != HRANA_DESCRIBE)
                open |= !r->steps[i].condition && !s->error.code;
            else if (!open)
                return false;
        }
    }
    return true;
}

bool retry_admit(struct hrana_call *c)
{
    struct hrana_retry *retry = &c->retry;
    const char *serial = http_header(&c->x->request, "Idempotency-Serial");
    struct why why;

    retry->key = http_header(&c->x->request, "Idempotency-Key");
    retry->serial = 1;
    const char *invalid = build_check_key(retry->key, serial, &retry->serial);

    if (!invalid && retry->serial >= CONNECTION_SERIAL_LIMIT)
        invalid = "Idempotency-Serial must be below 2^39";
    if (invalid) {
        hrana_respond_error(c->x, 400, "PROTOCOL_ERROR", invalid);
        return false;
    }
    if (retry->key) {
        const char *obstacle = retry_find_write(c);

        if (!obstacle) return true;
        (void)why_set(&why, ERR_INVALID,
                      "Idempotency-Key cannot be used with %s; nothing was executed",
                      obstacle);
    } else {
        if (!retry->required || retry_stays_in_transaction(&c->pipeline)) return true;
        (void)why_set(&why, ERR_INVALID,
                      "a repeat of this request could be applied twice; nothing was "
                      "executed; add an Idempotency-Key, or use /v3/pipeline");
    }
    hrana_respond_error(c->x, 400, "NOT_RETRYABLE", why.text);
    return false;
}

bool retry_is_keyed(const struct hrana_call *c)
{
    return c->retry.keyed && !c->ending &&
           c->retry.keyed == &c->encoder.request->steps[c->results.start.step];
}

/* The HTTP status for a failed call; 0 if the failure is an ordinary result. */
static int retry_status(const struct hrana_call *c, struct hrana_error error)
{
    const struct connection_call *call = &c->sql.call;
    const enum err code = call->why.code;
    const enum sql_verb verb =
        c->encoder.request->steps[c->results.start.step].statement.class.verb;
    const bool keyed = retry_is_keyed(c);

    if (keyed && code == ERR_CONFLICT) return 422;
    if (!c->retry.required || !code || code == ERR_ABORTED) return 0;
    if (strcmp(error.code, "SQLITE_IOERR") == 0) return 504;
    if (strcmp(error.code, "SQLITE_BUSY") == 0 && code != ERR_LOCKED)
        return c->retry.has_written ? 504 : 503;
    /* It says nothing about an earlier attempt, which a result would seem to do. */
    return keyed || verb == SQL_COMMIT || verb == SQL_RELEASE ? 409 : 0;
}

void retry_after_call(struct hrana_call *c, struct hrana_error error)
{
    struct hrana_retry *retry = &c->retry;

    if (c->ending || c->body) return;
    retry->status = error.code ? retry_status(c, error) : 0;
    retry->has_written |= retry_is_keyed(c);
    if (!retry->status) return;
    if (retry->status == 422)
        error = (struct hrana_error){
            .code = "IDEMPOTENCY_KEY_REUSED",
            .message = "the idempotency key was used for another request, or with a "
                       "higher serial; this request was not executed"};
    retry->code = error.code;
    (void)why_set(&retry->why, ERR_CANCELLED, "%s", error.message);
    c->encoder.out.error = ERR_CANCELLED; /* stops the pipeline */
}
