/* SPDX-License-Identifier: MIT */
/* A TCP connection, with TLS if configured. Never raises SIGPIPE. One owner. */
#ifndef CLIENTS_RUN_COMMON_SOCKET_H
#define CLIENTS_RUN_COMMON_SOCKET_H

#include <sys/types.h>

#include "core/base/err.h"

/* A node that is silent for this long, even to pings, counts as failed. */
enum { SOCKET_TIMEOUT_MS = 4000 };

struct socket {
    int fd;
    ino_t inode; /* daemons close all descriptors, and the number is then reused */
    struct ssl_st *tls;
};

/* ERR_INVALID means a certificate problem, which no retry fixes. Close it in any case. */
MUST_USE enum err socket_open(struct socket *s, const char *address, struct why *why);
/* Sends nothing, so a child process may close its parent's socket. */
void socket_close(struct socket *s);
bool socket_is_owned(const struct socket *s);
bool socket_write(struct socket *s, const void *data, size_t len);
/* Returns the number of bytes, 0 if none are ready yet, or -1 at the end. */
ssize_t socket_read(struct socket *s, void *out, size_t cap, int wait_ms);

#endif
