/* SPDX-License-Identifier: MIT */
/* Gives the owner's nodes their entries, and takes them away. One thread at a time. */
#ifndef CLIENTS_RUN_PAGES_TREE_NAMES_H
#define CLIENTS_RUN_PAGES_TREE_NAMES_H

#include "clients/run/pages/tree/barrier.h"

/* Is the node excluded, or of a kind that is not replicated? */
bool names_ignores(const struct barrier *b, const struct tree_node *node);

/* The bits that an entry keeps. */
mode_t names_mode(const struct stat *info);
/* Gives the node a pending entry with its present name. A new one has no content. */
struct entry *names_bind(struct barrier *b, struct tree_node *node);
/* Removes the node's entry if that is of another type. */
void names_check_type(struct barrier *b, struct tree_node *node);
/* Removes the entries at and below a node. */
void names_remove(struct barrier *b, struct tree_node *top);

/* Changes an entry, so that a failed publication can undo that. */
void names_set_data(struct barrier *b, struct entry *entry, struct entry_data data);
void names_note(struct barrier_changes *changes, struct entry *entry,
                struct entry_data data);

#endif
