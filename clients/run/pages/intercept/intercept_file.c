/* SPDX-License-Identifier: MIT */
/* The calls that concern the files of --db. What cannot be replicated is refused. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/intercept/intercept_calls.h"
#include "clients/run/pages/copies/local.h"
#include "clients/run/pages/intercept/target.h"

static const char ONE_FILE[] = "its replacement must be one file; open and close that "
                               "database to checkpoint its WAL, and then rename it";

static const char *intercept_path(const struct intercept *in, size_t file,
                                  enum file_kind kind)
{
    return in->group.files[file].tracker.files[kind].path;
}

static int intercept_refuse(struct intercept *in, struct target target, int error,
                            const char *reason)
{
    struct why why;

    why_set(&why, ERR_UNSUPPORTED, "%s", reason);
    intercept_report(in, intercept_path(in, target.file, FILE_DB), VERDICT_REFUSE, &why);
    return error;
}

static int intercept_observe(struct intercept *in, const struct trap *trap,
                             struct target target, struct file_op op)
{
    int response = NO_RESPONSE;
    struct why why;

    op.kind = target.kind;
    if (intercept_lock(in, trap))
        response = intercept_respond(
            in, intercept_path(in, target.file, FILE_DB),
            commit_observe(&in->group, &in->group.files[target.file], &op, &why), &why);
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

static int intercept_open(struct intercept *in, const struct trap *trap,
                          const struct place *place)
{
    int flags = trap->flags;
    struct target target = target_of_place(&in->group, place);

    if (!target.relation) return UNRELATED;
    if (target.relation == TARGET_ALIAS)
        return intercept_refuse(in, target, EPERM,
                                "it cannot be written through a hard link or another "
                                "mount; use the path of --db");
    if ((flags & O_ACCMODE) == O_RDWR) in->unused.has_used_any = true;
    /* SQLite never opens so. A first copy is safe: after a failover it is made again. */
    if ((flags & (O_ACCMODE | O_TRUNC)) != O_RDWR && target.kind == FILE_DB &&
        intercept_is_empty(in, trap, target.file))
        return CONTINUE;
    if (flags & O_TRUNC) {
        int response = intercept_check_write(trap, place);

        if (!response)
            response = intercept_observe(in, trap, target,
                                         (struct file_op){OP_TRUNCATE, .offset = 0});
        if (response > 0 || response == NO_RESPONSE) return response;
    }
    return intercept_give(in, trap, place, intercept_path(in, target.file, target.kind),
                          target.kind != FILE_DB);
}

/* The tracker itself truncates a database that is idle. */
static int intercept_truncate(struct intercept *in, const struct trap *trap,
                              struct target target, const struct place *place)
{
    const int response = place || target.kind == FILE_DB
                             ? intercept_check_truncate(trap, place)
                             : RETURN_ZERO;

    return response
               ? response
               : intercept_observe(
                     in, trap, target,
                     (struct file_op){OP_TRUNCATE, .offset = (uint64_t)trap->offset});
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
    if (!tracker_is_super_journal(place->name)) return UNRELATED;
    if (intercept_lock(in, trap))
        response = intercept_respond(
            in, place->name, commit_unlink_super_journal(&in->group, place->name, &why),
            &why);
    intercept_unlock(in);
    return response == CONTINUE ? UNRELATED : response;
}

/*
 * Locked. Only the kernel knows whether a rename succeeds, so it comes first. An exchange
 * keeps the old file until the cluster has the new one.
 */
static int intercept_replace_with(struct intercept *in, const struct identity *caller,
                                  size_t file, const struct place places[2], int fd)
{
    const struct place *from = &places[0], *to = &places[1];
    const char *path = intercept_path(in, file, FILE_DB);
    struct why why;
    int response = intercept_respond(
        in, path, commit_check_replacement(&in->group.files[file], fd, &why), &why);

    if (response != CONTINUE) return response;
    if (!trap_hold(caller->trap, fd)) return NO_RESPONSE;
    bool exchanged = intercept_move(caller, places, RENAME_EXCHANGE);

    if (!exchanged && !intercept_move(caller, places, 0)) return errno;
    enum verdict verdict = commit_replace(&in->group, &in->group.files[file], &why);

    if (verdict == VERDICT_PASS && exchanged) unlinkat(from->directory, from->name, 0);
    /* If the old file is gone, the next check finds that, and it is rebuilt. */
    if (verdict != VERDICT_PASS)
        renameat2(to->directory, to->name, from->directory, from->name,
                  exchanged ? RENAME_EXCHANGE : 0);
    in->unused.has_used_any = true;
    return intercept_respond(in, path, verdict == VERDICT_PASS ? VERDICT_DONE : verdict,
                             &why);
}

