/* SPDX-License-Identifier: MIT */
/*
 * AUTOINCREMENT: IDs are unused and rise in commit order, as in SQLite.
 *
 * A request that inserts into such a table first waits for the write lease. Its snapshot may be
 * older than the lease, so its IDs start above the committed counter. Neither is needed for
 * safety: COMMIT conflicts if the counter has reached an ID (HOW_RISING_IDS).
 *
 * Thread: the one that has the transaction.
 */
#include <stdlib.h>

#include "core/db/sql/classify.h"
#include "core/db/stats/stats.h"
#include "core/fsm/transaction/internal.h"

struct counter_sink {
    struct row_sink sink;
    int64_t counter;
};

static bool autoincrement_on_row(struct row_sink *sink, const struct db_value *values,
                                 size_t n)
{
    if (n == 1 && values->type == DB_INTEGER)
        LIST_ITEM(sink, struct counter_sink, sink)->counter = values->u.i;
    return true;
}

/* The table may exist only in the transaction, and COMMIT checks the ID anyway. */
static void autoincrement_on_failure(struct row_sink *sink, bool flag, const char *text,
                                     size_t len)
{
    (void)sink, (void)flag, (void)text, (void)len;
}

static enum err autoincrement_read_counter(struct visit *v, const char *table)
{
    static const char sql[] =
        STATS_SKIP "SELECT seq FROM main.sqlite_sequence WHERE name = ?";
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = autoincrement_on_row,
                                            .rows_end = null_rows_end,
                                            .written = null_written,
                                            .failed = autoincrement_on_failure,
                                            .request_failed = autoincrement_on_failure};
    const struct db_param name = {.value = {DB_TEXT, .u.s = {table, strlen(table)}}};
    const struct db_stmt query = {
        .sql = sql, .sql_len = sizeof sql - 1, .params = &name, .n_params = 1};
    const struct db_request request = {.stmts = &query, .n = 1};
    struct counter_sink found = {.sink.ops = &ops};
    enum err e = db_reader_query(v->run.reader, &request, NULL, &found.sink, v->why);

    if (!e && !ids_start_above(&v->t->ids, table, found.counter))
        e = why_set(v->why, ERR_NOMEM, "out of memory");
    return e;
}

/* The AUTOINCREMENT table into which the statement inserts, or NULL. */
static const char *autoincrement_target(const struct visit *v, const char *sql,
                                        size_t len)
{
    const struct sql_class c = sql_classify(sql, sql + len);
    char *name = c.verb == SQL_INSERT && !c.temp ? sql_token_text(&c.name) : NULL;
    const char *table = name ? private_autoincrement(v->t->db, name) : NULL;

    free(name);
    return table;
}

bool autoincrement_is_ordered(const struct visit *v)
{
    return v->t->kind < TX_CONCURRENT && !v->c->request->ordered_rowids;
}

enum err autoincrement_prepare(struct visit *v)
{
    struct transaction *t = v->t;
    const struct db_stmt *first = v->req->stmts + v->o.first;
    const char *previous = NULL;

    /* Statements that come with COMMIT get their IDs in the log. */
    if (v->o.queries || v->o.end != ORDER_GOES_ON || t->lease == TX_LEASE_HELD ||
        (v->o.how & HOW_READS_ONLY) || v->req->describes || !autoincrement_is_ordered(v))
        return ERR_OK;
    /* Its wait for the lease may have expired at another statement. */
    if (v->c->request->tx_impatient) (void)transaction_want_lease(v);
    for (const struct db_stmt *s = first; s < first + v->o.n; s++) {
        const char *at = s->sql, *end = at + s->sql_len;

        if (order_repeats_sql(v->req, s) || !strcasestr(at, "into")) continue;
        for (size_t len; (len = sql_next_statement(&at, end)); at += len) {
            const char *table = autoincrement_target(v, at, len);

            if (!table || table == previous) continue;
            previous = table;
            if (transaction_want_lease(v)) return ERR_OK;
            if (autoincrement_read_counter(v, table)) return v->why->code;
        }
    }
    return ERR_OK;
}
