/* SPDX-License-Identifier: MIT */
/*
 * Keeps a tree equal to the disk, with an inotify watch on each directory
 * [directories#changes]. It frees no node. One thread at a time.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_WATCH_H
#define CLIENTS_RUN_PAGES_TREE_WATCH_H

#include "clients/run/pages/tree/tree.h"

/* Opens the directory that now has the tree's path. The next drain scans it. */
MUST_USE enum err watch_open(struct tree *tree, struct why *why);
/* Has the tree's path still that directory? */
bool watch_is_in_place(const struct tree *tree);

/*
 * Applies the events so far, and compares the stale nodes with the disk. A node that
 * cannot be examined stays stale. That is an error unless its directory has just moved.
 */
MUST_USE enum err watch_drain(struct tree *tree, struct why *why);
/* A directory's events name a file as it was opened, and that name may be gone or elsewhere.
 * This follows the file itself, until it is unchanged. False if no watch is left. */
bool watch_file(struct tree *tree, struct tree_file *file, int fd);

#endif
