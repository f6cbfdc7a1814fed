/* SPDX-License-Identifier: MIT */
/*
 * The messages of --exec. The caller sends a request, and then the numbers of signals. It
 * receives one response. Functions fail with errno set.
 */
#ifndef CLIENTS_RUN_PAGES_EXEC_MESSAGE_H
#define CLIENTS_RUN_PAGES_EXEC_MESSAGE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

enum { EXEC_VERSION = 1, EXEC_STREAMS = 3, EXEC_TEXT_MAX = 128 << 10 };

/* It comes with the standard streams. */
struct exec_request {
    uint32_t version, umask, n_arguments;
    /* The working directory, the arguments and the environment, each ending with NUL. */
    char text[EXEC_TEXT_MAX];
};

struct exec_response {
    int32_t status;    /* as wait() gives it */
    char refusal[512]; /* empty if the command has run */
};

/* With up to EXEC_STREAMS descriptors. */
bool exec_send(int socket, const void *data, size_t len, const int *fds, size_t n_fds);
/* Returns the length, or 0 or less unless a message with exactly so many has come. */
ssize_t exec_receive(int socket, void *out, size_t capacity, int *fds, size_t n_fds);
void exec_refuse(int socket, const char *reason);

#endif
