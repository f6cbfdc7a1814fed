/* SPDX-License-Identifier: MIT */
#include "core/db/tail/calls.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/db/tail/release.h"

#ifndef SQLITE_RESULT_SUBTYPE
#define SQLITE_RESULT_SUBTYPE 0
#endif

enum {
    FLAGS = SQLITE_UTF8 | SQLITE_INNOCUOUS | SQLITE_SUBTYPE | SQLITE_RESULT_SUBTYPE,
    NAME_BYTES = 32
};

enum condition {
    IF_V7,
    IF_V7_VALIDATES_NULL,
    IF_BEFORE_V10,
    IF_CLOCK_IN_SCHEMA,
    IF_NO_EXTENSIONS
};

/* clang-format off */
#define DATES   " date datetime julianday strftime time timediff unixepoch "
#define READERS " -> ->> json json_array_length json_extract json_insert json_patch " \
                "json_remove json_replace json_set json_type json_each json_tree "
#define GROUPS  " json_group_array json_group_object "
#define WRITERS " json_array json_insert json_object json_quote json_replace json_set " GROUPS
#define JSON5   "typeof(x)='text' AND NOT json_valid(x) AND json_error_position(x)=0"
#define NEXT    "x*(1+4e-16)"

/* A call is doubtful if `test` is true for one of its arguments x, which has the position i. */
static const struct rule {
    enum condition when;
    const char *functions, *test;
} RULES[] = {
    /* SQLite fails such a call, but a wrapper cannot see where it is called from. */
    {IF_CLOCK_IN_SCHEMA, DATES, "lower(x) IN ('now','localtime','utc')"},
    /* ICU and sqlean replace these. */
    {IF_NO_EXTENSIONS, " like lower upper ", "x GLOB '*[^\x01-\x7f]*'"},

    {IF_BEFORE_V10, DATES, "lower(x) IN ('floor','ceiling')"},
    {IF_BEFORE_V10, DATES, "x LIKE '____-__-__%' AND date(substr(x,1,10))<>substr(x,1,10)"},
    {IF_BEFORE_V10, " strftime ", "i=0 AND replace(x,'%%','') GLOB '*%[GgUV]*'"},
    {IF_BEFORE_V10, " format printf ", "i=0 AND x GLOB '*%#[qQ]*'"},
    {IF_BEFORE_V10, " quote ", "typeof(x)='real' AND x<>CAST(x||'' AS REAL)"},
    {IF_BEFORE_V10, " concat_ws ", "i>0 AND x=''"},
    {IF_BEFORE_V10, " json_group_object ", "i=0 AND x IS NULL"},
    {IF_BEFORE_V10, " json_object ", "i%2=0 AND typeof(x)='real'"},
    {IF_BEFORE_V10, READERS WRITERS " json_valid ", "typeof(x)='blob' AND json_valid(x,8)"},
    {IF_BEFORE_V10, READERS, "i=0 AND " JSON5 " AND x GLOB '*[\x01-\x1f]*'"},
    {IF_BEFORE_V10, READERS, "i>0 AND x GLOB '$*[^ -~]*' AND instr(argument(0),'\\u')"},
    {IF_BEFORE_V10, " -> ->> ",
     "i=1 AND iif(typeof(x)='text', x GLOB '[0-9]*' OR x GLOB '[^$[]*[.[]*', x<0)"},

    {IF_V7, DATES, "lower(x) IN ('auto','julianday','subsec','subsecond') OR "
                   "x GLOB '[+-][0-9]*-[0-9][0-9]-*'"},
    {IF_V7, " strftime ", "i=0 AND replace(x,'%%','') GLOB '*%[FIPRTeklpu]*'"},
    {IF_V7, READERS, "i=0 AND " JSON5},
    {IF_V7, " json_patch ", JSON5},
    {IF_V7_VALIDATES_NULL, " json_valid ", "x IS NULL"},
    {IF_V7, WRITERS, "x IN (9e999,-9e999)"},
    /* Values just below a tie, such as 2.675, were rounded up. */
    {IF_V7, " round ", "i=0 AND round(x,argument(1))<>round(" NEXT ",argument(1))"},
    {IF_V7, " printf ", "iif(i=0, x GLOB '*%,f*' OR x GLOB '*%,.*', typeof(x)='real' AND "
                        "printf(argument(0),x,x,x,x)<>"
                        "printf(argument(0)," NEXT "," NEXT "," NEXT "," NEXT "))"},
};
/* clang-format on */

enum { N_RULES = sizeof RULES / sizeof *RULES };
_Static_assert((int)N_RULES <= CALLS_RULES_MAX, "raise CALLS_RULES_MAX");

struct wrapper {
    struct calls *calls;
    char name[NAME_BYTES];
    sqlite3_stmt *original; /* for argc arguments */
    int argc;
    bool is_feature;
};

