/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/decode.h"

#include <errno.h>
#include <stdlib.h>

#include "core/base/base64.h"
#include "core/base/doc.h"
#include "gateway/json/json_read.h"

const char *const hrana_type_names[] = {"execute",   "close",          "batch",
                                        "sequence",  "describe",       "store_sql",
                                        "close_sql", "get_autocommit", NULL};

/* The first error is kept. After it, accessors return empty values and loops stop. */
struct decoder {
    struct hrana_stream *stream;
    struct arena *arena;
    struct why *why;
};

static bool decode_ok(const struct decoder *d)
{
    return !d->why->code && !arena_failed(d->arena);
}

static void decode_fail(struct decoder *d, const char *key, const char *expected)
{
    if (decode_ok(d)) why_set(d->why, ERR_INVALID, "\"%s\" must be %s", key, expected);
}

/* NULL if absent or null. */
static const struct doc *decode_member(const struct doc *object, const char *key)
{
    const struct doc *v = object ? doc_get(object, key) : NULL;

    return v && v->type != DOC_NULL ? v : NULL;
}

static const struct doc *decode_typed(struct decoder *d, const struct doc *object,
                                      const char *key, enum doc_type type)
{
    static const struct doc empty, empty_text = {.v.text.s = ""};
    static const char *const names[] = {
        [DOC_BOOL] = "a boolean", [DOC_INT] = "an integer", [DOC_REAL] = "a number",
        [DOC_TEXT] = "a string",  [DOC_ARRAY] = "an array", [DOC_OBJECT] = "an object"};
    const struct doc *v = decode_member(object, key);

    if (v && (v->type == type || (type == DOC_REAL && v->type == DOC_INT))) return v;
    decode_fail(d, key, names[type]);
    return type == DOC_TEXT ? &empty_text : &empty;
}

static const char *decode_string(struct decoder *d, const struct doc *object,
                                 const char *key)
{
    const struct doc *v = decode_typed(d, object, key, DOC_TEXT);

    if (strlen(v->v.text.s) == v->v.text.n) return v->v.text.s;
    decode_fail(d, key, "free of NUL characters");
    return "";
}

/* The index of the object's "type" in names. */
static int decode_type(struct decoder *d, const struct doc *object,
                       const char *const *names)
{
    const char *type = decode_string(d, object, "type");

    for (int i = 0; names[i]; i++)
        if (strcmp(type, names[i]) == 0) return i;
    if (decode_ok(d)) why_set(d->why, ERR_INVALID, "unknown type \"%.40s\"", type);
    return 0;
}

/* --- values --------------------------------------------------------------------------- */

static int64_t decode_integer(struct decoder *d, const struct doc *in)
{
    const struct doc *number = decode_member(in, "value");
    char *end;

    if (number && number->type == DOC_INT) return number->v.i;
    const char *text = decode_string(d, in, "value");
    errno = 0;
    int64_t value = strtoll(text, &end, 10);
    if (errno || end == text || *end) decode_fail(d, "value", "a 64-bit integer");
    return value;
}

static ProtobufCBinaryData decode_blob(struct decoder *d, const struct doc *in)
{
    const char *key = decode_member(in, "value") ? "value" : "base64";
    const char *text = decode_string(d, in, key);
    size_t cap = strlen(text);
    uint8_t *data = arena_alloc(d->arena, cap);
    ptrdiff_t len = data ? base64_decode(data, cap, text, cap, 0) : -1;

    if (len < 0) decode_fail(d, key, "valid Base64");
    return (ProtobufCBinaryData){len < 0 ? 0 : (size_t)len, data};
}

static void decode_value(struct decoder *d, const struct doc *in, Rqlite__Value *out)
{
    /* In the order of enum db_type, then a synonym. */
    static const char *const types[] = {"null", "integer", "float", "text",
                                        "blob", "real",    NULL};
    const struct doc *v;

    rqlite__value__init(out);
    switch (decode_type(d, in, types)) {
    case DB_NULL: break;
    case DB_INTEGER:
        out->kind_case = RQLITE__VALUE__KIND_INTEGER;
        out->integer = decode_integer(d, in);
        break;
    case DB_TEXT:
        v = decode_typed(d, in, "value", DOC_TEXT);
        out->kind_case = RQLITE__VALUE__KIND_TEXT;
        out->text = (ProtobufCBinaryData){v->v.text.n, (uint8_t *)v->v.text.s};
        break;
    case DB_BLOB:
        out->kind_case = RQLITE__VALUE__KIND_BLOB;
        out->blob = decode_blob(d, in);
        break;
    default:
        v = decode_typed(d, in, "value", DOC_REAL);
        out->kind_case = RQLITE__VALUE__KIND_REAL;
        out->real = v->type == DOC_INT ? (double)v->v.i : v->v.r;
    }
}

