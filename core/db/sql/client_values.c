/* SPDX-License-Identifier: MIT */
#include "core/db/sql/client_values.h"

#include <ctype.h>
#include <string.h>

#include "core/base/sql_lex.h"
#include "core/db/sql/text.h"

#define IS_ONE_OF(t, ...)                                                                \
    client_values_is_one_of(t, (const char *const[]){__VA_ARGS__, NULL})

/* One item of a select list, of SET or of FROM. */
struct item {
    int depth; /* in parentheses, relative to its list */
    bool has_literal, has_column;
    bool ends_operand; /* the last token did, so a name after it is an alias */
};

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

static void client_values_add(struct item *item, const struct db_token *t,
                              const char *rest, const char *end)
{
    bool is_blob = t->len == 1 && tolower((unsigned char)*t->at) == 'x' && *rest == '\'';
    bool is_literal = *t->at == '\'' || isdigit((unsigned char)*t->at) || is_blob;
    bool is_name =
        !is_literal &&
        (t->quoted || (sql_lex_is_word(*t->at) && !sql_lex_is_reserved(t->at, t->len)));

    item->has_literal |= is_literal;
    item->has_column |= is_name && !item->ends_operand && !sql_take(&rest, end, "(");
    item->has_column |= sql_token_is(t, "*") && !item->ends_operand;
    if (sql_token_is(t, "=")) item->has_column = false; /* it may be assigned to */
    item->depth += sql_token_is(t, "(") - sql_token_is(t, ")");
    item->ends_operand = is_literal || is_name || IS_ONE_OF(t, ")", "as");
}

bool client_values_in(const char *sql)
{
    const char *end = sql + strlen(sql);
    struct item item = {0};
    bool has_list = false; /* not before SELECT or SET, as in a table's definition */

    for (struct db_token t; sql_token(&sql, end, &t);) {
        bool filters = IS_ONE_OF(&t, "where", "on", "having", "group", "order", "limit",
                                 "returning");
        bool begins_list = IS_ONE_OF(&t, "select", "set");

        if (sql_token_is(&t, "values") || strchr("?:@$#", *t.at)) return true;
        if (filters) client_values_skip_clause(&sql, end, sql_token_is(&t, "on"));
        if (!filters && !begins_list &&
            !IS_ONE_OF(&t, "from", "join", "union", "except", "intersect") &&
            !(item.depth == 0 && IS_ONE_OF(&t, ",", ")"))) {
            client_values_add(&item, &t, sql, end);
            continue;
        }
        if (has_list && item.has_literal && !item.has_column) return true;
        has_list |= begins_list;
        item = (struct item){.ends_operand = sql_token_is(&t, ")")};
    }
    return has_list && item.has_literal && !item.has_column;
}
