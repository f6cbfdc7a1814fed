/* SPDX-License-Identifier: MIT */
/*
 * key: what an idempotency key is made of.
 *
 * Whose it is shows in how it begins, so that nobody uses up another's:
 *
 *     user, a zero byte, the key          a single request (gateway/common/build.c)
 *     user, two zero bytes, the key       a sender of many
 *     eight zero bytes, 16 of chance      a node's queue of writes (gateway/rqlite/queue.c)
 *     0xff, user, a zero byte, name, 0xff a transaction (core/fsm/transaction/record.c)
 *     one byte, which no client may name  a node's upkeep (core/node/duties/maintenance.c)
 */
#ifndef CORE_ASK_KEY_H
#define CORE_ASK_KEY_H

#include <stdbool.h>
#include <string.h>

#include "core/base/sip.h"

enum {
    KEY_TRANSACTION = 0xff, /* in no text of UTF-8 */
    KEY_QUEUE_ZEROS = 8,
    KEY_QUEUE_BYTES = 24,
    KEY_PRINT_BYTES = 16 /* tell one request with a key from another */
};

/* The first four bytes of a connection's fingerprint, from state machine version 26 on. */
constexpr uint32_t KEY_PRINT_OF_VALUES = 0x1a50514b;

static inline bool key_is_of_queue(const void *key, size_t len)
{
    return len == KEY_QUEUE_BYTES &&
           memcmp(key, (char[KEY_QUEUE_ZEROS]){0}, KEY_QUEUE_ZEROS) == 0;
}

/* Equal for all attempts of one write; 0 without a key. */
static inline uint64_t key_hash(const void *key, size_t len, uint64_t serial)
{
    return len > 0 ? sip_hash(serial, key, len) | 1 : 0;
}

#endif
