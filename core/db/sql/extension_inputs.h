/* SPDX-License-Identifier: MIT */
/*
 * Deterministic time and random numbers for loadable extensions [E2].
 *
 * Every node executes every write, so a function such as uuid7() must get the same inputs
 * everywhere. While a write statement runs, an extension's wall clock and its calls of
 * sqlite3_randomness() follow from the log entry. At other times they are the real ones.
 *
 * Thread: any; the substitution applies to the calling thread only.
 */
#ifndef CORE_SQL_EXTENSION_INPUTS_H
#define CORE_SQL_EXTENSION_INPUTS_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/keystream.h"

struct extension_inputs {
    uint64_t time_ns;
    struct keystream random;
};

/* Once per process, after chance_configure(). */
void extension_inputs_configure(void);

/* Redirect the clock functions that a library from dlopen() imports. Callers serialize.
 * Returns false if its import table cannot be written. */
bool extension_inputs_redirect(void *library);

/* Serve this thread from inputs, which is borrowed until a call with NULL. */
void extension_inputs_use(struct extension_inputs *inputs);

#endif
