/* SPDX-License-Identifier: MIT */
/*
 * wal_index: what is in SQLite's WAL, and the database as it is with that.
 */
#ifndef CORE_VFS_WAL_INDEX_H
#define CORE_VFS_WAL_INDEX_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/db/sql/rules.h"

/* Its locks, for xShmLock(). */
enum {
    WAL_INDEX_WRITE_LOCK = 0,
    WAL_INDEX_CHECKPOINT_LOCK = 1,
    WAL_INDEX_FIRST_READ_LOCK = 3
};

struct db_wal {                /* as it is between two transactions */
    sqlite3_file *main, *file; /* SQLite's own */
    uint32_t change;           /* counts transactions */
    uint32_t frames;
    uint32_t copied;  /* of these, the first are in the main file as well */
    uint32_t pages;   /* of the database */
    uint32_t salt[2]; /* others whenever the WAL starts over */
};
MUST_USE enum err wal_index_look(sqlite3 *sqlite, struct db_wal *out, struct why *why);

/* Call each with the frames after that one and the page each holds.  No checkpoint and no
 * transaction since wal_index_look(). */
typedef void db_wal_frame(void *arg, uint32_t page, uint32_t frame);
MUST_USE enum err wal_index_each(const struct db_wal *w, uint32_t after,
                                 db_wal_frame *each, void *arg, struct why *why);

/* Only main and file of out, for the next two.  While others write, too, but not during a
 * checkpoint, nor where the WAL may start over. */
MUST_USE enum err wal_index_files(sqlite3 *sqlite, struct db_wal *out, struct why *why);
/* The newest frame up to last that holds the page; 0: none does. */
MUST_USE enum err wal_index_find(const struct db_wal *w, uint32_t page, uint32_t last,
                                 uint32_t *frame, struct why *why);
/* The page from that frame, or (0) from the main file. */
MUST_USE enum err wal_index_read(const struct db_wal *w, uint32_t page, uint32_t frame,
                                 uint8_t *out, struct why *why);

/* Its first words, as the one who writes has left them. */
struct wal_index_head {
    uint32_t both[24]; /* the header and its copy */
    uint32_t copied;   /* which a checkpoint changes */
};
bool wal_index_read_head(sqlite3_file *main, struct wal_index_head *out);
/* Are the two equal, as SQLite leaves them? */
bool wal_index_is_whole(const struct wal_index_head *head);
/* Does it lead to each frame that head tells of, by the page that page_of() says that has
 * (0: any)?  While nobody writes.  *blocks: how many of 32 KiB were gone through. */
bool wal_index_is_sound(sqlite3_file *main, const struct wal_index_head *head,
                        uint32_t (*page_of)(void *arg, uint32_t frame), void *arg,
                        uint32_t *blocks);

/* Keep everybody from reading and writing.  False, with nothing locked, if somebody does,
 * or if there is something in the WAL. */
bool wal_index_lock(sqlite3 *sqlite, struct db_wal *out);
void wal_index_unlock(const struct db_wal *w);
/* Under those locks: there are so many pages now, all of them new to everybody. */
void wal_index_renew(const struct db_wal *w, uint32_t pages);

static inline uint64_t wal_index_bytes_of(uint64_t frames)
{
    return frames ? 32 + frames * (24 + DB_PAGE) : 0;
}

/* The database as of one transaction; its pages can be read while that one is open, or
 * nothing is written. */
struct db_image {
    sqlite3_file *main, *wal; /* SQLite's own */
    uint32_t pages;
    uint64_t *frames; /* owned; page << 32 | its frame, ascending */
    size_t n, at;     /* the next to be read, probably */
};
/* Right after wal_index_look().  Ended by wal_index_image_fini(). */
MUST_USE enum err wal_index_image_of(struct db_image *im, const struct db_wal *w,
                                     struct why *why);
void wal_index_image_fini(struct db_image *im);
/* n pages from first on; fast if in ascending order. */
MUST_USE enum err wal_index_image_read(struct db_image *im, uint32_t first, uint32_t n,
                                       uint8_t *out, struct why *why);

#endif
