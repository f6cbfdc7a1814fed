/* SPDX-License-Identifier: MIT */
/* restore: `rqlited restore`, which needs no node [point-in-time-restore]. */
#ifndef CORE_SERVER_RESTORE_H
#define CORE_SERVER_RESTORE_H

/* What it leaves in a data directory, for the node that is started there to load. */
#define RESTORE_FILE "restored.sqlite"

/* argv[0] is "restore".  Says what came of it, and returns the exit status. */
int restore_command(int argc, const char *const *argv);

#endif
