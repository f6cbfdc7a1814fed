/* SPDX-License-Identifier: MIT */
/*
 * The last check of a snapshot's reads: fetch their tables from the snapshot and from the
 * newest state, and compare them. It serves when table_watch.h cannot prove them unchanged:
 * after another client's write that left the rows as they were.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_TABLE_DIGEST_H
#define CLIENTS_RUN_FORWARD_SESSION_TABLE_DIGEST_H

#include "clients/run/forward/session/session.h"

/* Fails with SQLITE_BUSY_SNAPSHOT if the tables of a marked read differ, are virtual or are
 * too large, and otherwise as replay.h describes. It may open the server's transaction
 * again, on the state of *index. */
int table_digest_compare(struct session *s, struct query *next, uint64_t *index);

#endif
