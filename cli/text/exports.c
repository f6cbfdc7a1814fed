/* SPDX-License-Identifier: MIT */
#include "cli/text/exports.h"

#include "cli/text/pragma.h"
#include "cli/text/sqltext.h"

bool exports_is_write(const char *sql)
{
    enum sqltext_kind kind = sqltext_kind(sql);

    if (kind == SQLTEXT_ASKS)
        return !transaction_gives_rows(sql) && !pragma_read(sql).name &&
               !transaction_defers(sql);
    return kind != SQLTEXT_READS && kind != SQLTEXT_TRANSACTS;
}

static bool exports_count(const char *sql, enum exports_to to)
{
    return to == EXPORTS_FILE ||
           (to == EXPORTS_STREAM &&
            (sqltext_has(sql, "FROM") || sqltext_has(sql, "RETURNING")));
}

const char *exports_later_write(const struct transaction *t, enum exports_to to,
                                enum exports_to others)
{
    bool exported = false, committed = false;

    for (size_t i = 0; t->implied && !t->doomed && i < t->n; i++) {
        const char *sql = t->statements[i];

        if (committed && exports_is_write(sql)) return sql;
        if (transaction_gives_rows(sql)) {
            exported = exported || exports_count(sql, to);
            to = others;
        }
        committed = committed || (exported && *transaction_mark(t, i));
    }
    return NULL;
}
