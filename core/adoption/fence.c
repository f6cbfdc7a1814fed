/* SPDX-License-Identifier: MIT */
#include "core/adoption/fence.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/buf.h"
#include "core/base/io.h"
#include "core/base/smallfile.h"

#define LOG       "raft.db"
#define FENCE     "used-by-rqlited/not-by-rqlite"
#define RECORD    "adoption"
#define INSTALL   FENCE_WORK "/install"
#define ASIDE     "after-adoption"
#define REVERTING ASIDE ".tmp"

/* The directory is often a mount point, so all other files stay. */
static const char *const THEIRS[] = {
    "snapshots",      "rsnapshots", "wsnapshots",    "wal-staging",
    "clean_snapshot", "db.sqlite",  "db.sqlite-wal", "db.sqlite-shm",
    "extensions",     "cdc",        "raft"};
/* Of the file of -on-disk-path. */
static const char *const ENDINGS[] = {"",      "-wal",     "-shm",  "-dirty",
                                      "-lock", "-applied", "-fresh"};

enum {
    N_THEIRS = sizeof THEIRS / sizeof *THEIRS,
    N_ENDINGS = sizeof ENDINGS / sizeof *ENDINGS,
    RECORD_MAX = 1 << 16
};

/* --- durable steps --------------------------------------------------------------------- */

static enum err fence_rename(const char *from, const char *to, struct why *why)
{
    if (rename(from, to) != 0) return why_errno(why, "rename %s", from);
    enum err e = io_sync_parent(io_real(), to, why);

    return e ? e : io_sync_parent(io_real(), from, why);
}

/* Does nothing if from is gone. What is in the way gets a number. */
static enum err fence_move(const char *from, const char *to, struct why *why)
{
    char spare[PATH_MAX];
    enum err e = ERR_OK;

    if (!path_exists(from)) return ERR_OK;
    if (path_exists(to)) {
        unsigned n = 1;

        do io_numbered(spare, sizeof spare, to, ++n);
        while (path_exists(spare));
        e = fence_rename(to, spare, why);
    }
    return e ? e : fence_rename(from, to, why);
}

static enum err fence_make_dir(const char *path, struct why *why)
{
    if (mkdir(path, 0750) != 0 && errno != EEXIST)
        return why_errno(why, "create %s", path);
    return io_sync_parent(io_real(), path, why);
}

static enum err fence_lock_file(int *fd, const char *path, const char *dir,
                                struct why *why)
{
    *fd = open(path, O_RDONLY | O_CLOEXEC);
    if (*fd < 0) return errno == ENOENT ? ERR_OK : why_errno(why, "open %s", path);
    if (flock(*fd, LOCK_EX | LOCK_NB) == 0) return ERR_OK;
    return errno == EWOULDBLOCK
               ? why_set(why, ERR_BUSY, "data directory %s is in use by another process",
                         dir)
               : why_errno(why, "lock %s", path);
}

enum err fence_lock(int *fd, const char *dir, struct why *why)
{
    bool fenced = fence_state(dir) == FENCE_COMMITTED;

    return fence_lock_file(fd, PATH("%s/%s" LOG, dir, fenced ? FENCE_KEPT "/" : ""), dir,
                           why);
}

enum fence_state fence_state(const char *dir)
{
    const char *log = PATH("%s/" LOG, dir);
    char target[sizeof FENCE];

    if (readlink(log, target, sizeof target) == sizeof FENCE - 1 &&
        memcmp(target, FENCE, sizeof FENCE - 1) == 0)
        return FENCE_COMMITTED;
    return access(log, F_OK) == 0 ? FENCE_THEIRS : FENCE_NONE;
}

/* --- the record ------------------------------------------------------------------------ */

/* Four lines: the version 1, the storage mode, the file of -on-disk-path, and the names that
 * belong to neither product, as /one/two/. */
struct record {
    bool on_disk;
    const char *database, *others; /* in text */
    char text[RECORD_MAX];
};

static enum err fence_read_record(struct record *r, const char *dir, struct why *why)
{
    struct smallfile f = {.text = r->text, .size = sizeof r->text};
    enum err e = smallfile_load(&f, io_real(), dir, RECORD, why);
    char *rest = r->text;

    if (e) return e;
    const char *version = strsep(&rest, "\n"), *mode = strsep(&rest, "\n");

    r->database = strsep(&rest, "\n");
    r->others = rest;
    if (f.bare || strcmp(version, "1") != 0 || !rest)
        return why_set(why, ERR_CORRUPT,
                       "%s/" RECORD " is corrupt, or of a later release", dir);
    r->on_disk = strcmp(mode, "disk") == 0;
    return ERR_OK;
}

enum err fence_read_mode(const char *dir, bool *on_disk, struct why *why)
{
    struct record r;
    enum err e = fence_read_record(&r, dir, why);

    if (!e) *on_disk = r.on_disk;
    return e;
}

enum err fence_record_disk(const char *dir, struct why *why)
{
    return smallfile_save(io_real(), dir, RECORD, "1\ndisk\n\n/", why);
}