static Rqlite__Parameter **decode_arguments(struct decoder *d, const struct doc *stmt,
                                            bool named, size_t *n)
{
    const char *key = named ? "named_args" : "args";

    *n = 0;
    if (!decode_member(stmt, key)) return NULL;
    const struct doc *array = decode_typed(d, stmt, key, DOC_ARRAY);
    size_t count = array->v.kids.n;
    Rqlite__Parameter **list =
        (Rqlite__Parameter **)arena_calloc(d->arena, count, sizeof *list);
    Rqlite__Parameter *arg = arena_calloc(d->arena, count, sizeof *arg);
    Rqlite__Value *value = arena_calloc(d->arena, count, sizeof *value);

    for (const struct doc *in = array->v.kids.first; in && decode_ok(d); in = in->next) {
        rqlite__parameter__init(arg);
        if (named) arg->name = (char *)decode_string(d, in, "name");
        decode_value(d, named ? decode_typed(d, in, "value", DOC_OBJECT) : in, value);
        arg->value = value++;
        list[(*n)++] = arg++;
    }
    return list;
}

/* --- steps ---------------------------------------------------------------------------- */

static int32_t decode_sql_id(struct decoder *d, const struct doc *in)
{
    int64_t id = decode_typed(d, in, "sql_id", DOC_INT)->v.i;

    if (id < INT32_MIN || id > INT32_MAX) decode_fail(d, "sql_id", "a 32-bit integer");
    return (int32_t)id;
}

static const char *decode_sql(struct decoder *d, const struct doc *in)
{
    if (!decode_member(in, "sql_id")) return decode_string(d, in, "sql");
    if (decode_member(in, "sql")) decode_fail(d, "sql", "absent if \"sql_id\" is given");

    int32_t id = decode_sql_id(d, in);
    for (const struct hrana_text *t = d->stream->texts; t; t = t->next)
        if (t->id == id) return t->sql;
    decode_fail(d, "sql_id", "the id of a stored SQL text");
    return "";
}

static void decode_statement(struct decoder *d, const struct doc *parent,
                             struct hrana_step *step)
{
    const struct doc *in = decode_typed(d, parent, "stmt", DOC_OBJECT);
    const char *sql = decode_sql(d, in);
    struct hrana_statement *s = &step->statement;
    size_t n_args, n_named;
    Rqlite__Parameter **args = decode_arguments(d, in, false, &n_args);
    Rqlite__Parameter **named = decode_arguments(d, in, true, &n_named);

    step->want_rows = !decode_member(in, "want_rows") ||
                      decode_typed(d, in, "want_rows", DOC_BOOL)->v.b;
    statement_parse(s, sql, strlen(sql), d->arena);
    if (n_args && n_named)
        s->error =
            (struct hrana_error){.code = "ARGS_BOTH_POSITIONAL_AND_NAMED",
                                 .message = "give either args or named_args, not both"};
    statement_bind(s, n_named ? named : args, n_args + n_named, n_named > 0, d->arena);
}

/* The JSON reader bounds the recursion. */
static void decode_condition(struct decoder *d, const struct doc *in, size_t step,
                             struct hrana_condition *out)
{
    static const char *const types[] = {"ok", "error",         "not", "and",
                                        "or", "is_autocommit", NULL};
    const struct doc *operand = NULL;

    out->test = (enum hrana_test)decode_type(d, in, types);
    if (out->test == HRANA_IF_OK || out->test == HRANA_IF_ERROR) {
        out->step = (size_t)decode_typed(d, in, "step", DOC_INT)->v.i;
        if (out->step >= step) decode_fail(d, "step", "the index of an earlier step");
    } else if (out->test == HRANA_IF_NOT) {
        operand = decode_typed(d, in, "cond", DOC_OBJECT);
        out->n_operands = 1;
    } else if (out->test != HRANA_IF_AUTOCOMMIT) {
        const struct doc *array = decode_typed(d, in, "conds", DOC_ARRAY);

        operand = array->v.kids.first;
        out->n_operands = array->v.kids.n;
    }
    if (operand) out->operands = arena_calloc(d->arena, out->n_operands, sizeof *out);
    for (size_t i = 0; operand && i < out->n_operands && decode_ok(d);
         i++, operand = operand->next)
        decode_condition(d, operand, step, &out->operands[i]);
}

static bool decode_allocate_steps(struct decoder *d, struct hrana_request *r, size_t n)
{
    r->steps = arena_calloc(d->arena, n, sizeof *r->steps);
    r->n_steps = n;
    return r->steps != NULL;
}

static void decode_batch(struct decoder *d, const struct doc *parent,
                         struct hrana_request *r)
{
    const struct doc *steps =
        decode_typed(d, decode_typed(d, parent, "batch", DOC_OBJECT), "steps", DOC_ARRAY);
    const struct doc *in = steps->v.kids.first;

    if (!decode_allocate_steps(d, r, steps->v.kids.n)) return;
    for (size_t i = 0; in && decode_ok(d); i++, in = in->next) {
        const struct doc *condition = decode_member(in, "condition");
        struct hrana_step *step = &r->steps[i];

        decode_statement(d, in, step);
        r->alters_column |= step->statement.alter_column != NULL;
        if (condition)
            step->condition = arena_calloc(d->arena, 1, sizeof *step->condition);
        if (step->condition) decode_condition(d, condition, i, step->condition);
    }
}

