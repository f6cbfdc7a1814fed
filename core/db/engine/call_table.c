/* SPDX-License-Identifier: MIT */
#include "core/db/engine/call_table.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/utf8.h"
#include "core/db/engine/internal.h"
#include "core/base/zone.h"
#include "core/db/sql/call_names.h"
#include "core/db/sql/collect.h"
#include "core/db/sql/packed.h"

enum { MISSES_BYTES = 2 << 20, FUNCTIONS_MAX = 256, NAME_MAX_BYTES = 255, DAY_S = 86400 };
enum { INVOCATION_FUNCTION = 1, INVOCATION_ARGUMENTS, VALUE_RAW_TEXT = 5 }; /* fields */

static const char MISSING[] = "the result of an application function is missing";

/* Not a function: if a table offers this name, equal invocations are numbered, so that each
 * can have its own result. */
static const char NUMBERED[] = "rqlite_numbered_calls";

/* The client's time zone: maps (start, length) to an offset in seconds, or to NULL if the offset
 * changes in that period. */
static const char UTC_OFFSET[] = "rqlite_utc_offset";
static _Thread_local struct call_table *zone_table; /* SQLite's hook has no context */

struct call_function { /* owned by SQLite */
    struct call_function *next;
    struct db_conn *conn;
    char name[];
};

static bool call_is_entry(const struct db_param *p)
{
    return p->name && *p->name == *CALL_FUNCTION;
}

static bool call_offers(const struct db_param *p, const char *name)
{
    return strcmp(p->name, CALL_FUNCTION) == 0 && p->value.type == DB_TEXT &&
           p->value.u.s.n == strlen(name) &&
           memcmp(p->value.u.s.p, name, strlen(name)) == 0;
}

bool call_table_is_in(const struct db_stmt *in)
{
    return in->n_params > 0 && call_is_entry(&in->params[in->n_params - 1]);
}

/* --- calls ---------------------------------------------------------------------------- */

static bool call_is_utf8(const uint8_t *p, const uint8_t *end)
{
    for (size_t n; p < end; p += n)
        if (!(n = *p < 0x80 ? 1 : utf8_len(p, end))) return false;
    return true;
}

static bool call_encode(struct buf *out, const char *name, int argc, sqlite3_value **argv)
{
    enum { HEADS = 32 };
    size_t len = strlen(name);

    buf_clear(out);
    uint8_t *p = buf_reserve(out, len + HEADS);
    if (p)
        buf_advance(out,
                    (size_t)(wire_put_bytes(p, WIRE_TAG(INVOCATION_FUNCTION, WIRE_BYTES),
                                            name, len) -
                             p));
    for (int i = 0; i < argc; i++) {
        const struct db_value v = dbconn_value(argv[i]);

        len = packed_size(&v);
        if (!(p = buf_reserve(out, len + HEADS))) break;
        uint8_t *end = packed_put(p, INVOCATION_ARGUMENTS, &v);
        if (v.type == DB_TEXT && !call_is_utf8(end - v.u.s.n, end))
            *(end - len) = WIRE_TAG(VALUE_RAW_TEXT, WIRE_BYTES);
        buf_advance(out, (size_t)(end - p));
    }
    return !buf_error(out);
}

static void call_return(sqlite3_context *ctx, const struct db_value *v)
{
    switch (v->type) {
    case DB_NULL: break;
    case DB_INTEGER: sqlite3_result_int64(ctx, v->u.i); break;
    case DB_REAL: sqlite3_result_double(ctx, v->u.r); break;
    case DB_TEXT:
        sqlite3_result_text64(ctx, v->u.s.n ? v->u.s.p : "", v->u.s.n, SQLITE_STATIC,
                              SQLITE_UTF8);
        break;
    case DB_BLOB:
        sqlite3_result_blob64(ctx, v->u.s.n ? v->u.s.p : "", v->u.s.n, SQLITE_STATIC);
        break;
    }
}

static bool call_add_integer(struct buf *invocation, int64_t i)
{
    enum { ARGUMENT_BYTES = 32 };
    const struct db_value v = {.type = DB_INTEGER, .u.i = i};
    uint8_t *p = buf_reserve(invocation, ARGUMENT_BYTES);

    if (p) buf_advance(invocation, (size_t)(packed_put(p, INVOCATION_ARGUMENTS, &v) - p));
    return p;
}

/* Appends the number of earlier, equal invocations as a last argument. */
static bool call_add_number(struct call_table *t)
{
    struct buf *key = &t->invocation;
    int64_t *count = map_get(&t->count_by_call, key->data, key->len);

    if (!count) {
        const void *copy = arena_dup(&t->counts, key->data, key->len);

        count = arena_calloc(&t->counts, 1, sizeof *count);
        if (!copy || !count || map_put(&t->count_by_call, copy, key->len, count, NULL))
            return false;
    }
    return call_add_integer(key, (*count)++);
}

