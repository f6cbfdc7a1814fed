/* SPDX-License-Identifier: MIT */
/* The values of last_insert_rowid(), changes() and total_changes(). */
#ifndef CORE_DB_SQL_COUNTED_H
#define CORE_DB_SQL_COUNTED_H

#include <stdint.h>

struct db_counted {
    int64_t rowid, changes, total;
};

/* In place of a connection's counter: its SQL function fails until a write has set it.
 * An unknown total is complemented instead, because drivers still need its increments. */
#define COUNTER_UNKNOWN (INT64_MIN + INT64_C(0x2b5c71e9a4d3))
#define COUNTER_UNKNOWN_TEXT                                                             \
    "() is unknown, because an earlier write did not report it; check the data and "     \
    "reconnect"

#endif
