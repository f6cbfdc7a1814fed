/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/intercept.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/pages/local.h"
#include "clients/run/pages/report.h"
#include "clients/run/pages/target.h"

/* SQLite writes at most a page at a time. */
enum { WRITE_BYTES_MAX = 4 * PAGE_SIZE_MAX };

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
            "its user or is not dumpable; start rqlite-run as that user, or give it "
            "CAP_SYS_PTRACE",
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

static int intercept_open(struct intercept *in, struct trap *trap, const char *path)
{
    int flags = trap->flags;
    struct target target = target_of_path(&in->group, path);

    if (!target.relation || !(flags & (O_ACCMODE | O_TRUNC))) return CONTINUE;
    if (target.relation == TARGET_ALIAS)
        return intercept_refuse(in, target, EPERM,
                                "it cannot be written through a hard link or another "
                                "mount; use the path of --db");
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
    bool sent = trap_return_fd(trap, fd, in->range);

    close(fd);
    if (sent || !trap_is_waiting(trap)) return NO_RESPONSE;
    report_warning(
        "cannot give the program a descriptor for %s: all from %d to %d are in use, "
        "or it has lowered ulimit -n below that",
        intercept_path(in, target.file, target.kind), in->range.low, in->range.high);
    return EMFILE;
}

static int intercept_unlink(struct intercept *in, struct trap *trap, const char *path)
{
    struct target target = target_of_name(&in->group, path);
    int response = NO_RESPONSE;
    struct why why;

    if (target.relation)
        return intercept_observe(in, trap, target,
                                 (struct file_op){OP_UNLINK, .offset = 0});
    if (!target_is_super_journal(basename(path))) return CONTINUE;
    if (intercept_lock(in, trap))
        response = intercept_respond(
            in, 0, commit_unlink_super_journal(&in->group, basename(path), &why), &why);
    intercept_unlock(in);
    return response;
}

/* Locked. The launcher renames, because it must know whether that succeeds. */
static int intercept_replace_with(struct intercept *in, const struct trap *trap,
                                  size_t file, const char *from, int fd)
{
    struct why why;
    mode_t umask;
    int response = intercept_respond(
        in, file, commit_begin_replace(&in->group, file, fd, &why), &why);

    if (response != CONTINUE) return response;
    bool renamed = trap_act_as_caller(trap, &umask) &&
                   !rename(from, intercept_path(in, file, FILE_DB));

    response = renamed ? RETURN_ZERO : errno;
    trap_end_acting();
    commit_end_replace(&in->group, file, renamed);
    return response;
}

static int intercept_replace(struct intercept *in, const struct trap *trap, size_t file,
                             const char *from)
{
    const char *to = intercept_path(in, file, FILE_DB);
    struct stat source, directory;

    if (trap->flags & RENAME_NOREPLACE && !access(to, F_OK)) return EEXIST;
    if (lstat(from, &source) ||
        stat(strndupa(to, (size_t)(basename(to) - to)), &directory))
        return errno;
    if (source.st_dev != directory.st_dev) return EXDEV;
    int fd = intercept_open_as_caller(trap, from, O_RDONLY | O_NONBLOCK);

    if (fd < 0) return errno;
    int response = intercept_lock(in, trap)
                       ? intercept_replace_with(in, trap, file, from, fd)
                       : NO_RESPONSE;

    intercept_unlock(in);
    close(fd);
    return response;
}

static int intercept_rename(struct intercept *in, struct trap *trap, const char *from)
{
    char to[TRAP_PATH_MAX];

    if (!trap_read_path(trap, 1, to)) return intercept_unreadable(trap);
    struct target source = target_of_tree(&in->group, from);
    struct target destination = target_of_tree(&in->group, to);
    struct target ours = source.relation ? source : destination;

    if (!ours.relation || access(from, F_OK)) return CONTINUE;
    if (trap->flags & RENAME_EXCHANGE || (source.relation && destination.relation))
        return intercept_refuse(in, ours, EPERM,
                                "it cannot be exchanged with another file");
    if (intercept_is_empty(in, trap, ours.file) && source.relation) return CONTINUE;
    if (destination.relation == TARGET_PARENT) return CONTINUE; /* which is not empty */
    if (source.relation) return intercept_refuse(in, ours, EPERM, TRACKER_STAYS);
    if (destination.kind != FILE_DB || local_has_log(from))
        return intercept_refuse(in, ours, EPERM,
                                "its replacement must be one file; open and close that "
                                "database to checkpoint its WAL, and then rename it");
    return intercept_replace(in, trap, ours.file, from);
}

static int intercept_by_name(struct intercept *in, struct trap *trap)
{
    char path[TRAP_PATH_MAX];

    if (!trap_read_path(trap, 0, path)) return intercept_unreadable(trap);
    if (trap->type == TRAP_OPEN) return intercept_open(in, trap, path);
    if (trap->type == TRAP_UNLINK) return intercept_unlink(in, trap, path);
    if (trap->type == TRAP_RENAME) return intercept_rename(in, trap, path);
    struct target target = target_of_path(&in->group, path);

    if (trap->type == TRAP_SYMLINK)
        return target.relation == TARGET_FILE && access(path, F_OK)
                   ? intercept_refuse(in, target, EPERM, LOCAL_IS_NO_LINK)
                   : CONTINUE;
    return target.relation
               ? intercept_observe(
                     in, trap, target,
                     (struct file_op){OP_TRUNCATE, .offset = (uint64_t)trap->offset})
               : CONTINUE;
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
    char link[TRAP_PATH_MAX], text[TRAP_PATH_MAX];
    struct stat info;

    trap_fd_link(trap, link);
    ssize_t len = readlink(link, text, sizeof text - 1);

    if (len < 0 && errno != ENAMETOOLONG)
        return errno == ENOENT ? EBADF : intercept_unreadable(trap);
    text[len < 0 ? 0 : len] = 0;
    struct target target = target_of_link_text(&in->group, text);

    /* It may have been renamed from outside, or its directory replaced by a link. */
    if (!target.relation && !stat(link, &info) && S_ISREG(info.st_mode)) {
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
