/* SPDX-License-Identifier: MIT */
#include "core/node/duties/apply_backlog.h"

#include <sys/param.h>

#define DECAY 0.75

uint32_t apply_backlog_sample(struct apply_backlog *b, uint64_t applied, uint64_t due,
                              uint64_t now_ms)
{
    /* A rebuild of the database moves the position back. */
    if (applied >= MIN(b->due, due) || applied < b->applied) {
        *b =
            (struct apply_backlog){.applied = applied, .due = due, .progress_ms = now_ms};
        return 0;
    }
    if (applied > b->applied) {
        b->spent_ms = DECAY * b->spent_ms + (double)(now_ms - b->progress_ms);
        b->entries = DECAY * b->entries + (double)(applied - b->applied);
        b->progress_ms = now_ms;
    }
    b->applied = applied;
    b->due = due;

    const double each_ms = b->entries > 0 ? b->spent_ms / b->entries : 0;
    const double ms =
        MAX(each_ms * (double)(due - applied), (double)(now_ms - b->progress_ms));

    return ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}
