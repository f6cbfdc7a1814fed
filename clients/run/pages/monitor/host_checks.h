/* SPDX-License-Identifier: MIT */
/* Checks of this host's disks and files. Each raises or clears its problems (problem.h). */
#ifndef CLIENTS_RUN_PAGES_MONITOR_HOST_CHECKS_H
#define CLIENTS_RUN_PAGES_MONITOR_HOST_CHECKS_H

#include "clients/run/pages/application.h"

/* Finds out whether the disk of --dir or of a --db takes no more writes. Any thread. */
void host_check_disks(const struct pages_options *options);
/* Its last result, which a change of role does not interrupt. Any thread. */
bool host_disk_is_full(void);
/* It visits every file that was set aside. Any thread. */
void host_check_set_aside(const struct pages_options *options);
/* Compares the directory's size with its limit. The caller holds the barrier's lock. */
void host_check_size(const struct barrier *barrier);
/* Finds files that other processes have created. Thread: that of the standby. */
void host_check_standby(const struct application *app);

#endif
