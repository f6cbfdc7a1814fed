/* SPDX-License-Identifier: MIT */
/*
 * readable: bytes that are read by offset, from a file or from a virtual file, which
 * produces them on demand.
 *
 * Thread: any, one at a time. Reads may wait for the disk.
 */
#ifndef CORE_BASE_READABLE_H
#define CORE_BASE_READABLE_H

#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct virtual_file {
    enum err (*read)(struct virtual_file *file, uint64_t offset, void *out, size_t len,
                     struct why *why);
    void (*close)(struct virtual_file *file);
};

struct readable {
    int fd;                    /* or -1 */
    struct virtual_file *file; /* or NULL; it takes precedence */
};

/* Read exactly len bytes. */
MUST_USE enum err readable_read(struct readable from, uint64_t offset, void *out,
                                size_t len, struct why *why);
void readable_close(struct readable from);

#endif
