/* SPDX-License-Identifier: MIT */
#include "core/base/io.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/base/lane.h"
#include "core/base/trickle.h"
#include "core/base/reclaim.h"
#include "core/base/text.h"

enum { KEPT_BYTES = 256 << 20, KEPT_PARTS = 4 /* or a quarter of a small disk */ };

struct io_file {
    int fd;
    void *shared;         /* its first bytes, once something has been noted there */
    atomic_bool unshared; /* they cannot be had */
    atomic_uint refs;     /* the owner, and a background sync */
    pthread_mutex_t syncing;
    int sync_errno; /* of a background sync; guarded by syncing */
    bool is_sole;   /* see mark_sole() */
    char path[];    /* for messages */
};

/* errno as an error, where a caller might care about what is or is not there. */
static enum err io_failed(struct why *why, const char *verb, const char *path)
{
    int number = errno;
    enum err e = why_errno(why, "%s %s", verb, path);

    if (number == ENOENT) e = ERR_NOT_FOUND;
    if (number == EEXIST) e = ERR_EXISTS;
    if (why) why->code = e;
    return e;
}

/* errno as an error of an open file, by the name that it has now: it may have been renamed. */
static enum err io_file_failed(struct why *why, const char *verb, const struct io_file *f)
{
    int number = errno;
    char link[40], now[4096];
    struct stat mine, there;
    ssize_t n = 0;

    snprintf(link, sizeof link, "/proc/self/fd/%d", f->fd);
    if (fstat(f->fd, &mine) == 0 && mine.st_nlink > 0 &&
        (stat(f->path, &there) < 0 || there.st_ino != mine.st_ino))
        n = readlink(link, now, sizeof now - 1);
    if (n > 0) now[n] = '\0';
    errno = number;
    return why_errno(why, "%s %s", verb, n > 0 ? now : f->path);
}

static enum err io_real_open(struct io *io, struct io_file **out, const char *path,
                             int flags, struct why *why)
{
    int mode = flags == IO_READ ? O_RDONLY : O_RDWR;
    struct io_file *f = malloc(sizeof *f + strlen(path) + 1);

    (void)io;
    *out = NULL;
    if (!f) return why_set(why, ERR_NOMEM, "open %s: out of memory", path);
    strcpy(f->path, path);
    f->shared = NULL;
    atomic_init(&f->unshared, false);
    if ((flags & IO_CREATE) == IO_CREATE) mode |= O_CREAT;
    if ((flags & IO_EXCL) == IO_EXCL) mode |= O_EXCL;
    do f->fd = open(path, mode | O_CLOEXEC, 0600);
    while (f->fd < 0 && errno == EINTR);
    if (f->fd < 0) {
        enum err e = io_failed(why, "open", path);
        free(f);
        return e;
    }
    atomic_init(&f->refs, 1);
    pthread_mutex_init(&f->syncing, NULL);
    f->sync_errno = 0;
    f->is_sole = false;
    *out = f;
    return ERR_OK;
}

static void io_real_close(struct io_file *f)
{
    if (!f || atomic_fetch_sub(&f->refs, 1) > 1) return;
    pthread_mutex_destroy(&f->syncing);
    if (f->shared) munmap(f->shared, IO_NOTE_MAX);
    /* never again after EINTR: Linux has closed it all the same */
    (f->is_sole ? reclaim_close_sole : reclaim_close)(f->fd);
    free(f);
}

static void io_real_mark_sole(struct io_file *f)
{
    f->is_sole = true;
}

int64_t io_read_all(int fd, int64_t off, void *out, size_t len)
{
    size_t got = 0;

    while (got < len) {
        ssize_t n = pread(fd, (char *)out + got, len - got, off + (int64_t)got);

        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return -1;
        if (n == 0) break;
        got += (size_t)n;
    }
    return (int64_t)got;
}

static enum err io_real_read(struct io_file *f, uint64_t off, void *out, size_t len,
                             size_t *got, struct why *why)
{
    int64_t n = io_read_all(f->fd, (int64_t)off, out, len);

    *got = n < 0 ? 0 : (size_t)n;
    return n < 0 ? io_file_failed(why, "read", f) : ERR_OK;
}

/*
 * Whoever writes much gives the kernel no more than this at once.  A larger write to a
 * new part of a file gets larger pieces of page cache, of memory that has been free for
 * long: in a virtual machine that is fetched from the host first, which took ten times as
 * long.
 */
enum { WRITE_MAX = 64 << 10 };

