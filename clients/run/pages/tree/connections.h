/* SPDX-License-Identifier: MIT */
/*
 * What the program's SQLite connections do with the databases in a directory
 * [directories#databases]. What a tracker would refuse is allowed here, and makes the database
 * a plain file until SQLite next uses it.
 *
 * One thread at a time. The tree must be up to date. Errors are those of barrier.h.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_CONNECTIONS_H
#define CLIENTS_RUN_PAGES_TREE_CONNECTIONS_H

#include "clients/run/pages/tree/barrier.h"

/* ROLE_LOG is for a WAL, a journal or a -shm file. */
enum connections_role { ROLE_PLAIN, ROLE_DATABASE, ROLE_LOG };

/* The program opens a file for reading and writing, without O_EXCL, O_TRUNC and O_APPEND.
 * Unless the role is plain, its writes must be observed. */
enum verdict connections_open(struct barrier *b, struct tree_node *node, bool no_follow,
                              enum connections_role *out, struct why *why);
/* Which of a database's files the node is, for connections_observe(). */
enum file_kind connections_kind(struct barrier *b, const struct tree_node *node);
enum verdict connections_observe(struct barrier *b, struct tree_node *node,
                                 const struct file_op *op, struct why *why);
/* It syncs any file or directory. `is_observed`: the writes of that descriptor are trapped. */
enum verdict connections_sync(struct barrier *b, struct tree_node *node, bool is_observed,
                              struct why *why);

/* Publishes what was written without a commit that the launcher saw. Call a few times a
 * second. Stops at the first verdict other than VERDICT_PASS. */
enum verdict connections_poll(struct barrier *b, struct why *why);

#endif
