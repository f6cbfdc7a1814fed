/* SPDX-License-Identifier: MIT */
/* The limit on a directory's files other than databases. For barrier.c. */
#ifndef CLIENTS_RUN_PAGES_TREE_QUOTA_H
#define CLIENTS_RUN_PAGES_TREE_QUOTA_H

#include "clients/run/pages/tree/barrier.h"

/* ERR_NO_SPACE: the files that are due would grow the directory beyond it. Adds their
 * sizes, and those of databases, to b->total_bytes. */
MUST_USE enum err quota_check(struct barrier *b, struct why *why);
/* Warns once when the entries reach 80 % of it. */
void quota_warn(struct barrier *b);

#endif
