/* SPDX-License-Identifier: MIT */
#include "core/server/datadir.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/base/smallfile.h"
#include "core/base/text.h"
#include "core/node/startup/identity.h"

/* "dir/name", malloc'd. */
static char *datadir_join_path(const char *dir, const char *name)
{
    char *path;

    return asprintf(&path, "%s/%s", dir, name) < 0 ? NULL : path;
}

static bool datadir_exists_in(const char *dir, const char *name)
{
    char *path = datadir_join_path(dir, name);
    bool there = path && access(path, F_OK) == 0;

    free(path);
    return there;
}

/* raft.db is the log of the implementation in Go; raft/ alone may hold a peers.json of
 * ours. */
static enum err datadir_refuse_foreign(const char *dir, struct why *why)
{
    if (!datadir_exists_in(dir, "raft.db")) return ERR_OK;
    if (datadir_exists_in(dir, "wal") && datadir_exists_in(dir, "format"))
        return why_set(
            why, ERR_INVALID,
            "%.100s holds data of another rqlite version beside this one's: rqlite was "
            "started here. To use rqlited's data, move raft.db out of it. Writes "
            "that rqlite accepted since are not in them; keep a copy of the "
            "directory if there were any",
            dir);
    return why_set(why, ERR_INVALID, DATADIR_FOREIGN, dir);
}

/* Any of these may be lost. */
static bool datadir_is_used(const char *dir)
{
    return datadir_exists_in(dir, "wal") || datadir_exists_in(dir, "snapshots") ||
           datadir_exists_in(dir, "cluster-id");
}

static void datadir_count_entry(const char *name, void *count)
{
    (void)name;
    ++*(size_t *)count;
}

/* Each start empties these.  Where no node has ever been started, what is in them is somebody's. */
static enum err datadir_refuse_occupied(const char *dir, struct why *why)
{
    static const char *const emptied[] = {"scratch", "extensions"};
    struct io *io = io_real();

    if (datadir_exists_in(dir, "lock") || datadir_exists_in(dir, "format") ||
        datadir_exists_in(dir, "cluster-id"))
        return ERR_OK;
    for (size_t i = 0; i < sizeof emptied / sizeof *emptied; i++) {
        char *path = datadir_join_path(dir, emptied[i]);
        size_t count = 0;

        if (!path) return why_set(why, ERR_NOMEM, "out of memory");
        (void)!io->ops->list(io, path, datadir_count_entry, &count, NULL);
        free(path);
        if (count > 0)
            return why_set(
                why, ERR_INVALID,
                "%s holds no node, but has files in %s/, which a node empties at "
                "each start: give it a directory of its own, or move them away",
                dir, emptied[i]);
    }
    return ERR_OK;
}

/* A volume that a container image once wrote as root is the usual cause. */
static enum err datadir_refuse_lock(const char *dir, const char *lock, struct why *why)
{
    int error = errno;
    struct stat st;

    if (error == EACCES && (stat(lock, &st) == 0 || stat(dir, &st) == 0) &&
        st.st_uid != geteuid())
        return why_set(why, ERR_IO,
                       "failed to open lock file %.150s: %s; it belongs to user %u, and "
                       "this process "
                       "runs as user %u: run chown -R on the directory, or set fsGroup "
                       "in Kubernetes",
                       lock, strerror(error), (unsigned)st.st_uid, (unsigned)geteuid());
    errno = error;
    return why_errno(why, "failed to open lock file %s", lock);
}

static enum err datadir_take_lock(struct datadir *d, struct why *why)
{
    char *path = datadir_join_path(d->path, "lock");
    enum err e = ERR_OK;

    if (!path) return why_set(why, ERR_NOMEM, "out of memory");
    d->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (d->lock_fd < 0)
        e = datadir_refuse_lock(d->path, path, why);
    else if (flock(d->lock_fd, LOCK_EX | LOCK_NB) != 0)
        e = errno == EWOULDBLOCK
                ? why_set(why, ERR_BUSY, "data directory %s is in use by another process",
                          d->path)
                : why_errno(why, "failed to lock %s", path);
    free(path);
    return e;
}

/* --- whose the database file is ------------------------------------------------------ */

/* The directory is known by this wherever the file is. */
static const char IN_DIR[] = " with the data directory ";

