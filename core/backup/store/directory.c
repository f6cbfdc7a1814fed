/* SPDX-License-Identifier: MIT */
/*
 * directory: a store of files.  Each is written as ".upload-XXXXXX", synced, and then gets
 * its name.  METADATA.json has the id and the path of the last one that came with an id.
 * Several nodes may share the directory.
 */
#include "core/backup/store/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "core/base/fields.h"
#include "core/backup/store/store_kind.h"
#include "core/base/buf.h"
#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/logger.h"

#define METADATA "METADATA.json"
#define UPLOAD   ".upload-"

enum { ABANDONED_S = 3600, DEPTH_MAX = 16 };

static enum err directory_path(char out[PATH_MAX], const struct store *s,
                               const char *name, struct why *why)
{
    if (snprintf(out, PATH_MAX, "%s/%s", s->o->dir, name) < PATH_MAX) return ERR_OK;
    return why_set(why, ERR_INVALID, "the path is too long");
}

/* An object is missing only where the directory is not. */
static enum err directory_missing(const struct store *s, const char *path,
                                  struct why *why)
{
    if (errno != ENOENT) return why_errno(why, "open %s", path);
    if (access(s->o->dir, F_OK) != 0) return why_errno(why, "open %s", s->o->dir);
    return why_set(why, ERR_NOT_FOUND, "open %s: no such file or directory", path);
}

/* What a killed node has left. */
static void directory_sweep(const struct store *s)
{
    DIR *d = opendir(s->o->dir);
    struct stat st;

    if (!d) return;
    for (struct dirent *f; (f = readdir(d));)
        if (strncmp(f->d_name, UPLOAD, strlen(UPLOAD)) == 0 &&
            fstatat(dirfd(d), f->d_name, &st, 0) == 0 &&
            st.st_mtime < time(NULL) - ABANDONED_S)
            (void)unlinkat(dirfd(d), f->d_name, 0);
    closedir(d);
}

static enum err directory_begin(const struct store *s, char temp[PATH_MAX], int *fd,
                                struct why *why)
{
    enum err e = directory_path(temp, s, UPLOAD "XXXXXX", why);

    if (e) return e;
    *fd = mkostemp(temp, O_CLOEXEC);
    return *fd < 0 ? why_errno(why, "cannot write to directory %s", s->o->dir) : ERR_OK;
}

static enum err directory_open(struct store *s, struct why *why)
{
    char temp[PATH_MAX];
    enum err e;
    int fd;

    if (!s->o->writes) return ERR_OK;
    e = io_real()->ops->mkdir(io_real(), s->o->dir, why);
    if (!e) e = directory_begin(s, temp, &fd, why);
    if (e) return e;
    close(fd);
    (void)unlink(temp);
    return ERR_OK;
}

static void directory_close(struct store *s)
{
    (void)s;
}

static void directory_where(const struct store *s, const char *name,
                            char out[STORE_WHERE_MAX])
{
    snprintf(out, STORE_WHERE_MAX, "dir:%s, file:%s", s->o->dir, name);
}

static enum err directory_version(struct store *s, const char *name,
                                  char out[STORE_VERSION_MAX], struct why *why)
{
    char path[PATH_MAX];
    enum err e = directory_path(path, s, name, why);
    struct stat st;
    int fd;

    if (e) return e;
    fd = open(path,
              O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* or NFS tells what it remembers */
    if (fd < 0) return directory_missing(s, path, why);
    if (fstat(fd, &st) != 0)
        e = why_errno(why, "stat %s", path);
    else
        snprintf(out, STORE_VERSION_MAX, "%ju-%jd-%jd.%ld", (uintmax_t)st.st_ino,
                 (intmax_t)st.st_size, (intmax_t)st.st_mtim.tv_sec, st.st_mtim.tv_nsec);
    close(fd);
    return e;
}

/* --- putting ---------------------------------------------------------------------- */

static enum err directory_fill(struct store *s, const struct store_put *p, int fd,
                               const char *path, struct why *why)
{
    char *piece = malloc(STORE_PIECE_BYTES);
    enum err e = piece ? io_ask_room(s->o->dir, p->size, why)
                       : why_set(why, ERR_NOMEM, "out of memory");

    for (uint64_t at = 0, n; !e && at < p->size; at += n) {
        n = p->size - at < STORE_PIECE_BYTES ? p->size - at : STORE_PIECE_BYTES;
        e = store_go_on(s, why);
        if (!e) e = store_read(p, at, piece, n, why);
        if (!e && !io_write_all(fd, IO_HERE, piece, n))
            e = why_errno(why, "write %s", path);
        /* In small steps: the log may be on this disk, and wait behind a large one. */
        if (!e && (at + n) % IO_LOOK_BYTES == 0 && fdatasync(fd) != 0)
            e = why_errno(why, "sync %s", path);
    }
    free(piece);
    if (!e && fsync(fd) != 0) e = why_errno(why, "sync %s", path);
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); /* read back from the disk */
    return e;
}

