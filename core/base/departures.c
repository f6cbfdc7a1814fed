/* SPDX-License-Identifier: MIT */
#include "core/base/departures.h"

void departures_note(struct departures *d, const struct departure_rule *rule,
                     uint64_t waited_ms, uint64_t now_ms)
{
    d->count = now_ms < d->row_until_ms ? d->count + 1 : 1;
    d->row_until_ms = now_ms + rule->gap_ms;
    if (d->count >= rule->threshold) d->overload_until_ms = d->row_until_ms;
    if (rule->averages) {
        d->patience_ms = d->count > 1 ? (3 * d->patience_ms + waited_ms) / 4 : waited_ms;
    } else if (waited_ms >= d->patience_ms || now_ms >= d->maximum_until_ms) {
        d->patience_ms = waited_ms;
        d->maximum_until_ms = d->row_until_ms;
    }
}

bool departures_show_overload(const struct departures *d, uint64_t now_ms)
{
    return now_ms < d->overload_until_ms;
}

bool departures_are_outwaited(const struct departures *d, uint64_t wait_ms)
{
    return wait_ms > d->patience_ms + d->patience_ms / 4;
}
