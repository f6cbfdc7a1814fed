/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/hook/filter.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <stdint.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/common/child.h"

#if defined(__x86_64__)
#define FILTER_ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__) && defined(__AARCH64EL__)
#define FILTER_ARCH AUDIT_ARCH_AARCH64
#else
#define FILTER_ARCH 0
#endif

#ifndef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
#define SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV (1UL << 5)
#endif

/* Linux 6.6: a trapped call and its handler hand over one CPU. */
#define FILTER_SET_FLAGS SECCOMP_IOW(4, __u64)
enum { FILTER_SYNC_WAKE_UP = 1, X32_CALLS = 0x40000000, INSTRUCTIONS_MAX = 1024 };

/* The most frequent come first. SQLite does not retry a sync after EINTR, so syncs are
 * trapped only for a directory. */
static const struct filter_call CALLS[] = {
    {SYS_write, TRAP_WRITE, {ARG_FD, ARG_BUFFER, ARG_COUNT}},
    {SYS_fcntl, TRAP_DUPLICATE, {ARG_FD, ARG_FCNTL_COMMAND, ARG_LOWEST_FD}},
    {SYS_writev, TRAP_WRITE, {ARG_FD, ARG_VECTOR, ARG_COUNT}},
    {SYS_pwrite64, TRAP_WRITE, {ARG_FD, ARG_BUFFER, ARG_COUNT, ARG_OFFSET}},
    {SYS_mmap, TRAP_BYPASS, {[2] = ARG_MAP_PROTECTION, ARG_MAP_FLAGS, ARG_FD}},
    {SYS_openat, TRAP_OPEN, {ARG_DIRECTORY, ARG_PATH, ARG_OPEN_FLAGS, ARG_MODE}},
    {SYS_openat2, TRAP_OPEN, {ARG_DIRECTORY, ARG_PATH, ARG_OPEN_HOW, ARG_COUNT}},
    {SYS_pwritev, TRAP_WRITE, {ARG_FD, ARG_VECTOR, ARG_COUNT, ARG_OFFSET}},
    {SYS_pwritev2,
     TRAP_WRITE,
     {ARG_FD, ARG_VECTOR, ARG_COUNT, ARG_OFFSET, [5] = ARG_FLAGS}},
    {SYS_ftruncate, TRAP_TRUNCATE, {ARG_FD, ARG_OFFSET}},
    {SYS_truncate, TRAP_TRUNCATE, {ARG_PATH, ARG_OFFSET}},
    {SYS_fallocate, TRAP_ALLOCATE, {ARG_FD, ARG_FLAGS}},
    {SYS_unlinkat, TRAP_UNLINK, {ARG_DIRECTORY, ARG_PATH, ARG_UNLINK_FLAGS}},
    {SYS_renameat2,
     TRAP_RENAME,
     {ARG_DIRECTORY, ARG_PATH, ARG_DIRECTORY, ARG_PATH, ARG_FLAGS}},
    {SYS_symlinkat, TRAP_SYMLINK, {[1] = ARG_DIRECTORY, ARG_PATH}},
    {SYS_dup, TRAP_DUPLICATE, {ARG_FD}},
    {SYS_dup3, TRAP_DUPLICATE, {ARG_FD, ARG_NEW_FD}},
    {SYS_sendfile, TRAP_BYPASS, {ARG_FD}},
    {SYS_splice, TRAP_BYPASS, {[2] = ARG_FD}},
    {SYS_copy_file_range, TRAP_BYPASS, {[2] = ARG_FD}},
    {SYS_landlock_restrict_self, TRAP_CONFINE, {ARG_UNUSED}},
    {SYS_setuid, TRAP_CHANGE_USER, {ARG_USER}},
    {SYS_setreuid, TRAP_CHANGE_USER, {[1] = ARG_USER}},
    {SYS_setresuid, TRAP_CHANGE_USER, {[1] = ARG_USER}},
    {SYS_setfsuid, TRAP_CHANGE_USER, {ARG_USER}},
    {SYS_setgid, TRAP_CHANGE_GROUP, {ARG_GROUP}},
    {SYS_setregid, TRAP_CHANGE_GROUP, {[1] = ARG_GROUP}},
    {SYS_setresgid, TRAP_CHANGE_GROUP, {[1] = ARG_GROUP}},
    {SYS_setfsgid, TRAP_CHANGE_GROUP, {ARG_GROUP}},
    {SYS_setgroups, TRAP_CHANGE_GROUP, {ARG_COUNT, ARG_BUFFER}},
    {SYS_fsync, TRAP_SYNC, {ARG_SYNCED_FD}},
    {SYS_fdatasync, TRAP_SYNC, {ARG_SYNCED_FD}},
    {SYS_msync, TRAP_SYNC_MAPPING, {ARG_BUFFER, ARG_COUNT, ARG_MSYNC_FLAGS}},
    {SYS_syncfs, TRAP_SYNC_ALL, {ARG_ANY_FD}},
    {SYS_sync, TRAP_SYNC_ALL, {ARG_UNUSED}},
#ifdef SYS_renameat
    {SYS_renameat, TRAP_RENAME, {ARG_DIRECTORY, ARG_PATH, ARG_DIRECTORY, ARG_PATH}},
#endif
#ifdef SYS_open
    {SYS_open, TRAP_OPEN, {ARG_PATH, ARG_OPEN_FLAGS, ARG_MODE}},
    {SYS_creat, TRAP_OPEN, {ARG_PATH, ARG_MODE}},
    {SYS_unlink, TRAP_UNLINK, {ARG_PATH}},
    {SYS_rmdir, TRAP_REMOVE_DIRECTORY, {ARG_PATH}},
    {SYS_rename, TRAP_RENAME, {ARG_PATH, ARG_PATH}},
    {SYS_symlink, TRAP_SYMLINK, {[1] = ARG_PATH}},
    {SYS_dup2, TRAP_DUPLICATE, {ARG_FD, ARG_NEW_FD}},
#endif
};
enum { N_CALLS = sizeof CALLS / sizeof *CALLS };