static char *datadir_lock_path(const char *path)
{
    char *real = realpath(path, NULL), *lock;

    if (asprintf(&lock, "%s-lock", real ? real : path) < 0) lock = NULL;
    free(real);
    return lock;
}

static void datadir_read_owner(int fd, char *out, size_t size)
{
    ssize_t n = pread(fd, out, size - 1, 0);

    out[n > 0 ? n : 0] = '\0';
}

/* Is the file that has this text beside it the one that a node of this directory made? */
static bool datadir_is_own(const struct datadir *d, const char *owner)
{
    const char *dir = strstr(owner, IN_DIR);
    char *home = realpath(d->path, NULL);
    size_t len = home ? strlen(home) : 0;
    bool own = dir && home && strncmp(dir + strlen(IN_DIR), home, len) == 0 &&
               strncmp(dir + strlen(IN_DIR) + len, " (", 2) == 0;

    free(home);
    return own;
}

static bool datadir_is_in_directory(const struct datadir *d, const char *path)
{
    char *usual = datadir_join_path(d->path, "db.sqlite"),
         *a = usual ? realpath(usual, NULL) : NULL, *b = realpath(path, NULL);
    bool same = a && b && strcmp(a, b) == 0;

    free(usual);
    free(a);
    free(b);
    return same;
}

/* What is made anew from snapshots and log must not take the place of anything else. */
enum err datadir_check_database(const struct datadir *d, const char *path,
                                struct why *why)
{
    char owner[4400] = "", *lock;
    struct stat st;
    int fd;

    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size == 0) return ERR_OK;
    if (datadir_is_in_directory(d, path))
        return d->preexists ? ERR_OK
                            : why_set(why, ERR_INVALID,
                                      "%s is there, but %s holds no node; move it away "
                                      "and load it with /db/load",
                                      path, d->path);
    lock = datadir_lock_path(path);
    fd = lock ? open(lock, O_RDONLY | O_CLOEXEC) : -1;
    if (fd >= 0) {
        datadir_read_owner(fd, owner, sizeof owner);
        close(fd);
    }
    free(lock);
    if (datadir_is_own(d, owner)) return ERR_OK;
    if (*owner)
        return why_set(why, ERR_INVALID,
                       "%s belongs to %s: give each node its own file, or move this one "
                       "away if that node is gone",
                       path, owner);
    return why_set(why, ERR_INVALID,
                   "%s is there, but this node did not write it: choose a path where "
                   "nothing is, and load the file with /db/load if you want its data (if "
                   "an older version of this node left it there, remove it). "
                   "Copy it first: it may be the only copy of its data",
                   path);
}

/* By a lock on a file beside it: whoever closed the database itself would lose SQLite's
 * locks.  Where there are no such locks, nobody is kept away.  The text stays when the node
 * ends, and tells the next start whose the database is: so it is never cut to nothing, and
 * on disk before the database is. */
enum err datadir_take_database(struct datadir *d, const char *path, struct why *why)
{
    char *home = realpath(d->path, NULL), *lock = datadir_lock_path(path);
    char owner[4400];
    enum err e = ERR_OK;
    int fd = lock ? open(lock, O_RDWR | O_CREAT | O_CLOEXEC, 0600) : -1;

    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        datadir_read_owner(fd, owner, sizeof owner);
        e = why_set(why, ERR_BUSY, "%s belongs to %s: give each node its own file", path,
                    *owner ? owner : "another process");
        close(fd);
    } else if (fd >= 0) {
        int n = snprintf(owner, sizeof owner, "node %.200s%s%.4096s (process %ld)",
                         d->node_id, IN_DIR, home ? home : d->path, (long)getpid());

        d->database_fd = fd;
        /* On a full disk the text of the last start stays. */
        if (pwrite(fd, owner, (size_t)n, 0) == n && ftruncate(fd, n) == 0)
            (void)!fsync(fd);
    }
    free(lock);
    free(home);
    return e;
}

/* --- the format -------------------------------------------------------------------- */

/* Of log, snapshots and everything else in here together.  A node that reads an older one
 * may go on with it; what it cannot read any more it has to refuse in datadir_read_format().
 * 2: small files have checksums. */
enum { FORMAT = 2, FORMAT_TEXT_MAX = 32 };

/* Before the lock and before anything is touched.  A directory without the file is new,
 * or as old as format 1.  The same goes for a damaged one: only format 1 had no checksum,
 * and all that is in here is checked by those who read it. */
