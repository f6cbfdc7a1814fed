/* SPDX-License-Identifier: MIT */
/* The launcher's side of the program: signals, and its end. Thread: the main one. */
#ifndef CLIENTS_RUN_PAGES_PROGRAM_H
#define CLIENTS_RUN_PAGES_PROGRAM_H

#include <signal.h>

#include "clients/run/pages/hook/filter.h"
#include "clients/run/pages/cluster/lease.h"
#include "clients/run/pages/options.h"

/* With --health, it runs once the check has passed, and is failing if that is overdue. */
enum program_phase { PROGRAM_STARTING, PROGRAM_RUNNING, PROGRAM_FAILING };

struct program {
    pid_t guard;
    int listener;      /* of its filter; the caller closes it */
    bool has_exited;   /* and was not killed for the lease */
    int status;        /* as wait() gives it */
    bool is_unhealthy; /* it was stopped for that */
    bool has_moved;    /* it was stopped for a move */
    int stop_signal;   /* one that was forwarded to end it, or 0 */
    sigset_t signals;
    /* Any thread. */
    _Atomic enum program_phase phase;
    _Atomic bool must_move;
    _Atomic bool must_stop; /* it gets SIGTERM, and SIGKILL one lease period later */
};

/* Until a program starts, and after it has ended: signals that end a process end the
 * launcher, also as process 1, and others are discarded. */
void program_init_signals(void);
void program_resume_signals(void);
/* Defers them until they are resumed, for work that must clean up. */
void program_hold_signals(void);
bool program_is_told_to_stop(void);
/* For a standby: warns if it was sent what some images use as their stop signal. */
void program_report_ignored_signals(void);

/* Starts the command under the filter. */
MUST_USE enum err program_start(struct program *program,
                                const struct pages_options *options,
                                struct fd_range range, struct why *why);
/* Forwards signals until the program ends. Has it killed if the lease is lost, and
 * stops it if it fails its health check or must move. */
void program_supervise(struct program *program, const struct pages_options *options,
                       struct lease *lease);
/* Any thread. */
void program_request_move(struct program *program);

#endif
