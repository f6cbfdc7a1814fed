/* SPDX-License-Identifier: MIT */
/*
 * The SQLite databases in a directory, and their trackers [directories#databases].
 *
 * A database that is in use has a tracker, which finds its commits, and its logs are not
 * replicated. Any other is a plain file, as are its logs. adoption.c gives a database its
 * tracker, and connections.c feeds it.
 *
 * One thread at a time. The tree must be up to date.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_DATABASES_H
#define CLIENTS_RUN_PAGES_TREE_DATABASES_H

#include "clients/run/pages/tree/barrier.h"

enum { DATABASES_IDLE_POLLS = 8 };

/* The WAL, journal or -shm file of a database, or NULL. */
struct tree_node *databases_log(const struct tree *tree, const struct tree_node *node,
                                enum file_kind kind);
/* The reverse, for any regular file. A super-journal counts as FILE_SHM. */
struct tree_node *databases_of_log(const struct tree *tree, const struct tree_node *node,
                                   enum file_kind *kind);
/* Returns 0 unless the file is a database. Its entry, which may be NULL, identifies one
 * that is encrypted. */
uint32_t databases_page_size(const struct entry *entry, int fd, uint64_t bytes);

/* The tracked database that the node is, or is a log of. Otherwise NULL. */
struct tree_node *databases_tracked(const struct barrier *b,
                                    const struct tree_node *node);
/* Returns true if a tracker follows the file, and then has it polled for a while. */
bool databases_wake(struct barrier *b, const struct tree_node *node);
/* Its map no longer describes the file. */
void databases_reread(struct tree_node *node);

void databases_untrack(struct tree_node *node);
/* The same, and its files become due as plain files. */
void databases_release(struct barrier *b, struct tree_node *node);
void databases_release_all(struct barrier *b, struct tree_node *top);
/* The program removes, moves or empties the node. Returns true if that concerns a database. */
bool databases_displace(struct barrier *b, struct tree_node *top);
void databases_fini(struct barrier *b);

#endif