static bool calls_lists(const char *functions, const char *name)
{
    for (const char *p = functions; (p = strstr(p, name)); p++)
        if (p[-1] == ' ' && p[strlen(name)] == ' ') return true;
    return false;
}

static bool calls_has_rule(const struct calls *c, size_t rule, const char *name)
{
    const bool holds[] = {[IF_V7] = c->o->release == TAIL_V7,
                          [IF_BEFORE_V10] = c->o->release != TAIL_V10,
                          [IF_V7_VALIDATES_NULL] = c->validates_null,
                          [IF_CLOCK_IN_SCHEMA] = c->clock_in_schema,
                          [IF_NO_EXTENSIONS] =
                              c->o->had_extensions && c->o->n_extensions == 0};

    return holds[RULES[rule].when] && calls_lists(RULES[rule].functions, name);
}

/* Parameters and result columns would lose the subtype that marks JSON. */
static void calls_copy(sqlite3_context *to, sqlite3_value *value)
{
    sqlite3_result_value(to, value);
    if (sqlite3_value_subtype(value))
        sqlite3_result_subtype(to, sqlite3_value_subtype(value));
}

/* argument(i), on the plain connection. */
static void calls_get_argument(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const struct calls *c = sqlite3_user_data(ctx);
    int i = sqlite3_value_int(argv[argc - 1]);
    char digits[32];

    if (i >= c->argc) return;
    if (c->rounds_reals && sqlite3_value_type(c->argv[i]) == SQLITE_FLOAT &&
        isfinite(sqlite3_value_double(c->argv[i]))) {
        sqlite3_snprintf(sizeof digits, digits, "%!.15g",
                         sqlite3_value_double(c->argv[i]));
        sqlite3_result_text(ctx, digits, -1, SQLITE_TRANSIENT);
        sqlite3_result_subtype(ctx, CALLS_JSON_SUBTYPE);
    } else {
        calls_copy(ctx, c->argv[i]);
    }
}

/* result(x), on the plain connection. Without a context, it returns x. */
static void calls_set_result(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    const struct calls *c = sqlite3_user_data(ctx);

    calls_copy(c->context ? c->context : ctx, argv[argc - 1]);
}

/* Also true if the test fails. */
static bool calls_breaks_rule(struct calls *c, size_t rule)
{
    sqlite3_stmt **s = &c->checks[rule];
    bool broken = false;
    char sql[512];

    if (!*s) {
        snprintf(sql, sizeof sql, "SELECT ?1 AS i, argument(?1) AS x WHERE %s",
                 RULES[rule].test);
        if (sqlite3_prepare_v2(c->plain, sql, -1, s, NULL)) return true;
    }
    for (int i = 0; !broken && i < c->argc; i++) {
        broken = sqlite3_bind_int(*s, 1, i) || sqlite3_step(*s) != SQLITE_DONE;
        sqlite3_reset(*s);
    }
    return broken;
}

static int calls_prepare_original(struct wrapper *w, int argc)
{
    if (w->original && w->argc == argc) return SQLITE_OK;
    sqlite3_str *text = sqlite3_str_new(NULL);

    sqlite3_finalize(w->original);
    w->original = NULL;
    w->argc = argc;
    sqlite3_str_appendf(text, "SELECT result(\"%s\"(", w->name);
    for (int i = 0; i < argc; i++)
        sqlite3_str_appendf(text, "%sargument(%d)", i ? "," : "", i);
    sqlite3_str_appendall(text, "))");
    char *sql = sqlite3_str_finish(text);
    int rc = sql ? sqlite3_prepare_v2(w->calls->plain, sql, -1, &w->original, NULL)
                 : SQLITE_NOMEM;

    sqlite3_free(sql);
    return rc;
}

void calls_doubt(const struct calls *c, bool is_feature, const char *format, ...)
{
    const struct tail_observer *observer = &c->o->observer;
    char what[TAIL_DOUBT_BYTES];
    va_list args;

    va_start(args, format);
    vsnprintf(what, sizeof what, format, args);
    va_end(args);
    if (observer->on_doubt) observer->on_doubt(observer->arg, what, is_feature);
}

void calls_begin(struct calls *c, const char *name, int argc, sqlite3_value **argv)
{
    c->argc = argc;
    c->argv = argv;
    c->rounds_reals = false;
    for (size_t rule = 0; rule < N_RULES; rule++) {
        if (!calls_has_rule(c, rule, name) || !calls_breaks_rule(c, rule)) continue;
        calls_doubt(c, false, "an argument in %s()", name);
    }
    /* Before SQLite 3.53, a real in JSON had 15 digits. */
    c->rounds_reals = calls_lists(WRITERS, name);
}