/* False: the run has found enough. */
static bool call_add_miss(struct call_table *t)
{
    const struct db_value miss = {
        .u.s = {arena_dup(&t->arena, t->invocation.data, t->invocation.len),
                t->invocation.len}};

    t->step->to = NULL;
    t->step->voided = true;
    if (!miss.u.s.p || map_put(&t->results, miss.u.s.p, miss.u.s.n, t, NULL))
        return false;
    buf_append(&t->misses, &miss, sizeof miss);
    return t->arena.used < MISSES_BYTES;
}

static void call_function(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const struct call_function *f = sqlite3_user_data(ctx);
    struct call_table *t = f->conn->call_table;

    if (t && (!call_encode(&t->invocation, f->name, argc, argv) ||
              (t->numbered && !call_add_number(t)))) {
        if (buf_error(&t->invocation) == ERR_TOO_BIG) {
            sqlite3_result_error_toobig(ctx);
        } else {
            (void)weight_lacks(SQLITE_NOMEM);
            sqlite3_result_error_nomem(ctx);
        }
        return;
    }
    const struct db_param *p =
        t ? map_get(&t->results, t->invocation.data, t->invocation.len) : NULL;

    if (t && t->tentative && (p ? (const void *)p == t : call_add_miss(t))) {
        /* With NULL, a write to a NOT NULL column would skip the row's later calls. */
        if (t->placeholder && !t->step->reads) call_return(ctx, t->placeholder);
    } else if (!p) {
        sqlite3_result_error(ctx, MISSING, -1);
        if (t) sqlite3_result_error_code(ctx, SQLITE_NOTFOUND);
    } else if (strcmp(p->name, CALL_ERROR) == 0 && p->value.type == DB_TEXT &&
               p->value.u.s.n > 0) {
        sqlite3_result_error(ctx, p->value.u.s.p, (int)p->value.u.s.n);
    } else {
        call_return(ctx, &p->value);
    }
}

static bool call_add_offset(struct call_table *t, time_t *seconds, int64_t period_s)
{
    struct buf *key = &t->invocation;
    int64_t start = *seconds - (*seconds % period_s + period_s) % period_s;

    if (!call_encode(key, UTC_OFFSET, 0, NULL) || !call_add_integer(key, start) ||
        !call_add_integer(key, period_s) || (t->numbered && !call_add_integer(key, 0))) {
        (void)weight_lacks(SQLITE_NOMEM);
        return false;
    }
    const struct db_param *p = map_get(&t->results, key->data, key->len);

    if (!p) return t->tentative && call_add_miss(t);
    if ((const void *)p == t) return true;
    if (p->value.type != DB_INTEGER)
        return period_s > 1 && call_add_offset(t, seconds, 1);
    if (p->value.u.i < -DAY_S || p->value.u.i > DAY_S) return false;
    *seconds += p->value.u.i;
    return true;
}

/* The check that keeps a limited user's zone out of views and triggers relies on that flag. */
static int call_use_zone(struct call_table *t, const struct db_conn *c)
{
    if (c->permissions.grants && !(c->overlay & CONN_IGNORES_ZONE)) return SQLITE_MISUSE;
    zone_table = t;
    return SQLITE_OK;
}

bool call_table_localize(time_t *seconds, const struct zone *otherwise)
{
    if (zone_table) return call_add_offset(zone_table, seconds, DAY_S);
    *seconds += zone_offset_s(otherwise, *seconds);
    return true;
}

/* --- functions ------------------------------------------------------------------------ */

static int call_compare_name(void *name, int n, char **row, char **columns)
{
    (void)n, (void)columns;
    return sqlite3_stricmp(name, row[0]) == 0;
}

/* Indexes, constraints and the engine's own SQL rely on the functions that exist. */
static int call_check_name(struct db_conn *c, char *name)
{
    c->internal = true;
    int rc =
        sqlite3_exec(c->sqlite, "PRAGMA function_list", call_compare_name, name, NULL);
    c->internal = false;
    return rc == SQLITE_ABORT ? SQLITE_MISUSE : rc;
}

/* These work only with OVER or on an FTS5 table, so a plain call can only mean the
 * application's. The mask has a bit for each number of arguments that SQLite's must keep. */
static bool call_is_namesake(const char *name, unsigned *taken)
{
    static const struct {
        const char *name;
        unsigned taken;
    } namesakes[] = {{"rank", 1},        {"dense_rank", 1}, {"percent_rank", 1},
                     {"cume_dist", 1},   {"row_number", 1}, {"ntile", 2},
                     {"first_value", 2}, {"last_value", 2}, {"nth_value", 4},
                     {"lead", 14},       {"lag", 14},       {"bm25", 0},
                     {"highlight", 0}};

    for (size_t i = 0; i < sizeof namesakes / sizeof *namesakes; i++) {
        if (sqlite3_stricmp(namesakes[i].name, name) != 0) continue;
        *taken = namesakes[i].taken;
        return true;
    }
    return false;
}

