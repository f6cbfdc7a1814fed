/* SPDX-License-Identifier: MIT */
/*
 * The RQLITE_RUN_* variables as the process received them. Servers clear their environment,
 * possibly before they load SQLite, and with it the library. Any thread.
 */
#ifndef CLIENTS_RUN_FORWARD_LOADER_ENVIRONMENT_H
#define CLIENTS_RUN_FORWARD_LOADER_ENVIRONMENT_H

/* As getenv(). It is exported, so that the library finds the copy in loader.so. */
__attribute__((visibility("default"))) char *environment_of_rqlite_run(const char *name);

#endif
