/* SPDX-License-Identifier: MIT */
#include "core/transaction/order.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/sip.h"
#include "core/sql/text.h"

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

enum word { OTHER, BEGIN, COMMIT, ROLLBACK };

static bool order_next(const char **sql, const char *end, struct db_token *t)
{
    if (sql_token(sql, end, t)) return true;
    *t = (struct db_token){.at = end};
    return false;
}

/* Of one statement.  What SQLite would not take for one of the three is left for it to refuse. */
static enum word order_word_of(const char *sql, const char *end)
{
    struct db_token t;
    enum word word = OTHER;

    if (!order_next(&sql, end, &t)) return OTHER;
    if (sql_token_is(&t, "begin")) word = BEGIN;
    if (sql_token_is(&t, "commit") || sql_token_is(&t, "end")) word = COMMIT;
    if (sql_token_is(&t, "rollback")) word = ROLLBACK;
    if (word == OTHER) return OTHER;
    order_next(&sql, end, &t);
    if (word == BEGIN && (sql_token_is(&t, "deferred") || sql_token_is(&t, "immediate") ||
                          sql_token_is(&t, "exclusive")))
        order_next(&sql, end, &t);
    /* A name may follow, which means nothing. */
    if (sql_token_is(&t, "transaction") && order_next(&sql, end, &t) &&
        !sql_token_is(&t, "to"))
        order_next(&sql, end, &t);
    return t.len == 0 ? word : OTHER;
}

/* Of a string, which may have several statements; *alone: it has one. */
static enum word order_look(const struct db_stmt *s, bool *alone)
{
    const char *at = s->sql, *end = at + s->sql_len, *closing;
    enum word found = OTHER;
    unsigned pieces = 0;

    while (at < end) {
        const char *stop = at + sql_statement(at, (size_t)(end - at), &closing),
                   *look = at;
        struct db_token t;
        enum word word = order_word_of(at, stop);

        pieces += sql_token(&look, stop, &t);
        if (word > found) found = word;
        at = stop < end ? stop + 1 : end;
    }
    *alone = pieces == 1;
    return found;
}

static enum err order_read_ends(struct order *o, const struct db_request *req,
                                struct why *why)
{
    for (size_t i = 0; i < req->n; i++) {
        bool alone;
        enum word word = order_look(&req->stmts[i], &alone);

        if (word == BEGIN && i == 0 && o->opens && !alone)
            return why_set(why, ERR_INVALID,
                           "BEGIN has to be a string by itself, or left out: ?tx begins "
                           "the transaction");
        if (word == BEGIN && i == 0 && o->opens) o->begins = true;
        o->several |= !alone;
        if (word < COMMIT) continue;
        if (i + 1 < req->n || !alone)
            return why_set(why, ERR_INVALID,
                           "%s has to be the last statement, and a string by itself",
                           word == COMMIT ? "COMMIT" : "ROLLBACK");
        o->end = word == COMMIT ? ORDER_COMMIT : ORDER_ROLLBACK;
    }
    o->first = o->begins;
    o->n = req->n - o->first - (o->end != ORDER_GOES_ON);
    o->several |= o->n > 1;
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
    out->print = order_print_of(req, out->how & (HOW_ROWS | HOW_READS_ONLY));
    return order_read_ends(out, req, why);
}
