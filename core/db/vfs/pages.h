/* SPDX-License-Identifier: MIT */
/*
 * pages: where a database comes from.
 */
#ifndef CORE_VFS_PAGES_H
#define CORE_VFS_PAGES_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

/* Where a database comes from. */
struct db_pages {
    uint32_t n; /* 0: empty */
    enum err (*read)(void *arg, uint32_t first, uint32_t n, void *out, struct why *why);
    /* Is data the content of that page?  NULL: nobody can tell. */
    bool (*same)(void *arg, uint32_t page, const void *data);
    /* The CRC32C of that page; false: not known.  NULL: of none. */
    bool (*sum)(void *arg, uint32_t page, uint32_t *out);
    void *arg;
};

#endif
