/* SPDX-License-Identifier: MIT */
/* Reads a process's shared mappings from /proc/PID/maps. Any thread. */
#ifndef CLIENTS_RUN_PAGES_TREE_MAPPINGS_H
#define CLIENTS_RUN_PAGES_TREE_MAPPINGS_H

#include <stdbool.h>
#include <stdint.h>

/* On btrfs and overlayfs, the device and the inode may differ from those of stat(). */
struct mapping {
    uint64_t start, end;
    uint64_t device, inode;
    const char *path; /* for a file without a name, no usable one */
    bool is_writable;
};

/* Closes fd. Returns false, with errno set, if it is invalid. */
bool mappings_each_shared(int fd, void (*each)(void *context, const struct mapping *),
                          void *context);

#endif