const struct filter_call *filter_find(const struct seccomp_data *call)
{
    static const struct filter_call FOREIGN = {.type = TRAP_FOREIGN};

    for (size_t i = 0; call->arch == FILTER_ARCH && i < N_CALLS; i++)
        if (CALLS[i].number == call->nr) return &CALLS[i];
    return &FOREIGN;
}

struct filter_program {
    struct sock_filter code[INSTRUCTIONS_MAX];
    unsigned short n;
};

static void filter_emit(struct filter_program *p, int code, uint32_t operand, int yes,
                        int no)
{
    CHECK(p->n < INSTRUCTIONS_MAX);
    p->code[p->n++] = (struct sock_filter){(__u16)code, (__u8)yes, (__u8)no, operand};
}

static void filter_load(struct filter_program *p, size_t offset)
{
    filter_emit(p, BPF_LD | BPF_W | BPF_ABS, (uint32_t)offset, 0, 0);
}

static void filter_return(struct filter_program *p, uint32_t action)
{
    filter_emit(p, BPF_RET | BPF_K, action, 0, 0);
}

/* Returns the action if the test of the loaded word has this outcome. */
static void filter_if(struct filter_program *p, int test, uint32_t operand, bool outcome,
                      uint32_t action)
{
    filter_emit(p, BPF_JMP | test | BPF_K, operand, !outcome, outcome);
    filter_return(p, action);
}

static void filter_allow_if(struct filter_program *p, int test, uint32_t operand,
                            bool outcome)
{
    filter_if(p, test, operand, outcome, SECCOMP_RET_ALLOW);
}