bool io_write_all(int fd, int64_t off, const void *data, size_t len)
{
    const char *p = data;

    while (len > 0) {
        /* Aligned pieces each take one allocation of page cache, instead of several. */
        size_t some =
            len <= WRITE_MAX ? len : WRITE_MAX - (off < 0 ? 0 : (size_t)off % WRITE_MAX);
        ssize_t n = off < 0 ? write(fd, p, some) : pwrite(fd, p, some, off);

        if (n < 0 && errno == EINTR) continue;
        if (n == 0) errno = EIO;
        if (n <= 0) return false;
        p += n;
        if (off >= 0) off += n;
        len -= (size_t)n;
    }
    return true;
}

static enum err io_real_write(struct io_file *f, uint64_t off, const void *data,
                              size_t len, struct why *why)
{
    if (io_write_all(f->fd, (int64_t)off, data, len)) return ERR_OK;
    return io_file_failed(why, "write", f);
}

static void *io_background_sync(void *arg)
{
    struct io_file *f = arg;

    pthread_mutex_lock(&f->syncing);
    if (fdatasync(f->fd) < 0) f->sync_errno = errno;
    pthread_mutex_unlock(&f->syncing);
    io_real_close(f);
    return NULL;
}

/* sync_file_range() needs no thread, but leaves the data in the disk's cache, and flushing
 * that can take most of the time.  The thread is detached so that close() never waits. */
static void io_real_start_sync(struct io_file *f)
{
    enum { STACK_BYTES = 256 << 10 };
    pthread_t thread;
    unsigned idle = 1;

    if (!atomic_compare_exchange_strong(&f->refs, &idle, 2)) return;
    if (lane_thread(&thread, "sync", STACK_BYTES, io_background_sync, f, NULL) == ERR_OK)
        pthread_detach(thread);
    else
        atomic_store(&f->refs, 1);
}

static void io_real_trickle(struct io_file *f, uint64_t off, uint64_t until_ms)
{
    pthread_mutex_lock(&f->syncing);
    const int failure = trickle_file(f->fd, off, until_ms);

    if (failure) f->sync_errno = failure;
    pthread_mutex_unlock(&f->syncing);
}

static _Atomic uint64_t last_sync_ns;

static void io_note_sync(void)
{
    atomic_store_explicit(&last_sync_ns, clock_mono_ns(clock_real()),
                          memory_order_relaxed);
}

uint64_t io_last_sync_ns(void)
{
    return atomic_load_explicit(&last_sync_ns, memory_order_relaxed);
}

static enum err io_real_sync(struct io_file *f, struct why *why)
{
    /* Not repeated on failure: the kernel may have dropped the pages and call the next
     * one clean. */
    if (fdatasync(f->fd) < 0) return io_file_failed(why, "sync", f);
    io_note_sync();
    /* The kernel reports an error once, possibly to the background sync. */
    pthread_mutex_lock(&f->syncing);
    int failure = f->sync_errno;
    pthread_mutex_unlock(&f->syncing);
    if (!failure) return ERR_OK;
    errno = failure;
    return io_file_failed(why, "sync", f);
}

/* --- notes ------------------------------------------------------------------------ */

/* Memory that is a file's cannot always be written to: somebody has cut the file, its
 * disk is full or cannot be read.  The kernel has no other way to say so than a signal,
 * and signals are the process's. */
static _Thread_local struct io_file *noting;
static struct sigaction others; /* what was to be done before */

static void io_on_bus_error(int number)
{
    struct io_file *f = noting;
    int saved = errno;

    if (f && mmap(f->shared, IO_NOTE_MAX, PROT_READ | PROT_WRITE,
                  MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) != MAP_FAILED)
        atomic_store(&f->unshared, true); /* and the write goes on, to nowhere */
    else
        sigaction(number, &others, NULL); /* it comes again at once */
    errno = saved;
}

static void io_catch_bus_errors(void)
{
    const struct sigaction action = {.sa_handler = io_on_bus_error,
                                     .sa_flags = SA_RESTART};

    sigaction(SIGBUS, &action, &others);
}

static bool io_share(struct io_file *f)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    void *p;

    if (f->shared || atomic_load(&f->unshared)) return f->shared;
    pthread_once(&once, io_catch_bus_errors);
    p = mmap(NULL, IO_NOTE_MAX, PROT_READ | PROT_WRITE, MAP_SHARED, f->fd, 0);
    if (p == MAP_FAILED)
        atomic_store(&f->unshared, true);
    else
        f->shared = p;
    return f->shared;
}

