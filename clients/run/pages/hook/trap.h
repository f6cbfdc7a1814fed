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
#include <sys/resource.h>

#include "clients/run/pages/hook/filter.h"

struct trap {
    enum trap_type type;
    int number; /* of the system call */
    pid_t thread;
    int fd;                /* -1 for a call by name */
    int new_fd, lowest_fd; /* of a duplicate; new_fd is -1 if the kernel chooses it */
    int flags;
    mode_t mode;
    uid_t user;
    gid_t group;
    int64_t offset; /* for TRAP_TRUNCATE, the size; -1 for the descriptor's position */

    int listener;
    uint64_t id;
    struct {
        int directory;
        uint64_t address;
    } paths[2];
    uint64_t buffer, count, open_how;
    bool is_vector;
    uint64_t resolve; /* the flags of openat2() */
};

/* Waits for a call. Fails if interrupted, or if the call was withdrawn. */
bool trap_receive(struct trap *trap, int listener);
bool trap_is_waiting(const struct trap *trap);

/* Exactly one of these ends the call. False if a signal has withdrawn it. */
bool trap_continue(const struct trap *trap);
bool trap_return(const struct trap *trap, int error);
bool trap_return_value(const struct trap *trap, int value);
/* Makes sure that the caller receives the response. Otherwise a signal can discard it, and the
 * kernel restarts the call. Needs filter_holds_calls(). False if the call was withdrawn. */
bool trap_hold(const struct trap *trap, int any_fd);

/* Gives the caller a copy of fd. It replaces a descriptor that has that number. With
 * `returns_it`, that also ends the call, atomically. */
bool trap_add_fd(const struct trap *trap, int fd, int number, bool returns_it);
/* As prlimit(). */
bool trap_exchange_limit(const struct trap *trap, int resource, const struct rlimit *next,
                         struct rlimit *previous);

/* Opens an entry of the caller's directory in /proc. */
int trap_open_proc(const struct trap *trap, const char *name, int flags);
/* Reads the start of one, as a string. */
bool trap_read_text(const struct trap *trap, const char *name, char *out, size_t size);
/* What follows a label in such a text; empty if it is missing. */
char *trap_field(char *text, const char *label);
/* Of the field Uid or Gid. */
unsigned trap_filesystem_id(char *ids);
/* Completes the flags of openat2(). EINVAL, E2BIG, EAGAIN: the kernel rejects them. */
bool trap_read_open_how(struct trap *trap);
/* One of its paths, as the caller wrote it. */
bool trap_read_path(const struct trap *trap, int which, char out[PATH_MAX]);
/* One of the groups of TRAP_CHANGE_GROUP. False after the last. */
bool trap_read_group(const struct trap *trap, size_t index, gid_t *out);
/* A link to the file of trap->fd. */
enum { TRAP_LINK_MAX = 48 };
void trap_fd_link(const struct trap *trap, char out[TRAP_LINK_MAX]);
bool trap_read_fd_state(const struct trap *trap, int64_t *position, int *flags);
/* A duplicate of trap->fd. Container runtimes may allow that only with CAP_SYS_PTRACE. */
int trap_borrow_fd(const struct trap *trap);
/* The bytes of a write. They are copied only if they fit. Returns their number, or -1. */
ssize_t trap_read_data(const struct trap *trap, void *out, size_t capacity);

#endif
