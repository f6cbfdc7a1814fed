/* SPDX-License-Identifier: MIT */
/*
 * Failover among the addresses of one host name. libcurl chooses the address until a
 * request fails there; from then on the name is pinned to another one.
 */
#ifndef CLI_CLIENT_ADDRESSES_H
#define CLI_CLIENT_ADDRESSES_H

#include <stdbool.h>
#include <stddef.h>

struct addresses_pin {
    char ip[64]; /* "" = libcurl chooses */
};

/*
 * A request to host (HOST:PORT) has failed, after a connection to the IP address `peer`
 * ("" if there was none). Resolves the name again, which may block, and moves the pin to
 * the next address. Returns how many other addresses are worth an attempt.
 */
size_t addresses_advance(struct addresses_pin *pin, const char *host, const char *peer);

/*
 * Returns whether the host's name leads to several nodes. If so, an empty pin is set to the
 * address that a request is waiting for: `peer`, or without one the first, unless it uses a proxy.
 */
bool addresses_pin_current(struct addresses_pin *pin, const char *host, const char *peer);

#endif
