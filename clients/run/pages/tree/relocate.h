/* SPDX-License-Identifier: MIT */
/*
 * A standby's move where rename() fails with EXDEV: of a directory in a lower layer of overlayfs,
 * or between subvolumes of btrfs. One thread at a time.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_RELOCATE_H
#define CLIENTS_RUN_PAGES_TREE_RELOCATE_H

#include "clients/run/pages/tree/tree.h"

/* Recreates the node under a free name, and removes it. Entries pass to the new nodes. Fails with
 * errno set. Drain the events afterwards. */
bool relocate_node(struct tree *tree, struct tree_node *node, struct tree_node *directory,
                   const char *name);

#endif
