/* SPDX-License-Identifier: MIT */
/*
 * Keeps PRAGMA foreign_keys for a pooled connection of libsql-client-go [libsql#foreign-keys].
 *
 * That driver discards its baton whenever database/sql reuses the connection. But it keeps the
 * highest replication_index that it has received, and sends it with each request. The index has
 * no other use here, so its low bits carry the setting, and the others count the changes.
 *
 * Thread: that of the call.
 */
#ifndef GATEWAY_HRANA_POOLED_H
#define GATEWAY_HRANA_POOLED_H

#include "gateway/hrana/call.h"

/* Before the first step: give a new stream the setting of its connection. */
void pooled_restore(struct hrana_call *c);
/* After a request: the replication_index to return, or 0 if the client's is still valid. */
uint64_t pooled_save(const struct hrana_call *c);

#endif
