/* SPDX-License-Identifier: MIT */
/*
 * io: files, as a function table: the real ones, or the simulator's faulty disk.
 *
 * Every call is checked by its caller.  Names are plain paths.  Offsets and lengths are
 * bytes.
 */
#ifndef CORE_BASE_IO_H
#define CORE_BASE_IO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/base/mount.h"

struct io;
struct io_file; /* opaque to callers; owned by whoever opened it */

enum io_open_flags {
    IO_READ = 0,   /* must exist */
    IO_WRITE = 1,  /* read and write, must exist */
    IO_CREATE = 3, /* read and write, made if absent, mode 0600 */
    IO_EXCL = 7    /* read and write, must not exist */
};

/* So many of len bytes from off as there are.  -1: errno says why. */
MUST_USE int64_t io_read_all(int fd, int64_t off, void *out, size_t len);
/* All of it, at off or, with IO_HERE, where the file stands.  False: errno says why. */
enum { IO_HERE = -1 };
MUST_USE bool io_write_all(int fd, int64_t off, const void *data, size_t len);

enum { IO_NOTE_MAX = 4096 };

struct io_ops {
    enum err (*open)(struct io *io, struct io_file **out, const char *path, int flags,
                     struct why *why); /* ERR_NOT_FOUND, ERR_EXISTS told apart */
    void (*close)(struct io_file *f);  /* NULL is allowed */
    /* No other use of the file outlasts f, so close() may use reclaim_close_sole().  May be NULL. */
    void (*mark_sole)(struct io_file *f);
    /* All of len unless the file ends first; *got says how much. */
    enum err (*read)(struct io_file *f, uint64_t off, void *out, size_t len, size_t *got,
                     struct why *why);
    enum err (*write)(struct io_file *f, uint64_t off, const void *data, size_t len,
                      struct why *why);                   /* all of it or an error */
    enum err (*sync)(struct io_file *f, struct why *why); /* fdatasync */
    /* Start a sync in the background, unless one is running.  It guarantees nothing, but
     * shortens the next sync(), which also reports its failure.  May be NULL. */
    void (*start_sync)(struct io_file *f);
    /* trickle_file(). The next sync() reports its failure.  May be NULL. */
    void (*trickle)(struct io_file *f, uint64_t off, uint64_t until_ms);
    /* A write for next to nothing: into memory that is the file's.  Whatever becomes of
     * the process, the kernel has it; the disk gets it some seconds later, or by a sync.
     * Only within the first IO_NOTE_MAX bytes, which must be there. */
    enum err (*note)(struct io_file *f, uint64_t off, const void *data, size_t len,
                     struct why *why);
    enum err (*truncate)(struct io_file *f, uint64_t size, struct why *why);
    enum err (*size)(struct io_file *f, uint64_t *out, struct why *why);
    /* Is it still the file of that name?  ERR_NOT_FOUND: it was removed or replaced. */
    enum err (*is_at)(struct io_file *f, const char *path, struct why *why);
    /* A number that no copy of the file has. */
    uint64_t (*identity)(struct io_file *f);
    /* What was written and not synced is there as long as this stays the same (mount.h). */
    void (*mount_id)(struct io_file *f, char out[MOUNT_ID + 1]);
    enum err (*mkdir)(struct io *io, const char *path,
                      struct why *why); /* with parents, 0750; exists = ok */
    enum err (*rename)(struct io *io, const char *from, const char *to, struct why *why);
    enum err (*unlink)(struct io *io, const char *path,
                       struct why *why); /* a file or an empty directory; ERR_NOT_FOUND */
    /* Never fails for want of a descriptor. */
    enum err (*sync_dir)(struct io *io, const char *path, struct why *why);
    /* Calls each(name, arg) for every entry but . and .., in any order. */
    enum err (*list)(struct io *io, const char *path,
                     void (*each)(const char *name, void *arg), void *arg,
                     struct why *why);
};

struct io {
    const struct io_ops *ops;
};

/* The machine's file system.  Static, any thread. */
struct io *io_real(void);
/* When its latest sync completed, by clock_real(); 0 before the first.  Any thread. */
uint64_t io_last_sync_ns(void);

/* The name of a new file or directory must be durable, too. */
MUST_USE enum err io_sync_parent(struct io *io, const char *path, struct why *why);

/* Reads stored data that has a checksum. A read that fails repeatedly is ERR_CORRUPT, because a bad
 * sector loses data just as a changed byte does. */
MUST_USE enum err io_read_stored(struct io *io, struct io_file *f, uint64_t off,
                                 void *out, size_t len, size_t *got, struct why *why);

/* Whether the error comes from such a read. Unlike a changed byte, that fault may pass. */
bool io_was_unreadable(const struct why *why);

/* Reads what a failing disk still gives. ERR_CORRUPT: zeroes stand for the blocks that it does not, and
 * *got counts them. */
MUST_USE enum err io_read_remains(struct io *io, struct io_file *f, uint64_t off,
                                  void *out, size_t len, size_t *got, struct why *why);

/* Is there no such file, or a shorter one?  Then why says so.  What cannot be asked is not missed. */
bool io_lacks(struct io *io, const char *path, uint64_t least_bytes, struct why *why);

/* The name under which a file is kept for people, for the nth time from 1 on: path, path-2, ... */
void io_numbered(char *out, size_t size, const char *path, unsigned n);

/* From one directory into another, which the caller syncs; whole or not at all.  A copy that is there
 * already stays.  If it has other bytes, the new one gets the next number.
 * ERR_CORRUPT: the copy was made as io_read_remains() reads. */
MUST_USE enum err io_copy_file(struct io *io, const char *from_dir, const char *name,
                               const char *dir, struct why *why);

/* Is dir, for scratch files, there?  Somebody may have removed it, since nothing in it
 * counts: then it is made again. */
bool io_has_scratch(const char *dir);
/* An empty file without a name there.  A failure also sets errno. */
MUST_USE enum err io_scratch_file(int *fd, const char *dir, struct why *why);

/* Somebody's file grows by len: for how many bytes has it to be asked now whether there is
 * room?  0: for none, it was asked a few megabytes before.  whole: what the file is said to
 * have in the end; 0 = not known. */
enum { IO_LOOK_BYTES = 16 << 20 };
static inline uint64_t io_room_wanted(uint64_t size, uint64_t len, uint64_t whole)
{
    if (size > 0 && size / IO_LOOK_BYTES == (size + len) / IO_LOOK_BYTES) return 0;
    return whole > size ? whole - size : IO_LOOK_BYTES;
}

/* Is there room for so many bytes of scratch files on dir's disk?  They leave some for
 * what the node itself has to write: a leader whose disk is nearly full takes no more
 * writes.  ERR_NO_SPACE. */
MUST_USE enum err io_ask_room(const char *dir, uint64_t bytes, struct why *why);

#endif
