/* SPDX-License-Identifier: MIT */
/*
 * The process between the launcher and the command. It adopts the program's orphans, and
 * kills them all when the program ends, or when the launcher asks or dies. Otherwise a
 * worker could serve stale data, and keep the port of the next start.
 */
#ifndef CLIENTS_RUN_PAGES_GUARD_H
#define CLIENTS_RUN_PAGES_GUARD_H

#include <signal.h>
#include <stdbool.h>

#include "clients/run/pages/options.h"

/* Makes the guard kill the program, and then die of SIGKILL. */
#define GUARD_KILL_SIGNAL SIGRTMAX

/* Does this signal ask a program to end? SIGHUP often means to reload. */
bool guard_is_stop_signal(int number);

/*
 * Call in a new child, with `signals` blocked. It passes those that its parent sends on to
 * the command, and exits as the command does. After status 0 it first waits for daemons.
 * `requests` is the socket of exec_serve().
 */
_Noreturn void guard_run(const struct pages_options *options, int requests,
                         const sigset_t *signals, const sigset_t *command_mask);

#endif
