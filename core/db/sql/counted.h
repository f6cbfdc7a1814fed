/* SPDX-License-Identifier: MIT */
/* The values of last_insert_rowid(), changes() and total_changes(). */
#ifndef CORE_DB_SQL_COUNTED_H
#define CORE_DB_SQL_COUNTED_H

#include <stdint.h>

struct db_counted {
    int64_t rowid, changes, total;
};

#endif
