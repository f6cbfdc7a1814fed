/* SPDX-License-Identifier: MIT */
/*
 * A set of table names as a 64-bit Bloom filter, which keeps a connection's state small. It may
 * report a name that was never added. The hash is part of the state's format.
 *
 * Pure; any thread.
 */
#ifndef CORE_DB_SQL_TABLE_SET_H
#define CORE_DB_SQL_TABLE_SET_H

#include <stdint.h>

#include "core/db/sql/text.h"

#define TABLE_SET_ALL UINT64_MAX

/* The set of one name. It ignores case and quotes. */
uint64_t table_set_of(const struct db_token *name);
/* The tables in the statement's FROM clauses, without the target of a DELETE. */
uint64_t table_set_read_by(const char *sql);
bool table_set_has(uint64_t set, const struct db_token *name);

#endif
