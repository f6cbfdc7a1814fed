/* SPDX-License-Identifier: MIT */
/*
 * Reports what a limited user's statement accesses, while SQLite prepares it (sqlite/access*.c).
 *
 * SQLite's authorizer misses some reads, and cannot tell a view from a common table expression.
 * These reports leave out TEMP objects, and whatever runs with the rights of the schema: views
 * and triggers of main, foreign key actions, and the statements of virtual tables. The names in
 * those are reported when they are created. A shadow table is reported as its virtual table.
 *
 * The header is also compiled with SQLite. Thread: the connection's.
 */
#ifndef CORE_DB_SQL_ACCESS_H
#define CORE_DB_SQL_ACCESS_H

struct sqlite3;

/* A flag of sqlite3_prepare_v3() that SQLite leaves unused, and keeps when it prepares again. */
enum { ACCESS_PREPARE_CHECKED = 0x08 };

enum access_kind {
    ACCESS_QUERY, /* these three name a table or a view */
    ACCESS_EXECUTE,
    ACCESS_SCHEMA,
    ACCESS_FUNCTION,
    ACCESS_FUNCTION_SQL,    /* an extension's function has tried to use the database */
    ACCESS_STORED_FUNCTION, /* a new schema object calls one that might */
    ACCESS_TABLE_FUNCTION,
    ACCESS_MODULE, /* of a new virtual table */
    ACCESS_PRAGMA, /* with its argument, which may be NULL */
    /* What runs with the rights of the schema depends on: */
    ACCESS_SETTING,       /* a PRAGMA, whose current value "0" or "1" is the argument */
    ACCESS_BLOB_MATCHING, /* whether LIKE and GLOB match a BLOB */
    ACCESS_TIME_ZONE,
    ACCESS_STATEMENT /* one that concerns the whole database, by its keyword */
};

struct access_policy {
    /* NULL permits it. Otherwise the error text, which is valid until the next call. */
    const char *(*refuse)(struct access_policy *policy, enum access_kind kind,
                          const char *name, const char *argument);
};

/* While no statement runs. The policy is borrowed until the next call. NULL permits everything. */
void access_set_policy(struct sqlite3 *db, struct access_policy *policy);

#endif
