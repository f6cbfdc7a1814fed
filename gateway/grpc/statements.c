/* SPDX-License-Identifier: MIT */
#include "gateway/grpc/statements.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/conn_settings.h"
#include "core/base/keystream.h"
#include "core/cluster/connection/pragma.h"
#include "core/db/sql/call_names.h"

#define NS_PER_MS INT64_C(1000000)

typedef Rqlite__V1__Statement__NamedParametersEntry named_entry;

struct parameter {
    Rqlite__Parameter parameter;
    Rqlite__Value value;
};

static Rqlite__Parameter *grpc_parameter(struct parameter *p, const Rqlite__V1__Value *in)
{
    *p = (struct parameter){RQLITE__PARAMETER__INIT, RQLITE__VALUE__INIT};
    p->parameter.value = &p->value;
    switch (in ? in->kind_case : RQLITE__V1__VALUE__KIND__NOT_SET) {
    case RQLITE__V1__VALUE__KIND_INTEGER:
        p->value.kind_case = RQLITE__VALUE__KIND_INTEGER;
        p->value.integer = in->integer;
        break;
    case RQLITE__V1__VALUE__KIND_REAL:
        p->value.kind_case = RQLITE__VALUE__KIND_REAL;
        p->value.real = in->real;
        break;
    case RQLITE__V1__VALUE__KIND_TEXT:
    case RQLITE__V1__VALUE__KIND_RAW_TEXT:
        p->value.kind_case = RQLITE__VALUE__KIND_TEXT;
        p->value.text = in->text;
        break;
    case RQLITE__V1__VALUE__KIND_BLOB:
        p->value.kind_case = RQLITE__VALUE__KIND_BLOB;
        p->value.blob = in->blob;
        break;
    default: break;
    }
    return &p->parameter;
}

static int grpc_compare_names(const void *a, const void *b)
{
    return strcmp((*(named_entry *const *)a)->key, (*(named_entry *const *)b)->key);
}

static enum err grpc_parameters(Rqlite__Statement *out, Rqlite__V1__Statement *in,
                                struct arena *arena, struct why *why)
{
    size_t n = in->n_parameters + in->n_named_parameters;

    if (n == 0) return ERR_OK;
    struct parameter *next = arena_alloc(arena, n * sizeof *next);
    out->parameters = arena_alloc(arena, n * sizeof(Rqlite__Parameter *));
    if (!next || !out->parameters) return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < in->n_parameters; i++)
        out->parameters[out->n_parameters++] = grpc_parameter(next++, in->parameters[i]);

    /* Maps are serialized in any order, but a retry must have the same fingerprint. */
    if (in->n_named_parameters > 1)
        qsort(in->named_parameters, in->n_named_parameters, sizeof(named_entry *),
              grpc_compare_names);
    for (size_t i = 0; i < in->n_named_parameters; i++) {
        Rqlite__Parameter *p = grpc_parameter(next++, in->named_parameters[i]->value);

        p->name = in->named_parameters[i]->key;
        if (!*p->name) return why_set(why, ERR_INVALID, "a named parameter has no name");
        out->parameters[out->n_parameters++] = p;
    }
    return ERR_OK;
}

static enum err grpc_statement(Rqlite__Statement *out, Rqlite__V1__Statement *in,
                               struct arena *arena, struct why *why)
{
    const char *sql = (const char *)in->sql.data;

    *out = (Rqlite__Statement)RQLITE__STATEMENT__INIT;
    if (in->sql.len > 0 && memchr(sql, '\0', in->sql.len))
        return why_set(why, ERR_INVALID,
                       "SQL contains a NUL character; pass the text as a parameter");
    out->sql = in->sql.len > 0 ? arena_strndup(arena, sql, in->sql.len) : (char *)"";
    return out->sql ? grpc_parameters(out, in, arena, why)
                    : why_set(why, ERR_NOMEM, "out of memory");
}

static enum err grpc_convert(Rqlite__QueryRequest *out, Rqlite__V1__Request *in,
                             struct arena *arena, struct why *why)
{
    *out = (Rqlite__QueryRequest)RQLITE__QUERY_REQUEST__INIT;
    if ((unsigned)in->level > RQLITE__V1__LEVEL__AUTO)
        return why_set(why, ERR_INVALID, "unknown read level");
    out->level = (Rqlite__Level)in->level; /* numbered alike */
    out->transaction = in->atomic;
    out->freshness_ns = in->freshness_ms * NS_PER_MS;
    out->freshness_strict = in->freshness_strict;
    out->db_timeout_ns = in->db_timeout_ms * NS_PER_MS;
    out->busy_timeout_ns = in->busy_timeout_ms * NS_PER_MS;
    out->n_statements = in->n_statements;
    out->statements = arena_calloc(arena, in->n_statements, sizeof(Rqlite__Statement *));

    Rqlite__Statement *list = arena_calloc(arena, in->n_statements, sizeof *list);
    if (!list || !out->statements) return why_set(why, ERR_NOMEM, "out of memory");
    enum err e = conn_settings_parse(&out->conn_settings,
                                     in->session ? in->session->settings : "", why);
    for (size_t i = 0; i < in->n_statements && !e; i++) {
        out->statements[i] = &list[i];
        e = grpc_statement(&list[i], in->statements[i], arena, why);
    }
    return e;
}

