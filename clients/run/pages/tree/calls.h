/* SPDX-License-Identifier: MIT */
/*
 * What the program's calls on files mean for the barrier [directories#barriers]. Unless a
 * function says otherwise, the call is waiting, and the kernel performs it some time later.
 *
 * One thread at a time. Begin each call with calls_enter(). Errors are those of barrier.h.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_CALLS_H
#define CLIENTS_RUN_PAGES_TREE_CALLS_H

#include "clients/run/pages/tree/connections.h"

/* Brings the tree up to date. */
void calls_enter(struct barrier *b);
/* The node of a name in that directory, or NULL. With `creates`, it need not exist yet. */
struct tree_node *calls_find(struct barrier *b, const struct stat *directory,
                             const char *name, bool creates);

/* An open will empty a file that has content. Whatever the verdict, it may go on. */
enum verdict calls_empty(struct barrier *b, struct tree_node *node, struct why *why);
/* It opens a regular file for writing. */
enum verdict calls_open(struct barrier *b, struct tree_node *node, int flags,
                        enum connections_role *out, struct why *why);
/* It has, or is getting, a descriptor with these flags in some other way. */
void calls_add_writer(struct barrier *b, struct tree_node *node, int flags);
/* It opens the file through a name that is not in the tree. */
void calls_add_linked_writer(struct barrier *b, struct tree_node *node, int flags);
/* It creates a shared mapping through a descriptor with O_RDWR. If the node is NULL, that may
 * concern any file that has such a descriptor. */
void calls_map(struct barrier *b, struct tree_node *node);

enum verdict calls_truncate(struct barrier *b, struct tree_node *node, uint64_t size,
                            struct why *why);
/* fallocate() with this mode. */
enum verdict calls_allocate(struct barrier *b, struct tree_node *node, int mode,
                            struct why *why);
/* If the kernel refuses the removal of a database or a directory, it must stay protected against
 * other processes. So that is announced as a rename without a target, and any other as follows. */
bool calls_removal_needs_result(const struct tree_node *node);
enum verdict calls_unlink(struct barrier *b, struct tree_node *node, struct why *why);

/* A synchronous write: publishes the file as it will be. If the write appends, this sets the
 * patch's offset. Unless it fails, nothing else may use the barrier until the kernel has ended the
 * call, and the second function knows whether the file has the patch. */
enum verdict calls_begin_write(struct barrier *b, struct tree_node *node,
                               struct page_patch *patch, bool appends, struct why *why);
void calls_end_write(struct barrier *b, bool has_written);

/* The nodes are the source and the target. Either may be NULL. Nothing else may use the barrier
 * until the kernel has ended the call, and the second function has its result. */
void calls_begin_rename(struct barrier *b, struct tree_node *const nodes[2],
                        bool moves_root);
void calls_end_rename(struct barrier *b, bool has_moved);

#endif
