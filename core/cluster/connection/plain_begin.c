/* SPDX-License-Identifier: MIT */
#include "core/cluster/connection/plain_begin.h"

#include <string.h>

#include "core/db/sql/classify.h"

/* Every request passes this, so most must end at the first test. */
static bool plain_begin_may_occur(const char *sql)
{
    char first = (char)(*sql | 0x20);
    bool other_verb = first >= 'a' && first <= 'z' && first != 'b';

    return (!other_verb || strchr(sql, ';')) && strcasestr(sql, "begin");
}

static bool plain_begin_occurs(const char *at)
{
    const char *end = at + strlen(at);

    for (size_t len; (len = sql_next_statement(&at, end)) > 0; at += len)
        if (sql_classify_verb(at, at + len).mode > SQL_IMMEDIATE) return true;
    return false;
}

const char *plain_begin_check(Rqlite__Statement *const *statements, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (plain_begin_may_occur(statements[i]->sql) &&
            plain_begin_occurs(statements[i]->sql))
            return "BEGIN ISOLATION LEVEL, LOCKING and CONCURRENT need ?connection or "
                   "?tx "
                   "(in gRPC, begin); nothing was executed; add that, or use BEGIN";
    return NULL;
}