static enum err io_real_note(struct io_file *f, uint64_t off, const void *data,
                             size_t len, struct why *why)
{
    CHECK(off <= IO_NOTE_MAX && len <= IO_NOTE_MAX - off);
    if (io_share(f) && !atomic_load(&f->unshared)) {
        noting = f;
        atomic_signal_fence(memory_order_seq_cst);
        memcpy((char *)f->shared + off, data, len);
        atomic_signal_fence(memory_order_seq_cst);
        noting = NULL;
    }
    return atomic_load(&f->unshared) ? io_real_write(f, off, data, len, why) : ERR_OK;
}

/* ---------------------------------------------------------------------------------- */

static enum err io_real_truncate(struct io_file *f, uint64_t size, struct why *why)
{
    int r;

    do r = ftruncate(f->fd, (off_t)size);
    while (r < 0 && errno == EINTR);
    return r < 0 ? io_file_failed(why, "truncate", f) : ERR_OK;
}

static enum err io_real_size(struct io_file *f, uint64_t *out, struct why *why)
{
    struct stat st;

    if (fstat(f->fd, &st) < 0) return io_file_failed(why, "size of", f);
    *out = (uint64_t)st.st_size;
    return ERR_OK;
}

static enum err io_real_is_at(struct io_file *f, const char *path, struct why *why)
{
    struct stat mine, there;

    if (fstat(f->fd, &mine) < 0) return why_errno(why, "look at %s", f->path);
    if (stat(path, &there) < 0) return io_failed(why, "look at", path);
    return mine.st_ino == there.st_ino && mine.st_dev == there.st_dev
               ? ERR_OK
               : why_set(why, ERR_NOT_FOUND, "%s is another file", path);
}

static uint64_t io_real_identity(struct io_file *f)
{
    struct statx st = {0};

    if (statx(f->fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st) < 0) return 0;
    /* On a new disk a copy may get the same inode, but not the same birth. */
    return st.stx_ino ^ (uint64_t)st.stx_btime.tv_sec << 32 ^ st.stx_btime.tv_nsec;
}

static void io_real_mount_id(struct io_file *f, char out[MOUNT_ID + 1])
{
    mount_id(f->path, out);
}

static enum err io_make_dir(const char *path, struct why *why)
{
    struct stat st;

    if (mkdir(path, 0750) == 0) return ERR_OK;
    if (errno == EEXIST) {
        if (stat(path, &st) == 0 && S_ISDIR(st.st_mode)) return ERR_OK;
        errno = ENOTDIR;
    }
    return io_failed(why, "make directory", path);
}

static enum err io_real_mkdir(struct io *io, const char *path, struct why *why)
{
    char part[PATH_MAX];
    size_t len = strlen(path);

    (void)io;
    if (len >= sizeof part)
        return why_set(why, ERR_INVALID, "make directory: the path is too long");
    memcpy(part, path, len + 1);
    for (char *p = part + 1; len > 0 && (p = strchr(p, '/')); p++) {
        enum err e;

        *p = '\0';
        e = io_make_dir(part, why);
        *p = '/';
        if (e) return e;
    }
    return io_make_dir(part, why);
}

static enum err io_real_rename(struct io *io, const char *from, const char *to,
                               struct why *why)
{
    (void)io;
    return rename(from, to) < 0 ? io_failed(why, "rename", from) : ERR_OK;
}

static enum err io_real_unlink(struct io *io, const char *path, struct why *why)
{
    (void)io;
    return reclaim_remove(path) < 0 ? io_failed(why, "remove", path) : ERR_OK;
}

static enum err io_real_sync_dir(struct io *io, const char *path, struct why *why)
{
    int fd;
    enum err e = ERR_OK;

    (void)io;
    do fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    while (fd < 0 && errno == EINTR);
    /* A name has changed already, and the caller can neither go back nor wait.  This takes
     * longer, but no descriptor; on Linux it returns when all is written. */
    if (fd < 0 && (errno == EMFILE || errno == ENFILE)) {
        sync();
        return ERR_OK;
    }
    if (fd < 0) return io_failed(why, "open directory", path);
    /* Some file systems, of shared folders say, know no such thing. */
    if (fsync(fd) < 0 && errno != EINVAL) e = why_errno(why, "sync directory %s", path);
    io_note_sync();
    close(fd);
    return e;
}

