/* SPDX-License-Identifier: MIT */
#include "core/db/sql/many_rows.h"

#include "core/base/buf.h"
#include "core/db/sql/text.h"

/* And the rest of a row.  Every node has to take the same parts: random() goes by them. */
enum { PART_BYTES = 64 << 10 };

/* Past one row in parentheses, if it looks at no table, nor at what triggers change: where
 * there are any, SQLite computes all rows first. */
static bool rows_skip_row(const char **at, const char *end)
{
    struct db_token t, last = {.at = ""};
    unsigned open = 0;

    for (; sql_token(at, end, &t); last = t) {
        /* A table that IN names is looked at without SELECT. */
        if (sql_token_is(&last, "in") && !sql_token_is(&t, "(")) return false;
        /* A function in quotes may be any, and rtreecheck() reads tables. */
        if (sql_token_is(&t, "(") && (last.quoted || sql_token_is(&last, "rtreecheck")))
            return false;
        if (sql_token_is(&t, "("))
            open++;
        else if (open == 0 || sql_token_is(&t, "select") ||
                 sql_token_is(&t, "last_insert_rowid") ||
                 sql_token_is(&t, "total_changes"))
            return false;
        else if (sql_token_is(&t, ")") && --open == 0)
            return true;
    }
    return false;
}

/* Past the comma behind a row; false: there is none. */
static bool rows_skip_comma(const char **at, const char *end, bool *rest)
{
    struct db_token t;

    *rest = sql_token(at, end, &t);
    return *rest && sql_token_is(&t, ",");
}

bool many_rows_find(struct many_rows *m, const char *sql, size_t len)
{
    const char *at = sql, *end = sql + len;
    enum db_word word = sql_first_word(sql, len);
    struct db_token t;
    bool rest;

    if (word != WORD_INSERT && word != WORD_REPLACE) return false;
    do {
        if (!sql_token(&at, end, &t) || sql_token_is(&t, "select")) return false;
    } while (!sql_token_is(&t, "values"));
    *m = (struct many_rows){.head = sql, .rows = at, .next = at, .end = end};
    do {
        if (!rows_skip_row(&at, end)) return false;
    } while (rows_skip_comma(&at, end, &rest));
    return !rest;
}

bool many_rows_take(struct many_rows *m, struct buf *out)
{
    const char *from = m->next, *at = from, *behind;
    bool more, rest;

    if (!from) return false;
    do {
        (void)rows_skip_row(&at, m->end);
        behind = at;
        more = rows_skip_comma(&at, m->end, &rest);
    } while (more && at - from < PART_BYTES);
    buf_clear(out);
    buf_append(out, m->head, (size_t)(m->rows - m->head));
    buf_append(out, from, (size_t)(behind - from));
    buf_append_u8(out, 0);
    m->next = more ? at : NULL;
    return true;
}