static int intercept_replace(struct intercept *in, const struct identity *caller,
                             size_t file, const struct place places[2])
{
    const struct trap *trap = caller->trap;
    char from[PLACE_PATH_MAX];

    if (trap->flags & ~RENAME_NOREPLACE) return EINVAL;
    if (trap->flags & RENAME_NOREPLACE && places[1].exists) return EEXIST;
    if (outside_is_same_file(&places[0].info, &places[1].info)) return CONTINUE;
    int fd = openat(places[0].directory, places[0].name,
                    O_RDONLY | O_NONBLOCK | O_NOFOLLOW | O_CLOEXEC);

    if (fd < 0) return errno;
    int response = NO_RESPONSE;

    if (local_has_log(place_path(&places[0], from))) {
        response = intercept_refuse(in, (struct target){.file = file}, EPERM, ONE_FILE);
    } else if (!filter_holds_calls()) {
        /* A restart would find its source gone. A first copy is published like an outside one. */
        response =
            intercept_is_empty(in, trap, file)
                ? CONTINUE
                : intercept_refuse(in, (struct target){.file = file}, EPERM,
                                   "replacing it by a rename needs Linux 5.19 or later; "
                                   "use --dir, or --reset and then --import the "
                                   "copy" REPORT_RESET_KEEPS);
    } else {
        if (intercept_lock(in, trap))
            response = intercept_replace_with(in, caller, file, places, fd);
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
    struct identity caller;

    if (!ours.relation) return UNRELATED;
    if (!places[0].exists) return ENOENT;
    if (trap->flags & RENAME_EXCHANGE || (source.relation && destination.relation))
        return intercept_refuse(in, ours, EPERM,
                                "it cannot be exchanged with another file");
    if (intercept_is_empty(in, trap, ours.file) && source.relation) return CONTINUE;
    if (destination.relation == TARGET_PARENT) return CONTINUE; /* which is not empty */
    if (source.relation) return intercept_refuse(in, ours, EPERM, TRACKER_STAYS);
    if (destination.kind != FILE_DB) return intercept_refuse(in, ours, EPERM, ONE_FILE);
    if (!intercept_identify(&caller, trap, places)) return errno;
    const int response = intercept_replace(in, &caller, ours.file, places);

    identity_fini(&caller);
    return response;
}

int intercept_file_at(struct intercept *in, const struct trap *trap,
                      const struct place places[2])
{
    if (trap->type == TRAP_OPEN) return intercept_open(in, trap, places);
    if (trap->type == TRAP_UNLINK) return intercept_unlink(in, trap, places);
    if (trap->type == TRAP_RENAME) return intercept_rename(in, trap, places);
    struct target target = target_of_place(&in->group, places);

    if (!target.relation || trap->type == TRAP_REMOVE_DIRECTORY) return UNRELATED;
    if (trap->type == TRAP_SYMLINK)
        return target.relation == TARGET_FILE && !places->exists
                   ? intercept_refuse(in, target, EPERM, LOCAL_IS_NO_LINK)
                   : CONTINUE;
    return intercept_truncate(in, trap, target, places);
}

static int intercept_write(struct intercept *in, const struct trap *trap,
                           struct target target)
{
    struct intercept_write write;
    int response = intercept_read_write(trap, target.kind, &write);

    return response == RETURN_ZERO ? intercept_observe(in, trap, target, write.op)
                                   : response;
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

int intercept_file_descriptor(struct intercept *in, const struct trap *trap)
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
    if (!target.relation) return UNRELATED;
    if (target.relation == TARGET_DELETED)
        return intercept_refuse(in, target, EIO,
                                "the program has a deleted or replaced file open");
    if (trap->type == TRAP_WRITE) return intercept_write(in, trap, target);
    if (trap->type == TRAP_DUPLICATE) return intercept_duplicate(in, trap, target);
    if (trap->type == TRAP_TRUNCATE) return intercept_truncate(in, trap, target, NULL);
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

const char *intercept_file_named(const struct intercept *in, const struct place *place)
{
    struct target target = target_of_name(&in->group, place);

    return target.relation ? intercept_path(in, target.file, FILE_DB) : NULL;
}