/* On a failure, ctx has the error. The caller resets the statement. */
static bool calls_step_original(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    struct wrapper *w = sqlite3_user_data(ctx);

    /* The authorizer does not see every function of the schema. */
    if (w->is_feature)
        calls_doubt(w->calls, true, "%s%s()",
                    w->calls->names_feature ? "" : "a function in the schema, ", w->name);
    calls_begin(w->calls, w->name, argc, argv);
    int rc = calls_prepare_original(w, argc);

    if (!rc) rc = sqlite3_step(w->original);
    if (rc == SQLITE_ROW) return true;
    sqlite3_result_error(ctx, sqlite3_errmsg(w->calls->plain), -1);
    sqlite3_result_error_code(ctx, rc);
    return false;
}

static void calls_run(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    struct wrapper *w = sqlite3_user_data(ctx);

    w->calls->context = ctx;
    calls_step_original(ctx, argc, argv);
    sqlite3_reset(w->original);
}

/* The state of a JSON aggregate. The original renders each row as a group of one. */
struct group {
    sqlite3_str *items; /* each after a comma */
    int removed_bytes;  /* of the rows that have left the window */
};

static void calls_change_group(sqlite3_context *ctx, int argc, sqlite3_value **argv,
                               bool adds)
{
    struct wrapper *w = sqlite3_user_data(ctx);
    struct group *g = sqlite3_aggregate_context(ctx, sizeof *g);

    w->calls->context = NULL;
    if (calls_step_original(ctx, argc, argv)) {
        const unsigned char *item = sqlite3_column_text(w->original, 0);
        const int len = sqlite3_column_bytes(w->original, 0) - 2; /* without brackets */

        if (g && !g->items) g->items = sqlite3_str_new(NULL);
        if (!g || !item)
            sqlite3_result_error_nomem(ctx);
        else if (adds)
            sqlite3_str_appendf(g->items, ",%.*s", len, item + 1);
        else
            g->removed_bytes += len + 1;
    }
    sqlite3_reset(w->original);
}

static void calls_add_item(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    calls_change_group(ctx, argc, argv, true);
}

static void calls_remove_item(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    calls_change_group(ctx, argc, argv, false);
}

static void calls_get_group(sqlite3_context *ctx)
{
    const struct wrapper *w = sqlite3_user_data(ctx);
    const struct group *g = sqlite3_aggregate_context(ctx, 0);
    const char *items = g && sqlite3_str_length(g->items) > g->removed_bytes
                            ? sqlite3_str_value(g->items) + g->removed_bytes + 1
                            : "";
    char *json = sqlite3_mprintf(strstr(w->name, "array") ? "[%s]" : "{%s}", items);

    sqlite3_result_text(ctx, json, -1, sqlite3_free);
    sqlite3_result_subtype(ctx, CALLS_JSON_SUBTYPE);
    if (!json || (g && g->items && sqlite3_str_errcode(g->items)))
        sqlite3_result_error_nomem(ctx);
}

static void calls_finish_group(sqlite3_context *ctx)
{
    const struct group *g = sqlite3_aggregate_context(ctx, 0);

    calls_get_group(ctx);
    if (g) sqlite3_free(sqlite3_str_finish(g->items));
}

int calls_wrap(struct calls *c, sqlite3 *db, const char *name, int argc, bool is_feature)
{
    size_t rule = 0;

    while (rule < N_RULES && !calls_has_rule(c, rule, name)) rule++;
    if (rule == N_RULES && !is_feature) return SQLITE_OK;
    struct wrapper *w = calloc(1, sizeof *w);

    if (!w) return SQLITE_NOMEM;
    w->calls = c;
    w->is_feature = is_feature;
    snprintf(w->name, sizeof w->name, "%s", name);
    if (calls_lists(GROUPS, name))
        return sqlite3_create_window_function(
            db, name, argc, FLAGS | SQLITE_DETERMINISTIC, w, calls_add_item,
            calls_finish_group, calls_get_group, calls_remove_item, free);
    return sqlite3_create_function_v2(db, name, argc < 0 ? -1 : argc,
                                      FLAGS | SQLITE_DETERMINISTIC, w, calls_run, NULL,
                                      NULL, free);
}

void calls_note_sql(struct calls *c, const char *sql)
{
    c->clock_in_schema |= release_stores_clock(sql);
    c->validates_null |= c->o->release == TAIL_V7 && release_validates_null(sql);
}

int calls_open(struct calls *c, const char *vfs)
{
    int rc = sqlite3_open_v2(":memory:", &c->plain, SQLITE_OPEN_READWRITE, vfs);

    if (!rc)
        rc = sqlite3_create_function(c->plain, "argument", 1, FLAGS, c,
                                     calls_get_argument, NULL, NULL);
    if (!rc)
        rc = sqlite3_create_function(c->plain, "result", 1, FLAGS, c, calls_set_result,
                                     NULL, NULL);
    return rc;
}

void calls_close(struct calls *c)
{
    for (sqlite3_stmt *s; c->plain && (s = sqlite3_next_stmt(c->plain, NULL));)
        sqlite3_finalize(s);
    sqlite3_close(c->plain);
}
