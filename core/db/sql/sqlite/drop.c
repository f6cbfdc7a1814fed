/* SPDX-License-Identifier: MIT */
/* With foreign keys on, DROP TABLE first deletes all rows, which runs ON DELETE actions. */
#include "core/db/sql/drop.h"

void drop_keep_children(sqlite3 *db, bool on)
{
    db->keeps_children = on;
}

/* SQLite disables triggers only for that implicit DELETE. */
static bool drop_skips_key(const Parse *parse, const FKey *key)
{
    return parse->disableTriggers && parse->db->keeps_children &&
           key->aAction[0] > OE_Restrict;
}
