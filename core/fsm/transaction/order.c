/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/order.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/sip.h"
#include "core/db/sql/text.h"

/* --- names -------------------------------------------------------------------------- */

void order_name(char out[REQUEST_TX_MAX], const char *id, uint64_t base, uint32_t cluster,
                uint64_t number)
{
    snprintf(out, REQUEST_TX_MAX, "%.32s-%" PRIu64 "-%" PRIu32 ".%" PRIu64, id, base,
             cluster, number);
}

/* That sign, and a number behind it. */
static bool order_take_number(const char **at, char sign, uint64_t *out)
{
    size_t digits = **at == sign ? strspn(*at + 1, "0123456789") : 0;

    if (digits == 0 || digits > 19) return false;
    *out = strtoull(*at + 1, NULL, 10);
    *at += 1 + digits;
    return true;
}

static bool order_read_name(struct order *o, const char *name)
{
    o->numbered = o->opens;
    if (o->opens && *name == '\0') return true;
    if (strspn(name, "0123456789abcdef") != REQUEST_TX_ID) return false;
    memcpy(o->id, name, REQUEST_TX_ID);
    name += REQUEST_TX_ID;
    if (o->opens) return *name == '\0';
    if (!order_take_number(&name, '-', &o->base) ||
        !order_take_number(&name, '-', &o->cluster))
        return false;
    o->numbered = order_take_number(&name, '.', &o->number);
    return *name == '\0';
}

/* --- statements --------------------------------------------------------------------- */

/* Of the statements in a string the one counts that is last here. */
enum word {
    QUERY,
    OTHER,
    SAVEPOINT /* RELEASE and ROLLBACK TO, too */,
    BEGIN,
    COMMIT,
    ROLLBACK
};

static bool order_next(const char **sql, const char *end, struct db_token *t)
{
    if (sql_token(sql, end, t)) return true;
    *t = (struct db_token){.at = end};
    return false;
}

/* Behind WITH: does nothing write? */
static bool order_only_selects(const char *sql, const char *end)
{
    for (struct db_token t; sql_token(&sql, end, &t);)
        if (sql_token_is(&t, "into") || sql_token_is(&t, "update") ||
            sql_token_is(&t, "delete"))
            return false;
    return true;
}

/* Behind the word that begins or ends a transaction.  What SQLite would not take for that is left
 * for it to refuse. */
static enum word order_rest_of(enum word word, const char *sql, const char *end)
{
    struct db_token t;

    order_next(&sql, end, &t);
    if (word == BEGIN && (sql_token_is(&t, "deferred") || sql_token_is(&t, "immediate") ||
                          sql_token_is(&t, "exclusive")))
        order_next(&sql, end, &t);
    /* A name may follow, which means nothing. */
    if (sql_token_is(&t, "transaction") && order_next(&sql, end, &t) &&
        sql_token_is_name(&t))
        order_next(&sql, end, &t);
    return t.len == 0                                   ? word
           : word == ROLLBACK && sql_token_is(&t, "to") ? SAVEPOINT
                                                        : OTHER;
}

/* Of one statement. */
static enum word order_word_of(const char *sql, const char *end)
{
    struct db_token t;

    if (!order_next(&sql, end, &t) || sql_token_is(&t, "select") ||
        sql_token_is(&t, "values"))
        return QUERY;
    if (sql_token_is(&t, "with")) return order_only_selects(sql, end) ? QUERY : OTHER;
    if (sql_token_is(&t, "savepoint") || sql_token_is(&t, "release")) return SAVEPOINT;
    if (sql_token_is(&t, "begin")) return order_rest_of(BEGIN, sql, end);
    if (sql_token_is(&t, "commit") || sql_token_is(&t, "end"))
        return order_rest_of(COMMIT, sql, end);
    return sql_token_is(&t, "rollback") ? order_rest_of(ROLLBACK, sql, end) : OTHER;
}

/* Where the statement at sql ends: a trigger has others inside, also one that is explained. */
static const char *order_end_of(const char *sql, const char *end)
{
    const char *closing, *behind = sql;
    struct db_token t;

    while (sql_token(&behind, end, &t) &&
           (sql_token_is(&t, "explain") || sql_token_is(&t, "query") ||
            sql_token_is(&t, "plan")))
        sql = behind;
    return sql + sql_statement(sql, (size_t)(end - sql), &closing);
}

/* Of a string, which may have several statements; *alone: it has one. */
static enum word order_look(const struct db_stmt *s, bool *alone)
{
    const char *at = s->sql, *end = at + s->sql_len;
    enum word found = QUERY;
    unsigned pieces = 0;

