/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/hook/trap.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

static void trap_decode(struct trap *trap, const struct seccomp_data *data)
{
    const struct filter_call *call = filter_find(data);
    int n_paths = 0;

    trap->type = call->type;
    if (call->type == TRAP_OPEN) trap->flags = O_WRONLY | O_CREAT | O_TRUNC; /* creat() */
    for (int i = 0; i < 6; i++) {
        uint64_t value = data->args[i];

        switch (call->arguments[i]) {
        case ARG_FD:
        case ARG_SYNCED_FD:
        case ARG_ANY_FD: trap->fd = (int)value; break;
        case ARG_NEW_FD: trap->new_fd = (int)value; break;
        case ARG_LOWEST_FD: trap->lowest_fd = (int)value; break;
        case ARG_FCNTL_COMMAND:
            trap->flags = (int)value == F_DUPFD_CLOEXEC ? O_CLOEXEC : 0;
            break;
        case ARG_DIRECTORY: trap->paths[n_paths].directory = (int)value; break;
        case ARG_PATH: trap->paths[n_paths++].address = value; break;
        case ARG_OPEN_HOW: trap->open_how = value; break;
        case ARG_OPEN_FLAGS:
        case ARG_UNLINK_FLAGS:
        case ARG_FLAGS: trap->flags = (int)value; break;
        case ARG_MODE: trap->mode = (mode_t)value; break;
        case ARG_USER: trap->user = (uid_t)value; break;
        case ARG_GROUP: trap->group = (gid_t)value; break;
        case ARG_VECTOR:
        case ARG_BUFFER:
            trap->buffer = value;
            trap->is_vector = call->arguments[i] == ARG_VECTOR;
            break;
        case ARG_COUNT: trap->count = value; break;
        case ARG_OFFSET: trap->offset = (int64_t)value; break;
        default: break;
        }
    }
    if (call->type == TRAP_UNLINK && trap->flags & AT_REMOVEDIR)
        trap->type = TRAP_REMOVE_DIRECTORY;
}

bool trap_receive(struct trap *trap, int listener)
{
    struct seccomp_notif call = {0};

    if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call)) return false;
    *trap = (struct trap){.number = call.data.nr,
                          .thread = (pid_t)call.pid,
                          .fd = -1,
                          .new_fd = -1,
                          .offset = -1,
                          .listener = listener,
                          .id = call.id,
                          .paths = {{.directory = AT_FDCWD}, {.directory = AT_FDCWD}}};
    trap_decode(trap, &call.data);
    return true;
}

bool trap_is_waiting(const struct trap *trap)
{
    return !ioctl(trap->listener, SECCOMP_IOCTL_NOTIF_ID_VALID, &trap->id);
}

