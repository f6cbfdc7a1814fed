/* SPDX-License-Identifier: MIT */
#include "core/net/rpc/hints.h"

#include <stdio.h>
#include <string.h>

void hints_add(struct hints *hints, const char *name, const char *ip, uint16_t port,
               uint64_t now_ms)
{
    struct hints_entry *oldest = hints->entries;
    struct net_addresses parsed;

    hints_forget(hints, name);
    if (resolve_now(&parsed, ip, port, true, false, NULL)) return;
    for (struct hints_entry *e = hints->entries; e < hints->entries + HINTS_MAX; e++)
        if (e->expires_ms < oldest->expires_ms) oldest = e;
    snprintf(oldest->name, sizeof oldest->name, "%s", name);
    oldest->expires_ms = now_ms + HINTS_LIFE_MS;
    oldest->at = parsed.a[0];
}

void hints_forget(struct hints *hints, const char *name)
{
    for (struct hints_entry *e = hints->entries; e < hints->entries + HINTS_MAX; e++)
        if (strcmp(e->name, name) == 0) e->expires_ms = 0;
}

bool hints_prepend(const struct hints *hints, const char *name, uint64_t now_ms,
                   struct net_addresses *found)
{
    for (size_t i = 0; i < HINTS_MAX; i++) {
        const struct hints_entry *e = &hints->entries[i];

        if (e->expires_ms <= now_ms || strcmp(e->name, name) != 0) continue;
        if (resolve_contains(found, &e->at)) return false;
        if (found->n < RESOLVE_ADDRESSES_MAX) found->n++;
        memmove(found->a + 1, found->a, (found->n - 1) * sizeof *found->a);
        found->a[0] = e->at;
        return true;
    }
    return false;
}
