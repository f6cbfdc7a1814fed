/* SPDX-License-Identifier: MIT */
/*
 * Which users have recently turned foreign keys off on this node [libsql#foreign-keys].
 * libsql-client-go discards that PRAGMA with its stream, so only this tells a table rebuild
 * from a DROP TABLE that is meant to cascade. Users may share a slot; the later one wins.
 *
 * Thread: any.
 */
#ifndef GATEWAY_HRANA_KEYS_OFF_H
#define GATEWAY_HRANA_KEYS_OFF_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

enum { KEYS_OFF_SLOTS = 256 };

struct keys_off { /* zero is empty */
    struct keys_off_slot {
        _Atomic uint64_t user_hash, until_ms;
    } slots[KEYS_OFF_SLOTS];
};

/* user may be NULL. */
void keys_off_note(struct keys_off *all, const char *user, bool off, uint64_t now_ms);
bool keys_off_is_recent(struct keys_off *all, const char *user, uint64_t now_ms);

#endif
