/* SPDX-License-Identifier: MIT */
/*
 * With statement forwarding, the application's processes connect to the cluster themselves. They
 * exchange the known cluster with their launcher, and get new credentials from it, since they may
 * have dropped the privileges that --user-file needs.
 *
 * The launcher has an abstract datagram socket. It responds only to a secret that is in the
 * application's environment, where the first credentials are too. A process that gets no response
 * continues with what it knows.
 */
#ifndef CLIENTS_RUN_COMMON_LAUNCHER_LINK_H
#define CLIENTS_RUN_COMMON_LAUNCHER_LINK_H

#include "clients/run/common/credentials.h"

#define LAUNCHER_LINK_VARIABLE "RQLITE_RUN_LINK"

/* In the launcher: sets the variable, and starts a thread. user_file may be NULL. */
void launcher_link_serve(credentials_source *user_file);

/* In the application, once: takes the variable's value, which may be NULL. */
void launcher_link_open(const char *value);
/* Before it opens a local database, by its absolute path; see outside_databases.h. Any thread. */
void launcher_link_report_database(const char *path);
/* Before a request. Contacts the launcher at most once a second. Any thread. Returns true if it
 * has ever confirmed that it started with this process's credentials, which thus have worked. */
bool launcher_link_refresh(void);

#endif