static enum err directory_make_parents(const struct store *s, char *path, struct why *why)
{
    enum err e = ERR_OK;

    for (char *p = path + strlen(s->o->dir) + 1; !e && (p = strchr(p, '/')); *p++ = '/') {
        *p = '\0';
        if (mkdir(path, 0750) == 0)
            e = io_sync_parent(io_real(), path, why);
        else if (errno != EEXIST)
            e = why_errno(why, "mkdir %s", path);
    }
    return e;
}

/* Not every file system can rename without replacing (NFS), not every one can link. */
static enum err directory_name(const char *temp, const char *path, bool if_absent,
                               struct why *why)
{
    int rc = if_absent ? renameat2(AT_FDCWD, temp, AT_FDCWD, path, RENAME_NOREPLACE)
                       : rename(temp, path);

    if (rc != 0 && if_absent && (errno == EINVAL || errno == ENOSYS)) {
        rc = link(temp, path);
        if (rc == 0) (void)unlink(temp);
    }
    if (rc != 0 && if_absent && errno == EEXIST)
        return why_set(why, ERR_EXISTS, "%s is there already", path);
    if (rc != 0) return why_errno(why, "rename %s to %s", temp, path);
    return io_sync_parent(io_real(), path, why);
}

/* No rename has such a condition: this is asked just before it. */
static enum err directory_expect(struct store *s, const struct store_put *p,
                                 struct why *why)
{
    char version[STORE_VERSION_MAX];
    enum err e = directory_version(s, p->name, version, why);

    if (!e && strcmp(version, p->if_version) != 0)
        return why_set(why, ERR_EXISTS, "%s is there already", p->name);
    return e == ERR_NOT_FOUND ? ERR_OK : e;
}

static enum err directory_write(struct store *s, const struct store_put *p,
                                char path[PATH_MAX], struct why *why)
{
    char temp[PATH_MAX];
    int fd;
    enum err e = directory_path(path, s, p->name, why);

    if (!e) e = directory_begin(s, temp, &fd, why);
    if (e) return e;
    e = directory_fill(s, p, fd, path, why);
    if (close(fd) != 0 && !e) e = why_errno(why, "close %s", path);
    if (!e) e = directory_make_parents(s, path, why);
    if (!e && p->if_version) e = directory_expect(s, p, why);
    if (!e) e = directory_name(temp, path, p->if_absent, why);
    if (e) (void)unlink(temp);
    return e;
}

static enum err directory_put(struct store *s, const struct store_put *p, struct why *why)
{
    struct store_put note = {.name = METADATA};
    char path[PATH_MAX];
    struct buf text;
    enum err e;

    directory_sweep(s);
    e = directory_write(s, p, path, why);
    if (e || !p->id) return e;
    buf_init(&text, 0);
    buf_printf(&text, "{\"id\":\"%s\",\"timestamp\":%" PRIu64 ",\"name\":", p->id,
               clock_wall_ns(clock_real()) / 1000000);
    logger_put_json(&text, path, strlen(path));
    buf_append_u8(&text, '}');
    note.data = text.data;
    note.size = text.len;
    e = buf_error(&text) ? why_set(why, ERR_NOMEM, "out of memory")
                         : directory_write(s, &note, path, why);
    buf_fini(&text);
    return e;
}

/* --- getting ---------------------------------------------------------------------- */

static enum err directory_copy(struct store *s, int fd, const char *path,
                               const struct store_sink *sink, struct why *why)
{
    char *piece = malloc(STORE_PIECE_BYTES);
    enum err e = piece ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");

    for (int64_t at = 0, n = 1; !e && n > 0; at += n) {
        n = io_read_all(fd, at, piece, STORE_PIECE_BYTES);
        e = n < 0 ? why_errno(why, "read %s", path) : store_go_on(s, why);
        if (!e && n > 0) e = sink->take(sink->arg, piece, (size_t)n, why);
    }
    free(piece);
    return e;
}

static enum err directory_get(struct store *s, const char *name,
                              const struct store_sink *sink, struct why *why)
{
    char path[PATH_MAX];
    enum err e = directory_path(path, s, name, why);
    int fd;

    if (e) return e;
    fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a pipe would wait */
    if (fd < 0) return directory_missing(s, path, why);
    e = directory_copy(s, fd, path, sink, why);
    close(fd);
    return e;
}

