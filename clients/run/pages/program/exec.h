/* SPDX-License-Identifier: MIT */
/*
 * --exec: a command beside the owner's program [pages#commands-beside-the-program].
 *
 * The launcher accepts requests on an abstract socket, and passes each connection to the
 * guard. The command is then a descendant of the guard, under the program's filter, and
 * ends with the program. Only the launcher's user and root are served.
 */
#ifndef CLIENTS_RUN_PAGES_EXEC_H
#define CLIENTS_RUN_PAGES_EXEC_H

#include <signal.h>

#include "clients/run/pages/options.h"

/* --- the launcher --- */

/* Accepts requests in a thread, once the launcher has its lock. A failure only warns. */
void exec_listen(const struct pages_options *options);
/* Later requests go to this socket, which it takes over. With -1 they are refused. */
void exec_set_guard(int socket);

/* --- the guard --- */

/* Takes a connection from that socket, and serves it in a new child, which adopts what the
 * command leaves running. The command's end is a barrier for the directory, which may be
 * NULL. Returns the child, 0 if it has refused, or -1 once the launcher has closed it. */
pid_t exec_serve(int socket, const char *directory, const sigset_t *command_mask);

/* --- the caller --- */

/* Forwards signals, and sets the exit status or dies of the command's signal. */
MUST_USE enum err exec_call(const struct pages_options *options, int *status,
                            struct why *why);

#endif
