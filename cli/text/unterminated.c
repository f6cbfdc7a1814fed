/* SPDX-License-Identifier: MIT */
#include "cli/text/unterminated.h"

#include <string.h>

#include "cli/text/sqltext.h"

/* The last occurrence of a token outside parentheses, or NULL. */
static const char *unterminated_find(const char *sql, const char *token)
{
    const char *found = NULL;
    int depth = 0;

    for (struct sqltext_word w = sqltext_next(&sql); w.len > 0; w = sqltext_next(&sql)) {
        if (depth == 0 && sqltext_is(w.at, w.len, token)) found = w.at;
        depth += (*w.at == '(') - (*w.at == ')');
    }
    return found;
}

static bool unterminated_spans_lines(const char *sql)
{
    const char *newline = strchr(sqltext_next(&sql).at, '\n');

    return newline && newline[1];
}

enum unterminated_end unterminated_write_end(const char *sql)
{
    /* A statement that already spans lines may well get another: STRICT, ON CONFLICT. */
    enum unterminated_end whole = unterminated_spans_lines(sql)
                                      ? UNTERMINATED_AT_NEXT_INPUT
                                      : UNTERMINATED_AT_ENTER;
    enum sqltext_kind kind = sqltext_kind(sql);

    if (kind == SQLTEXT_TRANSACTS || sqltext_may_be_several(sql))
        return UNTERMINATED_AT_SEMICOLON;
    if (kind == SQLTEXT_WRITES) {
        if (!unterminated_find(sql, "VALUES") || unterminated_find(sql, "SELECT"))
            return UNTERMINATED_AT_SEMICOLON;
        return unterminated_find(sql, "UPDATE") ? UNTERMINATED_AT_NEXT_INPUT : whole;
    }
    if (!sqltext_skip(&sql, "CREATE") || unterminated_find(sql, "AS"))
        return UNTERMINATED_AT_NEXT_INPUT;
    if (unterminated_find(sql, "TRIGGER")) return whole;
    if (!unterminated_find(sql, "(")) return UNTERMINATED_AT_SEMICOLON;
    return unterminated_find(sql, "TABLE") ? whole : UNTERMINATED_AT_NEXT_INPUT;
}

bool unterminated_lacks_from(const char *sql)
{
    const char *select = unterminated_find(sql, "SELECT");

    return select && !unterminated_find(select, "FROM");
}

bool unterminated_ends_at_empty_line(const char *sql)
{
    return !unterminated_spans_lines(sql) && !unterminated_find(sql, "UPDATE");
}

bool unterminated_continues(const char *line)
{
    static const char *const CLAUSES[] = {
        "AND",    "AS",     "ASC",     "BETWEEN", "COLLATE",   "CROSS",  "DESC",
        "ESCAPE", "EXCEPT", "FILTER",  "FROM",    "FULL",      "GLOB",   "GROUP",
        "HAVING", "IN",     "INDEXED", "INNER",   "INTERSECT", "IS",     "JOIN",
        "LEFT",   "LIKE",   "LIMIT",   "MATCH",   "NATURAL",   "NOT",    "NULLS",
        "OFFSET", "ON",     "OR",      "ORDER",   "OVER",      "REGEXP", "RETURNING",
        "RIGHT",  "STRICT", "UNION",   "USING",   "WHERE",     "WINDOW", "WITHOUT"};
    struct sqltext_word first = sqltext_next(&line);

    for (size_t i = 0; i < sizeof CLAUSES / sizeof *CLAUSES; i++)
        if (sqltext_is(first.at, first.len, CLAUSES[i])) return true;
    /* A lone "/" is a statement terminator. */
    if (*first.at == '/') return sqltext_next(&line).len > 0;
    return first.len > 0 && strchr(",+-*%|&<>=!", *first.at);
}
