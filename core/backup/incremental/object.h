/* SPDX-License-Identifier: MIT */
/*
 * object: the bytes of a link, written to a file and read as they come.  They are drawn at
 * the top of object.c.
 *
 * Memory is that of one block: a megabyte, or the largest entry.  One owner each.
 */
#ifndef CORE_HISTORY_OBJECT_H
#define CORE_HISTORY_OBJECT_H

#include "core/base/buf.h"
#include "core/base/digest.h"
#include "core/backup/incremental/link.h"
#include "core/raft/snapshot/snapshot.h"

struct age_keys;
struct age_stream;

enum { OBJECT_PAGES_MAX = 256, OBJECT_SQLITE_MAX = 40 };

struct object_head {    /* what an object says of itself, beyond its name */
    uint64_t image_sum; /* of the image that a delta builds on */
    /* What the node ran with: as struct net_settings. */
    uint64_t extensions;
    bool foreign_keys;
    char sqlite[OBJECT_SQLITE_MAX];
    struct snapshot_meta meta; /* of an image, without members or users; owned */
};

struct object_entry {
    struct raft_entry entry;
    uint64_t hash; /* of all effects up to it; 0 = not known */
    bool skipped;  /* skip.h */
};

/* --- writing ------------------------------------------------------------------------ */

struct object_writer {
    struct link link; /* whole, with sum and size, after object_end() */
    int fd;           /* owned; a file without a name */
    const char *dir;
    bool compress;
    struct age_stream *age; /* owned; NULL without encryption */
    struct buf block, packed;
    uint32_t numbers[OBJECT_PAGES_MAX]; /* of the pages in block */
    size_t n_pages;
    uint8_t sum[DIGEST_BYTES];
};

/* In dir, which is borrowed, and encrypted unless keys is NULL.  w must not move.
 * Whatever comes of these, object_writer_fini() ends w.
 * ERR_NO_SPACE while the disk still has room for the node itself. */
MUST_USE enum err object_begin(struct object_writer *w, const struct link *l,
                               const struct object_head *head, const char *dir,
                               bool compress, const struct age_keys *keys,
                               struct why *why);
MUST_USE enum err object_put_page(struct object_writer *w, uint32_t number,
                                  const void *data, struct why *why);
MUST_USE enum err object_put_entry(struct object_writer *w, const struct object_entry *e,
                                   struct why *why);
MUST_USE enum err object_end(struct object_writer *w, struct why *why);
void object_writer_fini(struct object_writer *w); /* all zero is allowed */

/* --- reading ------------------------------------------------------------------------ */

/* The error of each ends the reading.  Nothing that they get is sure before
 * object_read_end(), but that its block has its CRC. */
struct object_sink {
    enum err (*head)(void *arg, const struct object_head *head, struct why *why);
    enum err (*pages)(void *arg, uint32_t first, uint32_t n, const void *data,
                      struct why *why);
    enum err (*entry)(void *arg, const struct object_entry *e, struct why *why);
    void *arg;
};

struct object_reader {
    const struct link *link; /* borrowed */
    struct object_sink sink;
    struct object_head head;
    struct buf in, block;
    enum { OBJECT_MAGIC, OBJECT_FRAME, OBJECT_BLOCK, OBJECT_SUM, OBJECT_OVER } next;
    size_t wanted; /* bytes of that */
    uint8_t frame[12], sum[DIGEST_BYTES];
    uint64_t blocks, count; /* so far; of pages or entries */
    uint32_t last_page;
    bool has_other_version;
    bool damaged; /* the error was the object's, not the sink's */
};

void object_reader_init(struct object_reader *r, const struct link *l,
                        const struct object_sink *sink);
/* The next bytes, as for a struct store_sink.  ERR_CORRUPT, ERR_UNSUPPORTED. */
MUST_USE enum err object_read(void *reader, const void *data, size_t len,
                              struct why *why);
/* Was that all, and what its name says? */
MUST_USE enum err object_read_end(struct object_reader *r, struct why *why);
void object_reader_fini(struct object_reader *r);

#endif
