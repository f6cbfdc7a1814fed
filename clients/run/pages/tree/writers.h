/* SPDX-License-Identifier: MIT */
/* Asks the kernel whether a file has a writer [directories#changes]. One thread at a time. */
#ifndef CLIENTS_RUN_PAGES_TREE_WRITERS_H
#define CLIENTS_RUN_PAGES_TREE_WRITERS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* What /proc showed since writers_forget(), for file systems on which a lease is not enough. */
struct writers {
    uint64_t *inodes; /* sorted */
    size_t n, capacity;
    enum { SCANNED_NOTHING, SCANNED_MAPPINGS, SCANNED_DESCRIPTORS } scanned;
};

/* Frees its memory, and leaves it zeroed. */
void writers_forget(struct writers *w);
/*
 * Does any process have a descriptor or, if that is possible, a mapping through which it can
 * write the file? `fd` is open for reading. A writer that /proc showed may have closed it
 * since, and one that it did not show raises an event when it closes it.
 */
bool writers_exist(struct writers *w, int fd, bool may_be_mapped);
/* The same for the program's processes, without a lease. This is slow. */
bool writers_in_program(int fd);
/* Does /proc show a descriptor with O_APPEND, and no other writer? It must also have O_WRONLY,
 * except in the program with trusts_append. This is slow. */
bool writers_only_append(int fd, bool trusts_append);
/* Does a mapping of this file escape a lease, and end without an event? */
bool writers_may_be_hidden(int fd);

#endif
