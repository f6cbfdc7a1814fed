/* SPDX-License-Identifier: MIT */
#include "core/db/sql/table_set.h"

#include <ctype.h>
#include <string.h>

#include "core/base/fnv.h"

uint64_t table_set_of(const struct db_token *name)
{
    uint64_t hash = FNV_BEGIN, set = 0;

    for (size_t i = 0; i < name->len; i++) {
        char lower = (char)tolower((unsigned char)name->at[i]);

        if (!strchr("\"'`[]", lower)) hash = fnv_bytes(hash, &lower, 1);
    }
    hash = (hash ^ hash >> 32) * UINT64_C(0x9e3779b97f4a7c15); /* spreads short names */
    for (int i = 0; i < 3; i++, hash <<= 6) set |= UINT64_C(1) << (hash >> 58);
    return set;
}

bool table_set_has(uint64_t set, const struct db_token *name)
{
    return (table_set_of(name) & ~set) == 0;
}

static bool table_set_ends_from(const struct db_token *t)
{
    static const char *const words[] = {"select", "values", "group",    "order",
                                        "limit",  "set",    "returning"};

    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (sql_token_is(t, words[i])) return true;
    return false;
}

uint64_t table_set_read_by(const char *sql)
{
    const char *end = sql + strlen(sql);
    uint64_t set = 0,
             in_from = 0; /* a bit for each open parenthesis, the innermost lowest */
    bool expects_table = false;

    for (struct db_token t; sql_token(&sql, end, &t);) {
        bool expected = expects_table;

        expects_table = false;
        if (*t.at == '(') {
            in_from = in_from << 1 | expected;
            expects_table = expected;
        } else if (*t.at == ')') {
            in_from >>= 1;
        } else if (sql_token_is(&t, "delete")) {
            (void)sql_token(&sql, end, &t);
        } else if (sql_token_is(&t, "from") || sql_token_is(&t, "join")) {
            in_from |= 1;
            expects_table = true;
        } else if (table_set_ends_from(&t)) {
            in_from &= ~UINT64_C(1);
        } else if (*t.at == ',') {
            expects_table = in_from & 1;
        } else if (expected) {
            expects_table = sql_take(&sql, end, "."); /* after a schema */
            if (!expects_table) set |= table_set_of(&t);
        }
    }
    return set;
}
