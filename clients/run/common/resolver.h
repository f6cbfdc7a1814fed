/* SPDX-License-Identifier: MIT */
/*
 * Name lookups that outlast an outage of the name server. Each name's latest addresses are
 * kept, and used while a lookup fails or is slow. A slow lookup continues in a thread, at
 * most one per name. Any thread. A child process keeps the addresses.
 */
#ifndef CLIENTS_RUN_COMMON_RESOLVER_H
#define CLIENTS_RUN_COMMON_RESOLVER_H

#include "clients/run/common/socket.h"

/*
 * Looks up HOST:PORT. It waits briefly if the name has known addresses, somewhat longer if
 * only other names have, and otherwise as long as the lookup takes. ERR_TIMEOUT: the lookup
 * continues. Finds no address on failure. why may be NULL.
 */
enum err resolver_find(struct socket_addresses *out, const char *name, struct why *why);
/* The same for an optional name, for which it always waits briefly. */
enum err resolver_find_quickly(struct socket_addresses *out, const char *name);
/* Starts to look up all of --nodes, so that a failover needs no name server. */
void resolver_prefetch(void);
/* Puts their addresses into the environment, for processes that start during an outage. */
void resolver_export(void);

#endif