static enum err io_real_list(struct io *io, const char *path,
                             void (*each)(const char *name, void *arg), void *arg,
                             struct why *why)
{
    DIR *dir = opendir(path);
    struct dirent *entry;
    enum err e = ERR_OK;

    (void)io;
    if (!dir) return io_failed(why, "list", path);
    while (errno = 0, (entry = readdir(dir))) {
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0) continue;
        each(entry->d_name, arg);
    }
    if (errno) e = why_errno(why, "list %s", path);
    closedir(dir);
    return e;
}

struct io *io_real(void)
{
    static const struct io_ops ops = {
        .open = io_real_open,
        .close = io_real_close,
        .read = io_real_read,
        .write = io_real_write,
        .sync = io_real_sync,
        .start_sync = io_real_start_sync,
        .mark_sole = io_real_mark_sole,
        .trickle = io_real_trickle,
        .note = io_real_note,
        .truncate = io_real_truncate,
        .size = io_real_size,
        .is_at = io_real_is_at,
        .identity = io_real_identity,
        .mount_id = io_real_mount_id,
        .mkdir = io_real_mkdir,
        .rename = io_real_rename,
        .unlink = io_real_unlink,
        .sync_dir = io_real_sync_dir,
        .list = io_real_list,
    };
    static struct io real = {.ops = &ops};
    return &real;
}

#define UNREADABLE "a block that cannot be read"

enum err io_read_stored(struct io *io, struct io_file *f, uint64_t off, void *out,
                        size_t len, size_t *got, struct why *why)
{
    enum { ATTEMPTS = 3 };
    struct why cause = {0};
    enum err e = ERR_IO;

    for (int i = 0; i < ATTEMPTS && e == ERR_IO; i++)
        e = io->ops->read(f, off, out, len, got, &cause);
    if (e == ERR_IO) return why_set(why, ERR_CORRUPT, UNREADABLE ": %s", cause.text);
    return e ? why_set(why, e, "%s", cause.text) : ERR_OK;
}

bool io_was_unreadable(const struct why *why)
{
    return why->code == ERR_CORRUPT && strstr(why->text, UNREADABLE);
}

enum err io_read_remains(struct io *io, struct io_file *f, uint64_t off, void *out,
                         size_t len, size_t *got, struct why *why)
{
    enum { BLOCK = 4096 };
    uint64_t size = 0;

    if (io->ops->read(f, off, out, len, got, NULL) == ERR_OK) return ERR_OK;
    enum err e = io->ops->size(f, &size, why);

    *got = size > off ? (size_t)MIN(len, size - off) : 0;
    for (size_t at = 0, some; at < *got && (!e || e == ERR_CORRUPT); at += BLOCK) {
        size_t n = MIN(*got - at, BLOCK);
        enum err failure =
            io_read_stored(io, f, off + at, (char *)out + at, n, &some, why);

        if (!failure) continue;
        memset((char *)out + at, 0, n);
        e = failure;
    }
    return e;
}

bool io_lacks(struct io *io, const char *path, uint64_t least_bytes, struct why *why)
{
    struct io_file *f = NULL;
    uint64_t size = 0;
    enum err e = io->ops->open(io, &f, path, IO_READ, NULL);

    if (!e) e = io->ops->size(f, &size, NULL);
    io->ops->close(f);
    if (e != ERR_NOT_FOUND && (e || size >= least_bytes)) return false;
    (void)why_set(why, ERR_NOT_FOUND, "%s %s", path, e ? "is gone" : "was cut short");
    return true;
}

enum err io_sync_parent(struct io *io, const char *path, struct why *why)
{
    const char *slash = strrchr(path, '/');
    char parent[PATH_MAX];

    if (slash == NULL) return io->ops->sync_dir(io, ".", why);
    if (slash == path) return io->ops->sync_dir(io, "/", why);
    snprintf(parent, sizeof parent, "%.*s", (int)(slash - path), path);
    return io->ops->sync_dir(io, parent, why);
}

bool io_has_scratch(const char *dir)
{
    return mkdir(dir, 0750) == 0 || errno == EEXIST;
}

enum err io_scratch_file(int *fd, const char *dir, struct why *why)
{
    char path[4200];

