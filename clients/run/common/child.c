/* SPDX-License-Identifier: MIT */
#include "clients/run/common/child.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "clients/run/common/array.h"

enum { ANCESTORS_MAX = 64, CLOCK_LAG_MAX_MS = 50 };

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

static int64_t child_now_ns(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

/* File times come from the coarse clock, which lags by a few milliseconds. Until it has
 * caught up, a new file would seem older than the start. */
int64_t child_start_time_ns(void)
{
    const int64_t now_ns = child_now_ns(CLOCK_REALTIME);

    for (int ms = 0;
         ms < CLOCK_LAG_MAX_MS && child_now_ns(CLOCK_REALTIME_COARSE) < now_ns; ms++)
        usleep(1000);
    return now_ns;
}

pid_t child_parent_of(pid_t process)
{
    char path[64], text[512] = "";

    snprintf(path, sizeof path, "/proc/%d/stat", process);
    FILE *file = fopen(path, "re");

    if (!file) return 0;
    text[fread(text, 1, sizeof text - 1, file)] = 0;
    fclose(file);
    const char *after_name = strrchr(text, ')'); /* the state and the parent follow */

    return after_name && strlen(after_name) > 4 ? (pid_t)strtol(after_name + 4, NULL, 10)
                                                : 0;
}

bool child_is_descendant(pid_t process)
{
    for (int i = 0; process > 0 && i < ANCESTORS_MAX; i++)
        if ((process = child_parent_of(process)) == getpid()) return true;
    return false;
}

size_t child_list_descendants(pid_t **out)
{
    DIR *processes = opendir("/proc");
    size_t n = 0, capacity = 0;

    *out = NULL;
    if (!processes) return 0;
    for (const struct dirent *entry; (entry = readdir(processes));) {
        const pid_t process = (pid_t)strtol(entry->d_name, NULL, 10);

        if (child_is_descendant(process) &&
            array_reserve(out, &capacity, n + 1, sizeof **out))
            (*out)[n++] = process;
    }
    closedir(processes);
    return n;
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