static bool fence_is_theirs(const char *name)
{
    for (size_t i = 0; i < N_THEIRS; i++)
        if (strcmp(name, THEIRS[i]) == 0) return true;
    return false;
}

static enum err fence_write_record(const char *dir, bool on_disk, const char *database,
                                   struct why *why)
{
    const char *stage = PATH("%s/" FENCE_STAGE, dir);
    struct path_list files;
    struct buf text;
    enum err e = path_list(&files, dir, why);

    buf_init(&text, RECORD_MAX - SMALLFILE_SUM_BYTES - 1);
    buf_printf(&text, "1\n%s\n%s\n/", on_disk ? "disk" : "memory", database);
    for (int i = 0; !e && i < files.n; i++) {
        const char *name = files.entries[i]->d_name;

        if (fence_is_theirs(name)) continue;
        if (strcmp(name, RECORD) == 0 || path_exists(PATH("%s/%s", stage, name)))
            e = why_set(why, ERR_EXISTS, "rqlited needs the name \"%s\": move that away",
                        name);
        buf_printf(&text, "%s/", name);
    }
    buf_append_u8(&text, 0);
    if (!e && buf_error(&text)) e = why_set(why, ERR_TOO_BIG, "it has too many files");
    if (!e) e = smallfile_save(io_real(), stage, RECORD, (const char *)text.data, why);
    buf_fini(&text);
    path_list_fini(&files);
    return e;
}

/* --- from rqlite ----------------------------------------------------------------------- */

void fence_abandon(const char *dir)
{
    const char *kept = PATH("%s/" FENCE_KEPT "/" LOG, dir);
    struct stat a, b;

    if (stat(PATH("%s/" LOG, dir), &a) == 0 && stat(kept, &b) == 0 &&
        a.st_dev == b.st_dev && a.st_ino == b.st_ino)
        unlink(kept);
    rmdir(PATH("%s/" FENCE_KEPT, dir));
    path_remove_tree(PATH("%s/" FENCE_WORK, dir));
}

/* The last step of a revert. */
static enum err fence_name_aside(const char *dir, char aside[PATH_MAX], struct why *why)
{
    unsigned n = 0;

    rmdir(PATH("%s/" FENCE_KEPT, dir));
    do io_numbered(aside, PATH_MAX, PATH("%s/" ASIDE, dir), ++n);
    while (path_exists(aside));
    return fence_move(PATH("%s/" REVERTING, dir), aside, why);
}

enum err fence_begin(const char *dir, struct why *why)
{
    char aside[PATH_MAX];

    fence_abandon(dir);
    if (path_exists(PATH("%s/" FENCE_KEPT, dir)) ||
        path_exists(PATH("%s/" FENCE_WORK, dir)))
        return why_set(why, ERR_EXISTS,
                       FENCE_KEPT "/ or " FENCE_WORK "/ exists: move that away");
    enum err e = fence_name_aside(dir, aside, why);

    return e ? e : fence_make_dir(PATH("%s/" FENCE_WORK, dir), why);
}

/* An absolute name, or "" if the file moves with the rest of the directory. */
static enum err fence_locate(char out[PATH_MAX], const char *dir, const char *database,
                             struct why *why)
{
    char real[PATH_MAX];

    *out = '\0';
    if (!*database) return ERR_OK;
    if (!realpath(database, out)) {
        if (!getcwd(real, sizeof real)) return why_errno(why, "getcwd");
        path_format(out, "%s%s%s", *database == '/' ? "" : real,
                    *database == '/' ? "" : "/", database);
    }
    if (realpath(dir, real) && strcmp(out, PATH("%s/db.sqlite", real)) == 0) *out = '\0';
    if (*out && (strchr(out, '\n') || path_exists(PATH("%s." FENCE_KEPT, out))))
        return why_set(why, ERR_EXISTS, "%.100s cannot be renamed to *." FENCE_KEPT,
                       database);
    return ERR_OK;
}

enum err fence_commit(const char *dir, bool on_disk, const char *database,
                      struct why *why)
{
    const char *log = PATH("%s/" LOG, dir), *kept = PATH("%s/" FENCE_KEPT "/" LOG, dir);
    const char *fence = PATH("%s/" FENCE_WORK "/" LOG, dir);
    char file[PATH_MAX];
    enum err e = fence_locate(file, dir, database, why);

    if (!e) e = fence_write_record(dir, on_disk, file, why);
    if (!e) e = fence_make_dir(PATH("%s/" FENCE_KEPT, dir), why);
    if (!e && (link(log, kept) != 0 || symlink(FENCE, fence) != 0))
        e = why_errno(why, "link " LOG);
    if (!e) e = io_sync_parent(io_real(), kept, why);
    if (!e) e = io_sync_parent(io_real(), fence, why);
    return e ? e : fence_rename(fence, log, why);
}

