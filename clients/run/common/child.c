/* SPDX-License-Identifier: MIT */
#include "clients/run/common/child.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

void child_block_signals(sigset_t *blocked, sigset_t *original)
{
    signal(SIGCHLD, SIG_DFL);
    sigfillset(blocked);
    sigdelset(blocked, SIGTSTP);
    sigdelset(blocked, SIGTTIN);
    sigdelset(blocked, SIGTTOU);
    pthread_sigmask(SIG_BLOCK, blocked, original);
}

bool child_start_thread(pthread_t *thread, void *(*run)(void *), void *context)
{
    sigset_t all, original;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &original);
    int error = pthread_create(thread, NULL, run, context);

    pthread_sigmask(SIG_SETMASK, &original, NULL);
    return !error;
}

pid_t child_fork(void)
{
    pid_t parent = getpid(), child = fork();

    if (child != 0) return child;
    prctl(PR_SET_PDEATHSIG, SIGKILL); /* which cannot be forwarded */
    if (getppid() != parent) _exit(EXIT_LAUNCHER);
    return 0;
}

void child_exec(char **command, const sigset_t *mask)
{
    sigprocmask(SIG_SETMASK, mask, NULL);
    execvp(*command, command);
    int error = errno;

    dprintf(STDERR_FILENO, "rqlite-run: %s: %s\n", *command, strerror(error));
    _exit(error == ENOENT ? EXIT_NOT_FOUND : EXIT_CANNOT_RUN);
}

/* The terminal signals the whole process group, except for a hangup of its leader. */
bool child_should_forward(const siginfo_t *info)
{
    if (info->si_signo == SIGCHLD) return false;
    return info->si_code != SI_KERNEL ||
           (info->si_signo == SIGHUP && getsid(0) == getpid());
}

int child_die_of(int number)
{
    sigset_t only;

    setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
    signal(number, SIG_DFL);
    sigemptyset(&only);
    sigaddset(&only, number);
    pthread_sigmask(SIG_UNBLOCK, &only, NULL);
    raise(number);
    return 128 + number;
}

int child_exit_status(int status)
{
    return WIFSIGNALED(status) ? child_die_of(WTERMSIG(status)) : WEXITSTATUS(status);
}
