/* SPDX-License-Identifier: MIT */
/*
 * delivered: up to which entry an endpoint has taken the changes [cdc#delivery].
 *
 * It comes by the log and stays in snapshots, as uploads.h does.  No entry depends on it: a node
 * that lacks it sends some changes again.
 */
#ifndef CORE_DB_DELIVERED_H
#define CORE_DB_DELIVERED_H

#include <stddef.h>
#include <stdint.h>

struct db;

enum { DELIVERED_BYTES = 9 };

void delivered_encode(uint8_t out[DELIVERED_BYTES], uint64_t index);
/* Any thread.  0: nothing has ever been. */
uint64_t delivered_of(const struct db *d);
/* Apply thread.  It never goes back; bytes that are not delivered_encode()'s change nothing. */
void delivered_take(struct db *d, const uint8_t *data, size_t len);

#endif
