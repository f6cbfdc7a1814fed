/*
 * Runs a program whose fsync() and fdatasync() calls take a chosen time.
 *
 * Usage: slow_disk DELAY_FILE PROGRAM [ARGUMENT...]
 *
 * DELAY_FILE holds microseconds, and is read at each call. The call then succeeds without
 * reaching the disk, so other users of the disk do not affect its duration. Concurrent
 * calls overlap.
 *
 * A seccomp notifier intercepts the calls, because Go programs bypass LD_PRELOAD. The
 * program keeps this process ID, and a child process replies to the notifications.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <poll.h>
#include <signal.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV
#define SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV (1UL << 5)
#endif
#define MAX_PENDING 256 /* further calls wait in the kernel */
#define US_PER_S    1000000

struct call {
    uint64_t id;
    int64_t due_us;
};

static _Noreturn void die(const char *what)
{
    fprintf(stderr, "slow_disk: %s: %s\n", what, strerror(errno));
    exit(125);
}

static int64_t now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * US_PER_S + t.tv_nsec / 1000;
}

static int64_t read_delay_us(int file)
{
    char text[32] = "";
    return pread(file, text, sizeof text - 1, 0) > 0 ? strtoll(text, NULL, 10) : 0;
}

static int intercept_syncs(void)
{
    struct sock_filter steps[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fsync, 2, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_fdatasync, 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_USER_NOTIF),
    };
    struct sock_fprog filter = {sizeof steps / sizeof *steps, steps};
    unsigned long flags = SECCOMP_FILTER_FLAG_NEW_LISTENER;
    if (prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L)) die("prctl");
    /* Signals do not interrupt a real sync. Linux 5.19 added the flag for that. */
    long listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER,
                            flags | SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, &filter);
    if (listener < 0)
        listener = syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &filter);
    if (listener < 0) die("seccomp");
    return (int)listener;
}

static _Noreturn void serve(int listener, int delay_file)
{
    struct call pending[MAX_PENDING];
    int count = 0;
    for (;;) {
        int64_t now = now_us(), wait = INT32_MAX;
        for (int i = count - 1; i >= 0; i--) {
            if (pending[i].due_us <= now) {
                struct seccomp_notif_resp success = {.id = pending[i].id};
                ioctl(listener, SECCOMP_IOCTL_NOTIF_SEND, &success);
                pending[i] = pending[--count];
            } else if (pending[i].due_us - now < wait) {
                wait = pending[i].due_us - now;
            }
        }
        struct pollfd fd = {listener, count < MAX_PENDING ? POLLIN : 0, 0};
        struct timespec timeout = {wait / US_PER_S, wait % US_PER_S * 1000};
        struct seccomp_notif call = {0};
        if (ppoll(&fd, 1, &timeout, NULL) > 0 &&
            !ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &call))
            pending[count++] =
                (struct call){call.id, now_us() + read_delay_us(delay_file)};
    }
}

int main(int argc, char **argv)
{
    if (argc < 3) {
        fputs("usage: slow_disk DELAY_FILE PROGRAM [ARGUMENT...]\n", stderr);
        return 2;
    }
    int delay_file = open(argv[1], O_RDONLY | O_CLOEXEC);
    if (delay_file < 0) die(argv[1]);
    int listener = intercept_syncs();
    pid_t program = getpid(), child = fork();
    if (child < 0) die("fork");
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, (long)SIGKILL);
        if (getppid() != program) return 0;
        setpgid(0,
                0); /* a signal to the program's process group must not stop its disk */
        for (int fd = 0; fd < 3; fd++) close(fd);
        serve(listener, delay_file);
    }
    execvp(argv[2], argv + 2);
    die(argv[2]);
}
