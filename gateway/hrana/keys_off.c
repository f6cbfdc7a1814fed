/* SPDX-License-Identifier: MIT */
#include "gateway/hrana/keys_off.h"

#include "core/base/fnv.h"

enum { RECENT_MS = 3600 * 1000 };

static uint64_t keys_off_hash(const char *user)
{
    return fnv_text(FNV_BEGIN, user ? user : "");
}

void keys_off_note(struct keys_off *all, const char *user, bool off, uint64_t now_ms)
{
    uint64_t hash = keys_off_hash(user);
    struct keys_off_slot *slot = &all->slots[hash % KEYS_OFF_SLOTS];

    atomic_store(&slot->user_hash, hash);
    atomic_store(&slot->until_ms, off ? now_ms + RECENT_MS : 0);
}

bool keys_off_is_recent(struct keys_off *all, const char *user, uint64_t now_ms)
{
    uint64_t hash = keys_off_hash(user);
    struct keys_off_slot *slot = &all->slots[hash % KEYS_OFF_SLOTS];

    return atomic_load(&slot->user_hash) == hash && now_ms < atomic_load(&slot->until_ms);
}
