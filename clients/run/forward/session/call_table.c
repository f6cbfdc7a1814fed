/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/call_table.h"

#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/time_zone.h"
#include "core/base/pb.h"

/* Each run sends all earlier results again, so more would cost more than a table copy. */
enum { RUNS_MAX = 8 };
/* Volatile functions cannot start again locally. Only a run's first miss is certain to be a real
 * call, so they are computed one at a time while there are few. */
enum { VOLATILE_RUNS_MAX = 1000, EXACT_CALLS_MAX = 16 };

/* Makes the server append a number to the arguments, which distinguishes equal invocations. */
static const char *const NUMBERED = "rqlite_numbered_calls";

struct call_table {
    struct session *s;
    struct statement *t;
    struct buf functions; /* names */
    struct arena arena;
    struct buf calls; /* pointers to Pb__Call */
    Pb__Call **sent;  /* the computed ones, which stay in place while misses arrive */
    size_t computed;
    sqlite3_stmt *evaluator; /* of the latest function */
};

void call_table_attach(const struct call_table *table, Pb__RunRequest *request)
{
    request->functions = (void *)table->functions.data;
    request->n_functions = table->functions.len / sizeof(void *);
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
    char *const *names = (void *)table->functions.data;

    for (size_t i = 0; i < table->functions.len / sizeof *names; i++)
        if (!sqlite3_stricmp(names[i], name)) return true;
    return false;
}

static int call_table_bind(struct call_table *table, const Pb__Invocation *invocation)
{
    size_t n = invocation->n_arguments - table->t->plan.has_volatile;

    if (!call_table_offers(table, invocation->function) || n > invocation->n_arguments)
        return session_status(table->s, SQLITE_PROTOCOL);
    sqlite3_str *text = sqlite3_str_new(NULL);
    int code = SQLITE_OK;

    sqlite3_str_appendf(text, "SELECT \"%w\"(", invocation->function);
    for (size_t i = 0; i < n; i++) sqlite3_str_appendall(text, i ? ",?" : "?");
    sqlite3_str_appendall(text, ")");
    char *sql = sqlite3_str_finish(text);

    if (!sql) return session_status(table->s, SQLITE_NOMEM);
    if (sqlite3_stricmp(sql, sqlite3_sql(table->evaluator))) {
        REAL(finalize)(table->evaluator);
        code = mirror_prepare(table->s, &table->evaluator, "%s", sql);
    }
    sqlite3_free(sql);
    for (size_t i = 0; !code && i < n; i++)
        code = session_check(table->s,
                             value_bind(table->evaluator, (int)i + 1,
                                        value_from_proto(invocation->arguments[i])));
    return code;
}

/* An error is only recorded: the final run may not need this invocation. */
static void call_table_evaluate(struct call_table *table, Pb__Call *call)
{
    if (table->s->evaluating++ == 0) table->s->running.evaluator = table->evaluator;
    table->t->called_application |= table->t->plan.has_volatile;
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
    if (--table->s->evaluating == 0) table->s->running.evaluator = NULL;
}

static int call_table_compute(struct call_table *table)
{
    struct arena scratch = {0};
    int code = SQLITE_OK;

    size_t n = table->calls.len / sizeof(void *);

    if (table->t->plan.has_volatile && n > table->computed && n <= EXACT_CALLS_MAX)
        table->calls.len = (table->computed + 1) * sizeof(void *);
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
        if (table->s->interrupted) code = session_status(table->s, SQLITE_INTERRUPT);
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
        if (code != SQLITE_NOTFOUND ||
            run == (table->t->plan.has_volatile ? VOLATILE_RUNS_MAX : RUNS_MAX))
            return code;
        spool_clear(query->rows);
        if (call_table_compute(table)) return table->s->code;
    }
}

int call_table_run(struct statement *t, struct query *query)
{
    struct session *s = t->session;
    struct call_table table = {.s = s, .t = t};
    /* A transaction keeps the arguments stable between runs, and survives a failover. */
    bool own = query->writes && !tx_is_open(&s->tx);

    if (own && transaction_begin(s, !query->spares_main)) return s->code;
    buf_append(&table.functions, t->plan.scalars.data, t->plan.scalars.len);
    if (t->plan.has_volatile) buf_append(&table.functions, &NUMBERED, sizeof NUMBERED);
    if (time_zone_is_needed(t))
        buf_append(&table.functions, &(const char *){TIME_ZONE_FUNCTION}, sizeof(void *));
    query->calls = &table;
    int code = table.functions.error ? session_status(s, SQLITE_NOMEM)
                                     : call_table_converge(&table, query);

    query->calls = NULL;
    REAL(finalize)(table.evaluator);
    arena_fini(&table.arena);
    buf_fini(&table.calls);
    buf_fini(&table.functions);
    if (!own) return code;
    return transaction_finish_query(
        s, query, code != SQLITE_NOTFOUND && transaction_commits_after(code));
}
