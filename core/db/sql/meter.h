/* SPDX-License-Identifier: MIT */
/*
 * The part of weight.c that SQLite's fast paths use (sqlite/meter.c, sqlite/sort.c).
 */
#ifndef CORE_SQL_METER_H
#define CORE_SQL_METER_H

#include "core/db/sql/weight.h"

enum {
    BYTES_PER_STEP = 64, /* a copy of them takes about as long */
    LITTLE = 256 << 10   /* bytes; an ordinary statement stays below it */
};

/* The calling thread's meter, or NULL outside the statements of an entry. */
extern _Thread_local struct db_weight *meter_current;

/* Reserves optional scratch memory, or releases it if bytes is negative. It counts against
 * a reader's limit, but never for an entry. A refusal does not fail the statement. */
bool meter_reserve_scratch(int64_t bytes);

#endif
