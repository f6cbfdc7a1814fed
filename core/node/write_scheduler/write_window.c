/* SPDX-License-Identifier: MIT */
#include "core/node/write_scheduler/write_window.h"

#include <sys/param.h>

#include "core/base/saturating.h"

enum {
    PACE_US_PER_MS = 1125, /* above real time, because estimates may be too high */
    BACKLOG_MS = 2 * WINDOW_MS,
    SLACK_US = WINDOW_US / 10
};

void window_init(struct write_window *w)
{
    *w = (struct write_window){.latency_us = WINDOW_US}; /* until a write has committed */
}

/* Work enters the log about as fast as it is applied. The cap corrects low estimates. It lets the
 * next entry be replicated while the first is applied. */
static bool window_has_room(struct write_window *w, uint64_t now_ms)
{
    const uint64_t paced_us = saturating_sub(now_ms, w->burst_ms) * PACE_US_PER_MS;

    w->burst_us = MIN(saturating_sub(w->burst_us, paced_us), w->unapplied_us);
    w->burst_ms = now_ms;
    if (w->unapplied_us < WINDOW_US) return true;

    const uint64_t first_us = w->n_logged ? w->logged[w->first_logged].cost_us : 0;
    const uint64_t pending_us =
        w->probe_index ? saturating_sub(now_ms, w->probe_ms + WINDOW_MS) * 1000 : 0;
    const uint64_t latency_us = MAX(w->latency_us, pending_us);
    const uint64_t cap_us = MAX(WINDOW_US + MIN(first_us, 4 * latency_us), first_us + 1);

    return w->burst_us < WINDOW_US && w->unapplied_us < cap_us + 2 * latency_us;
}

bool window_try_enter(struct write_window *w, uint32_t cost_us, bool overtakes,
                      uint64_t now_ms)
{
    if (window_has_room(w, now_ms))
        w->slack_used_us = 0;
    else if (overtakes && w->slack_used_us + cost_us <= SLACK_US)
        w->slack_used_us += cost_us;
    else
        return false;
    return true;
}

/* Only the cap limits guesses. Pacing them would delay small writes on long links. */
void window_admitted(struct write_window *w, uint32_t cost_us, uint32_t measured_us)
{
    w->unapplied_us += cost_us;
    w->burst_us += measured_us;
}

void window_logged(struct write_window *w, const struct ticket *t, uint64_t index,
                   uint64_t now_ms)
{
    struct window_entry entry = {.index = index,
                                 .cost_us = t->cost_us,
                                 .flow = t->flow,
                                 .waited = now_ms >= t->arrival_ms + BACKLOG_MS,
                                 .user = t->user,
                                 .received_ms = t->received_ms};

    if (index == 0) {
        w->unapplied_us -= t->cost_us;
        return;
    }
    if (w->n_logged == WINDOW_ENTRIES) /* merge it with the previous one */
        entry.cost_us +=
            w->logged[(w->first_logged + --w->n_logged) % WINDOW_ENTRIES].cost_us;
    w->logged[(w->first_logged + w->n_logged++) % WINDOW_ENTRIES] = entry;
    if (w->probe_index) return;
    w->probe_index = index;
    w->probe_ms = now_ms;
}

void window_committed(struct write_window *w, uint64_t index, uint64_t now_ms)
{
    if (!w->probe_index || index < w->probe_index) return;
    const uint64_t us = saturating_sub(now_ms, w->probe_ms) * 1000;

    /* It follows the minimum: a delay from a busy CPU does not leave the applier idle. */
    w->latency_us = MIN(us, (7 * w->latency_us + us) / 8 +
                                saturating_sub(us, 2 * (uint64_t)WINDOW_US));
    w->probe_index = 0;
}

const struct window_entry *window_pop(struct write_window *w, uint64_t index)
{
    const struct window_entry *entry = &w->logged[w->first_logged];

    if (w->n_logged == 0 || entry->index > index) return NULL;
    w->unapplied_us -= entry->cost_us;
    w->first_logged = --w->n_logged ? (w->first_logged + 1) % WINDOW_ENTRIES : 0;
    return entry;
}

void window_forget_log(struct write_window *w)
{
    while (window_pop(w, UINT64_MAX)) continue;
    w->probe_index = 0;
}
