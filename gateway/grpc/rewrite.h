/* SPDX-License-Identifier: MIT */
/* Adjusts SQL so that the engine, which follows rqlite, returns the rows that SQLite would. */
#ifndef GATEWAY_GRPC_REWRITE_H
#define GATEWAY_GRPC_REWRITE_H

#include "core/base/arena.h"

/* The string to run in place of sql. NULL when out of memory. */
char *grpc_rewrite_sql(struct arena *arena, const char *sql, size_t len);

#endif
