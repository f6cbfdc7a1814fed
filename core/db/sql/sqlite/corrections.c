/* SPDX-License-Identifier: MIT */
/*
 * Corrections of wrong results of the pinned SQLite.
 */
#include "core/db/sql/corrections.h"

/* The distance is stored, so that a zeroed connection has the newest version. */
uint32_t corrections_load_version(const sqlite3 *db)
{
    return DB_RULES - db->versions_behind;
}

void corrections_store_version(sqlite3 *db, uint32_t rules)
{
    if (rules == corrections_load_version(db)) return;
    db->versions_behind = (i8)(DB_RULES - rules);
    sqlite3ExpirePreparedStatements(db, 1);
}
