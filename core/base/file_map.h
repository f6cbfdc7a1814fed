/* SPDX-License-Identifier: MIT */
/*
 * file_map: a large file as contiguous bytes, little of which stays resident.
 *
 * A background thread keeps returning touched pages to the page cache, so code that scans
 * the bytes needs no cooperation. Otherwise they would count as the node's own memory.
 */
#ifndef CORE_BASE_FILE_MAP_H
#define CORE_BASE_FILE_MAP_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "core/base/err.h"

struct file_map { /* must not move while open */
    char *data;   /* NULL: closed */
    size_t len;
    pthread_t sweeper;
    atomic_bool closing;
};

/* Map len bytes of fd for reading and writing; a shorter file is extended with zeros.
 * ERR_NOMEM if the address space is exhausted. */
MUST_USE enum err file_map_open(struct file_map *m, int fd, size_t len, struct why *why);
void file_map_close(struct file_map *m);

/* Is that much address space free? */
bool file_map_fits(size_t len);

#endif
