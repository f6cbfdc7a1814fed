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

enum unterminated_end unterminated_write_end(const char *sql)
{
    const char *rest = sql;
    const char *newline = strchr(sqltext_next(&rest).at, '\n');
    /* A statement that already spans lines may well get another: STRICT, ON CONFLICT. */
    enum unterminated_end whole =
        newline && newline[1] ? UNTERMINATED_AT_NEXT_INPUT : UNTERMINATED_AT_ENTER;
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

bool unterminated_continues_query(const char *line)
{
    static const char *const CLAUSES[] = {
        ",",     "AND",       "CROSS", "EXCEPT", "FROM",  "FULL",    "GROUP",  "HAVING",
        "INNER", "INTERSECT", "JOIN",  "LEFT",   "LIMIT", "NATURAL", "OFFSET", "ON",
        "OR",    "ORDER",     "RIGHT", "UNION",  "USING", "WHERE",   "WINDOW"};

    for (size_t i = 0; i < sizeof CLAUSES / sizeof *CLAUSES; i++)
        if (sqltext_skip(&line, CLAUSES[i])) return true;
    return false;
}