    while (at < end) {
        const char *stop = order_end_of(at, end), *look = at;
        struct db_token t;
        enum word word = order_word_of(at, stop);

        pieces += sql_token(&look, stop, &t);
        if (word > found) found = word;
        at = stop < end ? stop + 1 : end;
    }
    *alone = pieces == 1;
    return found;
}

/* s is a valid BEGIN, possibly after empty statements. */
static bool order_is_immediate(const struct db_stmt *s)
{
    const char *at = s->sql, *end = at + s->sql_len;
    struct db_token t;

    while (order_next(&at, end, &t) && !sql_token_is(&t, "begin")) continue;
    order_next(&at, end, &t);
    return sql_token_is(&t, "immediate") || sql_token_is(&t, "exclusive");
}

static enum err order_read_ends(struct order *o, const struct db_request *req,
                                struct why *why)
{
    bool several = false, savepoints = false;

    o->queries = true;
    for (size_t i = 0; i < req->n; i++) {
        bool alone;
        enum word word = order_look(&req->stmts[i], &alone);

        if (word == BEGIN && i == 0 && o->opens && !alone)
            return why_set(why, ERR_INVALID,
                           "BEGIN has to be a string by itself, or left out: ?tx begins "
                           "the transaction");
        if (word == BEGIN && i == 0 && o->opens) o->begins = true;
        several |= !alone;
        savepoints |= word == SAVEPOINT || (!alone && word == BEGIN);
        o->queries &= word == QUERY || (alone && word >= BEGIN);
        if (word < COMMIT) continue;
        if (i + 1 < req->n || !alone)
            return why_set(why, ERR_INVALID,
                           "%s has to be the last statement, and a string by itself",
                           word == COMMIT ? "COMMIT" : "ROLLBACK");
        o->end = word == COMMIT ? ORDER_COMMIT : ORDER_ROLLBACK;
    }
    /* A transaction of one request cannot conflict, and a reader must not delay writers. */
    o->immediate = o->begins && o->end == ORDER_GOES_ON && !(o->how & HOW_READS_ONLY) &&
                   order_is_immediate(&req->stmts[0]);
    o->first = o->begins;
    o->n = req->n - o->first - (o->end != ORDER_GOES_ON);
    o->savepoint = req->transaction && o->end == ORDER_GOES_ON &&
                   !(o->how & HOW_READS_ONLY) && (several || o->n > 1);
    if (o->savepoint && savepoints)
        return why_set(
            why, ERR_INVALID,
            "with transaction the request is a savepoint itself: send SAVEPOINT, RELEASE "
            "and ROLLBACK TO without it, or alone");
    return ERR_OK;
}

static uint64_t order_print_of(const struct db_request *req, uint64_t print)
{
    for (const struct db_stmt *s = req->stmts; s < req->stmts + req->n; s++) {
        print = sip_hash(print, s->sql, s->sql_len);
        for (size_t i = 0; i < s->n_params; i++) {
            const struct db_value *v = &s->params[i].value;
            const char *name = s->params[i].name;

            print =
                sip_hash(print + 1 + v->type, name ? name : "", name ? strlen(name) : 0);
            if (v->type == DB_INTEGER || v->type == DB_REAL)
                print = sip_hash(print, &v->u, sizeof v->u.i);
            else if (v->type != DB_NULL && v->u.s.n > 0)
                print = sip_hash(print, v->u.s.p, v->u.s.n);
        }
    }
    return print;
}

enum err order_read(struct order *out, const Rqlite__QueryRequest *q,
                    const struct db_request *req, struct why *why)
{
    *out = (struct order){.opens = q->tx_opens};
    if (!order_read_name(out, q->tx))
        return why_set(why, ERR_ABORTED,
                       ORDER_LOST "none has such a name; give the \"tx\" of the last "
                                  "answer, or no value to begin one");
    out->how = (q->rows || !q->tx_writes ? HOW_ROWS : 0u) |
               (q->noparse ? HOW_NOPARSE : 0u) | (q->qualify_columns ? HOW_QUALIFY : 0u) |
               (req->limited ? HOW_LIMITED : 0u) | (q->tx_writes ? 0u : HOW_READS_ONLY);
    out->print = order_print_of(req, (out->how & (HOW_ROWS | HOW_READS_ONLY)) |
                                         (q->transaction ? HOW_WHOLE : 0u));
    return order_read_ends(out, req, why);
}
