/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/statement.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "core/base/buf.h"
#include "core/base/map.h"
#include "core/base/rand.h"
#include "core/db/sql/text.h"

enum { PARAMETERS_MAX = 250000 }; /* bounds memory; SQLite applies its own limit */

static void statement_fail(struct hrana_statement *s, const char *code,
                           const char *message)
{
    if (!s->error.code) s->error = (struct hrana_error){code, message, NULL};
}

size_t statement_next(const char **sql, const char *end)
{
    const char *closing;
    struct db_token t;

    do {
        if (!sql_token(sql, end, &t)) return 0;
    } while (*t.at == ';');
    *sql = t.at;
    return sql_statement(t.at, (size_t)(end - t.at), &closing);
}

/* --- classification ------------------------------------------------------------------- */

static enum hrana_verb statement_verb_of(const struct db_token *t)
{
    static const struct {
        const char *word;
        enum hrana_verb verb;
    } verbs[] = {{"select", HRANA_SELECT},
                 {"insert", HRANA_INSERT},
                 {"update", HRANA_UPDATE},
                 {"delete", HRANA_UPDATE},
                 {"replace", HRANA_INSERT},
                 {"values", HRANA_SELECT},
                 {"begin", HRANA_BEGIN},
                 {"commit", HRANA_COMMIT},
                 {"end", HRANA_COMMIT},
                 {"rollback", HRANA_ROLLBACK},
                 {"savepoint", HRANA_SAVEPOINT},
                 {"release", HRANA_RELEASE},
                 {"pragma", HRANA_PRAGMA},
                 {"explain", HRANA_EXPLAIN},
                 {"drop", HRANA_DROP}};

    for (size_t i = 0; i < sizeof verbs / sizeof *verbs; i++)
        if (sql_token_is(t, verbs[i].word)) return verbs[i].verb;
    return HRANA_OTHER;
}

/* A malformed BEGIN, COMMIT or ROLLBACK is left for SQLite to reject. */
static enum hrana_verb statement_control_verb(struct hrana_statement *s)
{
    enum { SQLITE_MODES = 3, MODES = 5 }; /* the others are libSQL's */
    static const char *const modes[MODES] = {"deferred", "immediate", "exclusive",
                                             "readonly", "concurrent"};
    const char *at = s->message.sql;
    struct db_token t;
    size_t mode = 0;

    (void)sql_token(&at, s->end, &t);
    while (s->verb == HRANA_BEGIN && mode < MODES && !sql_take(&at, s->end, modes[mode]))
        mode++;
    if (sql_take(&at, s->end, "transaction") && sql_token(&at, s->end, &t) &&
        !sql_token_is_name(&t))
        at = t.at;
    if (at != s->end) return s->verb == HRANA_ROLLBACK ? HRANA_ROLLBACK_TO : HRANA_OTHER;
    if (mode >= SQLITE_MODES) s->message.sql[strlen("begin")] = '\0';
    return s->verb;
}

/* Like sql_take(), but the word may be in quotes. */
static bool statement_take_name(const char **at, const char *end, const char *word)
{
    const char *next = *at;
    struct db_token t;

    if (!sql_token(&next, end, &t) || !t.quoted) return sql_take(at, end, word);
    if (t.len != strlen(word) + 2 || strncasecmp(t.at + 1, word, t.len - 2) != 0)
        return false;
    *at = next;
    return true;
}

static enum hrana_verb statement_pragma_verb(const char *at, const char *end)
{
    static const char *const values[] = {"off",   "on",   "0",  "1",
                                         "false", "true", "no", "yes"};

    if (!sql_take(&at, end, "pragma") ||
        (statement_take_name(&at, end, "main") && !sql_take(&at, end, ".")) ||
        !statement_take_name(&at, end, "foreign_keys"))
        return HRANA_PRAGMA;
    bool parenthesis = sql_take(&at, end, "(");
    if (!parenthesis && !sql_take(&at, end, "=")) return HRANA_PRAGMA;
    for (size_t i = 0; i < sizeof values / sizeof *values; i++) {
        const char *rest = at;

        if (statement_take_name(&rest, end, values[i]) &&
            (!parenthesis || sql_take(&rest, end, ")")) && rest == end)
            return i % 2 ? HRANA_KEYS_ON : HRANA_KEYS_OFF;
    }
    return HRANA_PRAGMA;
}

static enum hrana_verb statement_drop_verb(const char *at, const char *end)
{
    return sql_take(&at, end, "drop") && sql_take(&at, end, "table") ? HRANA_DROP
                                                                     : HRANA_OTHER;
}

static uint64_t statement_hash_name(const struct db_token *t)
{
    uint64_t hash = 0;

    for (size_t i = t->quoted; i + t->quoted < t->len; i++)
        hash = rand_mix(hash + (uint64_t)tolower((unsigned char)t->at[i]));
    return hash;
}

/* --- parameters ----------------------------------------------------------------------- */

struct numbering {
    struct map seen; /* initialized at the first name */
    bool has_names;
    size_t capacity; /* of the statement's names */
};

