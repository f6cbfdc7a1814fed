/* SPDX-License-Identifier: MIT */
/*
 * The seccomp filter, and the table of system calls that it traps [pages#the-hook].
 *
 * A filter sees only registers. So it traps every call that can change a file by its name,
 * and calls on a descriptor only within reserved ranges, where the launcher puts those
 * of the database. With a directory, it also traps syncs outside them and writes to standard
 * error, and with --trust-append shared mappings.
 */
#ifndef CLIENTS_RUN_PAGES_HOOK_FILTER_H
#define CLIENTS_RUN_PAGES_HOOK_FILTER_H

#include <linux/seccomp.h>
#include <sys/types.h>

#include "clients/run/pages/hook/fd_range.h"

enum trap_type {
    TRAP_FOREIGN, /* any call of a program for another architecture */
    TRAP_OPEN,
    TRAP_UNLINK,
    TRAP_RENAME,
    TRAP_SYMLINK,
    TRAP_WRITE,
    TRAP_TRUNCATE,
    TRAP_ALLOCATE,
    TRAP_DUPLICATE,
    TRAP_CONFINE,
    TRAP_CHANGE_USER,  /* only with traps_users */
    TRAP_CHANGE_GROUP, /* likewise */
    TRAP_BYPASS,       /* changes a file with data that the launcher cannot see */
    /* These only with a directory. */
    TRAP_REMOVE_DIRECTORY,
    TRAP_SYNC,
    TRAP_SYNC_MAPPING,
    TRAP_SYNC_ALL
};

/* What an argument is. The filter tests those of the first group. */
enum argument {
    ARG_UNUSED,
    ARG_FD,
    ARG_SYNCED_FD,
    ARG_OPEN_FLAGS,
    ARG_UNLINK_FLAGS,
    ARG_FCNTL_COMMAND,
    ARG_MAP_PROTECTION,
    ARG_MAP_FLAGS,
    ARG_MSYNC_FLAGS,

    ARG_DIRECTORY, /* of the next path */
    ARG_ANY_FD,
    ARG_NEW_FD,
    ARG_LOWEST_FD,
    ARG_PATH,
    ARG_OPEN_HOW,
    ARG_FLAGS,
    ARG_MODE,
    ARG_USER,
    ARG_GROUP,
    ARG_BUFFER,
    ARG_VECTOR,
    ARG_COUNT,
    ARG_OFFSET
};

struct filter_call {
    int number;
    enum trap_type type;
    enum argument arguments[6];
};

const struct filter_call *filter_find(const struct seccomp_data *call);
/*
 * As child_fork(), but the child is filtered. The parent receives the descriptor for
 * notifications. Once that is closed, trapped calls fail. Returns -1 on failure.
 */
pid_t filter_fork(struct fd_range range, int *listener, struct why *why);
/* After that: can a signal interrupt a call only until it is received? Since Linux 5.19. */
bool filter_holds_calls(void);

#endif
