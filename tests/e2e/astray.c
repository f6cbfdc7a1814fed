/* SPDX-License-Identifier: MIT */
/*
 * astray: an extension by which one replica comes to other data than the rest.
 *
 * astray(DIR) is true in a process for which DIR has the file "always-PID", or, a single time,
 * the file "once-PID".
 */
#include <sqlite3ext.h>
#include <stdio.h>
#include <unistd.h>

SQLITE_EXTENSION_INIT1

static void astray(sqlite3_context *c, int argc, sqlite3_value **argv)
{
    char once[4200], always[4200];

    (void)argc;
    snprintf(once, sizeof once, "%s/once-%d", sqlite3_value_text(argv[0]), getpid());
    snprintf(always, sizeof always, "%s/always-%d", sqlite3_value_text(argv[0]),
             getpid());
    sqlite3_result_int(c, unlink(once) == 0 || access(always, F_OK) == 0);
}

int sqlite3_extension_init(sqlite3 *db, char **error, const sqlite3_api_routines *api)
{
    (void)error;
    SQLITE_EXTENSION_INIT2(api);
    return sqlite3_create_function(db, "astray", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC,
                                   NULL, astray, NULL, NULL);
}
