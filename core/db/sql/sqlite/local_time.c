/* SPDX-License-Identifier: MIT */
/* Gives SQLite's localtime hook the zone of the connection that calls it. */
#include "core/db/sql/local_time.h"

static _Thread_local const struct zone *local_time_zone;

void local_time_set_zone(sqlite3 *db, const struct zone *zone)
{
    db->zone = zone;
}

const struct zone *local_time_zone_of_call(void)
{
    return local_time_zone;
}

static int toLocaltime(DateTime *date, sqlite3_context *context)
{
    local_time_zone = sqlite3_context_db_handle(context)->zone;
    return plain_toLocaltime(date, context);
}
