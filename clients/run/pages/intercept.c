/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/intercept.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/local.h"
#include "clients/run/pages/report.h"
#include "clients/run/pages/target.h"

/* SQLite writes at most a page at a time. */
enum { WRITE_BYTES_MAX = 4 * PAGE_SIZE_MAX };

static const char ONE_FILE[] = "its replacement must be one file; open and close that "
                               "database to checkpoint its WAL, and then rename it";

/* What to respond: one of these, or an errno value. */
enum { RETURN_ZERO = 0, CONTINUE = -1, NO_RESPONSE = -2 };

static const char *intercept_path(const struct intercept *in, size_t file,
                                  enum file_kind kind)
{
    return in->group.files[file].tracker.files[kind].path;
}

void intercept_report(struct intercept *in, size_t file, enum verdict verdict,
                      const struct why *why)
{
    const char *path = intercept_path(in, file, FILE_DB);

    if (verdict == VERDICT_DISPLACED) lease_give_up(in->lease, "%s: %s", path, why->text);
    if (verdict == VERDICT_REFUSE && !in->lease->is_lost)
        report_warning("refused a change to %s: %s", path, why->text);
}

static int intercept_refuse(struct intercept *in, struct target target, int error,
                            const char *reason)
{
    struct why why;

    why_set(&why, ERR_UNSUPPORTED, "%s", reason);
    intercept_report(in, target.file, VERDICT_REFUSE, &why);
    return error;
}

/* A call that cannot be examined might concern a database, so it must fail. */
static int intercept_unreadable(const struct trap *trap)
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

/* False if the caller has died: its locks may be another's, so its call means nothing. */
static bool intercept_lock(struct intercept *in, const struct trap *trap)
{
    hook_begin_waiting(&in->hook);
    pthread_mutex_lock(&in->mutex);
    return trap_is_waiting(trap) && !lease_is_lost(in->lease);
}

static void intercept_unlock(struct intercept *in)
{
    pthread_mutex_unlock(&in->mutex);
    hook_end_waiting(&in->hook);
}

static int intercept_respond(struct intercept *in, size_t file, enum verdict verdict,
                             const struct why *why)
{
    intercept_report(in, file, verdict, why);
    if (lease_is_lost(in->lease)) return NO_RESPONSE;
    if (verdict == VERDICT_REFUSE) return why->code == ERR_UNSUPPORTED ? EPERM : EIO;
    return verdict == VERDICT_DONE ? RETURN_ZERO : CONTINUE;
}

static int intercept_observe(struct intercept *in, const struct trap *trap,
                             struct target target, struct file_op op)
{
    int response = NO_RESPONSE;
    struct why why;

    op.kind = target.kind;
    if (intercept_lock(in, trap))
        response = intercept_respond(
            in, target.file, commit_observe(&in->group, target.file, &op, &why), &why);
    intercept_unlock(in);
    return response;
}

static bool intercept_is_empty(struct intercept *in, const struct trap *trap, size_t file)
{
    bool is_empty =
        intercept_lock(in, trap) && !in->group.files[file].tracker.map->content.pages;

    intercept_unlock(in);
    return is_empty;
}

static int intercept_open_as_caller(const struct trap *trap, const char *path, int flags)
{
    mode_t umask = 0;

    if (!trap_act_as_caller(trap, &umask)) return -1;
    int fd = open(path, flags | O_CLOEXEC | O_NOFOLLOW, trap->mode & 0777 & ~umask);

    trap_end_acting();
    return fd;
}

/* Sets the response and returns false if the path leads nowhere. */
static bool intercept_find(struct place *out, const struct trap *trap, int which,
                           bool follow, int *response)
{
    enum place_result result = place_find(out, trap, which, follow);

    if (result != PLACE_FOUND)
        *response = result == PLACE_INVALID ? errno : intercept_unreadable(trap);
    return result == PLACE_FOUND;
}