/* Number a parameter as SQLite does: https://sqlite.org/lang_expr.html#varparam */
static void statement_add_parameter(struct hrana_statement *s, const struct db_token *t,
                                    struct numbering *n, struct arena *arena)
{
    size_t number = s->n_names + 1;

    if (*t->at != '?') {
        if (!n->has_names) map_init(&n->seen, rand_entropy());
        n->has_names = true;
        if (map_get(&n->seen, t->at, t->len)) return;
        if (map_put(&n->seen, t->at, t->len, s, NULL)) arena->failed = true;
    } else if (t->len > 1) {
        number = strtoul(t->at + 1, NULL, 10);
    }
    if (number == 0 || number > PARAMETERS_MAX) {
        statement_fail(s, "SQLITE_ERROR", "SQL variable number out of range");
        return;
    }
    if (number > n->capacity) {
        const char **names =
            (const char **)arena_calloc(arena, 2 * number, sizeof *names);

        if (!names) return;
        for (size_t i = 0; i < s->n_names; i++) names[i] = s->names[i];
        s->names = names;
        n->capacity = 2 * number;
    }
    if (number > s->n_names) s->n_names = number;
    if (t->len > 1 && !s->names[number - 1])
        s->names[number - 1] = arena_strndup(arena, t->at, t->len);
}

static void statement_note_keyword(struct hrana_statement *s, const struct db_token *t,
                                   const struct db_token *previous)
{
    /* After WITH, the verb follows the parenthesis that closes the last table expression. */
    if (!s->verb_at &&
        (previous->len ? *previous->at == ')' : !sql_token_is(t, "with"))) {
        s->verb = statement_verb_of(t);
        if (!previous->len || s->verb != HRANA_OTHER) s->verb_at = t->at;
    }
    if (t->len == strlen("values") && sql_token_is(t, "values")) s->values_at = t->at;
    if (t->len == strlen("returning") && sql_token_is(t, "returning"))
        s->returning_at = t->at;
    if (t->len == strlen("limit") && sql_token_is(t, "limit")) s->limit_at = t->at;
}

static void statement_scan(struct hrana_statement *s, const char *at, const char *end,
                           struct arena *arena)
{
    struct numbering numbering = {0};
    struct db_token t, last = {.at = at};
    ptrdiff_t depth = 0;

    for (; !s->error.code && sql_token(&at, end, &t); last = t) {
        depth += (*t.at == '(') - (*t.at == ')');
        if (*t.at == '?' || (t.len > 1 && strchr(":@$", *t.at)))
            statement_add_parameter(s, &t, &numbering, arena);
        else if (t.len == strlen("last_insert_rowid") &&
                 sql_token_is(&t, "last_insert_rowid"))
            s->reads_rowid = true;
        else if (depth == 0)
            statement_note_keyword(s, &t, &last);
    }
    if (numbering.has_names) map_fini(&numbering.seen);
    s->end = last.at + last.len;
    if (s->verb >= HRANA_SAVEPOINT) s->savepoint = statement_hash_name(&last);
}

void statement_parse(struct hrana_statement *s, const char *sql, size_t len,
                     struct arena *arena)
{
    const char *end = sql + len;

    *s = (struct hrana_statement){.message = RQLITE__STATEMENT__INIT};
    len = statement_next(&sql, end);
    const char *rest = sql + len;
    if (len == 0)
        statement_fail(s, "SQL_NO_STATEMENT", "the SQL text has no statement");
    else if (statement_next(&rest, end) > 0)
        statement_fail(s, "SQL_MANY_STATEMENTS",
                       "the SQL text has more than one statement");

    /* Always a copy, so that each use of a stored text counts against the memory budget. */
    char *copy = arena_strndup(arena, sql, (size_t)(end - sql));
    if (!copy) statement_fail(s, "SQLITE_NOMEM", "out of memory");
    if (!copy || s->error.code) return;
    copy[len] = '\0';
    s->message.sql = copy;
    statement_scan(s, copy, copy + len, arena);
    if (s->verb >= HRANA_BEGIN) s->verb = statement_control_verb(s);
    if (s->verb == HRANA_OTHER) s->alter_column = alter_column_parse(copy, s->end, arena);
    if (s->verb == HRANA_DROP) s->verb = statement_drop_verb(copy, s->end);
    if (s->verb == HRANA_PRAGMA) s->verb = statement_pragma_verb(copy, s->end);
    if (s->verb != HRANA_INSERT && s->verb != HRANA_UPDATE) {
        s->returning_at = NULL;
        s->reads_rowid &= s->verb == HRANA_SELECT;
    }
}

static bool statement_bind_nulls(struct hrana_statement *s, struct arena *arena)
{
    static Rqlite__Value value = RQLITE__VALUE__INIT;
    Rqlite__Parameter *null = arena_alloc(arena, sizeof *null);
    Rqlite__Parameter **list =
        (Rqlite__Parameter **)arena_calloc(arena, s->n_names, sizeof *list);

    if (!null || !list) return false;
    rqlite__parameter__init(null);
    null->value = &value;
    for (size_t i = 0; i < s->n_names; i++) list[i] = null;
    s->message.parameters = list;
    s->message.n_parameters = s->n_names;
    return true;
}

