/* SPDX-License-Identifier: MIT */
#include "clients/run/session/call_table.h"

#include "clients/run/session/mirror.h"
#include "core/base/pb.h"

/* Each run sends all earlier results again, so more would cost more than a table copy. */
enum { RUNS_MAX = 8 };

struct call_table {
    struct session *s;
    const struct buf *functions; /* names */
    struct arena arena;
    struct buf calls; /* pointers to Pb__Call */
    Pb__Call **sent;  /* the computed ones, which stay in place while misses arrive */
    size_t computed;
    sqlite3_stmt *evaluator; /* of the latest function */
};

void call_table_attach(const struct call_table *table, Pb__RunRequest *request)
{
    request->functions = (void *)table->functions->data;
    request->n_functions = table->functions->len / sizeof(void *);
    request->calls = table->sent;
    request->n_calls = table->computed;
}

void call_table_add_miss(struct call_table *table, ProtobufCBinaryData invocation)
{
    Pb__Call *call = arena_alloc(&table->arena, sizeof *call);

    if (!call) return;
    pb__call__init(call);
    call->invocation = (ProtobufCBinaryData){
        invocation.len, arena_dup(&table->arena, invocation.data, invocation.len)};
    buf_append(&table->calls, &call, sizeof(void *));
}

/* The server may request only the functions that the statement uses. */
static bool call_table_offers(const struct call_table *table, const char *name)
{
    char *const *names = (void *)table->functions->data;

    for (size_t i = 0; i < table->functions->len / sizeof *names; i++)
        if (!sqlite3_stricmp(names[i], name)) return true;
    return false;
}

static int call_table_bind(struct call_table *table, const Pb__Invocation *invocation)
{
    if (!call_table_offers(table, invocation->function))
        return session_status(table->s, SQLITE_PROTOCOL);
    sqlite3_str *text = sqlite3_str_new(NULL);
    int code = SQLITE_OK;

    sqlite3_str_appendf(text, "SELECT \"%w\"(", invocation->function);
    for (size_t i = 0; i < invocation->n_arguments; i++)
        sqlite3_str_appendall(text, i ? ",?" : "?");
    sqlite3_str_appendall(text, ")");
    char *sql = sqlite3_str_finish(text);

    if (!sql) return session_status(table->s, SQLITE_NOMEM);
    if (sqlite3_stricmp(sql, sqlite3_sql(table->evaluator))) {
        REAL(finalize)(table->evaluator);
        code = mirror_prepare(table->s, &table->evaluator, "%s", sql);
    }
    sqlite3_free(sql);
    for (size_t i = 0; !code && i < invocation->n_arguments; i++)
        code = session_check(table->s,
                             value_bind(table->evaluator, (int)i + 1,
                                        value_from_proto(invocation->arguments[i])));
    return code;
}

/* An error is only recorded: the final run may not need this invocation. */
static void call_table_evaluate(struct call_table *table, Pb__Call *call)
{
    table->s->evaluating++;
    if (REAL(step)(table->evaluator) == SQLITE_ROW) {
        struct value v = value_from_sqlite(REAL(column_value)(table->evaluator, 0));

        if (v.data) v.data = arena_dup(&table->arena, v.data, v.len);
        call->result = arena_alloc(&table->arena, sizeof *call->result);
        if (!arena_failed(&table->arena)) value_to_proto(call->result, v);
    } else {
        const char *message = REAL(errmsg)(table->s->db);

        call->error = arena_strdup(&table->arena,
                                   *message ? message : sqlite3_errstr(SQLITE_ERROR));
    }
    REAL(reset)(table->evaluator);
    table->s->evaluating--;
}

static int call_table_compute(struct call_table *table)
{
    struct arena scratch = {0};
    int code = SQLITE_OK;

    table->sent = arena_dup(&table->arena, table->calls.data, table->calls.len);
    while (!code && !arena_failed(&table->arena) &&
           table->computed < table->calls.len / sizeof(void *)) {
        Pb__Call *call = table->sent[table->computed++];
        Pb__Invocation *invocation;

        if (pb_unpack(&invocation, &pb__invocation__descriptor, &scratch,
                      call->invocation.data, call->invocation.len, NULL))
            code = session_status(table->s, SQLITE_PROTOCOL);
        else if (!(code = call_table_bind(table, invocation)))
            call_table_evaluate(table, call);
        arena_reset(&scratch);
    }
    arena_fini(&scratch);
    return arena_failed(&table->arena) ? session_status(table->s, SQLITE_NOMEM) : code;
}

static int call_table_converge(struct call_table *table, struct query *query)
{
    for (int run = 1;; run++) {
        int code = transaction_run(table->s, query);

        /* The server refuses functions that replace its own, or that a view calls. */
        if (run == 1 && (code == SQLITE_MISUSE || code == SQLITE_ERROR))
            return session_status(table->s, SQLITE_NOTFOUND);
        /* A placeholder for a missing result can trigger OR ROLLBACK. */
        if (query->conflict) return session_status(table->s, SQLITE_NOTFOUND);
        if (code != SQLITE_NOTFOUND || run == RUNS_MAX) return code;
        spool_clear(query->rows);
        if (call_table_compute(table)) return table->s->code;
    }
}

int call_table_run(struct statement *t, struct query *query)
{
    struct session *s = t->session;
    struct call_table table = {.s = s, .functions = &t->plan.scalars};
    /* A transaction keeps the arguments stable between runs, and survives a failover. */
    bool own = query->writes && !s->transaction.open;

    if (own && transaction_begin(s, true)) return s->code;
    query->calls = &table;
    int code = call_table_converge(&table, query);

    query->calls = NULL;
    REAL(finalize)(table.evaluator);
    arena_fini(&table.arena);
    buf_fini(&table.calls);
    return own ? transaction_finish(s, code != SQLITE_NOTFOUND) : code;
}
