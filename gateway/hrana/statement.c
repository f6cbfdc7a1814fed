/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/statement.h"

#include "core/base/map.h"
#include "core/base/rand.h"

static void statement_fail(struct hrana_statement *s, const char *code,
                           const char *message)
{
    if (!s->error.code) s->error = (struct hrana_error){code, message, NULL};
}

void statement_parse(struct hrana_statement *s, const char *sql, size_t len,
                     struct arena *arena)
{
    const char *end = sql + len;

    *s = (struct hrana_statement){.message = RQLITE__STATEMENT__INIT};
    len = sql_next_statement(&sql, end);
    const char *rest = sql + len;
    if (len == 0)
        statement_fail(s, "SQL_NO_STATEMENT", "the SQL text has no statement");
    else if (sql_next_statement(&rest, end) > 0)
        statement_fail(s, "SQL_MANY_STATEMENTS",
                       "the SQL text has more than one statement");

    /* Always a copy, so that each use of a stored text counts against the memory budget. */
    char *copy = arena_strndup(arena, sql, (size_t)(end - sql));
    if (!copy) statement_fail(s, "SQLITE_NOMEM", "out of memory");
    if (!copy || s->error.code) return;
    copy[len] = '\0';
    s->message.sql = copy;
    s->class = sql_classify(copy, copy + len);
    if (!parameters_find(&s->parameters, copy, copy + len, arena))
        statement_fail(s, "SQLITE_ERROR", "SQL variable number out of range");
    if (s->class.verb == SQL_ALTER)
        s->alter_column = alter_column_parse(copy, copy + len, arena);
}

static bool statement_bind_nulls(struct hrana_statement *s, struct arena *arena)
{
    static Rqlite__Value value = RQLITE__VALUE__INIT;
    Rqlite__Parameter *null = arena_alloc(arena, sizeof *null);
    Rqlite__Parameter **list =
        (Rqlite__Parameter **)arena_calloc(arena, s->parameters.n, sizeof *list);

    if (!null || !list) return false;
    rqlite__parameter__init(null);
    null->value = &value;
    for (size_t i = 0; i < s->parameters.n; i++) list[i] = null;
    s->message.parameters = list;
    s->message.n_parameters = s->parameters.n;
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
    for (size_t i = 0; i < s->parameters.n && !s->error.code; i++) {
        const char *name = s->parameters.names[i] ? s->parameters.names[i] : "?";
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
    if (named || (n == 0 && s->class.verb == SQL_EXPLAIN)) {
        if (statement_bind_nulls(s, arena) && named)
            statement_bind_names(s, args, n, arena);
    } else if (n == s->parameters.n) {
        s->message.parameters = args;
        s->message.n_parameters = n;
    } else {
        statement_fail(s, "ARGS_INVALID",
                       arena_printf(arena,
                                    "the statement takes %zu arguments, but got %zu",
                                    s->parameters.n, n));
    }
}
