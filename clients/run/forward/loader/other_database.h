/* SPDX-License-Identifier: MIT */
/* Reports the databases of a driver that has its own SQLite; see outside_databases.h. */
#ifndef CLIENTS_RUN_FORWARD_LOADER_OTHER_DATABASE_H
#define CLIENTS_RUN_FORWARD_LOADER_OTHER_DATABASE_H

/* Call before SQLite locks the file. `link` is the value of LAUNCHER_LINK_VARIABLE. It reports a
 * path once, and a bounded number of paths. Any thread. */
void other_database_report(const char *link, int fd);

#endif
