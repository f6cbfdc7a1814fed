/* SPDX-License-Identifier: MIT */
/*
 * TEMP objects end with their transaction or request. If one shadows an object in main, a
 * client that expects it to last would go on to change the real object instead.
 */
#ifndef CORE_DB_ENGINE_SHADOW_H
#define CORE_DB_ENGINE_SHADOW_H

struct db_conn;

enum { SHADOW_NAME_MAX = 256 };

/* SQLITE_ROW and a description such as "table t" if the client must be warned of such an
 * object, SQLITE_DONE if not, or an error code. */
int shadow_find(struct db_conn *c, char name[SHADOW_NAME_MAX]);

#endif
