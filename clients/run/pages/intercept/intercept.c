/* SPDX-License-Identifier: MIT */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/intercept/intercept_calls.h"
#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/monitor/problem.h"
#include "clients/run/pages/tree/calls.h"

enum { STALE_ATTEMPTS = 4 };

void intercept_report(struct intercept *in, const char *path, enum verdict verdict,
                      const struct why *why)
{
    if (verdict == VERDICT_DISPLACED)
        lease_give_up(in->lease, "%s%s%s", path ? path : "", path ? ": " : "", why->text);
    if (verdict != VERDICT_REFUSE || in->lease->is_lost) return;
    monitor_count(MONITOR_REFUSALS);
    if (path)
        report_warning("refused a change to %s: %s", path, why->text);
    else
        report_warning("cannot replicate the directory: %s", why->text);
    /* One operation that is not allowed does not keep others from being replicated. */
    if (why->code != ERR_UNSUPPORTED && why->code != ERR_BUSY)
        problem_raise(PROBLEM_NOT_REPLICATING, "changes to %s are refused: %s",
                      path ? path : "the directory", why->text);
}

int intercept_unreadable(const struct trap *trap)
{
    int error = errno;

    if (error != EPERM && error != EACCES) return error;
    if (trap_is_waiting(trap))
        report_warning(
            "cannot inspect process %d, so it cannot write files; it has changed "
            "its user or is not dumpable, like gpg; start rqlite-run as root with "
            "CAP_SYS_PTRACE, and change the user within the command",
            trap->thread);
    return EPERM;
}

void intercept_acquire(struct intercept *in)
{
    pthread_mutex_lock(&in->mutex);
    if (in->flight.n_places) calls_end_rename(in->barrier, flight_finish(&in->flight));
    if (in->flight.write.patch.len)
        calls_end_write(in->barrier, flight_finish(&in->flight));
}

void intercept_release(struct intercept *in)
{
    pthread_mutex_unlock(&in->mutex);
}

bool intercept_lock(struct intercept *in, const struct trap *trap)
{
    hook_begin_waiting(&in->hook);
    intercept_acquire(in);
    return trap_is_waiting(trap) && !lease_is_lost(in->lease);
}

void intercept_unlock(struct intercept *in)
{
    intercept_release(in);
    hook_end_waiting(&in->hook);
}

int intercept_respond(struct intercept *in, const char *path, enum verdict verdict,
                      const struct why *why)
{
    intercept_report(in, path, verdict, why);
    if (lease_is_lost(in->lease)) return NO_RESPONSE;
    if (verdict != VERDICT_REFUSE)
        return verdict == VERDICT_DONE ? RETURN_ZERO : CONTINUE;
    if (why->code == ERR_NO_SPACE && in->barrier) return ENOSPC;
    return why->code == ERR_UNSUPPORTED ? EPERM : EIO;
}

int intercept_read_write(const struct trap *trap, enum file_kind kind,
                         struct intercept_write *out)
{
    int64_t offset = trap->offset;
    int flags;

    if (offset < 0 && !trap_read_fd_state(trap, &offset, &flags))
        return intercept_unreadable(trap);
    /* Only a journal's header matters, and only the position of a write to the database. */
    if (kind == FILE_JOURNAL && offset > 0) return CONTINUE;
    size_t capacity = kind == FILE_DB ? 0 : sizeof out->data;
    ssize_t len = trap_read_data(trap, out->data, capacity);

    if (len < 0) return intercept_unreadable(trap);
    out->op = (struct file_op){OP_WRITE, kind, (uint64_t)offset, (size_t)len,
                               (size_t)len <= capacity ? out->data : NULL};
    return len == 0 ? CONTINUE : RETURN_ZERO;
}

/* Sets the response and returns false if the path leads nowhere. */
static bool intercept_find(struct place *out, const struct trap *trap, int which,
                           int *response)
{
    enum place_result result = place_find(out, trap, which);

    if (result != PLACE_FOUND)
        *response = result == PLACE_INVALID ? errno : intercept_unreadable(trap);
    return result == PLACE_FOUND;
}

/* A VFS that does not resolve links puts its journal or WAL beside the link. */
static int intercept_check_log(struct intercept *in, const struct trap *trap,
                               const struct place *place)
{
    char name[NAME_MAX + 1], path[PATH_MAX], link[PATH_MAX];
    enum file_kind kind = tracker_split_name(place->name, name);
    struct place database;

    if (kind == FILE_DB || kind == FILE_SHM ||
        place_find_beside(&database, trap, place, name) != PLACE_FOUND)
        return UNRELATED;
    bool is_link =
        strcmp(database.name, name) != 0 ||
        !outside_is_same_file(&database.directory_info, &place->directory_info);
    bool is_named = intercept_file_named(in, &database);
    bool is_ours = is_named || intercept_tree_contains(in, &database);
    bool is_refused =
        is_ours && is_link &&
        (is_named || intercept_tree_may_be_database(&database, trap->flags));

    if (!is_ours && database.exists && (trap->flags & O_ACCMODE) == O_RDWR)
        unused_on_other_database(&database);
    place_describe(&database, path);
    place_close(&database);
    if (!is_refused) return UNRELATED;
    place_describe(place, link);
    report_warning("refused a change to %s: the program keeps its journal or WAL beside "
                   "the link %.*s; make it open the database by its real path",
                   path, (int)(strrchr(link, '-') - link), link);
    return EPERM;
}

