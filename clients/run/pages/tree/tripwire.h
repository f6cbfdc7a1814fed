/* SPDX-License-Identifier: MIT */
/*
 * Notices that any process has truncated a file, even if it has grown again [directories#changes].
 * A truncation also discards the private copies of the pages that it removes. So a tripwire is such
 * a copy of the file's last page, with a marker in it. One owner. A zeroed one is not set.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_TRIPWIRE_H
#define CLIENTS_RUN_PAGES_TREE_TRIPWIRE_H

#include <stdint.h>

struct tripwire {
    void *page;
    uint64_t offset, marker;
};

/* No truncation has removed any of so many bytes since it was set. 0 if it is not set. */
uint64_t tripwire_intact_bytes(const struct tripwire *wire);
/* Moves it to the end of a file of this size, and returns what the above did just then. If that
 * fails, it is not set. */
uint64_t tripwire_move(struct tripwire *wire, int fd, uint64_t size);
void tripwire_clear(struct tripwire *wire);

#endif
