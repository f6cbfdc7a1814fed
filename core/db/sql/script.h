/* SPDX-License-Identifier: MIT */
/* Transaction structure of a SQL script [http-api#load]. Pure. */
#ifndef CORE_DB_SQL_SCRIPT_H
#define CORE_DB_SQL_SCRIPT_H

#include <stdbool.h>

struct buf;

struct script_says {
    bool transaction; /* everything but connection settings is in one transaction */
    bool no_keys;     /* it turns foreign keys off before that, and never on */
};

struct script_says script_read_says(const char *sql, const char *end);
/* Whether it starts by deferring foreign keys, and has neither a transaction of its own nor a
 * statement that needs to run outside one. Cloudflare D1 exports so, as it runs a file atomically. */
bool script_implies_transaction(const char *sql, const char *end);
bool script_has_only_pragmas(const char *sql, const char *end);

/* Append the script to out as one transaction, with the same line numbers. Its own
 * transactions become savepoints. Leading settings stay outside, where they take effect.
 * keys: foreign keys are enforced at its start. Returns false if they would stay enforced
 * for a statement that the script runs without them. The statements of check, which may be
 * empty, run last. */
bool script_make_atomic(struct buf *out, const char *sql, const char *end, bool keys,
                        const char *check);

#endif
