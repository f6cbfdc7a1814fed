/* SPDX-License-Identifier: MIT */
/*
 * reclaim: frees the blocks of large files in the background.
 *
 * The call that drops a file's last reference frees its blocks, which can take a second per GB. These
 * functions leave that to a short-lived thread. On a nearly full disk they wait instead, because the
 * caller may need the space at once. They also wait if too many files are being freed.
 *
 * Thread: any.
 */
#ifndef CORE_BASE_RECLAIM_H
#define CORE_BASE_RECLAIM_H

#include <stdbool.h>
#include <stdint.h>

/* Replaces close() for a file that may have been removed. */
void reclaim_close(int fd);
/* The same, if nothing else has the file open or mapped. A removed one is then truncated in steps. */
void reclaim_close_sole(int fd);

/* Replaces remove(), with its result and errno. The name is gone when it returns. */
int reclaim_remove(const char *path);

/* Whether a file of this size is freed in the background, on a disk with so much free space. */
bool reclaim_is_deferred(uint64_t file_bytes, uint64_t free_bytes);

#endif
