/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/program/program.h"

#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/pages/program/exec.h"
#include "clients/run/pages/program/guard.h"
#include "clients/run/pages/program/health.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/report.h"

enum { CHECK_NS = 50000000 };
/* For a program to save its state. Kubernetes allows as much. */
enum { MOVE_GRACE_MS = 30000 };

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

enum err program_start(struct program *program, const struct pages_options *options,
                       struct fd_range range, struct why *why)
{
    sigset_t earlier;
    int requests[2];

    *program = (struct program){0};
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, requests))
        return why_errno(why, "cannot create a socket");
    child_block_signals(&program->signals, &earlier);
    sigandset(&earlier, &earlier, &program->signals);
    while (sigtimedwait(&earlier, NULL, &(struct timespec){0, 0}) > 0) continue;
    if ((program->guard = filter_fork(range, &program->listener, why)) == 0)
        guard_run(options, requests[1], &program->signals, &original_mask);
    close(requests[1]);
    exec_set_guard(requests[0]);
    return program->guard < 0 ? why->code : ERR_OK;
}

/* As process 1 of a container, the launcher also inherits other orphans. */
static bool program_reap(struct program *program, struct health *health)
{
    for (pid_t ended; (ended = waitpid(-1, &program->status, WNOHANG)) > 0;) {
        if (ended == program->guard) return true;
        health_on_exit(health, ended, program->status);
    }
    return false;
}

void program_request_move(struct program *program)
{
    program->must_move = true;
    kill(getpid(), SIGCHLD);
}

void program_supervise(struct program *program, const struct pages_options *options,
                       struct lease *lease)
{
    uint64_t kill_at_ms = UINT64_MAX;
    bool is_killed = false;
    struct health health;

    health_start(&health, options, lease->store->name);
    monitor_program_started(!options->health, !options->program_notifies);
    while (!program_reap(program, &health)) {
        siginfo_t info;

        if (!is_killed && kill_at_ms == UINT64_MAX && !program->stop_signal) {
            program->has_moved = program->must_move;
            program->is_unhealthy =
                !program->has_moved && health_step(&health, &original_mask);
            if (program->has_moved || program->is_unhealthy || program->must_stop) {
                kill_at_ms =
                    lease_now_ms() +
                    (program->has_moved ? MOVE_GRACE_MS : (uint64_t)lease->period_ms);
                kill(program->guard, SIGTERM);
            }
        }
        program->phase = !options->health || health.has_passed ? PROGRAM_RUNNING
                         : health.has_warned                   ? PROGRAM_FAILING
                                                               : PROGRAM_STARTING;
        if (!is_killed &&
            (is_killed = lease_is_lost(lease) || lease_now_ms() >= kill_at_ms)) {
            if (program->has_moved && !lease_is_lost(lease))
                report(
                    "warning: the program has not exited %d s after SIGTERM; killing it",
                    MOVE_GRACE_MS / 1000);
            monitor_program_ended();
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
    monitor_program_ended();
    exec_set_guard(-1);
    health_stop(&health);
    program->has_exited = !(is_killed && WIFSIGNALED(program->status) &&
                            WTERMSIG(program->status) == SIGKILL);
}
