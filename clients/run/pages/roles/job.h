/* SPDX-License-Identifier: MIT */
/*
 * Whether the program is a job or a service. A job is meant to end, however long it takes, and
 * running it again could repeat its commits. A service is monitored, or has several launchers.
 *
 * Thread: the main one.
 */
#ifndef CLIENTS_RUN_PAGES_JOB_H
#define CLIENTS_RUN_PAGES_JOB_H

#include "clients/run/pages/application.h"

/* The reason of a term whose program has finished. The cluster stores it. */
#define JOB_FINISHED "the program exited with status 0"

/* Is it a job, as far as the cluster shows within a moment? */
bool job_is_likely(struct application *app);
/* For a standby that has just read the store. Fails with ERR_IO if its last term ended in the
 * middle of a job, and otherwise as batch.h says. A launcher that waits to run a job looks like
 * a standby. So the interrupted one lets it go first, and fails if its program finishes. */
MUST_USE enum err job_check_interruption(struct application *app, struct why *why);
/* For a program that has exited with 0. Fails with ERR_IO if that was a repeated job, as after
 * a waiting launcher has left or failed. */
MUST_USE enum err job_check_finish(const struct application *app, struct why *why);

#endif