/* Takes f. A variadic function would hide SQLite's of the same name. */
static int call_create(struct db_conn *c, struct call_function *f, unsigned taken)
{
    enum { FLAGS = SQLITE_UTF8 | SQLITE_DIRECTONLY, ARGUMENTS_MAX = 31 };
    int rc = sqlite3_create_function_v2(c->sqlite, f->name, taken ? ARGUMENTS_MAX : -1,
                                        FLAGS, f, call_function, NULL, NULL, free);

    for (int n = 0; taken && n < ARGUMENTS_MAX && rc == SQLITE_OK; n++)
        if (!(taken >> n & 1))
            rc = sqlite3_create_function(c->sqlite, f->name, n, FLAGS, f, call_function,
                                         NULL, NULL);
    return rc;
}

static int call_register(struct db_conn *c, const struct db_value *v)
{
    char name[NAME_MAX_BYTES + 1] = "";
    size_t n = 0;

    if (v->type != DB_TEXT || v->u.s.n == 0 || v->u.s.n > NAME_MAX_BYTES)
        return SQLITE_MISUSE;
    memcpy(name, v->u.s.p, v->u.s.n);
    for (struct call_function *f = c->call_functions; f; f = f->next, n++) {
        if (sqlite3_stricmp(f->name, name) != 0) continue;
        memcpy(f->name, name, strlen(name) + 1); /* as this table spells it */
        return SQLITE_OK;
    }
    if (n >= FUNCTIONS_MAX) return SQLITE_MISUSE;
    unsigned taken = 0;
    int rc = call_is_namesake(name, &taken) ? SQLITE_OK : call_check_name(c, name);
    if (rc != SQLITE_OK) return rc;

    struct call_function *f = malloc(sizeof *f + strlen(name) + 1);
    if (!f) return weight_lacks(SQLITE_NOMEM);
    *f = (struct call_function){c->call_functions, c};
    memcpy(f->name, name, strlen(name) + 1);
    c->dirty = true;
    rc = call_create(c, f, taken);
    if (rc == SQLITE_OK) c->call_functions = f;
    return rc;
}

/* --- statements ----------------------------------------------------------------------- */

int call_table_begin(struct call_table *t, struct db_stepper *step, struct db_stmt *in)
{
    enum { INVOCATION_BYTES = 16 << 20 };
    struct db_conn *c = step->d->w;
    size_t end = in->n_params;
    int rc = SQLITE_OK;

    *t = (struct call_table){.step = step,
                             .client = step->to,
                             .counters = counters_note(c),
                             .invocation.limit = INVOCATION_BYTES};
    map_init(&t->results, rand_entropy());
    arena_init(&t->arena, 0);
    map_init(&t->count_by_call, rand_entropy());
    arena_init(&t->counts, 0);
    while (call_table_is_in(in)) in->n_params--;
    for (size_t i = in->n_params; i < end && rc == SQLITE_OK; i++) {
        const struct db_param *p = &in->params[i];

        if (call_offers(p, NUMBERED))
            t->numbered = true;
        else if (call_offers(p, UTC_OFFSET))
            rc = call_use_zone(t, c);
        else if (strcmp(p->name, CALL_FUNCTION) == 0)
            rc = call_register(c, &p->value);
        else if (strcmp(p->name, CALL_RESULT) == 0)
            t->placeholder = &p->value;
        else if (p->value.type == DB_BLOB && p->value.u.s.n > 0 && i + 1 < end &&
                 map_put(&t->results, p->value.u.s.p, p->value.u.s.n, (void *)(p + 1),
                         NULL))
            rc = weight_lacks(SQLITE_NOMEM);
    }
    c->call_table = t;
    if (rc != SQLITE_OK || !t->client) return rc;
    rc = dbconn_exec(c, "SAVEPOINT rqlite_calls");
    t->tentative = rc == SQLITE_OK;
    if (t->tentative) collect_watch(&step->voided);
    return rc;
}

int call_table_end(struct call_table *t)
{
    const struct db_value *misses = (const struct db_value *)(const void *)t->misses.data;
    struct db_conn *c = t->step->d->w;
    int rc = SQLITE_OK;

    c->call_table = zone_table = NULL;
    collect_watch(NULL);
    if (t->step->voided) {
        rc = dbconn_exec(c, "ROLLBACK TO rqlite_calls");
        counters_back(c, t->counters);
        t->step->d->rows_affected = t->counters.changes;
        t->step->failed = true;
        for (size_t i = 0; i < t->misses.len / sizeof *misses; i++)
            sink_missed(t->client, misses[i].u.s.p, misses[i].u.s.n);
        sink_failed(t->client, t->misses.len ? SQLITE_NOTFOUND : SQLITE_NOMEM, true,
                    MISSING, sizeof MISSING - 1);
    }
    if (rc == SQLITE_OK && t->tentative && !sqlite3_get_autocommit(c->sqlite))
        rc = dbconn_exec(c, "RELEASE rqlite_calls");
    map_fini(&t->results);
    map_fini(&t->count_by_call);
    arena_fini(&t->counts);
    buf_fini(&t->invocation);
    buf_fini(&t->misses);
    arena_fini(&t->arena);
    return rc;
}
