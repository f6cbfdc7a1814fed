/* SPDX-License-Identifier: MIT */
/* statements: converts a public request to the internal one. Pure. */
#ifndef GATEWAY_GRPC_STATEMENTS_H
#define GATEWAY_GRPC_STATEMENTS_H

#include "core/base/arena.h"
#include "proto/command.pb-c.h"
#include "proto/grpc/database.pb-c.h"

/* Statements, read options and settings. Values are borrowed from in, and the rest is in
 * the arena. ERR_INVALID, ERR_NOMEM. */
MUST_USE enum err grpc_statements_convert(Rqlite__QueryRequest *out,
                                          Rqlite__V1__Request *in, struct arena *arena,
                                          struct why *why);
/* The same, but out->connection is left to the caller. */
MUST_USE enum err grpc_statements_convert_run(Rqlite__QueryRequest *out,
                                              const Rqlite__V1__RunRequest *in,
                                              struct arena *arena, struct why *why);
/* Set out->calls. False when out of memory. */
bool grpc_statements_convert_calls(Rqlite__ConnectionOptions *out,
                                   const Rqlite__V1__RunRequest *in, struct arena *arena);

#endif
