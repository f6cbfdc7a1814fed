/* SPDX-License-Identifier: MIT */
#include "cli/replace.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/words.h"
#include "core/base/io.h"

static enum err replace_failed(const char *what, const char *path, struct why *why)
{
    char words[WORDS_ERRNO_MAX];
    return why_set(why, ERR_IO, "%s %s: %s", what, path, words_errno(errno, words));
}

static void replace_forget(struct replace *r)
{
    free(r->target);
    free(r->scratch);
    *r = (struct replace){0};
}

/* The mode a new file would get, or that of the file to be replaced. */
static mode_t replace_final_mode(const char *target)
{
    struct stat st;
    mode_t mask = umask(0);

    umask(mask);
    return stat(target, &st) == 0 ? st.st_mode & 07777 : 0666 & ~mask;
}

enum err replace_check(const char *path, struct why *why)
{
    if (*path != '-' && *path != '|') return ERR_OK;
    return why_set(
        why, ERR_INVALID,
        "only a file can be written to, and %s is none: one of that name is ./%s", path,
        path);
}

/* The descriptor by which this process writes to that file already; -1: none. */
static int replace_find_open(const struct stat *file)
{
    enum { FEW = 64 }; /* a shell has fewer */
    struct stat st;

    for (int fd = STDOUT_FILENO; fd < FEW; fd++)
        if (fstat(fd, &st) == 0 && st.st_dev == file->st_dev &&
            st.st_ino == file->st_ino && (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY)
            return fd;
    return -1;
}

bool replace_is_locked(const char *path)
{
    struct flock lock = {.l_type = F_WRLCK};
    struct stat st;
    int fd = stat(path, &st) == 0 && S_ISREG(st.st_mode)
                 ? open(path, O_RDONLY | O_CLOEXEC)
                 : -1;

    if (fd < 0) return false;
    bool locked = fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    close(fd);
    return locked;
}

bool replace_is_stdout(const char *path)
{
    struct stat st;

    return stat(path, &st) == 0 && S_ISREG(st.st_mode) &&
           replace_find_open(&st) == STDOUT_FILENO;
}

/* A new file in its place would take away what else goes there, and behind an old backup
 * nobody would find the new one. */
static enum err replace_share(struct replace *r, int fd, const char *path,
                              struct why *why)
{
    struct stat st;

    fflush(NULL);
    r->is_stdout = fd == STDOUT_FILENO;
    if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (!r->is_stdout || st.st_size > 0))
        return why_set(
            why, ERR_INVALID,
            "%s is open for other output: name another file, or say .dump stdout", path);
    r->file = fdopen(dup(fd), "w");
    return r->file ? ERR_OK : replace_failed("open", path, why);
}

enum err replace_open(struct replace *r, const char *path, struct why *why)
{
    struct stat st;
    enum err e = ERR_OK;
    int fd;

    *r = (struct replace){0};
    if (replace_check(path, why)) return ERR_INVALID;
    r->target = realpath(path, NULL);
    if (!r->target) r->target = strdup(path);
    if (!r->target) return why_set(why, ERR_NOMEM, "out of memory");
    bool there = stat(path, &st) == 0;
    if (!there && lstat(path, &st) == 0) {
        e = why_set(why, ERR_IO,
                    "%s is a link that leads to no file: name the file itself", path);
    } else if (there && (fd = replace_find_open(&st)) >= 0) {
        e = replace_share(r, fd, path, why);
    } else if (there && !S_ISREG(st.st_mode)) {
        r->file = fopen(path, "we");
        if (!r->file) e = replace_failed("open", path, why);
    } else if (asprintf(&r->scratch, "%s.XXXXXX", r->target) < 0) {
        r->scratch = NULL;
        e = why_set(why, ERR_NOMEM, "out of memory");
    } else {
        fd = mkstemp(r->scratch);
        r->file = fd < 0 ? NULL : fdopen(fd, "w");
        if (!r->file) e = replace_failed("open", path, why);
    }
    if (e) replace_forget(r);
    return e;
}

enum err replace_commit(struct replace *r, struct why *why)
{
    int fd = fileno(r->file);
    enum err e = ERR_OK;

    if (fflush(r->file) != 0) e = replace_failed("write", r->target, why);
    /* Where the volume refuses this, the file keeps the private mode of mkstemp(). */
    if (!e && r->scratch) (void)fchmod(fd, replace_final_mode(r->target));
    if (!e && r->scratch && (fsync(fd) < 0 || rename(r->scratch, r->target) < 0))
        e = replace_failed("write", r->target, why);
    if (e) {
        replace_abort(r);
        return e;
    }
    if (r->scratch) (void)!io_sync_parent(io_real(), r->target, NULL);
    fclose(r->file);
    replace_forget(r);
    return ERR_OK;
}

void replace_abort(struct replace *r)
{
    if (r->file) fclose(r->file);
    if (r->scratch) unlink(r->scratch);
    replace_forget(r);
}