/* An argument loses its name when it gets a position. */
static void statement_bind_names(struct hrana_statement *s, Rqlite__Parameter **args,
                                 size_t n, struct arena *arena)
{
    struct map by_name;

    map_init(&by_name, rand_entropy());
    for (size_t i = 0; i < n; i++)
        if (map_put(&by_name, args[i]->name, strlen(args[i]->name), args[i], NULL))
            arena->failed = true;
    for (size_t i = 0; i < s->n_names && !s->error.code; i++) {
        const char *name = s->names[i] ? s->names[i] : "?";
        Rqlite__Parameter *arg = map_get(&by_name, name, strlen(name));

        if (!arg) arg = map_get(&by_name, name + 1, strlen(name + 1));
        if (arg) {
            arg->name = (char *)protobuf_c_empty_string;
            s->message.parameters[i] = arg;
        } else {
            statement_fail(s, "ARGS_INVALID",
                           arena_printf(arena, "no value for parameter %s", name));
        }
    }
    map_fini(&by_name);
    for (size_t i = 0; i < n && !s->error.code; i++)
        if (*args[i]->name)
            statement_fail(
                s, "ARGS_INVALID",
                arena_printf(arena, "unknown or repeated parameter %s", args[i]->name));
}

void statement_bind(struct hrana_statement *s, Rqlite__Parameter **args, size_t n,
                    bool named, struct arena *arena)
{
    if (s->error.code) return;
    if (named || (n == 0 && s->verb == HRANA_EXPLAIN)) {
        if (statement_bind_nulls(s, arena) && named)
            statement_bind_names(s, args, n, arena);
    } else if (n == s->n_names) {
        s->message.parameters = args;
        s->message.n_parameters = n;
    } else {
        statement_fail(s, "ARGS_INVALID",
                       arena_printf(arena,
                                    "the statement takes %zu arguments, but got %zu",
                                    s->n_names, n));
    }
}

/* --- rewriting ------------------------------------------------------------------------ */

bool statement_has_columns(const struct hrana_statement *s)
{
    return s->returning_at || s->verb == HRANA_SELECT || s->verb == HRANA_EXPLAIN ||
           s->verb == HRANA_PRAGMA;
}

/* [WITH ...] SELECT the RETURNING list FROM the target table. */
static char *statement_select_returning(const struct hrana_statement *s, const char *end,
                                        struct arena *arena)
{
    const char *at = s->verb_at, *list = s->returning_at + strlen("returning");
    struct db_token t;

    if (end < list) end = s->end; /* the LIMIT of an INSERT ... SELECT */
    (void)sql_token(&at, end, &t);
    if (sql_take(&at, end, "or")) (void)sql_token(&at, end, &t);
    if (!sql_take(&at, end, "into")) (void)sql_take(&at, end, "from");
    const char *table = at;
    while (sql_token(&at, end, &t) && sql_take(&at, end, ".")) continue;
    return arena_printf(arena, "%.*sSELECT %.*s FROM %.*s LIMIT 0",
                        (int)(s->verb_at - s->message.sql), s->message.sql,
                        (int)(end - list), list, (int)(at - table), table);
}

void statement_describe(struct hrana_statement *s, struct arena *arena)
{
    const char *sql = s->message.sql, *end = s->limit_at ? s->limit_at : s->end;

    if (s->error.code || !statement_bind_nulls(s, arena)) return;
    s->reads_rowid = false;
    if (s->returning_at)
        s->message.sql = statement_select_returning(s, end, arena);
    else if (s->verb == HRANA_SELECT && s->values_at) /* VALUES takes no LIMIT */
        s->message.sql =
            arena_printf(arena, "SELECT * FROM (%.*s) LIMIT 0", (int)(end - sql), sql);
    else if (s->verb == HRANA_SELECT)
        s->message.sql = arena_printf(arena, "%.*s LIMIT 0", (int)(end - sql), sql);
    else if (!statement_has_columns(s))
        s->message.sql = arena_printf(arena, "EXPLAIN %s", sql);
}

void statement_set_rowid(struct hrana_statement *s, int64_t rowid, struct arena *arena)
{
    if (!s->reads_rowid) return;
    /* The RETURNING list of an INSERT sees the new row's id. */
    const char *end =
        s->verb == HRANA_INSERT && s->returning_at ? s->returning_at : s->end;
    const char *at = s->message.sql, *copied = at;
    struct buf b;

    buf_init(&b, 0);
    for (struct db_token t; sql_token(&at, end, &t);)
        if (sql_token_is(&t, "last_insert_rowid") && sql_take(&at, end, "(") &&
            sql_take(&at, end, ")")) {
            buf_append(&b, copied, (size_t)(t.at - copied));
            buf_printf(&b, HRANA_ROWID_OPEN "%" PRId64 HRANA_ROWID_CLOSE, rowid);
            copied = at;
        }
    buf_append(&b, copied, strlen(copied) + 1);
    if (buf_error(&b))
        arena->failed = true;
    else
        s->message.sql = arena_dup(arena, b.data, b.len);
    s->reads_rowid = false;
    buf_fini(&b);
}
