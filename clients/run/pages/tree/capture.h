/* SPDX-License-Identifier: MIT */
/* Makes an entry what its node is on disk. For barrier.c; errors are those of barrier.h. */
#ifndef CLIENTS_RUN_PAGES_TREE_CAPTURE_H
#define CLIENTS_RUN_PAGES_TREE_CAPTURE_H

#include "clients/run/pages/tree/barrier.h"

/* It may discard the node. After an error, the node is due again. */
MUST_USE enum err capture_node(struct barrier *b, struct tree_node *node,
                               struct why *why);

#endif
