/* SPDX-License-Identifier: MIT */
#include "gateway/common/rowless.h"

#include <string.h>
#include <strings.h>

#include "core/base/list.h"

struct rowless { /* in the exchange's arena */
    struct request_query query;
    Rqlite__QueryRequest message;
    Rqlite__Statement statement, *statements;
    struct row_sink sink;
    struct http_exchange *x;
    const char *const *tables;
    rowless_callback *then;
    const void *arg;
    struct why found;
};

/* On a reader's thread. */
static bool rowless_on_row(struct row_sink *sink, const struct db_value *values, size_t n)
{
    struct rowless *r = LIST_ITEM(sink, struct rowless, sink);

    if (n != 2 || values[0].type != DB_TEXT) return true;
    for (const char *const *table = r->tables; *table; table++)
        if (strlen(*table) == values[0].u.s.n &&
            strncasecmp(*table, values[0].u.s.p, values[0].u.s.n) == 0)
            (void)why_set(&r->found, ERR_INVALID,
                          "%.100s has no changes of its own, because it is a %s", *table,
                          values[1].u.i ? "view: name the tables that it reads"
                                        : "virtual table: name its shadow tables");
    return true;
}

static void rowless_on_failed(struct row_sink *sink, bool flag, const char *text,
                              size_t len)
{
    (void)sink, (void)flag, (void)text, (void)len;
}

static void rowless_deliver(struct mail *m, void *thread)
{
    struct rowless *r = LIST_ITEM(m, struct rowless, query.base.mail);
    struct http_exchange *x = r->x;

    (void)thread;
    r->then(x, r->found.code ? r->found.text : NULL, r->arg);
    http_release(x);
}

/* On any thread. */
static void rowless_on_done(struct request *q)
{
    q->mail.deliver = rowless_deliver;
    gateway_post(LIST_ITEM(q, struct rowless, query.base)->x->thread, &q->mail);
}

void rowless_check(struct http_exchange *x, const char *const *tables,
                   rowless_callback *then, const void *arg)
{
    static const char sql[] =
        "/* nostats */ SELECT name, type = 'view' FROM sqlite_schema"
        " WHERE rootpage = 0 AND type IN ('table', 'view')";
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = rowless_on_row,
                                            .rows_end = null_rows_end,
                                            .written = null_written,
                                            .failed = rowless_on_failed,
                                            .request_failed = rowless_on_failed};
    struct rowless *r = tables ? arena_alloc(&x->arena, sizeof *r) : NULL;

    if (!r) {
        then(x, NULL, arg);
        return;
    }
    *r = (struct rowless){.query = {.base = {.kind = REQUEST_QUERY,
                                             .sink = &r->sink,
                                             .done = rowless_on_done},
                                    .request = &r->message,
                                    .arena = &x->arena},
                          .message = RQLITE__QUERY_REQUEST__INIT,
                          .statement = RQLITE__STATEMENT__INIT,
                          .statements = &r->statement,
                          .sink.ops = &ops,
                          .x = x,
                          .tables = tables,
                          .then = then,
                          .arg = arg};
    r->statement.sql = (char *)sql;
    r->message.statements = &r->statements;
    r->message.n_statements = 1;
    r->message.level = RQLITE__LEVEL__NONE;
    http_hold(x);
    /* Without a read slot, which the subscription would keep until it ends. */
    backend_start(x, &r->query.base);
}