/* A VFS that does not resolve links puts its journal or WAL beside the link. */
static int intercept_open_other(struct intercept *in, const struct trap *trap,
                                const struct place *place)
{
    char name[NAME_MAX + 1], path[PATH_MAX];
    struct place database;

    if (target_split_name(place->name, name) == FILE_DB ||
        place_find_beside(&database, trap, place, name) != PLACE_FOUND) {
        unused_on_open(&in->unused, &in->group, place, trap->flags);
        return CONTINUE;
    }
    struct target target = target_of_place(&in->group, &database);

    if (!target.relation && database.exists)
        unused_on_other_database(&in->unused, &in->group, &database);
    place_close(&database);
    if (target.relation != TARGET_FILE) return CONTINUE;
    place_describe(place, path);
    report_warning("refused a change to %s: the program keeps its journal or WAL beside "
                   "the link %.*s; make it open the path of --db instead",
                   intercept_path(in, target.file, FILE_DB),
                   (int)(strrchr(path, '-') - path), path);
    return EPERM;
}

static int intercept_open(struct intercept *in, const struct trap *trap,
                          const struct place *place)
{
    int flags = trap->flags;
    struct target target = target_of_place(&in->group, place);

    if (!target.relation) return intercept_open_other(in, trap, place);
    if (target.relation == TARGET_ALIAS)
        return intercept_refuse(in, target, EPERM,
                                "it cannot be written through a hard link or another "
                                "mount; use the path of --db");
    in->unused.has_used_any = true;
    /* SQLite never opens so. A first copy is safe: after a failover it is made again. */
    if ((flags & (O_ACCMODE | O_TRUNC)) != O_RDWR && target.kind == FILE_DB &&
        intercept_is_empty(in, trap, target.file))
        return CONTINUE;
    if (flags & O_TRUNC) {
        int response = intercept_observe(in, trap, target,
                                         (struct file_op){OP_TRUNCATE, .offset = 0});

        if (response > 0 || response == NO_RESPONSE) return response;
    }
    /* This serves touch(1), and no duplicate of it can write. */
    if ((flags & O_ACCMODE) == O_WRONLY) flags &= ~O_WRONLY;
    int fd = intercept_open_as_caller(trap, intercept_path(in, target.file, target.kind),
                                      flags);

    if (fd < 0) return errno;
    bool sent = fd_range_return(in->range, trap, fd);

    close(fd);
    if (sent || !trap_is_waiting(trap)) return NO_RESPONSE;
    report_warning(
        "cannot give the program a descriptor for %s: it has reached its hard limit, "
        "or has lowered ulimit -n below %d",
        intercept_path(in, target.file, target.kind), in->range.low);
    return EMFILE;
}

static int intercept_unlink(struct intercept *in, const struct trap *trap,
                            const struct place *place)
{
    struct target target = target_of_name(&in->group, place);
    int response = NO_RESPONSE;
    struct why why;

    if (target.relation)
        return intercept_observe(in, trap, target,
                                 (struct file_op){OP_UNLINK, .offset = 0});
    if (!target_is_super_journal(place->name)) return CONTINUE;
    if (intercept_lock(in, trap))
        response = intercept_respond(
            in, 0, commit_unlink_super_journal(&in->group, place->name, &why), &why);
    intercept_unlock(in);
    return response;
}

static bool intercept_move(const struct trap *trap, const struct place *from,
                           const struct place *to, unsigned flags)
{
    mode_t umask;
    bool moved = trap_act_as_caller(trap, &umask) &&
                 !renameat2(from->directory, from->name, to->directory, to->name, flags);

    trap_end_acting();
    return moved;
}

/*
 * Locked. Only the kernel knows whether a rename succeeds, so it comes first. An exchange
 * keeps the old file until the cluster has the new one.
 */
static int intercept_replace_with(struct intercept *in, const struct trap *trap,
                                  size_t file, const struct place places[2], int fd)
{
    const struct place *from = &places[0], *to = &places[1];
    struct why why;
    int response = intercept_respond(
        in, file, commit_check_replacement(&in->group, file, fd, &why), &why);

    if (response != CONTINUE) return response;
    bool exchanged = intercept_move(trap, from, to, RENAME_EXCHANGE);

    if (!exchanged && !intercept_move(trap, from, to, 0)) return errno;
    enum verdict verdict = commit_replace(&in->group, file, &why);

    if (verdict == VERDICT_PASS && exchanged) unlinkat(from->directory, from->name, 0);
    /* If the old file is gone, the next check finds that, and it is rebuilt. */
    if (verdict != VERDICT_PASS)
        renameat2(to->directory, to->name, from->directory, from->name,
                  exchanged ? RENAME_EXCHANGE : 0);
    in->unused.has_used_any = true;
    return intercept_respond(in, file, verdict == VERDICT_PASS ? VERDICT_DONE : verdict,
                             &why);
}

