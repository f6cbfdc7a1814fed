/* SPDX-License-Identifier: MIT */
/*
 * Moves what the cluster never had to STATE/set-aside-N, under the path that it had in the
 * directory. One thread at a time.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_ASIDE_H
#define CLIENTS_RUN_PAGES_TREE_ASIDE_H

#include "clients/run/pages/tree/tree.h"

enum { ASIDE_NAMED_MAX = 20 };

/* One N. Only `state` is set at first. */
struct aside {
    const char *state;
    char path[PATH_MAX];
    size_t n_moved;
    /* Files that are yet to be compared with the cluster's: paths that start with an N. */
    char *uncompared[ASIDE_NAMED_MAX];
    size_t n_uncompared;
};

/* It copies and then deletes if the state directory is on another file system.
 * ERR_CANCELLED: the node is no longer there. */
MUST_USE enum err aside_move(struct aside *aside, const struct tree *tree,
                             const struct tree_node *node, const char *reason,
                             struct why *why);
/* Call after aside_move(), with the path that the node had. */
void aside_compare_later(struct aside *aside, const char *relative);
/* Reports how many of their bytes differ from the directory's files, which `open_current` opens
 * by their relative paths. Without that function, it only forgets them. */
void aside_compare(struct aside *aside,
                   int (*open_current)(void *context, const char *relative),
                   void *context);
/* Copies a regular file or a link, and nothing else. Fails with errno set. */
bool aside_copy(int from, const char *name, int to, const char *new_name,
                const struct stat *info);
/* Reports how many went unnamed. The next move gets another N. */
void aside_end(struct aside *aside);

#endif
