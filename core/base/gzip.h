/* SPDX-License-Identifier: MIT */
/*
 * gzip: a file, compressed while it is read.  One owner; borrows the file.
 */
#ifndef CORE_BASE_GZIP_H
#define CORE_BASE_GZIP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "core/base/buf.h"
#include "core/base/readable.h"

/* Append the compressed or decompressed form of data (under 4 GiB) to out.
 * Returns ERR_CORRUPT, ERR_NOMEM, or the error of out, whose limit bounds the work. */
MUST_USE enum err gzip_compress(struct buf *out, const uint8_t *data, size_t len);
MUST_USE enum err gzip_decompress(struct buf *out, const uint8_t *data, size_t len);
/* For DEFLATE data without gzip's header and checksum. */
MUST_USE enum err gzip_decompress_raw(struct buf *out, const uint8_t *data, size_t len);

struct gzip;

/* NULL when out of memory. */
struct gzip *gzip_new(struct readable from, uint64_t size, bool fastest);
void gzip_free(struct gzip *g); /* NULL is allowed */

/* The next compressed bytes, at most cap (> 0); 0 at the end, -1 when the file cannot be
 * read or is shorter than size. */
ssize_t gzip_read(struct gzip *g, void *out, size_t cap, struct why *why);

#endif
