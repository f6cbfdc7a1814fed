/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/program.h"

#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/guard.h"
#include "clients/run/pages/report.h"

enum { CHECK_NS = 50000000 };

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
        /* Without a terminal it means to reload, which a standby need not do. */
        if (STOP_SIGNALS[i] == SIGHUP && !isatty(STDIN_FILENO) && !isatty(STDERR_FILENO))
            continue;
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

void program_hold_signals(void)
{
    pthread_sigmask(SIG_BLOCK, &stop_signals, NULL);
}

bool program_is_told_to_stop(void)
{
    sigset_t pending;

    return !sigpending(&pending) && !sigandset(&pending, &pending, &stop_signals) &&
           !sigisemptyset(&pending);
}

void program_report_ignored_signals(void)
{
    enum { SYSTEMD_HALT = 3 };
    sigset_t unusual;
    siginfo_t info;

    sigemptyset(&unusual);
    sigaddset(&unusual, SIGWINCH);
    sigaddset(&unusual, SIGPWR);
    sigaddset(&unusual, SIGRTMIN + SYSTEMD_HALT);
    /* A terminal that changes its size is not worth a message. */
    if (sigtimedwait(&unusual, &info, &(struct timespec){0, 0}) > 0 &&
        info.si_code != SI_KERNEL)
        report_warning(
            "warning: a standby ignores signal %d (%s), and may still take over; "
            "stop it with SIGTERM, and make that the container's stop signal",
            info.si_signo, strsignal(info.si_signo));
}

enum err program_start(struct program *program, char **command, struct fd_range range,
                       struct why *why)
{
    sigset_t earlier;

    *program = (struct program){0};
    child_block_signals(&program->signals, &earlier);
    sigandset(&earlier, &earlier, &program->signals);
    while (sigtimedwait(&earlier, NULL, &(struct timespec){0, 0}) > 0) continue;
    if ((program->guard = filter_fork(range, &program->listener, why)) == 0)
        guard_run(command, &program->signals, &original_mask);
    return program->guard < 0 ? why->code : ERR_OK;
}

/* As process 1 of a container, the launcher also inherits other orphans. */
static bool program_reap(struct program *program)
{
    for (pid_t ended; (ended = waitpid(-1, &program->status, WNOHANG)) > 0;)
        if (ended == program->guard) return true;
    return false;
}

void program_supervise(struct program *program, struct lease *lease)
{
    bool is_killed = false;

    while (!program_reap(program)) {
        siginfo_t info;

        if (!is_killed && (is_killed = lease_is_lost(lease))) {
            kill(program->guard, GUARD_KILL_SIGNAL);
            kill(program->guard, SIGCONT);
        }
        if (sigtimedwait(&program->signals, &info, &(struct timespec){0, CHECK_NS}) <= 0)
            continue;
        if (guard_is_stop_signal(info.si_signo) &&
            sigismember(&stop_signals, info.si_signo))
            program->stop_signal = info.si_signo;
        if (child_should_forward(&info)) kill(program->guard, info.si_signo);
    }
    program->has_exited = !(is_killed && WIFSIGNALED(program->status) &&
                            WTERMSIG(program->status) == SIGKILL);
}