static enum err datadir_read_format(struct datadir *d, struct why *why)
{
    char text[FORMAT_TEXT_MAX + SMALLFILE_SUM_BYTES + 1];
    struct smallfile f = {.text = text, .size = sizeof text};
    unsigned format = 0;
    enum err e = smallfile_load(&f, io_real(), d->path, "format", why);

    if (e == ERR_NOT_FOUND) return ERR_OK;
    if (e && e != ERR_CORRUPT) return e;
    if (!e) (void)sscanf(text, "%9u", &format);
    if (format == 0 || (f.bare && strcmp(text, "1\n") != 0)) {
        d->damaged_format = true;
        return ERR_OK;
    }
    if (format > FORMAT)
        return why_set(
            why, ERR_UNSUPPORTED,
            "%s was written by a newer rqlited (format %u; this one knows %u): start "
            "that version, take a backup there and boot an empty data directory with it "
            "(see docs/getting-started/migrate-from-rqlite.md)",
            d->path, format, (unsigned)FORMAT);
    d->format = format;
    return ERR_OK;
}

/* --- scratch files ---------------------------------------------------------------- */

struct emptying {
    struct io *io;
    const char *dir;
};

static void datadir_remove_entry(const char *name, void *arg)
{
    struct emptying *job = arg;
    char *path = datadir_join_path(job->dir, name);

    /* What cannot be removed is in nobody's way. */
    if (path && job->io->ops->unlink(job->io, path, NULL)) {
        struct emptying below = {job->io,
                                 path}; /* a restore that was killed leaves one */

        (void)!job->io->ops->list(job->io, path, datadir_remove_entry, &below, NULL);
        rmdir(path);
    }
    free(path);
}

/* Make and empty the node's own directory for them; clients' bodies go to TMPDIR if that
 * is set. */
static enum err datadir_prepare_scratch(struct datadir *d, struct why *why)
{
    const char *tmpdir = getenv("TMPDIR");
    char *own = datadir_join_path(d->path, "scratch");
    struct emptying job = {.io = io_real(), .dir = own};
    enum err e = own ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");

    if (!e) e = job.io->ops->mkdir(job.io, own, why);
    if (!e) e = job.io->ops->list(job.io, own, datadir_remove_entry, &job, why);
    d->scratch = tmpdir && *tmpdir ? strdup(tmpdir) : own ? strdup(own) : NULL;
    if (!e && !d->scratch) e = why_set(why, ERR_NOMEM, "out of memory");
    free(own);
    return e;
}

/* --- the node's ID ---------------------------------------------------------------- */

enum { ID_MAX = 4096 };

static enum err datadir_read_id(struct datadir *d, struct why *why)
{
    struct smallfile f = {.size = ID_MAX + SMALLFILE_SUM_BYTES + 1};
    enum err e;

    f.text = d->node_id = calloc(1, f.size);
    if (!d->node_id) return why_set(why, ERR_NOMEM, "out of memory");
    e = smallfile_load(&f, io_real(), d->path, "node-id", why);
    d->bare_id = !e && f.bare;
    if (!e && strchr(d->node_id, '\n')) e = ERR_CORRUPT;
    if (e == ERR_CORRUPT) *d->node_id = '\0';
    d->damaged_id = e == ERR_CORRUPT;
    return e == ERR_NOT_FOUND || e == ERR_CORRUPT ? ERR_OK : e;
}

/* Before anything is written in this format. */
static enum err datadir_write_format(struct datadir *d, struct why *why)
{
    char text[FORMAT_TEXT_MAX];
    enum err e;

    if (d->format == FORMAT) return ERR_OK;
    snprintf(text, sizeof text, "%d\n", FORMAT);
    e = smallfile_save(io_real(), d->path, "format", text, why);
    if (!e) d->format = FORMAT;
    return e;
}

/* What the log says of whose it is counts where the file is damaged, and where one that
 * has no checksum contradicts the operator. */
static void datadir_mend_id(struct datadir *d, const char *id, const char *addr)
{
    char known[RAFT_ID_MAX + 1];

    if (*d->node_id && (!d->bare_id || !*id || strcmp(id, d->node_id) == 0)) return;
    if (!identity_whose(io_real(), d->path, addr, known)) return;
    if (*d->node_id && strcmp(id, known) != 0) return;
    d->damaged_id |= *d->node_id != '\0';
    strcpy(d->node_id, known);
    d->bare_id = true; /* to be written */
}

