/* SPDX-License-Identifier: MIT */
/*
 * A system call that waits for the launcher's response, and access to its process.
 *
 * One owner. The caller may be killed at any time, and its ID reused: what was read from
 * it is reliable only if trap_is_waiting() afterwards. Functions fail with errno set.
 */
#ifndef CLIENTS_RUN_PAGES_HOOK_TRAP_H
#define CLIENTS_RUN_PAGES_HOOK_TRAP_H

#include <limits.h>
#include <stdint.h>

#include "clients/run/pages/hook/filter.h"

enum { TRAP_PATH_MAX = PATH_MAX + 48 };

struct trap {
    enum trap_type type;
    pid_t thread;
    int fd; /* -1 for a call by name */
    int flags;
    mode_t mode;
    int64_t offset; /* for TRAP_TRUNCATE, the size; -1 for the descriptor's position */

    int listener;
    uint64_t id;
    struct {
        int directory;
        uint64_t address;
    } paths[2];
    uint64_t buffer, count, open_how;
    bool is_vector;
};

/* Waits for a call. Fails if interrupted, or if the call was withdrawn. */
bool trap_receive(struct trap *trap, int listener);
bool trap_is_waiting(const struct trap *trap);

/* Exactly one of these ends the call. */
void trap_continue(const struct trap *trap);
void trap_return(const struct trap *trap, int error);
/* Returns a copy of fd, within the range. If that fails, the call still waits. */
bool trap_return_fd(const struct trap *trap, int fd, struct fd_range range);

/* One of its paths, as the launcher can use it. Also completes the flags of openat2(). */
bool trap_read_path(struct trap *trap, int which, char out[TRAP_PATH_MAX]);
/* A link to the file of trap->fd. */
void trap_fd_link(const struct trap *trap, char out[TRAP_PATH_MAX]);
bool trap_read_fd_state(const struct trap *trap, int64_t *position, int *flags);
/* The bytes of a write. They are copied only if they fit. Returns their number, or -1. */
ssize_t trap_read_data(const struct trap *trap, void *out, size_t capacity);

/* The calling thread uses files as the trapped one would, until trap_end_acting(). */
bool trap_act_as_caller(const struct trap *trap, mode_t *umask);
void trap_end_acting(void);

#endif
