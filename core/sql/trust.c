/* SPDX-License-Identifier: MIT */
#include "core/sql/trust.h"

#include <stddef.h>

void trust_harden(sqlite3 *sqlite)
{
    const struct {
        int option, on;
    } settings[] = {
        {SQLITE_DBCONFIG_DEFENSIVE, 1},
        {SQLITE_DBCONFIG_TRUSTED_SCHEMA, trust_functions == NULL},
        {SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION, 0},
        {SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER, 0}, /* takes pointers as blobs */
    };

    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        sqlite3_db_config(sqlite, settings[i].option, settings[i].on, NULL);
}
