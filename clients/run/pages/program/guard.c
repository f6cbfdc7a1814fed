/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/program/guard.h"

#include <dirent.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "clients/run/common/child.h"
#include "clients/run/pages/program/exec.h"
#include "clients/run/pages/report.h"

/* A process that waits for a disk cannot be killed. */
enum { KILL_ROUNDS = 1000, REQUESTS_FD = STDERR_FILENO + 1 };

struct guard {
    pid_t command;
    bool has_exited;
    int status;
    const char *directory;
    const sigset_t *command_mask;
    pid_t *sessions; /* the children that serve --exec */
    size_t n_sessions, capacity;
};

bool guard_is_stop_signal(int number)
{
    return number == SIGTERM || number == SIGINT || number == SIGQUIT;
}

/* Returns how many there are. Children keep their IDs until they are reaped. */
static size_t guard_signal_children(int number)
{
    DIR *processes = opendir("/proc");
    pid_t self = getpid();
    size_t n = 0;

    for (struct dirent *entry; processes && (entry = readdir(processes));) {
        pid_t process = (pid_t)strtol(entry->d_name, NULL, 10);

        if (process <= 0 || child_parent_of(process) != self) continue;
        kill(process, number);
        n++;
    }
    if (processes) closedir(processes);
    return n;
}

/* Returns false once no descendant is left. */
static bool guard_reap(struct guard *guard)
{
    int status;
    pid_t ended;

    while ((ended = waitpid(-1, &status, WNOHANG)) > 0) {
        for (size_t i = 0; i < guard->n_sessions; i++)
            if (guard->sessions[i] == ended)
                guard->sessions[i] = guard->sessions[--guard->n_sessions];
        if (ended != guard->command || guard->has_exited) continue;
        guard->has_exited = true;
        guard->status = status;
    }
    return ended == 0;
}

/* Each death makes the next generation children. */
static void guard_kill_all(struct guard *guard)
{
    if (!guard->has_exited) kill(guard->command, SIGKILL);
    for (int round = 0; round < KILL_ROUNDS && guard_reap(guard); round++) {
        guard_signal_children(SIGKILL);
        usleep(1000);
    }
}

/* Returns false once the launcher sends no more requests. */
static bool guard_serve(struct guard *guard)
{
    pid_t session = exec_serve(REQUESTS_FD, guard->directory, guard->command_mask);

    if (session > 0 && array_reserve(&guard->sessions, &guard->capacity,
                                     guard->n_sessions + 1, sizeof session))
        guard->sessions[guard->n_sessions++] = session;
    return session >= 0;
}

/* Commands of --exec must not keep the lease after the program's end. */
static bool guard_has_only_sessions(const struct guard *guard)
{
    return guard->has_exited && guard->n_sessions > 0 &&
           guard_signal_children(0) <= guard->n_sessions;
}

/* Returns false if the program is to be killed before its end. */
static bool guard_supervise(struct guard *guard, pid_t launcher, const sigset_t *signals)
{
    struct pollfd ready[2] = {{signalfd(-1, signals, SFD_CLOEXEC), .events = POLLIN},
                              {REQUESTS_FD, .events = POLLIN}};
    bool is_stopping = false, is_daemon = false;

    while (guard_reap(guard) && !guard_has_only_sessions(guard)) {
        siginfo_t info;

        if (guard->has_exited && !is_daemon) {
            if (guard->status != 0 || is_stopping) break;
            report("the command has exited; waiting for the processes that it started");
            is_daemon = true;
        }
        if (ready[0].fd >= 0 && poll(ready, 2, -1) > 0 && !ready[0].revents) {
            if (!guard_serve(guard)) ready[1].fd = -1;
            continue;
        }
        if (sigwaitinfo(signals, &info) <= 0) continue;
        if (info.si_signo == GUARD_KILL_SIGNAL) return false;
        is_stopping |= guard_is_stop_signal(info.si_signo);
        if (info.si_code != SI_USER || info.si_pid != launcher) continue;
        if (is_daemon)
            guard_signal_children(info.si_signo);
        else
            kill(guard->command, info.si_signo);
    }
    return true;
}

/* sd_listen_fds(3) accepts inherited sockets only in the process that LISTEN_PID names. */
static void guard_pass_on_sockets(pid_t launcher)
{
    const char *named = getenv("LISTEN_PID");
    char own[16];

    snprintf(own, sizeof own, "%d", getpid());
    if (named && strtol(named, NULL, 10) == launcher) setenv("LISTEN_PID", own, 1);
}

void guard_run(const struct pages_options *options, int requests, const sigset_t *signals,
               const sigset_t *command_mask)
{
    pid_t launcher = getppid();
    struct guard guard = {.directory = options->directory.path,
                          .command_mask = command_mask};

    prctl(PR_SET_PDEATHSIG, GUARD_KILL_SIGNAL);
    if (prctl(PR_SET_CHILD_SUBREAPER, 1) || (guard.command = child_fork()) < 0) {
        perror("rqlite-run: cannot start the command");
        _exit(EXIT_LAUNCHER);
    }
    if (guard.command == 0) {
        guard_pass_on_sockets(launcher);
        child_exec(options->command, command_mask);
    }
    prctl(PR_SET_NAME, "rqlite-guard"); /* to survive `killall -9 rqlite-run` */
    dup2(requests, REQUESTS_FD);
    closefrom(REQUESTS_FD + 1); /* with the launcher's locks and sockets */
    bool has_ended = guard_supervise(&guard, launcher, signals);

    guard_kill_all(&guard);
    free(guard.sessions);
    _exit(has_ended ? child_exit_status(guard.status) : child_die_of(SIGKILL));
}
