/* SPDX-License-Identifier: MIT */
#include "cli/text/sqlkind.h"

#include <string.h>

#include "cli/text/pragma.h"
#include "cli/text/sqltext.h"

bool sqlkind_gives_rows(const char *sql)
{
    enum sqltext_kind kind = sqltext_kind(sql);

    if (kind == SQLTEXT_ASKS) return !strchr(sql, '=') && !pragma_read(sql).name;
    return kind == SQLTEXT_READS ||
           (kind == SQLTEXT_WRITES && sqltext_has(sql, "RETURNING"));
}

bool sqlkind_may_write(const char *sql)
{
    enum sqltext_kind kind = sqltext_kind(sql);

    if (kind == SQLTEXT_ASKS)
        return strchr(sql, '=') && !pragma_read(sql).name &&
               !sqltext_has(sql, "defer_foreign_keys");
    return kind != SQLTEXT_READS && kind != SQLTEXT_TRANSACTS;
}
