/* SPDX-License-Identifier: MIT */
/*
 * Opener: tries a schema with this program's SQLite for a frozen program, in a child process. A
 * crash there would otherwise end one leader after another.
 */
#ifndef CORE_SERVER_OPENER_H
#define CORE_SERVER_OPENER_H

#include <stdbool.h>
#include <stddef.h>

#define OPENER_FLAG "-open-schema" /* the child's only argument */

/* A schema_opener (core/node/startup/options.h). Any thread; blocks until the child exits. */
bool opener_run(const void *schema, size_t len, char *report, size_t size);
/* The child. Returns its exit status. */
int opener_main(void);

#endif
