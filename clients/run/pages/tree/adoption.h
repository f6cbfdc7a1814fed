/* SPDX-License-Identifier: MIT */
/*
 * Decides which files are databases in use, and gives them a tracker [directories#databases].
 * One thread at a time. The tree must be up to date. Errors are those of barrier.h.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_ADOPTION_H
#define CLIENTS_RUN_PAGES_TREE_ADOPTION_H

#include "clients/run/pages/tree/barrier.h"

/* Was it a database when it was last read, or did the user name it as one? */
bool adoption_is_known(const struct barrier *b, const struct tree_node *node);
bool adoption_has_header(const struct barrier *b, const struct tree_node *node);
/* Is it an empty file that has a writer, or one that has none? */
bool adoption_is_empty(struct barrier *b, const struct tree_node *node, bool is_open);
bool adoption_may_track(const struct barrier *b, const struct tree_node *node);
/* The database whose WAL or journal the node seems to be, or NULL. */
struct tree_node *adoption_recognise(struct barrier *b, const struct tree_node *log,
                                     enum file_kind *kind);

/* The cluster must have its present content. */
void adoption_track(struct barrier *b, struct tree_node *node);
MUST_USE enum err adoption_track_in_use(struct barrier *b, struct tree_node *node,
                                        struct why *why);
/* Call before reading a file. Gives a tracker to the database that it is or belongs to, if
 * a writer could make the plain files inconsistent. */
MUST_USE enum err adoption_check_use(struct barrier *b, struct tree_node *node, int fd,
                                     struct why *why);

/* The node is due. Releases its tracker if it is no longer needed, or no longer right. */
MUST_USE enum err adoption_on_change(struct barrier *b, struct tree_node *node,
                                     struct why *why);
/* Fails if a database at or below the node is gone, although it is being published. */
MUST_USE enum err adoption_check_commit(const struct barrier *b, struct tree_node *top,
                                        struct why *why);

#endif
