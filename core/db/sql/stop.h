/* SPDX-License-Identifier: MIT */
/*
 * stop: how others end a read.
 */
#ifndef CORE_SQL_STOP_H
#define CORE_SQL_STOP_H

#include <stdatomic.h>
#include <stdbool.h>

#define DB_CANCELLED "statement cancelled"
enum { DB_CANCELLED_CODE = 9 }; /* SQLITE_INTERRUPT */

/* Flags by which others end a read soon; each may be NULL. */
struct db_stop {
    const atomic_bool *cancelled;   /* nobody wants to know the result */
    const atomic_bool *detached;    /* overrides cancelled; must be set before it */
    const atomic_uint *in_the_way;  /* odd: its thread is wanted for other reads */
    const atomic_bool *awaited;     /* so is any thread: wait less for slow clients */
    unsigned grace_ms;              /* it may run this long in spite of in_the_way */
    const atomic_bool *interrupted; /* statements fail with DB_CANCELLED */
};

/* This thread counts there how often it asks whether its read has to end.  A thread that
 * computes and never asks is inside SQLite, and nothing ends it. */
void allowance_pulse(atomic_uint *count);

#endif