static void filter_test(struct filter_program *p, enum argument argument,
                        bool has_directory)
{
    switch (argument) {
    case ARG_OPEN_FLAGS:
        filter_allow_if(p, BPF_JSET, O_RDWR | O_WRONLY | O_TRUNC, false);
        filter_allow_if(p, BPF_JSET, O_DIRECTORY | O_PATH, true); /* with O_TMPFILE */
        if (has_directory) break;
        /* SQLite also reads what it creates. */
        filter_emit(p, BPF_ALU | BPF_AND | BPF_K, O_ACCMODE | O_CREAT | O_EXCL, 0, 0);
        filter_allow_if(p, BPF_JEQ, O_WRONLY | O_CREAT | O_EXCL, true);
        break;
    case ARG_UNLINK_FLAGS:
        if (!has_directory) filter_allow_if(p, BPF_JSET, AT_REMOVEDIR, true);
        break;
    case ARG_MSYNC_FLAGS: filter_allow_if(p, BPF_JSET, MS_SYNC, false); break;
    case ARG_FCNTL_COMMAND:
        filter_emit(p, BPF_JMP | BPF_JEQ | BPF_K, F_DUPFD, 2, 0);
        filter_allow_if(p, BPF_JEQ, F_DUPFD_CLOEXEC, false);
        break;
    case ARG_MAP_PROTECTION: filter_allow_if(p, BPF_JSET, PROT_WRITE, false); break;
    case ARG_MAP_FLAGS: filter_allow_if(p, BPF_JSET, MAP_SHARED, false); break;
    default: break;
    }
}

static void filter_load_argument(struct filter_program *p, size_t i)
{
    filter_load(p, offsetof(struct seccomp_data, args) + i * sizeof(__u64));
}

/* Tests the loaded descriptor. */
static void filter_test_ranges(struct filter_program *p, struct fd_range range,
                               uint32_t within, uint32_t otherwise)
{
    do {
        filter_if(p, BPF_JGE, (uint32_t)range.low, false, otherwise);
        filter_if(p, BPF_JGE, (uint32_t)range.high, false, within);
    } while (fd_range_next(&range));
    filter_return(p, otherwise);
}

/*
 * With --trust-append, any ordinary descriptor may be a log's, and mprotect() can make a mapping
 * writable. SQLite does not retry after EINTR, so its own mappings pass: a read-only one of a
 * database, and a region of a -shm file, which has an odd descriptor.
 */
static void filter_compile_mapping(struct filter_program *p, struct fd_range range)
{
    enum { LENGTH = 1, PROTECTION, FLAGS, FD, SHM_REGION_BYTES = 32768 };

    filter_load_argument(p, FLAGS);
    filter_allow_if(p, BPF_JSET, MAP_SHARED, false);
    filter_allow_if(p, BPF_JSET, MAP_ANONYMOUS, true);
    filter_load_argument(p, PROTECTION);
    const unsigned short jump = p->n;

    filter_emit(p, BPF_JMP | BPF_JSET | BPF_K, PROT_WRITE, 0, 0);
    filter_load_argument(p, LENGTH);
    filter_if(p, BPF_JEQ, (uint32_t)MAX(SHM_REGION_BYTES, getpagesize()), false,
              SECCOMP_RET_USER_NOTIF);
    filter_load_argument(p, FD);
    filter_if(p, BPF_JSET, 1, false, SECCOMP_RET_USER_NOTIF);
    p->code[jump].jf = (__u8)(p->n - jump - 1);
    filter_load_argument(p, FD);
    filter_test_ranges(p, range, SECCOMP_RET_ALLOW, SECCOMP_RET_USER_NOTIF);
}

/*
 * A program may move a descriptor with O_SYNC to standard error, and so its writes are trapped.
 * Shells do not retry after EINTR, so their duplicates pass: dup2(), and F_DUPFD from 10 on.
 */
