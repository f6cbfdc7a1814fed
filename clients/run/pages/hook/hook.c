/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/hook/hook.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/pages/hook/place.h"

/* Every notification wakes all receivers. With two, one writer needs no further thread. */
enum { RECEIVERS = 2, WAKE_SIGNAL = SIGURG, PROBE_MS = 30000 };

/* Parks a thread that is not needed. Returns false when it must end. */
static bool hook_take_turn(struct hook *hook)
{
    pthread_mutex_lock(&hook->mutex);
    if (hook->n_free > RECEIVERS) {
        hook->n_free--;
        hook->n_parked++;
        while (!hook->n_wanted && !hook->stopping)
            pthread_cond_wait(&hook->wanted, &hook->mutex);
        hook->n_wanted--;
    }
    bool runs = !hook->stopping;

    pthread_mutex_unlock(&hook->mutex);
    return runs;
}

static void *hook_run(void *context)
{
    struct hook *hook = context;
    struct trap trap;
    sigset_t mask;

    sigfillset(&mask);
    sigdelset(&mask, WAKE_SIGNAL);
    pthread_sigmask(SIG_SETMASK, &mask, NULL);
    while (hook_take_turn(hook))
        if (trap_receive(&trap, hook->listener)) hook->handle(hook->context, &trap);
    return NULL;
}

/* Locked. */
static bool hook_add_receiver(struct hook *hook)
{
    if (hook->n_parked > 0) {
        hook->n_parked--;
        hook->n_wanted++;
        pthread_cond_signal(&hook->wanted);
    } else if (hook->stopping || hook->n_threads == HOOK_THREADS_MAX ||
               (errno = pthread_create(&hook->threads[hook->n_threads], NULL, hook_run,
                                       hook))) {
        return false;
    } else {
        hook->n_threads++;
    }
    hook->n_free++;
    return true;
}

void hook_begin_waiting(struct hook *hook)
{
    pthread_mutex_lock(&hook->mutex);
    if (--hook->n_free == 0) hook_add_receiver(hook);
    pthread_mutex_unlock(&hook->mutex);
}

void hook_end_waiting(struct hook *hook)
{
    pthread_mutex_lock(&hook->mutex);
    hook->n_free++;
    pthread_mutex_unlock(&hook->mutex);
}

static void hook_on_wake(int number)
{
    (void)number;
}

enum err hook_start(struct hook *hook, struct why *why)
{
    pthread_mutex_init(&hook->mutex, NULL);
    pthread_cond_init(&hook->wanted, NULL);
    sigaction(WAKE_SIGNAL, &(struct sigaction){.sa_handler = hook_on_wake}, NULL);
    pthread_mutex_lock(&hook->mutex);
    bool started = hook_add_receiver(hook);

    pthread_mutex_unlock(&hook->mutex);
    return started ? ERR_OK : why_errno(why, "cannot start a thread");
}

void hook_stop(struct hook *hook)
{
    pthread_mutex_lock(&hook->mutex);
    hook->stopping = true;
    pthread_cond_broadcast(&hook->wanted);
    pthread_mutex_unlock(&hook->mutex);
    /* Before Linux 6.11, a receiver is not woken when the last process exits. */
    for (int i = 0; i < hook->n_threads; i++)
        while (pthread_tryjoin_np(hook->threads[i], NULL) == EBUSY) {
            pthread_kill(hook->threads[i], WAKE_SIGNAL);
            poll(NULL, 0, 1);
        }
    close(hook->listener);
    pthread_cond_destroy(&hook->wanted);
    pthread_mutex_destroy(&hook->mutex);
}

static enum err hook_serve_probe(int listener, struct fd_range range, struct why *why)
{
    struct pollfd ready = {.fd = listener, .events = POLLIN};
    char path[PATH_MAX];
    struct trap trap;
    struct place place;

    if (poll(&ready, 1, PROBE_MS) != 1 || !(ready.revents & POLLIN) ||
        !trap_receive(&trap, listener))
        return why_set(why, ERR_UNSUPPORTED,
                       "--pages receives no seccomp notifications here");
    if (!trap_read_path(&trap, 0, path))
        return why_set(
            why, ERR_UNSUPPORTED,
            "--pages cannot read its child's memory here (%s): the sandbox must "
            "allow process_vm_readv or /proc/PID/mem, and kernel.yama.ptrace_scope be 0 "
            "or 1",
            strerror(errno));
    if (place_find(&place, &trap, 0) != PLACE_FOUND)
        return why_set(
            why, ERR_UNSUPPORTED,
            "--pages cannot inspect its child here (%s): /proc must be mounted",
            strerror(errno));
    place_close(&place);
    return fd_range_return(range, &trap, listener, false)
               ? ERR_OK
               : why_set(why, ERR_UNSUPPORTED,
                         "--pages cannot give its child a descriptor here: "
                         "that needs Linux 5.14 or later, and free descriptors");
}

/* NSpid lists a process's IDs from the namespace of /proc down to its own. */
static bool hook_has_foreign_proc(void)
{
    FILE *status = fopen("/proc/self/status", "re");
    char line[256];
    bool is_foreign = false;

    if (!status) return !access("/proc/version", F_OK);
    while (fgets(line, sizeof line, status))
        if (!strncmp(line, "NSpid:\t", 7)) is_foreign = strchr(line + 7, '\t');
    fclose(status);
    return is_foreign;
}

enum err hook_probe(struct fd_range range, struct why *why)
{
    int listener = -1;

    if (hook_has_foreign_proc())
        return why_set(why, ERR_UNSUPPORTED,
                       "/proc describes another PID namespace; mount one for this "
                       "namespace, as unshare --mount-proc does");
    pid_t child = filter_fork(range, &listener, why);

    if (child < 0) return why->code;
    if (child == 0) _exit(open("/", O_RDWR) < 0);
    enum err e = hook_serve_probe(listener, range, why);

    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
    close(listener);
    return e;
}
