/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/hook/proxy_write.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { DIRECT_ALIGNMENT = 4096 }; /* for O_DIRECT */

int proxy_write_borrow(const struct trap *trap)
{
    char status[1024];

    if (!trap_read_text(trap, "status", status, sizeof status)) return -1;
    const int process = (int)syscall(
        SYS_pidfd_open, (pid_t)strtol(trap_field(status, "\nTgid:"), NULL, 10), 0);

    if (process < 0) return -1;
    const int fd = (int)syscall(SYS_pidfd_getfd, process, trap->fd, 0);

    close(process);
    return fd;
}

static ssize_t proxy_write_to(const struct trap *trap, int fd)
{
    ssize_t len = trap_read_data(trap, NULL, 0);
    void *data;

    if (len <= 0) return len;
    if ((errno = posix_memalign(&data, DIRECT_ALIGNMENT, (size_t)len))) return -1;
    /* If a signal restarted the call, it would write twice. */
    if (trap_read_data(trap, data, (size_t)len) == len && trap_hold(trap, fd))
        len = pwritev2(fd, &(struct iovec){data, (size_t)len}, 1, trap->offset,
                       trap->flags);
    else
        len = -1;
    free(data);
    return len;
}

int proxy_write_open(const struct trap *trap, int flags)
{
    char link[TRAP_LINK_MAX];
    const int fd = proxy_write_borrow(trap);

    /* Container runtimes may allow that only with CAP_SYS_PTRACE. */
    if (fd >= 0 || trap->offset < 0) return fd;
    trap_fd_link(trap, link);
    return open(link, O_WRONLY | O_CLOEXEC | (flags & (O_APPEND | O_SYNC)));
}

ssize_t proxy_write(const struct trap *trap, int fd)
{
    const ssize_t len = proxy_write_to(trap, fd);
    const int error = errno;

    close(fd);
    errno = error;
    return len;
}
