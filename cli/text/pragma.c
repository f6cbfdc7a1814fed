/* SPDX-License-Identifier: MIT */
#include "cli/text/pragma.h"

#include <string.h>

#include "cli/text/sqltext.h"

static const char CHECKPOINT[] = "wal_checkpoint";

static const struct pragma KNOWN[] = {
    {.name = "foreign_keys", .role = PRAGMA_OF_KEYS},
    {.name = "ignore_check_constraints", .role = PRAGMA_OF_MEANING},
    {.name = "case_sensitive_like", .role = PRAGMA_OF_MEANING},
    {.name = "recursive_triggers", .role = PRAGMA_OF_MEANING},
    {.name = "legacy_alter_table", .role = PRAGMA_OF_MEANING},
    {.name = "reverse_unordered_selects", .role = PRAGMA_OF_MEANING},
    {.name = "journal_mode", .role = PRAGMA_OF_FILE},
    {.name = "synchronous", .role = PRAGMA_OF_FILE},
    {.name = "wal_autocheckpoint", .role = PRAGMA_OF_FILE},
    {.name = CHECKPOINT, .role = PRAGMA_OF_FILE},
    {.name = "encoding", .role = PRAGMA_WIDE},
};

static bool pragma_is_any(struct sqltext_word w, const char *const *words)
{
    while (*words && !sqltext_is_called(w, *words)) words++;
    return *words != NULL;
}

/* "= value" or "(value)", and the end. */
static bool pragma_take_value(const char *at, struct sqltext_word *value, bool *has_sign)
{
    bool closes = sqltext_skip(&at, "(");

    if (!closes && !sqltext_skip(&at, "=")) return false;
    *has_sign = sqltext_skip(&at, "-") || sqltext_skip(&at, "+");
    *value = sqltext_next(&at);
    bool number = value->len > 0 && strspn(value->at, "0123456789") == value->len;
    if (!number &&
        (*has_sign ||
         !(sqltext_is_name(*value) || sqltext_is_called(*value, "ON") ||
           sqltext_is_called(*value, "DELETE") || sqltext_is_called(*value, "DEFAULT"))))
        return false;
    return (!closes || sqltext_skip(&at, ")")) && sqltext_is_over(at);
}

/* What stands behind the name of a known one. */
static struct pragma pragma_read_value(struct pragma p, const char *at, bool of_main)
{
    static const char *const ON[] = {"ON", "1", "YES", "TRUE", NULL},
                             *const OFF[] = {"OFF", "0", "NO", "FALSE", NULL},
                             *const WIDE[] = {"UTF-16",  "UTF-16le", "UTF-16be", "UTF16",
                                              "UTF16le", "UTF16be",  NULL};
    struct sqltext_word value;
    bool has_sign;

    if (sqltext_is_over(at)) return p.name == CHECKPOINT ? p : (struct pragma){0};
    if (!pragma_take_value(at, &value, &has_sign)) {
        p.role = PRAGMA_DOUBTFUL;
    } else if (p.role == PRAGMA_WIDE) {
        if (!of_main || !pragma_is_any(value, WIDE)) return (struct pragma){0};
    } else if (p.role != PRAGMA_OF_FILE) {
        p.on = pragma_is_any(value, ON);
        if (!of_main || has_sign || (!p.on && !pragma_is_any(value, OFF)))
            p.role = PRAGMA_DOUBTFUL;
    }
    return p;
}

struct pragma pragma_read(const char *sql)
{
    struct pragma p = {0};
    const char *at = sql;
    bool explained = sqltext_skip(&at, "EXPLAIN"), of_main = true, named = true;
    struct sqltext_word name;

    if (explained && sqltext_skip(&at, "QUERY")) (void)sqltext_skip(&at, "PLAN");
    if (!sqltext_skip(&at, "PRAGMA")) return p;
    name = sqltext_next(&at);
    if (sqltext_skip(&at, ".")) {
        of_main = sqltext_is_called(name, "main") || sqltext_is_called(name, "temp");
        named = sqltext_is_name(name);
        name = sqltext_next(&at);
    }
    for (size_t i = 0; i < sizeof KNOWN / sizeof *KNOWN; i++)
        if (sqltext_is_called(name, KNOWN[i].name))
            p = pragma_read_value(KNOWN[i], at, of_main);
    /* SQLite sets many while it reads them, so by EXPLAIN, too. */
    if (p.name && (explained || !named)) p.role = PRAGMA_DOUBTFUL;
    return p;
}
