/* SPDX-License-Identifier: MIT */
#include "core/db/sql/client_values.h"

#include <ctype.h>
#include <string.h>

#include "core/base/sql_lex.h"
#include "core/db/sql/text.h"

#define IS_ONE_OF(t, ...)                                                                \
    client_values_is_one_of(t, (const char *const[]){__VA_ARGS__, NULL})

static bool client_values_is_one_of(const struct db_token *t, const char *const *words)
{
    while (*words && !sql_token_is(t, *words)) words++;
    return *words;
}

/* Moves to the token that ends a clause such as WHERE. */
static void client_values_skip_clause(const char **at, const char *end,
                                      bool ends_at_comma)
{
    const char *next = *at;
    int depth = 0;

    for (struct db_token t; sql_token(&next, end, &t); *at = next) {
        depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
        if (depth < 0) return;
        if (depth == 0 &&
            (IS_ONE_OF(&t, "select", "values", "join", "set", "group", "order") ||
             (ends_at_comma && sql_token_is(&t, ","))))
            return;
    }
}

/* Moves past the parentheses of EXISTS or count(), whose values are not stored. */
static void client_values_skip_arguments(const char **at, const char *end)
{
    int depth = 0;

    for (struct db_token t; sql_token(at, end, &t);)
        if ((depth += sql_token_is(&t, "(") - sql_token_is(&t, ")")) <= 0) return;
}

static bool client_values_ends_operand(const struct db_token *t)
{
    return t->quoted || sql_token_is(t, ")") ||
           (sql_lex_is_word(*t->at) && !sql_lex_is_reserved(t->at, t->len));
}

bool client_values_in(const char *sql)
{
    const char *end = sql + strlen(sql);
    bool selects = false;  /* not yet in a table's definition */
    bool operates = false; /* after a binary operator, whose left operand has passed */
    int depth = 0;         /* inside a function whose numbers are not stored */

    for (struct db_token t, last = {.at = ""}; sql_token(&sql, end, &t); last = t) {
        bool is_number = isdigit((unsigned char)*t.at);
        const char *rest = sql;

        if (IS_ONE_OF(&t, "values", "set") || strchr("?:@$#", *t.at)) return true;
        if (selects && (*t.at == '\'' ||
                        (is_number && !operates && (depth == 0 || *last.at == '('))))
            return true;
        selects |= sql_token_is(&t, "select");
        if (strchr("+-*/%<>=!", *t.at))
            operates |= client_values_ends_operand(&last);
        else if (!is_number && *t.at != '.')
            operates = false;
        if (depth > 0)
            depth += sql_token_is(&t, "(") - sql_token_is(&t, ")");
        else if (IS_ONE_OF(&last, "sum", "round", "substr"))
            depth = sql_token_is(&t, "(");
        if (IS_ONE_OF(&t, "where", "on", "having", "group", "order", "limit",
                      "returning"))
            client_values_skip_clause(&sql, end, sql_token_is(&t, "on"));
        else if (IS_ONE_OF(&t, "exists", "count") && sql_take(&rest, end, "("))
            client_values_skip_arguments(&sql, end);
    }
    return false;
}