static int intercept_at(struct intercept *in, const struct trap *trap,
                        const struct place places[2])
{
    int response = intercept_file_at(in, trap, places);
    bool is_open = trap->type == TRAP_OPEN;

    if (response == UNRELATED && is_open)
        response = intercept_check_log(in, trap, places);
    if (response == UNRELATED && in->barrier)
        response = intercept_tree_at(in, trap, places);
    if (response == UNRELATED && is_open)
        unused_on_open(&in->unused, places, trap->flags);
    return response;
}

static int intercept_by_name(struct intercept *in, struct trap *trap)
{
    int n = trap->type == TRAP_RENAME ? 2 : 1, found = 0, response = CONTINUE;
    struct place places[2];

    if (!trap_read_open_how(trap)) return intercept_unreadable(trap);
    bool is_open = trap->type == TRAP_OPEN;

    if (is_open && (!(trap->flags & (O_ACCMODE | O_TRUNC)) || trap->flags & O_PATH))
        return CONTINUE;
    while (found < n && intercept_find(&places[found], trap, found, &response)) found++;
    if (found == n) response = intercept_at(in, trap, places);
    while (found > 0) place_close(&places[--found]);
    return response;
}

static int intercept_confine(struct intercept *in)
{
    if (!atomic_exchange(&in->has_warned_of_landlock, true))
        report("warning: the program uses Landlock; its rules do not apply to writable "
               "opens of replicated databases, which rqlite-run performs");
    return CONTINUE;
}

static int intercept_change_user(struct intercept *in, const struct trap *trap)
{
    if (intercept_lock(in, trap)) in->on_user(in->context, trap->user);
    intercept_unlock(in);
    return CONTINUE;
}

static int intercept_change_group(struct intercept *in, const struct trap *trap)
{
    gid_t group;

    if (intercept_lock(in, trap))
        for (size_t i = 0; trap_read_group(trap, i, &group) && trap_is_waiting(trap); i++)
            in->on_group(in->context, group);
    intercept_unlock(in);
    return CONTINUE;
}

static void intercept_on_withdrawal(struct intercept *in, const struct trap *trap)
{
    if (filter_holds_calls() || kill(trap->thread, 0) ||
        atomic_exchange(&in->has_warned_of_signals, true))
        return;
    report(
        "warning: a signal has interrupted a file operation of process %d; before Linux "
        "5.19, that can fail a commit with EINTR unless the handler has SA_RESTART, and "
        "frequent signals delay syncs",
        trap->thread);
}

static int intercept_dispatch(struct intercept *in, struct trap *trap)
{
    int response = UNRELATED;

    if (trap->type >= TRAP_SYNC) return intercept_tree_sync(in, trap);
    if (intercept_synced_skips(in, trap)) return CONTINUE;
    if (trap->number == SYS_mmap && !fd_range_contains(in->range, trap->fd))
        return intercept_tree_mapping(in, trap);
    if (trap->type == TRAP_CONFINE) return intercept_confine(in);
    if (trap->type == TRAP_CHANGE_USER) return intercept_change_user(in, trap);
    if (trap->type == TRAP_CHANGE_GROUP) return intercept_change_group(in, trap);
    if (trap->fd < 0) {
        /* Its path may come to lead elsewhere while it is examined. */
        for (int i = 0; i < STALE_ATTEMPTS; i++)
            if ((response = intercept_by_name(in, trap)) != ESTALE) break;
        return response;
    }
    if (in->group.n_files > 0) response = intercept_file_descriptor(in, trap);
    return response == UNRELATED && in->barrier ? intercept_tree_descriptor(in, trap)
                                                : response;
}

void intercept_handle(void *intercept, struct trap *trap)
{
    int response = NO_RESPONSE;

    flight_on_trap(&((struct intercept *)intercept)->flight, trap);
    if (trap->type != TRAP_FOREIGN) {
        response = intercept_dispatch(intercept, trap);
    } else if (trap_is_waiting(trap)) {
        report_warning("killing process %d: --pages runs only 64-bit programs",
                       trap->thread);
        kill(trap->thread, SIGKILL);
    }
    if (response != NO_RESPONSE &&
        !(response < 0 ? trap_continue(trap) : trap_return(trap, response)))
        intercept_on_withdrawal(intercept, trap);
}
