/* SPDX-License-Identifier: MIT */
/*
 * Recognizes dumps that rely on SQLite's default of no foreign keys, such as those of Python's
 * iterdump() and DB Browser for SQLite [loads-and-dumps#foreign-keys]. Any thread.
 */
#ifndef CORE_DB_SQL_DUMP_ORDER_H
#define CORE_DB_SQL_DUMP_ORDER_H

#include <stdbool.h>

#include "core/base/buf.h"

/* Whether the script only creates tables and fills each in one go, does not set foreign_keys,
 * and may insert a row before its parent. If so, check has NUL-terminated statements that fail
 * if such a row has no parent at the end. False when out of memory. */
bool dump_order_defers_keys(struct buf *check, const char *sql, const char *end);

#endif