/* Execute and Query give the engine whole strings. It returns no result for an empty one, and
 * takes a comment after the last semicolon for a statement. */
static const char *grpc_adapt_sql(char *sql, struct arena *arena)
{
    const char *at = sql, *end = sql + strlen(sql), *last = sql;
    size_t n = 0, used = 0;
    int32_t busy_timeout_ms = 0; /* their clients send it with each request */

    for (size_t len; (len = sql_next_statement(&at, end)); at += len, n++) {
        last = at;
        used = (size_t)(at + len - sql);
    }
    if (n == 0) return " ";
    sql[used] = '\0';
    const struct sql_class class = sql_classify(last, sql + used);
    const char *query =
        n == 1 ? pragma_result_query(&class, &busy_timeout_ms, arena) : NULL;

    return query ? query : sql;
}

enum err grpc_statements_convert(Rqlite__QueryRequest *out, Rqlite__V1__Request *in,
                                 struct arena *arena, struct why *why)
{
    if (in->n_statements == 0 && !in->begin)
        return why_set(why, ERR_INVALID, "no statements");
    enum err e = grpc_convert(out, in, arena, why);

    for (size_t i = 0; !e && i < out->n_statements; i++)
        out->statements[i]->sql = (char *)grpc_adapt_sql(out->statements[i]->sql, arena);
    return e;
}

enum err grpc_statements_convert_run(Rqlite__QueryRequest *out,
                                     const Rqlite__V1__RunRequest *in,
                                     struct arena *arena, struct why *why)
{
    Rqlite__V1__Session session = {.settings = in->settings};
    Rqlite__V1__Request common = {.n_statements = in->n_statements,
                                  .statements = in->statements,
                                  .atomic = in->atomic,
                                  .session = in->state.len > 0 ? NULL : &session,
                                  .level = in->level,
                                  .freshness_ms = in->freshness_ms,
                                  .freshness_strict = in->freshness_strict,
                                  .db_timeout_ms = in->db_timeout_ms,
                                  .busy_timeout_ms = in->busy_timeout_ms};
    enum err e = grpc_convert(out, &common, arena, why);

    if (!e && in->random_key.len != 0 && in->random_key.len != KEYSTREAM_KEY_BYTES)
        e = why_set(why, ERR_INVALID, "random_key must have %d bytes",
                    KEYSTREAM_KEY_BYTES);
    out->describe = in->describe;
    out->column_origins = in->column_origins;
    out->changed_since = in->changed_since;
    out->heartbeat = in->heartbeat;
    out->replay = in->replay;
    out->never_replays = in->never_replays;
    out->schema_version = in->schema_version;
    out->time_ns = in->time_ns;
    out->seed = in->seed;
    out->random_key = in->random_key;
    out->keep_snapshot = in->keep_snapshot;
    out->snapshot_index = in->snapshot_index;
    out->needs_lease = in->needs_lease;
    out->ordered_rowids = in->ordered_rowids;
    if (in->many_parameters) out->conn_settings |= CONN_MANY_PARAMETERS;
    if (in->like_skips_blobs) out->conn_settings |= CONN_LIKE_SKIPS_BLOBS;
    for (size_t i = 0; !e && i < out->n_statements; i++) {
        out->statements[i]->like_pattern_limit = in->like_pattern_limit;
        out->statements[i]->trigger_depth_limit = in->trigger_depth_limit;
    }
    for (size_t i = 1; !e && i < out->n_statements; i++)
        if (!*out->statements[i]->sql && out->statements[i]->n_parameters > 0)
            out->statements[i]->sql = out->statements[i - 1]->sql;
    return e;
}

static Rqlite__V1__Value grpc_text_value(char *text)
{
    return (Rqlite__V1__Value){.kind_case = RQLITE__V1__VALUE__KIND_TEXT,
                               .text = {strlen(text), (uint8_t *)text}};
}

static void grpc_add_call(Rqlite__ConnectionOptions *out, struct parameter *all,
                          const char *name, Rqlite__V1__Value value)
{
    out->calls[out->n_calls] = grpc_parameter(&all[out->n_calls], &value);
    out->calls[out->n_calls++]->name = (char *)name;
}

bool grpc_statements_convert_calls(Rqlite__ConnectionOptions *out,
                                   const Rqlite__V1__RunRequest *in, struct arena *arena)
{
    size_t n = in->n_functions + 2 * in->n_calls;

    if (in->n_functions == 0) return true;
    struct parameter *all = arena_calloc(arena, n, sizeof *all);
    out->calls = arena_calloc(arena, n, sizeof *out->calls);
    if (!all || !out->calls) return false;
    for (size_t i = 0; i < in->n_functions; i++)
        grpc_add_call(out, all, CALL_FUNCTION, grpc_text_value(in->functions[i]));
    for (size_t i = 0; i < in->n_calls; i++) {
        const Rqlite__V1__Call *call = in->calls[i];

        grpc_add_call(out, all, CALL_INVOCATION,
                      (Rqlite__V1__Value){.kind_case = RQLITE__V1__VALUE__KIND_BLOB,
                                          .blob = call->invocation});
        if (*call->error)
            grpc_add_call(out, all, CALL_ERROR, grpc_text_value(call->error));
        else
            grpc_add_call(out, all, CALL_RESULT,
                          call->result ? *call->result : (Rqlite__V1__Value){0});
    }
    return true;
}
