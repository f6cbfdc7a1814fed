/* SPDX-License-Identifier: MIT */
/* restore: `rqlited restore`, which needs no node [point-in-time-restore]. */
#ifndef CORE_SERVER_RESTORE_H
#define CORE_SERVER_RESTORE_H

#include <stdbool.h>

#include "core/base/err.h"

struct logger;

/* Before a node changes its directory. ERR_INVALID if that holds only an interrupted restore.
 * has_source: the node gets its data elsewhere, so a warning is enough. */
MUST_USE enum err restore_check_finished(const char *dir, bool has_source,
                                         struct logger *logger, struct why *why);

/* argv[0] is "restore".  Says what came of it, and returns the exit status, or
 * PROGRAM_DECLINED for a chain that the predecessor must replay. */
int restore_command(int argc, const char *const *argv, bool has_predecessor);

#endif
