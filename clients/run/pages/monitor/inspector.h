/* SPDX-License-Identifier: MIT */
/*
 * A thread that runs the periodic checks and publishes this launcher's problems, in either role.
 * So neither a slow disk nor a slow cluster makes those checks delay a commit or a takeover.
 *
 * Thread: the main one.
 */
#ifndef CLIENTS_RUN_PAGES_MONITOR_INSPECTOR_H
#define CLIENTS_RUN_PAGES_MONITOR_INSPECTOR_H

#include "clients/run/pages/options.h"

/* Call after monitor_name(). The options must live until inspector_stop(). */
MUST_USE enum err inspector_start(const struct pages_options *options, struct why *why);
/* Does nothing if it has not started. */
void inspector_stop(void);

#endif
