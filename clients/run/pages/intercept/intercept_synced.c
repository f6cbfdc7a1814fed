/* SPDX-License-Identifier: MIT */
/*
 * Descriptors with O_SYNC or O_DSYNC in the directory [directories#synchronous-writes]. No call
 * can be held after it has run, so a write is published first, and then the kernel performs it.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include "clients/run/pages/intercept/intercept_calls.h"
#include "clients/run/pages/tree/calls.h"
#include "clients/run/pages/tree/databases.h"

#ifndef RWF_NOAPPEND
#define RWF_NOAPPEND 0x20
#endif

/* A tracker finds a database's commits itself. */
bool intercept_synced_applies(const struct intercept *in, const struct tree_node *node,
                              int flags)
{
    return flags & O_DSYNC && flags & O_ACCMODE && !node->is_excluded &&
           !databases_tracked(in->barrier, node);
}

int intercept_synced_flag(const struct trap *trap)
{
    return trap->type == TRAP_WRITE && trap->flags & (RWF_SYNC | RWF_DSYNC) ? O_DSYNC : 0;
}

bool intercept_synced_skips(const struct intercept *in, const struct trap *trap)
{
    return trap->fd == STDERR_FILENO && !in->has_synced_stderr &&
           trap->number != SYS_mmap && !intercept_synced_flag(trap);
}

/* Returns CONTINUE once the cluster has the write. */
static int intercept_synced_publish(struct intercept *in, const struct trap *trap,
                                    struct tree_node *node, struct page_patch *patch,
                                    bool appends)
{
    char path[PATH_MAX];
    struct why why;

    if (!trap_is_waiting(trap)) return NO_RESPONSE;
    tree_absolute(in->barrier->tree, node, path);
    const enum verdict verdict =
        calls_begin_write(in->barrier, node, patch, appends, &why);
    const int response = intercept_respond(in, path, verdict, &why);

    return response == RETURN_ZERO ? CONTINUE : response;
}

int intercept_synced_write(struct intercept *in, const struct trap *trap,
                           struct tree_node *node, int64_t position, int flags)
{
    const bool appends =
        trap->flags & RWF_APPEND || (flags & O_APPEND && !(trap->flags & RWF_NOAPPEND));
    const ssize_t len = trap_read_data(trap, NULL, 0);

    if (len <= 0) return len < 0 ? intercept_unreadable(trap) : CONTINUE;
    struct page_patch patch = {(uint64_t)(trap->offset < 0 ? position : trap->offset),
                               (size_t)len, malloc((size_t)len)};

    if (!patch.data) return ENOMEM;
    const int response = trap_read_data(trap, patch.data, patch.len) == len
                             ? intercept_synced_publish(in, trap, node, &patch, appends)
                             : intercept_unreadable(trap);

    if (response != CONTINUE) {
        free(patch.data);
        return response;
    }
    flight_start_write(&in->flight, trap, patch, trap->offset < 0 && !appends);
    return NO_RESPONSE;
}

/* The number that a duplicate must have, or -1. After close(1), dup() must return 1. */
static int intercept_synced_number(const struct intercept *in, const struct trap *trap)
{
    char link[TRAP_LINK_MAX];
    struct trap stream = *trap;
    struct stat info;

    if (trap->new_fd >= 0) return trap->new_fd;
    for (stream.fd = trap->lowest_fd; stream.fd <= STDERR_FILENO; stream.fd++) {
        trap_fd_link(&stream, link);
        if (lstat(link, &info)) return stream.fd;
    }
    return trap->lowest_fd > in->range.low ? trap->lowest_fd : -1;
}

/* A second open can replace a duplicate that need share neither a position nor a lock. */
static int intercept_synced_reopen(const struct trap *trap, int64_t position, int flags)
{
    char link[TRAP_LINK_MAX], name[24], state[256];

    snprintf(name, sizeof name, "fdinfo/%d", trap->fd);
    if (!(flags & O_APPEND) || !trap_read_text(trap, name, state, sizeof state) ||
        strstr(state, "\nlock:"))
        return -1;
    trap_fd_link(trap, link);
    const int fd = open(link, (flags & ~O_NOFOLLOW) | O_CLOEXEC);

    if (fd >= 0) lseek(fd, position, SEEK_SET);
    return fd;
}

static int intercept_synced_give_duplicate(struct intercept *in, const struct trap *trap,
                                           struct tree_node *node, int64_t position,
                                           int flags)
{
    char path[PATH_MAX];
    int fd = trap_borrow_fd(trap);

    if (fd < 0 && (fd = intercept_synced_reopen(trap, position, flags)) >= 0)
        calls_add_writer(in->barrier, node, flags);
    if (fd < 0) {
        report_warning(
            "refused to duplicate a descriptor of %s: it has O_SYNC or O_DSYNC, and "
            "without pidfd_getfd() the duplicate's writes cannot wait for the cluster; "
            "give the container CAP_SYS_PTRACE, or --exclude the file",
            tree_absolute(in->barrier->tree, node, path));
        return EPERM;
    }
    const bool is_sent = fd_range_return(in->range, trap, fd, false);

    close(fd);
    return is_sent || !trap_is_waiting(trap) ? NO_RESPONSE : EMFILE;
}

int intercept_synced_duplicate(struct intercept *in, const struct trap *trap,
                               struct tree_node *node)
{
    char path[PATH_MAX];
    int64_t position;
    int flags;

    if (!node->file || !node->file->syncs_writes || trap->lowest_fd < 0) return CONTINUE;
    if (!trap_read_fd_state(trap, &position, &flags)) return intercept_unreadable(trap);
    if (!intercept_synced_applies(in, node, flags)) return CONTINUE;
    const int number = intercept_synced_number(in, trap);

    if (number < 0)
        return intercept_synced_give_duplicate(in, trap, node, position, flags);
    if (fd_range_contains(in->range, number)) return CONTINUE;
    tree_absolute(in->barrier->tree, node, path);
    if (number != STDERR_FILENO) {
        report_warning(
            "refused to make %s descriptor %d: it has O_SYNC or O_DSYNC, and writes "
            "through that number cannot wait for the cluster; use fsync instead, as "
            "with dd conv=fsync, or --exclude the file",
            path, number);
        return EPERM;
    }
    if (!atomic_exchange(&in->has_synced_stderr, true))
        report("note: standard error is now %s, with O_SYNC or O_DSYNC; its writes wait "
               "for the cluster, except after a further dup2(), as in a shell's >&2",
               path);
    return CONTINUE;
}