/* Each statement of a script runs if the previous one succeeded. */
static void decode_sequence(struct decoder *d, const char *sql, struct hrana_request *r)
{
    const char *end = sql + strlen(sql), *at = sql;
    size_t n = 0;

    for (size_t len; (len = sql_next_statement(&at, end)) > 0; at += len) n++;
    if (!decode_allocate_steps(d, r, n)) return;
    for (size_t i = 0; i < n && decode_ok(d); i++) {
        const struct hrana_condition previous = {.test = HRANA_IF_OK, .step = i - 1};
        size_t len = sql_next_statement(&sql, end);

        statement_parse(&r->steps[i].statement, sql, len, d->arena);
        statement_bind(&r->steps[i].statement, NULL, 0, false, d->arena);
        r->alters_column |= r->steps[i].statement.alter_column != NULL;
        if (i > 0)
            r->steps[i].condition = arena_dup(d->arena, &previous, sizeof previous);
        sql += len;
    }
}

/* --- requests ------------------------------------------------------------------------- */

static void decode_store(struct decoder *d, const struct doc *in, const char *sql)
{
    int32_t id = decode_sql_id(d, in);

    if (decode_ok(d))
        d->why->code = hrana_stream_store(d->stream, id, sql, d->arena, d->why);
}

static void decode_describe(struct decoder *d, const char *sql, struct hrana_request *r)
{
    if (!decode_allocate_steps(d, r, 1)) return;
    statement_parse(&r->steps->statement, sql, strlen(sql), d->arena);
}

static void decode_request(struct decoder *d, const struct doc *in,
                           struct hrana_request *r)
{
    r->type = (enum hrana_type)decode_type(d, in, hrana_type_names);
    switch (r->type) {
    case HRANA_EXECUTE:
        if (decode_allocate_steps(d, r, 1)) decode_statement(d, in, r->steps);
        break;
    case HRANA_BATCH: decode_batch(d, in, r); break;
    case HRANA_SEQUENCE: decode_sequence(d, decode_sql(d, in), r); break;
    case HRANA_DESCRIBE: decode_describe(d, decode_sql(d, in), r); break;
    case HRANA_STORE_SQL: decode_store(d, in, decode_string(d, in, "sql")); break;
    case HRANA_CLOSE_SQL: decode_store(d, in, NULL); break;
    case HRANA_CLOSE:
        if (in->next) decode_fail(d, "close", "the last request");
        break;
    default: break;
    }
}

static uint64_t decode_replication_index(const struct doc *request)
{
    const struct doc *body = decode_member(request, "stmt");

    if (!body) body = decode_member(request, "batch");
    const struct doc *index = decode_member(body, "replication_index");

    return index && index->type == DOC_INT && index->v.i > 0 ? (uint64_t)index->v.i : 0;
}

static void decode_pipeline(struct decoder *d, const struct doc *root,
                            struct hrana_pipeline *out)
{
    const struct doc *array = decode_typed(d, root, "requests", DOC_ARRAY);

    out->requests = arena_calloc(d->arena, array->v.kids.n, sizeof *out->requests);
    for (const struct doc *in = array->v.kids.first; in && decode_ok(d); in = in->next) {
        struct hrana_request *r = &out->requests[out->n_requests++];

        decode_request(d, in, r);
        if (!out->replication_index)
            out->replication_index = decode_replication_index(in);
        out->n_steps += r->n_steps;
        out->closes = r->type == HRANA_CLOSE;
    }
}

static void decode_cursor(struct decoder *d, const struct doc *root,
                          struct hrana_pipeline *out)
{
    struct hrana_request r = {.type = HRANA_CURSOR};

    decode_batch(d, root, &r);
    out->requests = arena_dup(d->arena, &r, sizeof r);
    out->n_requests = 1;
}

enum err hrana_decode(struct hrana_pipeline *out, struct buf *body, bool cursor,
                      const char *user, struct arena *arena, struct why *why)
{
    struct decoder d = {&out->stream, arena, why};
    struct doc root;

    *out = (struct hrana_pipeline){0};
    hrana_stream_init(&out->stream);
    why->code = json_read_doc(&root, (char *)body->data, body->len, arena, why);
    if (why->code) return why->code;

    const char *baton =
        decode_member(&root, "baton") ? decode_string(&d, &root, "baton") : "";
    out->opens = !*baton;
    if (*baton && !baton_decode(&out->stream, baton, user, arena))
        why_set(why, ERR_UNAUTHORIZED,
                "invalid baton: it was altered or belongs to another user");
    else if (cursor)
        decode_cursor(&d, &root, out);
    else
        decode_pipeline(&d, &root, out);
    return arena_failed(arena) ? why_set(why, ERR_NOMEM, "out of memory") : why->code;
}
