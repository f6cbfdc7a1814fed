/* SPDX-License-Identifier: MIT */
/* What DROP TABLE does to child rows (sqlite/drop.c). Thread: the connection's. */
#ifndef CORE_DB_SQL_DROP_H
#define CORE_DB_SQL_DROP_H

#include <stdbool.h>

struct sqlite3;

/* Whether a DROP TABLE that is prepared from now on skips the foreign keys with ON DELETE
 * CASCADE, SET NULL or SET DEFAULT. Other keys still apply. With legacy_alter_table, a rename
 * then leaves references as they are. Off on a new connection. */
void drop_keep_children(struct sqlite3 *sqlite, bool on);

#endif