    (void)io_has_scratch(dir); /* else creating will tell */
    /* Such a file can be linked later, which the check of a loaded database relies on. */
    *fd = open(dir, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (*fd >= 0) return ERR_OK;
    snprintf(path, sizeof path, "%.4100s/file-XXXXXX", dir);
    *fd = mkostemp(path, O_CLOEXEC);
    if (*fd < 0) return why_errno(why, "create a file in %s", dir);
    (void)unlink(path);
    return ERR_OK;
}

enum err io_ask_room(const char *dir, uint64_t bytes, struct why *why)
{
    char left[TEXT_SIZE_MAX];
    uint64_t free_bytes, kept;
    struct statvfs st;

    if (statvfs(dir, &st) != 0) return ERR_OK; /* then writing will tell */
    free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    kept = (uint64_t)st.f_blocks * st.f_frsize / KEPT_PARTS;
    if (kept > KEPT_BYTES) kept = KEPT_BYTES;
    if (free_bytes >= kept && free_bytes - kept >= bytes) return ERR_OK;
    text_size(left, free_bytes);
    return why_set(why, ERR_NO_SPACE,
                   "disk full: %s is left, too little for this file and the node itself",
                   left);
}

/* io_read_remains(), which reports lost blocks in *loss instead of failing. */
static enum err io_read_source(struct io *io, struct io_file *in, uint64_t at, void *out,
                               size_t len, size_t *got, struct why *loss, struct why *why)
{
    enum err e = io_read_remains(io, in, at, out, len, got, why);

    if (e == ERR_CORRUPT) *loss = *why;
    return e == ERR_CORRUPT ? ERR_OK : e;
}

static enum err io_copy_bytes(struct io *io, struct io_file *in, struct io_file *out,
                              struct why *loss, struct why *why)
{
    enum { PIECE = 1 << 20 };
    void *piece = malloc(PIECE);
    size_t got = PIECE;
    enum err e =
        piece ? io->ops->truncate(out, 0, why) : why_set(why, ERR_NOMEM, "out of memory");

    for (uint64_t at = 0; !e && got == PIECE; at += got) {
        e = io_read_source(io, in, at, piece, PIECE, &got, loss, why);
        if (!e && got > 0) e = io->ops->write(out, at, piece, got, why);
    }
    free(piece);
    return e ? e : io->ops->sync(out, why);
}

/* ERR_NOT_FOUND: there is nothing at path.  ERR_EXISTS: something else than in. */
static enum err io_compare(struct io *io, struct io_file *in, const char *path,
                           struct why *loss, struct why *why)
{
    enum { PIECE = 16 << 10 };
    char ours[PIECE], theirs[PIECE];
    size_t got = PIECE, len;
    struct io_file *other = NULL;
    enum err e = io->ops->open(io, &other, path, IO_READ, why);

    for (uint64_t at = 0; !e && got == PIECE; at += got) {
        e = io_read_source(io, in, at, ours, PIECE, &got, loss, why);
        if (!e) e = io->ops->read(other, at, theirs, PIECE, &len, why);
        if (!e && (len != got || memcmp(ours, theirs, got) != 0)) e = ERR_EXISTS;
    }
    io->ops->close(other);
    return e;
}

void io_numbered(char *out, size_t size, const char *path, unsigned n)
{
    if (n > 1)
        snprintf(out, size, "%s-%u", path, n);
    else
        snprintf(out, size, "%s", path);
}

enum err io_copy_file(struct io *io, const char *from_dir, const char *name,
                      const char *dir, struct why *why)
{
    const struct io_ops *ops = io->ops;
    char from[PATH_MAX], part[PATH_MAX], first[PATH_MAX], to[PATH_MAX + 16];
    struct io_file *in = NULL, *out = NULL;
    struct why local = {0}, loss = {0};
    unsigned n = 0;
    enum err e;

    snprintf(from, sizeof from, "%s/%s", from_dir, name);
    snprintf(part, sizeof part, "%s/part", dir);
    snprintf(first, sizeof first, "%s/%s", dir, name);
    e = ops->open(io, &in, from, IO_READ, why);
    if (e) return e;
    do {
        io_numbered(to, sizeof to, first, ++n);
        e = io_compare(io, in, to, &loss, &local);
    } while (e == ERR_EXISTS);
    if (e == ERR_NOT_FOUND) {
        e = ops->open(io, &out, part, IO_CREATE, &local);
        if (!e) e = io_copy_bytes(io, in, out, &loss, &local);
        if (!e) e = ops->rename(io, part, to, &local);
    }
    ops->close(in);
    ops->close(out);
    if (e) (void)!ops->unlink(io, part, NULL);
    if (!e) local = loss;
    if (!e) e = loss.code;
    if (e && why) *why = local;
    return e;
}