static void filter_test_stderr(struct filter_program *p, const struct filter_call *call,
                               size_t fd)
{
    enum { LOWEST_FD = 2, SHELL_FD_MIN = 10, TEST_LENGTH = 3 };

    if (call->arguments[1] == ARG_NEW_FD || call->number == SYS_mmap ||
        call->type == TRAP_TRUNCATE || call->type == TRAP_ALLOCATE)
        return;
    if (call->arguments[LOWEST_FD] == ARG_LOWEST_FD) {
        filter_load_argument(p, LOWEST_FD);
        filter_emit(p, BPF_JMP | BPF_JGE | BPF_K, SHELL_FD_MIN, TEST_LENGTH, 0);
    }
    filter_load_argument(p, fd);
    filter_if(p, BPF_JEQ, STDERR_FILENO, true, SECCOMP_RET_USER_NOTIF);
}

/* Returns true if it ends with a jump, for which it has loaded the descriptor. */
static bool filter_compile_call(struct filter_program *p, const struct filter_call *call,
                                struct fd_range range)
{
    size_t fd = 6;

    if (call->type == TRAP_SYNC) {
        filter_load_argument(p, 0);
        filter_if(p, BPF_JSET, 1, false, SECCOMP_RET_USER_NOTIF);
        filter_test_ranges(p, range, SECCOMP_RET_ALLOW, SECCOMP_RET_USER_NOTIF);
        return false;
    }
    if (call->number == SYS_mmap && range.traps_mappings) {
        filter_compile_mapping(p, range);
        return false;
    }
    if (call->number == SYS_pwritev2 && range.has_directory) {
        filter_load_argument(p, 5);
        filter_if(p, BPF_JSET, RWF_SYNC | RWF_DSYNC, true, SECCOMP_RET_USER_NOTIF);
    }
    for (size_t i = 0; i < 6; i++) {
        if (call->arguments[i] == ARG_FD) fd = i;
        if (call->arguments[i] <= ARG_FD || call->arguments[i] >= ARG_DIRECTORY) continue;
        filter_load_argument(p, i);
        filter_test(p, call->arguments[i], range.has_directory);
    }
    if (fd == 6) {
        filter_return(p, SECCOMP_RET_USER_NOTIF);
        return false;
    }
    if (range.has_directory) filter_test_stderr(p, call, fd);
    filter_load_argument(p, fd);
    filter_emit(p, BPF_JMP | BPF_JA, 0, 0, 0);
    return true;
}

static void filter_compile(struct filter_program *p, struct fd_range range)
{
    unsigned short jumps[N_CALLS], n_jumps = 0;

    filter_load(p, offsetof(struct seccomp_data, arch));
    filter_if(p, BPF_JEQ, FILTER_ARCH, false, SECCOMP_RET_USER_NOTIF);
    filter_load(p, offsetof(struct seccomp_data, nr));
    for (const struct filter_call *call = CALLS; call < CALLS + N_CALLS; call++) {
        unsigned short start = p->n;

        if (call->type > TRAP_BYPASS && !range.has_directory) continue;
        if ((call->type == TRAP_CHANGE_USER || call->type == TRAP_CHANGE_GROUP) &&
            !range.traps_users)
            continue;
        filter_emit(p, BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)call->number, 0, 0);
        if (filter_compile_call(p, call, range)) jumps[n_jumps++] = p->n - 1;
        p->code[start].jf = (__u8)(p->n - start - 1);
    }
    /* A ring would write unseen. Programs fall back to system calls, as in a container. */
    filter_if(p, BPF_JEQ, SYS_io_uring_setup, true, SECCOMP_RET_ERRNO | ENOSYS);
    filter_if(p, BPF_JGE, X32_CALLS, true, SECCOMP_RET_ERRNO | ENOSYS);
    filter_return(p, SECCOMP_RET_ALLOW);
    while (n_jumps-- > 0) p->code[jumps[n_jumps]].k = p->n - jumps[n_jumps] - 1U;
    filter_test_ranges(p, range, SECCOMP_RET_USER_NOTIF, SECCOMP_RET_ALLOW);
}

