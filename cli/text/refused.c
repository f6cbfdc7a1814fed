/* SPDX-License-Identifier: MIT */
#include "cli/text/refused.h"

#include <string.h>
#include <strings.h>

/* A table that only the sqlite3 shell has. */
static bool refused_is_of_sqlite3(const char *name)
{
    static const char *const NAMES[] = {
        "fsdir",    "dbstat",      "sqlite_dbpage", "sqlite_dbdata",  "sqlite_dbptr",
        "bytecode", "tables_used", "sqlite_stmt",   "sqlite_memstat", "completion",
        "zipfile",  "pragma_",     "vfsstat",       "wholenumber"};

    name += strncmp(name, "main.", 5) == 0 ? 5 : 0;
    for (size_t i = 0; i < sizeof NAMES / sizeof *NAMES; i++)
        if (strncasecmp(name, NAMES[i], strlen(NAMES[i])) == 0) return true;
    return false;
}

bool refused_by_node(const char *text)
{
    static const char *const BOTH[] = {/* at the beginning, or anywhere behind a space */
                                       "constraint failed",
                                       "syntax error",
                                       "incomplete input",
                                       "unrecognized token",
                                       "no such column",
                                       "no such index",
                                       "no such view",
                                       "no such trigger",
                                       "no such savepoint",
                                       "already exists",
                                       "there is already",
                                       "values were supplied",
                                       "values for",
                                       "has no column named",
                                       "datatype mismatch",
                                       "ambiguous column name",
                                       "duplicate column name",
                                       "misuse of aggregate",
                                       "no tables specified",
                                       "because it is a view",
                                       "foreign key mismatch",
                                       "malformed JSON",
                                       "integer overflow",
                                       "to delete table",
                                       "to delete view",
                                       "object name reserved for internal use"};
    const char *at;

    if (!text) return false;
    if (strncmp(text, "no such table: ", 15) == 0)
        return refused_is_of_sqlite3(text + 15);
    for (size_t i = 0; i < sizeof BOTH / sizeof *BOTH; i++) {
        at = strstr(text, BOTH[i]);
        if (at && (at == text || at[-1] == ' ')) return false;
    }
    return true;
}
