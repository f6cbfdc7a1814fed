/* SPDX-License-Identifier: MIT */
/*
 * Moves what the cluster never had to STATE/set-aside-N, under the path that it had in the
 * directory. One thread at a time.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_ASIDE_H
#define CLIENTS_RUN_PAGES_TREE_ASIDE_H

#include "clients/run/pages/tree/tree.h"

/* One N. Only `state` is set at first. */
struct aside {
    const char *state;
    char path[PATH_MAX];
    size_t n_moved;
};

/* It copies and then deletes if the state directory is on another file system.
 * ERR_CANCELLED: the node is no longer there. */
MUST_USE enum err aside_move(struct aside *aside, const struct tree *tree,
                             const struct tree_node *node, const char *reason,
                             struct why *why);
/* Reports how many went unnamed. The next move gets another N. */
void aside_end(struct aside *aside);

#endif
