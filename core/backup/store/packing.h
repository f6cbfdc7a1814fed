/* SPDX-License-Identifier: MIT */
/* packing: backups in gzip (RFC 1952) and then age, piece by piece.  Blocks, as a store
 * does. */
#ifndef CORE_ARCHIVE_PACKING_H
#define CORE_ARCHIVE_PACKING_H

#include "core/backup/store/encryption.h"
#include "core/base/readable.h"

struct
    packing_file { /* a scratch file that grows, but leaves the node room on its disk */
    int fd;
    const char *dir;         /* where it is */
    const atomic_bool *stop; /* may be NULL */
    uint64_t size;
    uint32_t crc32c; /* of all that packing_pack() has put there */
};

/* For a struct store_sink; file: a struct packing_file. */
MUST_USE enum err packing_write(void *file, const void *data, size_t len,
                                struct why *why);

/* size bytes of from: compressed at the fastest level if compress, then encrypted unless
 * keys is NULL. */
MUST_USE enum err packing_pack(struct packing_file *to, struct readable from,
                               uint64_t size, bool compress, const struct age_keys *keys,
                               struct why *why);

struct packing_object {
    struct encryption_object stored;
    bool packed;
};

/* As encryption_get(); an object in gzip is unpacked, and must be whole and have the right checksum
 * (ERR_CORRUPT).  out may be NULL. */
MUST_USE enum err packing_get(struct store *s, const char *name,
                              const struct store_sink *sink, struct packing_object *out,
                              struct why *why);

#endif