bool trap_continue(const struct trap *trap)
{
    struct seccomp_notif_resp response = {trap->id,
                                          .flags = SECCOMP_USER_NOTIF_FLAG_CONTINUE};

    return !ioctl(trap->listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

bool trap_return(const struct trap *trap, int error)
{
    struct seccomp_notif_resp response = {trap->id, .error = -error};

    return !ioctl(trap->listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

bool trap_return_value(const struct trap *trap, int value)
{
    struct seccomp_notif_resp response = {trap->id, .val = value};

    return !ioctl(trap->listener, SECCOMP_IOCTL_NOTIF_SEND, &response);
}

bool trap_add_fd(const struct trap *trap, int fd, int number, bool returns_it)
{
    struct seccomp_notif_addfd add = {
        trap->id, SECCOMP_ADDFD_FLAG_SETFD | (returns_it ? SECCOMP_ADDFD_FLAG_SEND : 0),
        (__u32)fd, (__u32)number, trap->flags & O_CLOEXEC};
    sigset_t all, earlier;
    int result;

    /* If this thread were interrupted, the call would return 0 without the descriptor. */
    sigfillset(&all);
    if (returns_it) pthread_sigmask(SIG_BLOCK, &all, &earlier);
    while ((result = ioctl(trap->listener, SECCOMP_IOCTL_NOTIF_ADDFD, &add)) < 0 &&
           errno == EINTR)
        continue;
    if (returns_it) pthread_sigmask(SIG_SETMASK, &earlier, NULL);
    return result >= 0;
}

/* The caller starts with an interruptible sleep, and changes to a killable one only when it
 * wakes. A descriptor with an impossible number wakes it, and has no other effect. */
bool trap_hold(const struct trap *trap, int any_fd)
{
    (void)trap_add_fd(trap, any_fd, INT_MAX, false);
    return trap_is_waiting(trap);
}

int trap_open_proc(const struct trap *trap, const char *name, int flags)
{
    char path[TRAP_LINK_MAX];

    snprintf(path, sizeof path, "/proc/%d/%s", trap->thread, name);
    return open(path, flags | O_CLOEXEC);
}

static ssize_t trap_read_through_proc(const struct trap *trap, uint8_t *out,
                                      const struct iovec *parts, size_t n_parts)
{
    int memory = trap_open_proc(trap, "mem", O_RDONLY);
    size_t len = 0, i = 0;

    if (memory < 0) return -1;
    while (i < n_parts &&
           pread(memory, out + len, parts[i].iov_len,
                 (off_t)(uintptr_t)parts[i].iov_base) == (ssize_t)parts[i].iov_len)
        len += parts[i++].iov_len;
    close(memory);
    errno = EFAULT;
    return i == n_parts ? (ssize_t)len : -1;
}

static ssize_t trap_gather(const struct trap *trap, void *out, size_t len,
                           const struct iovec *parts, size_t n_parts)
{
    ssize_t n =
        process_vm_readv(trap->thread, &(struct iovec){out, len}, 1, parts, n_parts, 0);

    /* The default profiles of older container runtimes refuse that call. */
    return n < 0 && (errno == EPERM || errno == ENOSYS || errno == EACCES)
               ? trap_read_through_proc(trap, out, parts, n_parts)
               : n;
}

static ssize_t trap_read(const struct trap *trap, void *out, size_t len, uint64_t address)
{
    return trap_gather(trap, out, len, &(struct iovec){(void *)(uintptr_t)address, len},
                       1);
}

/* In pieces that cannot cross into an unmapped page. */
bool trap_read_path(const struct trap *trap, int which, char out[PATH_MAX])
{
    enum { PIECE = 512 };
    uint64_t address = trap->paths[which].address;

    for (size_t at = 0; at < PATH_MAX;) {
        size_t len = PIECE - (address + at) % PIECE;

        if (len > PATH_MAX - at) len = PATH_MAX - at;
        if (trap_read(trap, out + at, len, address + at) < 0) return false;
        if (memchr(out + at, 0, len)) return true;
        at += len;
    }
    errno = ENAMETOOLONG;
    return false;
}

bool trap_read_open_how(struct trap *trap)
{
    struct open_how how;

    if (!trap->open_how) return true;
    if (trap_read(trap, &how, sizeof how, trap->open_how) < 0) return false;
    trap->flags = (int)how.flags;
    trap->mode = (mode_t)how.mode;
    trap->resolve = how.resolve;
    if (!(trap->flags & (O_ACCMODE | O_TRUNC))) return true;
    /* The kernel checks the flags before it finds that the path is empty. */
    return syscall(SYS_openat2, -1, "", &how, MIN(trap->count, sizeof how)) < 0 &&
           errno != EINVAL && errno != E2BIG && errno != EAGAIN;
}

bool trap_read_group(const struct trap *trap, size_t index, gid_t *out)
{
    *out = trap->group;
    if (trap->number != SYS_setgroups) return index == 0;
    return index < MIN((uint32_t)trap->count, NGROUPS_MAX) &&
           trap_read(trap, out, sizeof *out, trap->buffer + index * sizeof *out) ==
               sizeof *out;
}

void trap_fd_link(const struct trap *trap, char out[TRAP_LINK_MAX])
{
    snprintf(out, TRAP_LINK_MAX, "/proc/%d/fd/%d", trap->thread, trap->fd);
}

bool trap_read_text(const struct trap *trap, const char *name, char *out, size_t size)
{
    int fd = trap_open_proc(trap, name, O_RDONLY);

    if (fd < 0) return false;
    ssize_t n = read(fd, out, size - 1);

    close(fd);
    out[n > 0 ? n : 0] = 0;
    return n > 0;
}

char *trap_field(char *text, const char *label)
{
    char *at = strstr(text, label);

    return at ? at + strlen(label) : strchr(text, 0);
}

bool trap_read_fd_state(const struct trap *trap, int64_t *position, int *flags)
{
    char name[24], text[128];

    snprintf(name, sizeof name, "fdinfo/%d", trap->fd);
    if (!trap_read_text(trap, name, text, sizeof text)) return false;
    *position = strtoll(trap_field(text, "pos:"), NULL, 10);
    *flags = (int)strtol(trap_field(text, "flags:"), NULL, 8);
    return true;
}

int trap_borrow_fd(const struct trap *trap)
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

ssize_t trap_read_data(const struct trap *trap, void *out, size_t capacity)
{
    struct iovec parts[IOV_MAX];
    size_t n_parts = trap->is_vector ? trap->count : 1, len = 0;

    errno = EINVAL;
    if (n_parts > IOV_MAX) return -1;
    parts[0] = (struct iovec){(void *)(uintptr_t)trap->buffer, trap->count};
    errno = EFAULT;
    if (trap->is_vector && trap_read(trap, parts, n_parts * sizeof *parts,
                                     trap->buffer) != (ssize_t)(n_parts * sizeof *parts))
        return -1;
    for (size_t i = 0; i < n_parts; i++)
        len += parts[i].iov_len < INT_MAX ? parts[i].iov_len : INT_MAX;
    if (len > capacity || len == 0) return (ssize_t)len;
    return trap_gather(trap, out, len, parts, n_parts) == (ssize_t)len ? (ssize_t)len
                                                                       : -1;
}

unsigned trap_filesystem_id(char *ids)
{
    unsigned long id = 0;

    for (int i = 0; i < 4; i++) id = strtoul(ids, &ids, 10);
    return (unsigned)id;
}

bool trap_exchange_limit(const struct trap *trap, int resource, const struct rlimit *next,
                         struct rlimit *previous)
{
    char status[4096];

    if (!prlimit(trap->thread, resource, next, previous)) return true;
    if (errno != EPERM || geteuid() != 0 ||
        !trap_read_text(trap, "status", status, sizeof status))
        return false;
    /* Root lacks CAP_SYS_RESOURCE in a container, but the same real IDs are enough. */
    uid_t user = getuid();
    gid_t group = getgid();
    bool done = !syscall(SYS_setresgid, trap_filesystem_id(trap_field(status, "\nGid:")),
                         -1, -1) &&
                !syscall(SYS_setresuid, trap_filesystem_id(trap_field(status, "\nUid:")),
                         -1, -1) &&
                !prlimit(trap->thread, resource, next, previous);

    (void)syscall(SYS_setresuid, user, -1, -1);
    (void)syscall(SYS_setresgid, group, -1, -1);
    return done;
}