/* The file is looked for here, wherever the directory was when it was written. */
enum err directory_newest(struct store *s, char name[STORE_NAME_MAX + 1],
                          char id[STORE_ID_MAX + 1], struct why *why)
{
    const struct doc *d = NULL;
    char path[PATH_MAX], *text;
    struct arena a;
    enum err e = directory_path(path, s, METADATA, why);

    arena_init(&a, 0);
    if (!e) e = fields_read_file(&text, &a, path, why);
    if (!e && (e = fields_parse(&d, &a, text, strlen(text), why)))
        (void)err_wrap(why, e, "%s", path);
    if (!e) {
        const char *whole = fields_text_of(d, "name"), *slash = strrchr(whole, '/');

        snprintf(name, STORE_NAME_MAX + 1, "%s", slash ? slash + 1 : whole);
        snprintf(id, STORE_ID_MAX + 1, "%s", fields_text_of(d, "id"));
        if (!*name) e = why_set(why, ERR_CORRUPT, "%s names no file", path);
    }
    arena_fini(&a);
    return e;
}

/* The last that was put may have a time before that name. */
static enum err directory_id(struct store *s, const char *name, char id[STORE_ID_MAX + 1],
                             struct why *why)
{
    char last[STORE_NAME_MAX + 1], path[PATH_MAX];
    bool noted = directory_newest(s, last, id, NULL) == ERR_OK;
    size_t digits = noted ? strspn(last, "0123456789") : 0;
    enum err e;

    noted = noted && (strcmp(last, name) == 0 ||
                      (last[digits] == '_' && strcmp(last + digits + 1, name) == 0));
    e = directory_path(path, s, noted ? last : name, why);
    if (!e && access(path, F_OK) != 0) e = directory_missing(s, path, why);
    if (e || !noted) *id = '\0';
    return e;
}

/* --- listing ---------------------------------------------------------------------- */

struct walk {
    struct store *store;
    const char *prefix, *after;
    const struct store_lister *lister;
    char name[STORE_NAME_MAX + 2];
};

/* w->name has len bytes: nothing, or a directory and "/". */
static enum err directory_walk(struct walk *w, size_t len, unsigned depth,
                               struct why *why)
{
    char path[PATH_MAX];
    enum err e = directory_path(path, w->store, w->name, why);
    DIR *d = e ? NULL : opendir(path);
    struct dirent *f;

    if (!e && !d) e = directory_missing(w->store, path, why);
    if (e) return e == ERR_NOT_FOUND ? ERR_OK : e;
    while (!e && (errno = 0, f = readdir(d))) {
        size_t end = len + strlen(f->d_name);
        struct stat st;

        if (strspn(f->d_name, ".") == end - len || end > STORE_NAME_MAX ||
            strncmp(f->d_name, UPLOAD, strlen(UPLOAD)) == 0)
            continue;
        strcpy(w->name + len, f->d_name);
        if (strncmp(w->name, w->prefix, strlen(w->prefix)) != 0) continue;
        if (fstatat(dirfd(d), f->d_name, &st, 0) != 0) {
            if (errno != ENOENT) e = why_errno(why, "stat %s%s", path, f->d_name);
        } else if (S_ISREG(st.st_mode) && strcmp(w->name, METADATA) != 0) {
            const struct store_object o = {w->name, (uint64_t)st.st_size,
                                           (uint64_t)st.st_mtim.tv_sec * 1000000000 +
                                               (uint64_t)st.st_mtim.tv_nsec};

            if (strcmp(w->name, w->after) > 0)
                e = w->lister->each(w->lister->arg, &o, why);
        } else if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX &&
                   strcmp(w->name, "lost+found") != 0) {
            strcpy(w->name + end, "/");
            e = directory_walk(w, end + 1, depth + 1, why);
        }
        if (!e) e = store_go_on(w->store, why);
    }
    if (!e && errno) e = why_errno(why, "read %s", path);
    closedir(d);
    return e;
}

static enum err directory_list(struct store *s, const char *prefix,
                               struct store_cursor *cursor,
                               const struct store_lister *lister, struct why *why)
{
    struct walk w = {
        .store = s, .prefix = prefix, .after = cursor->after, .lister = lister};
    const char *slash = strrchr(prefix, '/');
    size_t len = slash ? (size_t)(slash + 1 - prefix) : 0;

    memcpy(w.name, prefix, len);
    cursor->done = true;
    return directory_walk(&w, len, 0, why);
}

static enum err directory_remove(struct store *s, const char *name, struct why *why)
{
    char path[PATH_MAX], *slash;
    enum err e = directory_path(path, s, name, why);

    if (e) return e;
    if (unlink(path) != 0) return directory_missing(s, path, why);
    e = io_sync_parent(io_real(), path, why);
    while ((slash = strrchr(path + strlen(s->o->dir) + 1, '/'))) {
        *slash = '\0';
        if (rmdir(path) != 0) break;
    }
    return e;
}

const struct store_kind store_directory = {
    .open = directory_open,
    .close = directory_close,
    .where = directory_where,
    .put = directory_put,
    .get = directory_get,
    .id = directory_id,
    .version = directory_version,
    .list_page = directory_list,
    .remove = directory_remove,
};
