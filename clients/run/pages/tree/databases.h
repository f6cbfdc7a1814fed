/* SPDX-License-Identifier: MIT */
/*
 * Finds the SQLite databases in a directory [directories#databases].
 *
 * A database that is in use has a tracker, which finds its commits, and its logs are not
 * replicated. Any other is a plain file, as are its logs. What a tracker would refuse is
 * allowed here, and makes the database a plain file until SQLite next uses it.
 *
 * One thread at a time. The tree must be up to date. Errors are those of barrier.h.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_DATABASES_H
#define CLIENTS_RUN_PAGES_TREE_DATABASES_H

#include "clients/run/pages/tree/barrier.h"

/* The WAL, journal or -shm file of a database, or NULL. */
struct tree_node *databases_log(const struct tree *tree, const struct tree_node *node,
                                enum file_kind kind);
/* The reverse, for any regular file. A super-journal counts as FILE_SHM. */
struct tree_node *databases_of_log(const struct tree *tree, const struct tree_node *node,
                                   enum file_kind *kind);
/* Returns 0 unless the file is a database. Its entry, which may be NULL, identifies one
 * that is encrypted. */
uint32_t databases_page_size(const struct entry *entry, int fd, uint64_t bytes);

/* --- the program's calls --- */

enum databases_role { ROLE_PLAIN, ROLE_DATABASE, ROLE_LOG };

/* It opens a file for reading and writing, without O_EXCL, O_TRUNC and O_APPEND. Unless the
 * role is plain, its writes must be observed. */
enum verdict databases_open(struct barrier *b, struct tree_node *node, bool no_follow,
                            enum databases_role *out, struct why *why);
/* Which of a database's files the node is, for databases_observe(). */
enum file_kind databases_kind(const struct barrier *b, const struct tree_node *node);
enum verdict databases_observe(struct barrier *b, struct tree_node *node,
                               const struct file_op *op, struct why *why);
/* It syncs any file or directory. */
enum verdict databases_sync(struct barrier *b, struct tree_node *node, struct why *why);
/* It removes, moves or empties the node. Returns true if that concerns a database. */
bool databases_displace(struct barrier *b, struct tree_node *top);

/* Publishes what was written without a commit that the launcher saw. Call a few times a
 * second. Stops at the first verdict other than VERDICT_PASS. */
enum verdict databases_poll(struct barrier *b, struct why *why);

/* --- for barrier.c and capture.c --- */

/* Returns true if a tracker follows the file, and then has it polled for a while. */
bool databases_wake(struct barrier *b, const struct tree_node *node);
/* The node is due. Releases its tracker if it is no longer needed, or no longer right. */
MUST_USE enum err databases_on_change(struct barrier *b, struct tree_node *node,
                                      struct why *why);
/* Fails if a database at or below the node is gone, although it is being published. */
MUST_USE enum err databases_check_commit(const struct barrier *b, struct tree_node *top,
                                         struct why *why);
/* Call before reading a file. Gives a tracker to the database that it is or belongs to, if
 * a writer could make the plain files inconsistent. */
MUST_USE enum err databases_check_use(struct barrier *b, struct tree_node *node, int fd,
                                      struct why *why);
MUST_USE enum err databases_adopt_in_use(struct barrier *b, struct tree_node *node,
                                         struct why *why);
/* Its map no longer describes the file. */
void databases_reread(struct tree_node *node);
void databases_release_all(struct barrier *b, struct tree_node *top);
void databases_fini(struct barrier *b);

#endif
