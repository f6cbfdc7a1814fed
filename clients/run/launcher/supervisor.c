/* SPDX-License-Identifier: MIT */
/* Runs the command, forwards signals, and ends the run if a driver bypasses the library. */
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/inotify.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/launcher/launcher.h"
#include "core/base/clock.h"

enum { CHECK_NS = 200000000, GRACE_MS = 3000 };

struct supervisor {
    const char *path;
    char marker[PATH_MAX + 32];
    char witness[32];
    struct pollfd witness_opens; /* fd is -1 if it cannot be watched */
    sigset_t signals;
    pid_t child;
    uint64_t bypassed_at_ms; /* 0 if not */
};

static pid_t supervisor_spawn(char **command, const sigset_t *mask)
{
    pid_t parent = getpid(), child = fork();

    if (child != 0) return child;
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* which cannot be forwarded */
    if (getppid() != parent) _exit(EXIT_LAUNCHER);
    sigprocmask(SIG_SETMASK, mask, NULL);
    execvp(*command, command);
    int error = errno;

    fprintf(stderr, "rqlite-run: %s: %s\n", *command, strerror(error));
    _exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}

static bool supervisor_detect_bypass(struct supervisor *s)
{
    if (s->bypassed_at_ms) return false;
    if (placeholder_inspect(s->path) == PLACEHOLDER_DATABASE)
        fprintf(stderr,
                "rqlite-run: a local database has appeared at %s, and its data is not in "
                "the cluster; " PLACEHOLDER_REMEDY "\n",
                s->path);
    else if (!access(s->marker, F_OK))
        fprintf(stderr,
                "rqlite-run: ending the run, because %s was opened as a local "
                "file; " PLACEHOLDER_REMEDY "\n",
                s->path);
    else
        return false;
    s->bypassed_at_ms = clock_real_ms();
    return true;
}

/* The terminal signals the whole process group, except for a hangup of its leader. */
static bool supervisor_should_forward(const siginfo_t *info)
{
    if (info->si_signo == SIGCHLD) return false;
    return info->si_code != SI_KERNEL ||
           (info->si_signo == SIGHUP && getsid(0) == getpid());
}

static int supervisor_wait(struct supervisor *s)
{
    for (;;) {
        siginfo_t info;
        int status;

        if (sigtimedwait(&s->signals, &info, &(struct timespec){0, CHECK_NS}) > 0 &&
            supervisor_should_forward(&info))
            kill(s->child, info.si_signo);
        /* As process 1 of a container, it also inherits orphans. */
        for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
            if (ended == s->child) return status;
        if (supervisor_detect_bypass(s)) kill(s->child, SIGTERM);
        if (s->bypassed_at_ms && clock_real_ms() - s->bypassed_at_ms > GRACE_MS)
            kill(s->child, SIGKILL);
    }
}

static int supervisor_die_of(int number)
{
    sigset_t only;

    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    signal(number, SIG_DFL);
    sigemptyset(&only);
    sigaddset(&only, number);
    sigprocmask(SIG_UNBLOCK, &only, NULL);
    raise(number);
    return 128 + number;
}

static void supervisor_create_witness(struct supervisor *s)
{
    int fd = mkstemp(s->witness);

    if (fd < 0) return;
    fchmod(fd, 0444); /* the command may change its user */
    close(fd);
    setenv(PLACEHOLDER_WITNESS_VARIABLE, s->witness, 1);
    fd = inotify_init1(IN_CLOEXEC);
    if (inotify_add_watch(fd, s->witness, IN_OPEN) >= 0) s->witness_opens.fd = fd;
}

static void supervisor_check_witness(struct supervisor *s)
{
    if (s->witness_opens.fd >= 0 && !s->bypassed_at_ms &&
        poll(&s->witness_opens, 1, 0) == 0)
        fprintf(
            stderr,
            "rqlite-run: warning: the command has not opened %s on the cluster; check "
            "--db, and that it keeps LD_PRELOAD and RQLITE_RUN_* in its environment\n",
            s->path);
    unlink(s->witness);
}

int supervisor_run(char **command, const char *path)
{
    struct supervisor s = {.path = path,
                           .witness = "/tmp/rqlite-run-XXXXXX",
                           .witness_opens = {.fd = -1, .events = POLLIN}};
    /* A driver that avoids libc leaves one trace: it opens the placeholder for writing. */
    struct pollfd writers = {.fd = inotify_init1(IN_CLOEXEC), .events = POLLIN};
    sigset_t original;

    if (placeholder_inspect(path) == PLACEHOLDER_PRESENT)
        inotify_add_watch(writers.fd, path, IN_CLOSE_WRITE);
    snprintf(s.marker, sizeof s.marker, "%s-bypassed-%d", path, getpid());
    setenv(PLACEHOLDER_MARKER_VARIABLE, s.marker, 1);
    unlink(s.marker);
    supervisor_create_witness(&s);
    signal(SIGCHLD, SIG_DFL);
    sigfillset(&s.signals);
    sigdelset(&s.signals, SIGTSTP);
    sigdelset(&s.signals, SIGTTIN);
    sigdelset(&s.signals, SIGTTOU);
    sigprocmask(SIG_BLOCK, &s.signals, &original);
    if ((s.child = supervisor_spawn(command, &original)) < 0) {
        perror("rqlite-run: fork");
        return EXIT_LAUNCHER;
    }
    int status = supervisor_wait(&s);

    supervisor_detect_bypass(&s);
    supervisor_check_witness(&s);
    unlink(s.marker);
    if (s.bypassed_at_ms) return EXIT_LAUNCHER;
    if (status && poll(&writers, 1, 0) > 0)
        fprintf(stderr,
                "rqlite-run: a program opened %s directly; if it neither attached the "
                "file nor cleared its environment, and reported \"file is not "
                "a database\", " PLACEHOLDER_REMEDY "\n",
                path);
    return WIFSIGNALED(status) ? supervisor_die_of(WTERMSIG(status))
                               : WEXITSTATUS(status);
}
