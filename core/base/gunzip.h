/* SPDX-License-Identifier: MIT */
/* gunzip: reads files that may be gzip-compressed. Blocks; keeps the file offset. */
#ifndef CORE_BASE_GUNZIP_H
#define CORE_BASE_GUNZIP_H

#include <stdbool.h>
#include <sys/types.h>
#include <zlib.h>

#include "core/base/err.h"

typedef enum err (*gunzip_sink)(void *arg, const void *data, size_t len, struct why *why);

/* Incremental decompression of concatenated gzip members. */
struct gunzip {
    gunzip_sink sink;
    void *arg;
    enum err corrupt;   /* the code for invalid input */
    const char *prefix; /* of that error's text */
    bool complete;      /* the input so far ends with a whole member */
    z_stream z;         /* starts as zero; release with inflateEnd() */
};

MUST_USE enum err gunzip_feed(struct gunzip *g, const void *data, size_t len,
                              struct why *why);

bool gunzip_is_needed(int fd);

/* Pass the decompressed content to sink, until that fails. ERR_INVALID if the file is
 * corrupt, truncated or followed by other data. */
MUST_USE enum err gunzip_file(int fd, gunzip_sink sink, void *arg, struct why *why);

/* Up to cap bytes from the start of the content; of the file itself if it is not valid
 * gzip. Returns as pread() does. */
ssize_t gunzip_head(int fd, void *out, size_t cap);

#endif