static int intercept_replace(struct intercept *in, const struct trap *trap, size_t file,
                             const struct place places[2])
{
    char from[PLACE_PATH_MAX];

    if (trap->flags & RENAME_NOREPLACE && places[1].exists) return EEXIST;
    if (outside_is_same_file(&places[0].info, &places[1].info)) return CONTINUE;
    int fd = openat(places[0].directory, places[0].name,
                    O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0) return errno;
    int response = NO_RESPONSE;

    if (local_has_log(place_path(&places[0], from))) {
        response = intercept_refuse(in, (struct target){.file = file}, EPERM, ONE_FILE);
    } else {
        if (intercept_lock(in, trap))
            response = intercept_replace_with(in, trap, file, places, fd);
        intercept_unlock(in);
    }
    close(fd);
    return response;
}

static int intercept_rename(struct intercept *in, const struct trap *trap,
                            const struct place places[2])
{
    struct target source = target_of_tree(&in->group, &places[0]);
    struct target destination = target_of_tree(&in->group, &places[1]);
    struct target ours = source.relation ? source : destination;

    if (!ours.relation) return CONTINUE;
    if (!places[0].exists) return ENOENT;
    if (trap->flags & RENAME_EXCHANGE || (source.relation && destination.relation))
        return intercept_refuse(in, ours, EPERM,
                                "it cannot be exchanged with another file");
    if (intercept_is_empty(in, trap, ours.file) && source.relation) return CONTINUE;
    if (destination.relation == TARGET_PARENT) return CONTINUE; /* which is not empty */
    if (source.relation) return intercept_refuse(in, ours, EPERM, TRACKER_STAYS);
    if (destination.kind != FILE_DB) return intercept_refuse(in, ours, EPERM, ONE_FILE);
    return intercept_replace(in, trap, ours.file, places);
}

static int intercept_at(struct intercept *in, const struct trap *trap,
                        const struct place places[2])
{
    if (trap->type == TRAP_OPEN) return intercept_open(in, trap, places);
    if (trap->type == TRAP_UNLINK) return intercept_unlink(in, trap, places);
    if (trap->type == TRAP_RENAME) return intercept_rename(in, trap, places);
    struct target target = target_of_place(&in->group, places);

    if (trap->type == TRAP_SYMLINK)
        return target.relation == TARGET_FILE && !places->exists
                   ? intercept_refuse(in, target, EPERM, LOCAL_IS_NO_LINK)
                   : CONTINUE;
    return target.relation
               ? intercept_observe(
                     in, trap, target,
                     (struct file_op){OP_TRUNCATE, .offset = (uint64_t)trap->offset})
               : CONTINUE;
}

static int intercept_by_name(struct intercept *in, struct trap *trap)
{
    int n = trap->type == TRAP_RENAME ? 2 : 1, found = 0, response = CONTINUE;
    struct place places[2];

    if (!trap_read_open_how(trap)) return intercept_unreadable(trap);
    bool is_open = trap->type == TRAP_OPEN;
    bool follows = is_open ? !(trap->flags & O_NOFOLLOW) &&
                                 (trap->flags & (O_CREAT | O_EXCL)) != (O_CREAT | O_EXCL)
                           : trap->type == TRAP_TRUNCATE;

    if (is_open && (!(trap->flags & (O_ACCMODE | O_TRUNC)) || trap->flags & O_PATH))
        return CONTINUE;
    while (found < n && intercept_find(&places[found], trap, found, follows, &response))
        found++;
    if (found == n) response = intercept_at(in, trap, places);
    while (found > 0) place_close(&places[--found]);
    return response;
}

static int intercept_write(struct intercept *in, const struct trap *trap,
                           struct target target)
{
    uint8_t data[WRITE_BYTES_MAX];
    int64_t offset = trap->offset;
    int flags;

