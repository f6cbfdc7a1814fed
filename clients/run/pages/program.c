/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/program.h"

#include <dirent.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/report.h"

enum { CHECK_NS = 50000000, KILL_WAIT_MS = 2000 };

static const int STOP_SIGNALS[] = {SIGTERM, SIGINT, SIGQUIT, SIGHUP};
static sigset_t original_mask, stop_signals;

static void program_on_stop(int number)
{
    _exit(child_die_of(number)); /* NOLINT(bugprone-signal-handler): only system calls */
}

void program_init_signals(void)
{
    sigset_t blocked;

    child_block_signals(&blocked, &original_mask);
    sigemptyset(&stop_signals);
    for (size_t i = 0; i < sizeof STOP_SIGNALS / sizeof *STOP_SIGNALS; i++) {
        /* What the launcher inherits as ignored, so does the program. */
        if (signal(STOP_SIGNALS[i], program_on_stop) == SIG_IGN)
            signal(STOP_SIGNALS[i], SIG_IGN);
        else
            sigaddset(&stop_signals, STOP_SIGNALS[i]);
    }
    program_resume_signals();
}

void program_resume_signals(void)
{
    pthread_sigmask(SIG_UNBLOCK, &stop_signals, NULL);
}

enum err program_start(struct program *program, char **command, struct fd_range range,
                       struct why *why)
{
    sigset_t earlier;

    *program = (struct program){0};
    child_block_signals(&program->signals, &earlier);
    sigandset(&earlier, &earlier, &program->signals);
    while (sigtimedwait(&earlier, NULL, &(struct timespec){0, 0}) > 0) continue;
    if (prctl(PR_SET_CHILD_SUBREAPER, 1))
        return why_errno(why, "cannot become a subreaper");
    if ((program->pid = filter_fork(range, &program->listener, why)) == 0)
        child_exec(command, &original_mask);
    return program->pid < 0 ? why->code : ERR_OK;
}

/* A number in /proc/PID/status, or 0. */
static long program_read_status(const char *process, const char *label)
{
    char path[NAME_MAX + 16], line[256];
    long value = 0;

    snprintf(path, sizeof path, "/proc/%s/status", process);
    FILE *file = fopen(path, "re");

    while (file && !value && fgets(line, sizeof line, file))
        if (!strncmp(line, label, strlen(label)))
            value = strtol(line + strlen(label), NULL, 10);
    if (file) fclose(file);
    return value;
}

/* Children keep their IDs until they are reaped. Those without the filter are the shell's. */
static void program_signal_children(int number)
{
    static const char FILTERS[] = "Seccomp_filters:";
    DIR *processes = opendir("/proc");
    long self = getpid(), own_filters = program_read_status("self", FILTERS);

    for (struct dirent *entry; processes && (entry = readdir(processes));) {
        pid_t process = (pid_t)strtol(entry->d_name, NULL, 10);

        if (process > 0 && program_read_status(entry->d_name, "PPid:") == self &&
            program_read_status(entry->d_name, FILTERS) > own_filters)
            kill(process, number);
    }
    if (processes) closedir(processes);
}

/* Returns false once the command is reaped, and no process has the filter. */
static bool program_reap(struct program *program)
{
    struct pollfd filter = {.fd = program->listener};
    int status;

    for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
        if (ended != program->pid || program->has_exited) continue;
        program->has_exited = true;
        program->status = status;
    }
    return !program->has_exited || poll(&filter, 1, 0) != 1 ||
           !(filter.revents & POLLHUP);
}

static void program_forward(struct program *program, int number)
{
    if (program->has_exited)
        program_signal_children(number);
    else
        kill(program->pid, number);
}

/* Each death makes the next generation children. */
static void program_kill(struct program *program)
{
    struct program killed = *program; /* its status is not the program's own */
    uint64_t deadline_ms = lease_now_ms() + KILL_WAIT_MS;

    if (!program->has_exited) kill(program->pid, SIGKILL);
    while (program_reap(&killed) && lease_now_ms() < deadline_ms) {
        program_signal_children(SIGKILL);
        usleep(1000);
    }
}

void program_supervise(struct program *program, struct lease *lease)
{
    bool is_daemon = false;

    while (program_reap(program) && !lease_is_lost(lease)) {
        siginfo_t info;

        if (program->has_exited && !is_daemon) {
            if (program->status != 0 || program->stop_signal) break;
            report("the command has exited; waiting for the processes that it started");
            is_daemon = true;
        }
        if (sigtimedwait(&program->signals, &info, &(struct timespec){0, CHECK_NS}) <= 0)
            continue;
        if (info.si_signo != SIGHUP && sigismember(&stop_signals, info.si_signo))
            program->stop_signal = info.si_signo;
        if (child_should_forward(&info)) program_forward(program, info.si_signo);
    }
    bool is_cut_short = is_daemon && program_reap(program);

    program_kill(program);
    if (is_cut_short) program->has_exited = false;
}
