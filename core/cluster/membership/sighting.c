/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/sighting.h"

#include <string.h>

bool sighting_update(struct sightings *s, const struct discover_found *found,
                     uint64_t now_ms, uint64_t keep_ms)
{
    bool changed = false;
    size_t kept = 0;

    for (size_t i = 0; found && i < found->n; i++) {
        size_t k = 0;

        while (k < s->n && strcmp(s->all[k].at, found->at[i]) != 0) k++;
        if (k == DISCOVER_FOUND_MAX) continue;
        if (k == s->n) {
            s->all[s->n++] = (struct sighting){0};
            memcpy(s->all[k].at, found->at[i], sizeof s->all[k].at);
            changed = true;
        }
        s->all[k].seen_ms = now_ms;
    }
    for (size_t i = 0; i < s->n; i++)
        if (now_ms - s->all[i].seen_ms <= keep_ms) s->all[kept++] = s->all[i];
    changed |= kept != s->n;
    s->n = kept;
    return changed;
}

void sighting_count(const struct sightings *s, size_t *nodes, size_t *unreached)
{
    size_t all[2] = {0}, reached[2] = {0};

    for (size_t i = 0; i < s->n; i++) {
        all[s->all[i].at[0] == '[']++;
        reached[s->all[i].at[0] == '['] += s->all[i].reached;
    }
    *nodes = *unreached = 0;
    for (size_t v6 = 0; v6 < 2; v6++) {
        if (reached[v6] == 0 && reached[!v6] > 0) continue; /* nobody listens there */
        if (all[v6] > *nodes) *nodes = all[v6];
        if (all[v6] - reached[v6] > *unreached) *unreached = all[v6] - reached[v6];
    }
}