    if (offset < 0 && !trap_read_fd_state(trap, &offset, &flags))
        return intercept_unreadable(trap);
    /* Only a journal's header matters, and only the position of a write to the database. */
    if (target.kind == FILE_JOURNAL && offset > 0) return CONTINUE;
    size_t capacity = target.kind == FILE_DB ? 0 : sizeof data;
    ssize_t len = trap_read_data(trap, data, capacity);

    if (len < 0) return intercept_unreadable(trap);
    if (len == 0) return CONTINUE;
    return intercept_observe(
        in, trap, target,
        (struct file_op){OP_WRITE, .offset = (uint64_t)offset, .len = (size_t)len,
                         .data = (size_t)len <= capacity ? data : NULL});
}

/* The duplicate would be outside the trapped range. */
static int intercept_duplicate(struct intercept *in, const struct trap *trap,
                               struct target target)
{
    static const char REASON[] = "only SQLite can write to it in place";
    int64_t position;
    int flags;

    if (!trap_read_fd_state(trap, &position, &flags)) return intercept_unreadable(trap);
    if ((flags & O_ACCMODE) != O_RDONLY)
        return intercept_refuse(in, target, EPERM, REASON);
    /* Its writes will fail. touch(1), which makes none, opens without blocking. */
    return flags & O_NONBLOCK ? CONTINUE : intercept_refuse(in, target, CONTINUE, REASON);
}

static int intercept_by_descriptor(struct intercept *in, struct trap *trap)
{
    char link[TRAP_LINK_MAX], text[PATH_MAX + 16];
    struct stat info;

    trap_fd_link(trap, link);
    ssize_t len = readlink(link, text, sizeof text - 1);

    if (len < 0 && errno != ENAMETOOLONG)
        return errno == ENOENT ? EBADF : intercept_unreadable(trap);
    text[len < 0 ? 0 : len] = 0;
    struct target target = target_of_link_text(&in->group, text);

    /* It may have been renamed from outside, or its directory replaced by a link. */
    if (!target.relation && stat(link, &info))
        return errno == ENOENT ? EBADF : intercept_unreadable(trap);
    if (!target.relation && S_ISREG(info.st_mode)) {
        bool locked = intercept_lock(in, trap);

        target = target_of_inode(&in->group, &info);
        intercept_unlock(in);
        if (!locked) return NO_RESPONSE;
    }
    if (!target.relation) return CONTINUE;
    if (target.relation == TARGET_DELETED)
        return intercept_refuse(in, target, EIO,
                                "the program has a deleted or replaced file open");
    if (trap->type == TRAP_WRITE) return intercept_write(in, trap, target);
    if (trap->type == TRAP_DUPLICATE) return intercept_duplicate(in, trap, target);
    if (trap->type == TRAP_TRUNCATE)
        return intercept_observe(
            in, trap, target,
            (struct file_op){OP_TRUNCATE, .offset = (uint64_t)trap->offset});
    if (trap->type == TRAP_ALLOCATE && trap->flags == FALLOC_FL_KEEP_SIZE &&
        target.kind == FILE_DB && intercept_is_empty(in, trap, target.file))
        return CONTINUE;
    if (trap->type == TRAP_ALLOCATE && !(trap->flags & ~FALLOC_FL_KEEP_SIZE))
        return intercept_observe(in, trap, target,
                                 (struct file_op){OP_ALLOCATE, .offset = 0});
    return intercept_refuse(in, target, EPERM,
                            "it can be changed only by writes, not through a mapping or "
                            "a copy in the kernel");
}

void intercept_handle(void *intercept, struct trap *trap)
{
    int response = NO_RESPONSE;

    if (trap->type != TRAP_FOREIGN) {
        response = trap->fd < 0 ? intercept_by_name(intercept, trap)
                                : intercept_by_descriptor(intercept, trap);
    } else if (trap_is_waiting(trap)) {
        report_warning("killing process %d: --pages runs only 64-bit programs",
                       trap->thread);
        kill(trap->thread, SIGKILL);
    }
    if (response == CONTINUE) trap_continue(trap);
    if (response >= 0) trap_return(trap, response);
}
