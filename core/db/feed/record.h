/* SPDX-License-Identifier: MIT */
/*
 * record: one change in a file.  Pure.  Little endian:
 *
 *     0  length of the change   4  commit   8  index   16  time   24  the change   then  CRC-32C of all that
 */
#ifndef CORE_FEED_RECORD_H
#define CORE_FEED_RECORD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/buf.h"

struct io;
struct io_file;

enum { FEED_RECORD_HEAD = 24, FEED_RECORD_TAIL = 4 };
/* As commit: it is no change, but the mark of a snapshot, whose effect hash is in place of the time. */
#define FEED_RECORD_MARK UINT32_MAX

struct feed_record {
    uint64_t index, time_ms; /* of the entry */
    uint32_t
        commit; /* of SQLite's: so many of that entry have changed something before */
    uint32_t len;
    const uint8_t *change; /* a packed Change (proto/changes.proto); borrowed */
};

/* What stands before and behind r->change. */
void feed_record_frame(const struct feed_record *r, uint8_t head[FEED_RECORD_HEAD],
                       uint8_t tail[FEED_RECORD_TAIL]);

/* Of data, which begins with a record: the bytes of all that are whole.  If that is none, *first says
 * how many the first one has.  False: one is damaged. */
bool feed_record_check(const uint8_t *data, size_t len, size_t *whole, uint64_t *first);

/* Take the first of records that were checked, at *at of b.  False: there are no more. */
bool feed_record_next(const struct buf *b, size_t *at, struct feed_record *out);

/* Append whole records from the file, which has some from offset to end: about so many bytes, and at
 * least one.  ERR_CORRUPT, ERR_IO, or the error of out. */
MUST_USE enum err feed_record_read(struct io_file *file, const struct io *io,
                                   uint64_t offset, uint64_t end, size_t bytes,
                                   struct buf *out, struct why *why);
MUST_USE enum err feed_record_read_fd(int fd, uint64_t offset, uint64_t end, size_t bytes,
                                      struct buf *out, struct why *why);

#endif