/* The kernel checks the flags before it reads the program. */
static bool filter_has_flag(unsigned flag)
{
    return flag && (syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                            SECCOMP_FILTER_FLAG_NEW_LISTENER | flag, NULL) >= 0 ||
                    errno != EINVAL);
}

static bool holds_calls; /* set while no hook runs */

bool filter_holds_calls(void)
{
    return holds_calls;
}

static int filter_install(struct filter_program *p)
{
    const unsigned flags = SECCOMP_FILTER_FLAG_NEW_LISTENER |
                           SECCOMP_FILTER_FLAG_SPEC_ALLOW |
                           (holds_calls ? SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV : 0);
    struct sock_fprog program = {p->n, p->code};
    long listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);

    if (listener < 0 && errno == EACCES && !prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0))
        listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);
    return (int)listener;
}

/* The child sends its listener, or else its errno. */
struct filter_message {
    int error;
    struct iovec data;
    struct msghdr header;
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int))];
};

static void filter_prepare_message(struct filter_message *m)
{
    *m = (struct filter_message){.error = ECHILD, .data = {&m->error, sizeof m->error}};
    m->header = (struct msghdr){.msg_iov = &m->data,
                                .msg_iovlen = 1,
                                .msg_control = m->control,
                                .msg_controllen = sizeof m->control};
}

static void filter_enter(struct filter_program *program, int to_parent)
{
    struct filter_message m;
    int listener = filter_install(program), error = listener < 0 ? errno : 0;
    struct cmsghdr *control = (struct cmsghdr *)m.control;

    filter_prepare_message(&m);
    *control = (struct cmsghdr){CMSG_LEN(sizeof listener), SOL_SOCKET, SCM_RIGHTS};
    memcpy(CMSG_DATA(control), &listener, sizeof listener);
    if ((m.error = error)) m.header.msg_controllen = 0;
    if (sendmsg(to_parent, &m.header, MSG_NOSIGNAL) < 0 || error) _exit(EXIT_LAUNCHER);
    close(listener);
}

static const char *filter_explain(int error)
{
    if (error == EBUSY)
        return "another supervisor, such as an outer rqlite-run, already uses them";
    if (error == EINVAL) return "they need Linux 5.14 or later, and gVisor lacks them";
    return "the kernel or sandbox must allow the seccomp system call";
}

static int filter_receive(int from_child, struct why *why)
{
    struct filter_message m;
    int listener = -1;

    filter_prepare_message(&m);
    if (recvmsg(from_child, &m.header, MSG_CMSG_CLOEXEC) > 0 && !m.error &&
        m.header.msg_controllen) {
        memcpy(&listener, CMSG_DATA((struct cmsghdr *)m.control), sizeof listener);
        (void)ioctl(listener, FILTER_SET_FLAGS, (unsigned long)FILTER_SYNC_WAKE_UP);
    } else {
        why_set(why, ERR_UNSUPPORTED,
                "--pages cannot use seccomp notifications here (%s): %s",
                strerror(m.error), filter_explain(m.error));
    }
    return listener;
}

pid_t filter_fork(struct fd_range range, int *listener, struct why *why)
{
    struct filter_program program = {.n = 0};
    int pair[2];

    if (!FILTER_ARCH) {
        why_set(why, ERR_UNSUPPORTED, "--pages needs an x86-64 or arm64 processor");
        return -1;
    }
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)) {
        why_errno(why, "cannot create a socket");
        return -1;
    }
    filter_compile(&program, range);
    holds_calls = filter_has_flag(SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV);
    pid_t child = child_fork();

    if (child < 0) why_errno(why, "cannot start a process");
    if (child == 0) filter_enter(&program, pair[1]);
    close(pair[1]);
    if (child > 0 && (*listener = filter_receive(pair[0], why)) < 0) {
        waitpid(child, NULL, 0);
        child = -1;
    }
    close(pair[0]);
    return child;
}