enum err datadir_claim(struct datadir *d, const char *id, const char *addr,
                       struct why *why)
{
    if (!id) id = "";
    datadir_mend_id(d, id, addr);
    if (!*id) id = *d->node_id ? d->node_id : addr;
    if (*d->node_id && strcmp(id, d->node_id) != 0)
        return why_set(why, ERR_INVALID,
                       "node ID \"%s\" does not match the ID \"%s\" stored in %s: a node "
                       "keeps its ID, so start it without -node-id; a new node needs an "
                       "empty directory",
                       id, d->node_id, d->path);
    if (strlen(id) > ID_MAX) return why_set(why, ERR_INVALID, "node ID is too long");
    if (!*d->node_id && !text_is_plain(id))
        return why_set(why, ERR_INVALID,
                       "a node ID has to be UTF-8 without control characters");
    d->bare_id |= !*d->node_id;
    if (id != d->node_id) strcpy(d->node_id, id);
    enum err e = upgrade_take_over(&d->upgrade, d->path, why);
    return e ? e : datadir_write_format(d, why);
}

enum err datadir_keep_id(struct datadir *d, struct why *why)
{
    enum err e = d->bare_id
                     ? smallfile_save(io_real(), d->path, "node-id", d->node_id, why)
                     : ERR_OK;

    if (e) return err_wrap(why, e, "failed to store the node ID in %s", d->path);
    d->bare_id = false;
    return ERR_OK;
}

/* Where an operator puts peers.json; it is always there. */
static enum err datadir_make_raft_dir(const struct datadir *d, struct why *why)
{
    struct io *io = io_real();
    char *path;
    enum err e;

    if (asprintf(&path, "%s/raft", d->path) < 0)
        return why_set(why, ERR_NOMEM, "out of memory");
    e = io->ops->mkdir(io, path, why);
    free(path);
    return e;
}

/* --- opening ---------------------------------------------------------------------- */

/* 0 for a new directory.  Format 1 has no settings-id. */
static unsigned datadir_format_in_use(const struct datadir *d)
{
    if (!datadir_is_used(d->path)) return 0;
    if (d->format) return d->format;
    return datadir_exists_in(d->path, SETTINGS_ID) ? FORMAT : 1;
}

enum err datadir_open(struct datadir *d, const char *path, struct why *why)
{
    struct io *io = io_real();
    enum err e;

    *d = (struct datadir){.lock_fd = -1, .path = strdup(path)};
    if (!d->path) return why_set(why, ERR_NOMEM, "out of memory");
    e = io->ops->mkdir(io, path, why);
    if (e) return err_wrap(why, e, "failed to create data directory %s", path);
    e = datadir_refuse_foreign(path, why);
    if (!e) e = datadir_refuse_occupied(path, why);
    if (!e) e = datadir_read_format(d, why);
    if (!e) e = upgrade_inspect(&d->upgrade, path, datadir_format_in_use(d), why);
    if (!e) e = datadir_take_lock(d, why);
    if (!e) e = datadir_prepare_scratch(d, why);
    if (!e) e = datadir_make_raft_dir(d, why);
    if (!e) e = datadir_read_id(d, why);
    if (!e) d->preexists = datadir_is_used(path);
    return e;
}

bool datadir_needs_predecessor(const char *path, bool if_new, bool skips_entry)
{
    struct datadir d = {.path = (char *)(uintptr_t)path};

    if (datadir_exists_in(path, "raft.db") || datadir_read_format(&d, NULL)) return false;
    const unsigned format = datadir_format_in_use(&d);

    if (format == 0) return if_new;
    return upgrade_needs_predecessor(
        path, format, skips_entry || datadir_exists_in(path, "raft/peers.json"));
}

bool datadir_has_stray_peers(const struct datadir *d)
{
    return datadir_exists_in(d->path, "peers.json");
}

void datadir_close(struct datadir *d)
{
    if (d->lock_fd >= 0) close(d->lock_fd);
    if (d->database_fd > 0) close(d->database_fd);
    free(d->node_id);
    free(d->scratch);
    free(d->path);
    *d = (struct datadir){.lock_fd = -1};
}
