/* SPDX-License-Identifier: MIT */
/*
 * Makes an entry what its node is on disk, and hands the changed blocks to the barrier's
 * next sink. For barrier.c and databases.c; errors are those of barrier.h.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_CAPTURE_H
#define CLIENTS_RUN_PAGES_TREE_CAPTURE_H

#include "clients/run/pages/tree/barrier.h"

/* How much of an open file is sent at a time, so that commits need not wait for all of it. */
enum { CAPTURE_STEP_BYTES = 4 << 20 };

/* It may discard the node. Of a file that is open, it may take only a
 * part. After an error, the node is due again. */
MUST_USE enum err capture_node(struct barrier *b, struct tree_node *node, bool is_open,
                               struct why *why);
/* Is the node excluded, or of a kind that is not replicated? */
bool capture_ignores(const struct barrier *b, const struct tree_node *node);

/* Gives the node a pending entry with its present name. A new one has no content. */
struct entry *capture_name(struct barrier *b, struct tree_node *node);
/* Removes the entries at and below a node. */
void capture_remove(struct barrier *b, struct tree_node *top);

/* Changes an entry, so that a failed publication can undo that. */
void capture_set_data(struct barrier *b, struct entry *entry, struct entry_data data);
void capture_note(struct barrier_changes *changes, struct entry *entry,
                  struct entry_data data);
/* As page_callback. */
enum err capture_add_block(struct barrier *b, struct entry *entry,
                           const struct page_view *view, uint32_t block,
                           const uint8_t *data, struct why *why);

#endif
