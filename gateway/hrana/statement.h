/* SPDX-License-Identifier: MIT */
/*
 * What the front end must know about a statement, derived from its text alone.
 * Pure; any thread. After each call that takes an arena, check arena_failed().
 */
#ifndef GATEWAY_HRANA_STATEMENT_H
#define GATEWAY_HRANA_STATEMENT_H

#include "core/cluster/connection/parameters.h"
#include "core/db/sql/classify.h"
#include "gateway/hrana/alter_column.h"
#include "proto/command.pb-c.h"

struct hrana_error {
    const char *code; /* NULL: no error */
    const char *message;
    const char *extended_code; /* may be NULL */
};

struct hrana_statement {
    Rqlite__Statement message; /* with positional parameters only */
    struct hrana_error error;  /* why it cannot run */
    struct sql_class class;
    struct parameters parameters;
    struct alter_column *alter_column; /* NULL for other statements */
};

/* Copy and analyze a text that should hold exactly one statement. */
void statement_parse(struct hrana_statement *s, const char *sql, size_t len,
                     struct arena *arena);

/* Match the arguments, which are either all named or all positional, to its parameters. */
void statement_bind(struct hrana_statement *s, Rqlite__Parameter **args, size_t n,
                    bool named, struct arena *arena);

#endif