static enum err fence_move_database(const struct record *r, const char *from,
                                    const char *to, struct why *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; !e && *r->database && i < N_ENDINGS; i++)
        e = fence_move(PATH("%s%s%s", r->database, from, ENDINGS[i]),
                       PATH("%s%s%s", r->database, to, ENDINGS[i]), why);
    return e;
}

static enum err fence_keep_theirs(const char *dir, struct why *why)
{
    const char *stage = PATH("%s/" FENCE_STAGE, dir);
    struct record r;
    enum err e = fence_read_record(&r, stage, why);

    for (size_t i = 0; !e && i < N_THEIRS; i++) {
        const char *kept = PATH("%s/" FENCE_KEPT "/%s", dir, THEIRS[i]);

        /* A second one is from an rqlite that started and then met the fence. */
        e = fence_move(
            PATH("%s/%s", dir, THEIRS[i]),
            path_exists(kept) ? PATH("%s/" FENCE_WORK "/%s", dir, THEIRS[i]) : kept, why);
    }
    if (!e) e = fence_move_database(&r, "", "." FENCE_KEPT, why);
    return e ? e : fence_rename(stage, PATH("%s/" INSTALL, dir), why);
}

/* Moves the entries of from, except those that stay() selects. */
static enum err fence_move_all(const char *from, const char *to,
                               bool (*stay)(const char *name, const struct record *r),
                               const struct record *r, struct why *why)
{
    struct path_list files;
    enum err e = path_list(&files, from, why);

    for (int i = 0; !e && i < files.n; i++) {
        const char *name = files.entries[i]->d_name;

        if (!stay || !stay(name, r))
            e = fence_move(PATH("%s/%s", from, name), PATH("%s/%s", to, name), why);
    }
    path_list_fini(&files);
    return e;
}

enum err fence_finish(const char *dir, struct why *why)
{
    enum err e = ERR_OK;

    if (path_exists(PATH("%s/" REVERTING, dir)))
        return why_set(why, ERR_INVALID,
                       "a revert was interrupted: run `rqlited revert %s` again", dir);
    if (path_exists(PATH("%s/" FENCE_STAGE, dir))) e = fence_keep_theirs(dir, why);
    if (!e) e = fence_move_all(PATH("%s/" INSTALL, dir), dir, NULL, NULL, why);
    if (!e) path_remove_tree(PATH("%s/" FENCE_WORK, dir));
    return e;
}

/* --- back to rqlite -------------------------------------------------------------------- */

static bool fence_is_not_ours(const char *name, const struct record *r)
{
    return strstr(r->others, PATH("/%s/", name)) || strstr(name, FENCE_KEPT) ||
           strstr(name, ASIDE) || strcmp(name, RECORD) == 0;
}

static bool fence_is_log(const char *name, const struct record *r)
{
    (void)r;
    return strcmp(name, LOG) == 0;
}

static enum err fence_put_ours_aside(const char *dir, const char *aside, struct why *why)
{
    struct record r;
    enum err e = fence_read_record(&r, dir, why);

    if (!e) e = fence_make_dir(aside, why);
    if (!e) e = fence_move_database(&r, "", "." ASIDE, why);
    if (!e) e = fence_move_all(dir, aside, fence_is_not_ours, &r, why);
    return e ? e : fence_move(PATH("%s/" RECORD, dir), PATH("%s/" RECORD, aside), why);
}

static enum err fence_restore_theirs(const char *dir, struct why *why)
{
    const char *aside = PATH("%s/" REVERTING, dir), *kept = PATH("%s/" FENCE_KEPT, dir);
    struct record r;
    enum err e = path_exists(aside) ? ERR_OK : fence_finish(dir, why);

    if (!e && !path_exists(PATH("%s/" RECORD, aside)))
        e = fence_put_ours_aside(dir, aside, why);
    if (!e) e = fence_read_record(&r, aside, why);
    if (!e) e = fence_move_database(&r, "." FENCE_KEPT, "", why);
    if (!e) e = fence_move_all(kept, dir, fence_is_log, NULL, why);
    return e ? e : fence_rename(PATH("%s/" LOG, kept), PATH("%s/" LOG, dir), why);
}

enum err fence_revert(const char *dir, char aside[PATH_MAX], struct why *why)
{
    bool fenced = fence_state(dir) == FENCE_COMMITTED;
    int log_fd = -1, lock_fd = -1;

    if (!fenced && !path_exists(PATH("%s/" REVERTING, dir)))
        return why_set(why, ERR_NOT_FOUND, "%s was not adopted from rqlite", dir);
    enum err e = fence_lock(&log_fd, dir, why);

    if (!e && log_fd < 0)
        e = why_set(why, ERR_NOT_FOUND, "rqlite's files in %s/" FENCE_KEPT " are gone",
                    dir);
    if (!e) e = fence_lock_file(&lock_fd, PATH("%s/lock", dir), dir, why);
    if (!e && fenced) e = fence_restore_theirs(dir, why);
    if (!e) e = fence_name_aside(dir, aside, why);
    if (lock_fd >= 0) close(lock_fd);
    if (log_fd >= 0) close(log_fd);
    return e;
}
