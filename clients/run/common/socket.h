/* SPDX-License-Identifier: MIT */
/*
 * A TCP connection, with TLS if configured. It never raises SIGPIPE or keeps one of the
 * descriptors 0 to 2. One owner.
 */
#ifndef CLIENTS_RUN_COMMON_SOCKET_H
#define CLIENTS_RUN_COMMON_SOCKET_H

#include <netinet/in.h>
#include <sys/types.h>

#include "core/base/err.h"

enum { SOCKET_ADDRESSES_MAX = 32 };

union socket_address { /* unused bytes are zero */
    struct sockaddr_in6 v6;
    struct sockaddr_in v4;
    struct sockaddr any;
};

struct socket_addresses {
    union socket_address list[SOCKET_ADDRESSES_MAX];
    int n;
};

struct socket {
    int fd;
    ino_t inode; /* daemons close all descriptors, and the number is then reused */
    struct ssl_st *tls;
};

/* Looks up HOST:PORT, with flags of getaddrinfo(). That may block. Finds no address on
 * failure. why may be NULL. */
enum err socket_resolve(struct socket_addresses *out, const char *name, int flags,
                        struct why *why);
bool socket_address_equal(const union socket_address *a, const union socket_address *b);
/*
 * Connects to the first of the addresses that accepts, and removes those before it (all,
 * if none accepts). TLS verifies the name, HOST:PORT. ERR_INVALID means a certificate
 * problem, which no retry fixes. Close the socket in any case.
 */
MUST_USE enum err socket_open(struct socket *s, const char *name,
                              struct socket_addresses *to, struct why *why);
/* Of the latest connection; 0 before the first. */
int socket_round_trip_ms(void);
/* config.patience_ms, or more if the nodes are too far away for that. */
int socket_patience_ms(void);
void socket_addresses_remove_first(struct socket_addresses *addresses);
/* Sends nothing, so a child process may close its parent's socket. */
void socket_close(struct socket *s);
bool socket_is_owned(const struct socket *s);
bool socket_write(struct socket *s, const void *data, size_t len);
/* Returns the number of bytes, 0 if none are ready yet, or -1 at the end. */
ssize_t socket_read(struct socket *s, void *out, size_t cap, int wait_ms);

#endif
