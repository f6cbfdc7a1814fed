/* SPDX-License-Identifier: MIT */
/*
 * The cluster runs this library's statements in UTC, even with -time-zone. In any other zone,
 * a statement with the date modifier 'localtime' or 'utc' gets the offsets from a call table.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_TIME_ZONE_H
#define CLIENTS_RUN_FORWARD_SESSION_TIME_ZONE_H

#include "clients/run/forward/session/statement.h"

#define TIME_ZONE_FUNCTION "rqlite_utc_offset"

/* That function: the offset during (start, length), or NULL if it changes. */
void time_zone_offset(sqlite3_context *context, int n, sqlite3_value **arguments);

/* For the authorizer. The name is that of the function or table. */
void time_zone_note(struct plan *plan, int action, const char *name, const char *trigger);
/* Look for the modifiers in the defaults, views and triggers that were noted. */
int time_zone_check_schema(struct session *s, struct plan *plan);
bool time_zone_is_needed(const struct statement *t);

#endif
