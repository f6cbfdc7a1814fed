/* SPDX-License-Identifier: MIT */
#include "core/db/engine/index_sql.h"

#include <ctype.h>
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>

#include "core/db/sql/text.h"

#define IS_AMONG(t, ...) index_sql_is_among(t, (const char *const[]){__VA_ARGS__, NULL})

static bool index_sql_is_among(const struct db_token *t, const char *const *words)
{
    while (*words && !sql_token_is(t, *words)) words++;
    return *words != NULL;
}

static bool index_sql_is_logical(const struct db_token *t)
{
    return IS_AMONG(t, "and", "or", "not", "true", "false");
}

static bool index_sql_token_is_stable(const struct db_token *t,
                                      const struct db_token *before)
{
    const bool begins_operand = IS_AMONG(before, "(", ",", "=", "<", ">", "where", "is",
                                         "in", "and", "or", "not");

    if (t->quoted) return true;
    if (*t->at == '(') return begins_operand || IS_AMONG(before, "lower", "upper");
    if (*t->at == '-') return begins_operand && isdigit((unsigned char)t->at[1]);
    if (strchr("+*/%|&~", *t->at)) return false;
    if (t->len == 1 && strchr("<>", *t->at)) return *t->at != *before->at; /* no shift */
    return !sqlite3_keyword_check(t->at, (int)t->len) ||
           IS_AMONG(t, "where", "is", "in", "and", "or", "not", "null", "isnull",
                    "notnull", "asc", "desc", "collate");
}

bool index_sql_is_stable(const char *sql)
{
    const char *end = sql + strlen(sql), *condition = index_sql_condition(sql);
    struct db_token t, before = {0};
    bool has_in = false, has_collation = false;

    while (sql_token(&sql, end, &before) && *before.at != '(') continue;
    for (; sql_token(&sql, end, &t); before = t) {
        const bool is_in_key = !condition || t.at < condition;

        if (!index_sql_token_is_stable(&t, &before)) return false;
        if (is_in_key && index_sql_is_logical(&t)) return false;
        has_in |= IS_AMONG(&t, "in");
        has_collation |= IS_AMONG(&t, "collate");
    }
    return !(has_in && has_collation); /* 3.55.0 ignores a collation in the list */
}

/* Any token counts, because SQLite also takes a string or a keyword for a column's name. */
bool index_sql_may_use(const char *sql, const char *columns)
{
    const char *end = sql + strlen(sql), *columns_end = columns + strlen(columns);
    bool may_use = false;
    struct db_token t;

    while (sql_token(&sql, end, &t) && *t.at != '(') continue;
    while (!may_use && sql_token(&columns, columns_end, &t)) {
        char *column = sql_token_text(&t);

        for (const char *at = sql; !may_use && sql_token(&at, end, &t);) {
            char *name = sql_token_text(&t);

            may_use = !column || !name || sqlite3_stricmp(name, column) == 0;
            free(name);
        }
        free(column);
    }
    return may_use;
}

/* An index has no subquery, and WHERE is never a name without quotes. */
const char *index_sql_condition(const char *sql)
{
    const char *end = sql + strlen(sql);

    for (struct db_token t; sql_token(&sql, end, &t);)
        if (IS_AMONG(&t, "where")) return sql;
    return NULL;
}

/* Reads up to the closing parenthesis, and returns whether the last operand is a comparison.
 * SQLite's limit on the depth of an expression bounds the recursion. */
static bool index_sql_read_group(const char **sql, const char *end, bool is_tested,
                                 bool *tests_value)
{
    struct db_token t, before = {0};
    bool compares = false;

    for (; sql_token(sql, end, &t) && !IS_AMONG(&t, ")"); before = t) {
        const bool follows_is = before.at && IS_AMONG(&before, "is");

        if (IS_AMONG(&t, "(")) {
            compares |= index_sql_read_group(sql, end, false, tests_value);
        } else if (IS_AMONG(&t, "and", "or", ",")) {
            *tests_value |= !compares && (is_tested || *t.at != ',');
            is_tested = *t.at != ',';
            compares = false;
        } else if (IS_AMONG(&t, "not") && !follows_is) {
            is_tested = true;
            compares = false;
        } else {
            compares |= IS_AMONG(&t, "=", "<", ">", "is", "in", "isnull", "notnull");
            *tests_value |= IS_AMONG(&t, "true", "false");
        }
    }
    *tests_value |= is_tested && !compares;
    return compares;
}

bool index_sql_tests_value(const char *condition)
{
    bool tests_value = false;

    (void)index_sql_read_group(&condition, condition + strlen(condition), true,
                               &tests_value);
    return tests_value;
}
