/* SPDX-License-Identifier: MIT */
/*
 * change: the message Change (proto/changes.proto), packed without a detour: of a row that is
 * being changed, of a statement, and of all that a table has.  The caller's thread.
 */
#ifndef CORE_TAP_CHANGE_H
#define CORE_TAP_CHANGE_H

#include "core/base/buf.h"
#include "core/db/conn/conn.h"

enum change_op {
    CHANGE_INSERT = 1,
    CHANGE_UPDATE,
    CHANGE_DELETE,
    CHANGE_DDL,
    CHANGE_LOAD
};

struct change { /* what is zero is left out */
    enum change_op op;
    const char *table, *owner;
    int64_t new_id, old_id;
    size_t n; /* of each of the next three */
    const char *const *columns;
    const struct db_value *before, *after;
    const char *sql;
    size_t sql_len;
    bool legacy_alter_table, foreign_keys;
};

size_t change_size(const struct change *c);
/* In place of what out has; size: as above. */
void change_pack(struct buf *out, const struct change *c, size_t size);

/* Packs in one pass, without change_size(). Returns the size, or 0 if the change may not fit.
 * The capacity is at least 128 bytes. */
size_t change_try_pack(uint8_t *out, size_t capacity, const struct change *c);

/* False: it takes no more. */
typedef bool change_taker(void *arg, const struct change *c);

/* Each row of that table in main, as an INSERT.  SQLite's code; SQLITE_ABORT: of take(). */
int change_rows(struct db_conn *c, const char *table, change_taker *take, void *arg);

/* What makes the objects in main for which the condition holds, as DDL in the order in which they
 * were made.  It is about sqlite_schema, with name as ?1.  Without one, tables behind virtual ones are
 * left out: they come with those.  Codes as above. */
int change_schema(struct db_conn *c, const char *condition, const char *name,
                  change_taker *take, void *arg);

#endif
