/* SPDX-License-Identifier: MIT */
/* Runs this process's own file as a child, which may choose another of its programs. Any thread. */
#ifndef CORE_BASE_CHILD_H
#define CORE_BASE_CHILD_H

#include <stdatomic.h>

#include "core/base/err.h"

#define CHILD_SELF "/proc/self/exe" /* even if another release has replaced the file */

/* Blocks until it has exited, and sends it SIGTERM once *stop is set. stop may be NULL. Its standard
 * error goes to output too. The caller judges it by what it wrote, because the exit status is lost if
 * SIGCHLD is ignored. ERR_IO: it could not be started. */
MUST_USE enum err child_run(const char *const *argv, int input, int output,
                            const atomic_bool *stop, struct why *why);

#endif
