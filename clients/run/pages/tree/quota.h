/* SPDX-License-Identifier: MIT */
/* The limit on a directory's files other than databases. */
#ifndef CLIENTS_RUN_PAGES_TREE_QUOTA_H
#define CLIENTS_RUN_PAGES_TREE_QUOTA_H

#include "clients/run/pages/tree/barrier.h"

/*
 * ERR_NO_SPACE: the files that are due would grow the directory beyond it. What an open file has
 * gained since its last sync is no reason for that. If it does not fit, this sets the file's
 * `excess_bytes` and b->excess, and warns.
 *
 * Adds the sizes of the files, and those of databases, to b->total_bytes.
 */
MUST_USE enum err quota_check(struct barrier *b, struct why *why);
/* Says what the entries take of it, and which is the largest. It visits them all. */
void quota_describe_stored(const struct barrier *b, struct why *out);

#endif
