/* SPDX-License-Identifier: MIT */
/*
 * Departures: detects overload from clients that give up, and estimates how long they wait.
 *
 * Pure. A zeroed struct is ready for use. Use one rule for all calls on a struct.
 */
#ifndef CORE_BASE_DEPARTURES_H
#define CORE_BASE_DEPARTURES_H

#include <stdbool.h>
#include <stdint.h>

enum { DEPARTURES_GAP_MS = 3000 };

struct departure_rule {
    unsigned threshold; /* this many departures in a row are an overload */
    unsigned gap_ms;    /* a pause of this length ends the row */
    bool averages;      /* patience is a moving average, not the recent maximum */
};

struct departures {
    uint64_t patience_ms; /* how long the clients waited */
    uint64_t overload_until_ms;
    uint64_t count, row_until_ms, maximum_until_ms;
};

void departures_note(struct departures *d, const struct departure_rule *rule,
                     uint64_t waited_ms, uint64_t now_ms);
bool departures_show_overload(const struct departures *d, uint64_t now_ms);
/* Whether a client that waits this long is clearly more patient than those that left. */
bool departures_are_outwaited(const struct departures *d, uint64_t wait_ms);

#endif
