/* SPDX-License-Identifier: MIT */
#include "core/cluster/connection/table_set.h"

#include <ctype.h>
#include <string.h>

#include "core/base/fnv.h"

/* Ignores case and quotes. */
static uint64_t table_set_of(const struct db_token *name)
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

/* Whether the token is one of these keywords or symbols. */
static bool table_set_token_in(const struct db_token *t, const char *words)
{
    for (size_t len; !t->quoted && *words; words += len + (words[len] != '\0')) {
        len = strcspn(words, " ");
        if (len == t->len && strncasecmp(t->at, words, len) == 0) return true;
    }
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
        if (table_set_token_in(&t, "(")) {
            in_from = in_from << 1 | expected;
            expects_table = expected;
        } else if (table_set_token_in(&t, ")")) {
            in_from >>= 1;
        } else if (table_set_token_in(&t, "delete")) {
            (void)sql_token(&sql, end, &t);
        } else if (table_set_token_in(&t, "from join")) {
            in_from |= 1;
            expects_table = true;
        } else if (table_set_token_in(&t,
                                      "select values group order limit set returning")) {
            in_from &= ~UINT64_C(1);
        } else if (table_set_token_in(&t, ",")) {
            expects_table = in_from & 1;
        } else if (expected) {
            expects_table = sql_take(&sql, end, "."); /* after a schema */
            if (!expects_table) set |= table_set_of(&t);
        }
    }
    return set;
}
