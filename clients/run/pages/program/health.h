/* SPDX-License-Identifier: MIT */
/*
 * The command of --health, which the owner runs beside the program.
 *
 * A program that was healthy and then keeps failing is stopped. One that has never been
 * healthy is stopped only for a standby on which it has not failed. So a program that fails
 * everywhere stays on one host. A full disk fails the check only while there is such a
 * standby. Thread: the main one.
 */
#ifndef CLIENTS_RUN_PAGES_HEALTH_H
#define CLIENTS_RUN_PAGES_HEALTH_H

#include <signal.h>

#include "clients/run/pages/options.h"

struct health {
    const struct pages_options *options;
    const char *application;
    pid_t check; /* 0 between two */
    uint64_t next_ms, check_until_ms, fails_at_ms;
    uint64_t explain_at_ms; /* when the error of a check that has never passed is shown */
    bool has_passed, is_passing, has_warned, is_explaining;
};

/* The program has started. Without --health, the other functions do nothing. */
void health_start(struct health *health, const struct pages_options *options,
                  const char *application);
/* A child of the launcher has ended. */
void health_on_exit(struct health *health, pid_t child, int status);
/* Call many times a second. Returns true if the program should be stopped. */
bool health_step(struct health *health, const sigset_t *command_mask);
void health_stop(struct health *health);

#endif
