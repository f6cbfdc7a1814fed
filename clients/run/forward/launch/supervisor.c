/* SPDX-License-Identifier: MIT */
/* Runs the command, forwards signals, and ends the run if its data bypasses the cluster. */
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clients/run/common/catalog.h"
#include "clients/run/common/escape.h"
#include "clients/run/common/outside_databases.h"
#include "clients/run/forward/launch/copy_watch.h"
#include "clients/run/forward/launch/launch.h"
#include "clients/run/forward/launch/unreached.h"
#include "core/base/clock.h"

enum { CHECK_NS = 200000000, GRACE_MS = 3000 };

struct supervisor {
    const char *path;
    char marker[PATH_MAX + 32];
    char witness[32];
    int witness_opens; /* from inotify; -1 if it cannot be watched */
    struct copy_watch copies;
    struct unreached unreached;
    sigset_t signals;
    pid_t child;
    uint64_t bypassed_at_ms;          /* 0 if not */
    bool has_named_other, has_tables; /* once known */
};

/* Without inotify, it is assumed. */
static bool supervisor_has_opened(const struct supervisor *s)
{
    struct pollfd opens = {.fd = s->witness_opens, .events = POLLIN};

    return opens.fd < 0 || poll(&opens, 1, 0) != 0;
}

/* Does the program write another database, while the cluster has no tables? */
static bool supervisor_detect_wrong_path(struct supervisor *s, bool has_ended)
{
    const struct batch_source source = {.tries_once = !has_ended};
    struct catalog catalog = {0};
    struct why why;
    char written[PATH_MAX], text[4 * sizeof why.text];
    uint64_t age_ms;

    if ((s->has_tables && s->has_named_other) || supervisor_has_opened(s)) return false;
    if (!has_ended) unreached_poll(&s->unreached);
    if (has_ended && !s->has_tables) unreached_search(&s->unreached);
    if (!outside_databases_find_written(written, &age_ms)) return false;
    if (!s->has_tables && (has_ended || age_ms >= OUTSIDE_DATABASES_GRACE_MS) &&
        !catalog_read(&source, &catalog, &why) && !(s->has_tables = catalog.has_tables)) {
        outside_databases_refuse(written, "--db", s->path, &why);
        fprintf(stderr, "rqlite-run: %s\n", escape_text(text, sizeof text, why.text));
        return true;
    }
    if (!s->has_named_other)
        fprintf(stderr,
                "rqlite-run: warning: the program writes the database %s, which is not "
                "replicated, and has not opened %s; check --db, or name a cache in "
                "--exclude\n",
                escape_text(text, sizeof text, written), s->path);
    s->has_named_other = true;
    return false;
}

static bool supervisor_detect_bypass(struct supervisor *s, bool has_ended)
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
    else if (!supervisor_detect_wrong_path(s, has_ended))
        return false;
    s->bypassed_at_ms = clock_real_ms();
    return true;
}

/* A shell would not pass the signal on to the program that it has started. */
static void supervisor_stop(const struct supervisor *s)
{
    pid_t *processes;
    size_t n = child_list_descendants(&processes);

    kill(s->child, SIGTERM);
    while (n-- > 0)
        if (processes[n] != s->child) kill(processes[n], SIGTERM);
    free(processes);
}

static int supervisor_wait(struct supervisor *s)
{
    for (;;) {
        siginfo_t info;
        int status;

        if (sigtimedwait(&s->signals, &info, &(struct timespec){0, CHECK_NS}) > 0 &&
            child_should_forward(&info))
            kill(s->child, info.si_signo);
        copy_watch_check(&s->copies, false);
        read_report_update();
        /* As process 1 of a container, it also inherits orphans. */
        for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;)
            if (ended == s->child) return status;
        if (supervisor_detect_bypass(s, false)) supervisor_stop(s);
        if (s->bypassed_at_ms && clock_real_ms() - s->bypassed_at_ms > GRACE_MS)
            kill(s->child, SIGKILL);
    }
}

static void supervisor_create_witness(struct supervisor *s)
{
    int fd = mkstemp(s->witness);

    if (fd < 0) return;
    fchmod(fd, 0444);        /* the command may change its user */
    (void)!ftruncate(fd, 1); /* so that inotify reports a read */
    close(fd);
    setenv(PLACEHOLDER_WITNESS_VARIABLE, s->witness, 1);
    fd = inotify_init1(IN_CLOEXEC);
    if (inotify_add_watch(fd, s->witness, IN_OPEN) >= 0) s->witness_opens = fd;
}

static void supervisor_check_witness(struct supervisor *s)
{
    if (!s->bypassed_at_ms && !s->has_named_other && !supervisor_has_opened(s))
        fprintf(
            stderr,
            "rqlite-run: warning: the command has not opened %s on the cluster; check "
            "--db, and that it keeps LD_PRELOAD and RQLITE_RUN_* in its environment\n",
            s->path);
    unlink(s->witness);
}

int supervisor_run(char **command, const char *path, bool has_tables)
{
    struct supervisor s = {.path = path,
                           .has_tables = has_tables,
                           .witness = "/tmp/rqlite-run-XXXXXX",
                           .witness_opens = -1};
    /* A driver that avoids libc leaves one trace: it opens the placeholder for writing. */
    struct pollfd writers = {.fd = inotify_init1(IN_CLOEXEC), .events = POLLIN};
    sigset_t original;

    if (placeholder_inspect(path) == PLACEHOLDER_PRESENT)
        inotify_add_watch(writers.fd, path, IN_CLOSE_WRITE);
    snprintf(s.marker, sizeof s.marker, "%s-bypassed-%d", path, getpid());
    setenv(PLACEHOLDER_MARKER_VARIABLE, s.marker, 1);
    unlink(s.marker);
    supervisor_create_witness(&s);
    copy_watch_start(&s.copies, path, s.witness);
    unreached_start(&s.unreached, command, path);
    child_block_signals(&s.signals, &original);
    if ((s.child = child_fork()) == 0) child_exec(command, &original);
    if (s.child < 0) {
        perror("rqlite-run: fork");
        return EXIT_LAUNCHER;
    }
    int status = supervisor_wait(&s);

    copy_watch_check(&s.copies, true);
    read_report_update();
    supervisor_detect_bypass(&s, true);
    supervisor_check_witness(&s);
    unlink(s.marker);
    if (s.bypassed_at_ms) return EXIT_LAUNCHER;
    if (status && poll(&writers, 1, 0) > 0)
        fprintf(stderr,
                "rqlite-run: a program opened %s directly; if it neither attached the "
                "file nor cleared its environment, and reported \"file is not "
                "a database\", " PLACEHOLDER_REMEDY "\n",
                path);
    return child_exit_status(status);
}
