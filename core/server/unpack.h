/* SPDX-License-Identifier: MIT */
/*
 * unpack: the files of a flat zip or tar.gz, one after the other.
 *
 * This only reads.  It gives plain names, which cannot lead out of a directory, and the bytes
 * of regular files.  What begins with a dot is passed over, and so are "./" before a name and
 * the directory __MACOSX.  All else that is no file at the top is an error.
 *
 * libarchive is loaded by unpack_open(), so a node that is given no archive does not pay for
 * it [architecture#dependencies].
 *
 * Owner: one thread.  Errors do not name the archive; after one only unpack_close() is left.
 */
#ifndef CORE_SERVER_UNPACK_H
#define CORE_SERVER_UNPACK_H

#include <stddef.h>

#include "core/base/err.h"

enum { UNPACK_ENTRIES_MAX = 1000, UNPACK_MIB_MAX = 256 }; /* of one archive, unpacked */

struct unpack; /* opaque */

/* Read the file fd, which stays the caller's, and open until unpack_close().  ERR_NOTHING,
 * without words, if its first bytes are those of neither zip nor gzip.  ERR_UNSUPPORTED without
 * libarchive; ERR_CORRUPT, ERR_IO, ERR_NOMEM.  On ERR_OK the caller owns *out. */
MUST_USE enum err unpack_open(struct unpack **out, int fd, struct why *why);

/* NULL is allowed. */
void unpack_close(struct unpack *u);

/* Go to the next file.  *name holds until the next call.  It is NULL at the end, and only then
 * have all checksums been looked at.  ERR_INVALID for an entry that is refused; ERR_TOO_BIG,
 * ERR_CORRUPT. */
MUST_USE enum err unpack_next(struct unpack *u, const char **name, struct why *why);

/* The next bytes of that file; *got is 0 at its end.  ERR_TOO_BIG, ERR_CORRUPT. */
MUST_USE enum err unpack_read(struct unpack *u, void *into, size_t size, size_t *got,
                              struct why *why);

#endif
