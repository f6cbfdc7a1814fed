/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/replays.h"

/* A notice is the term, then a serial number that is odd while a transaction may be open. */
enum { SERIAL_BITS = 32 };

static uint64_t replays_first_of(uint64_t term)
{
    return term << SERIAL_BITS | 1;
}

static bool replays_may_be_open(uint64_t notice)
{
    return notice == 0 || notice % 2 == 1;
}

void replays_update(struct replays *r, struct replays_now now)
{
    if (now.term != r->led_term) r->confirmed = false;
    if (now.term && now.term != r->led_term) {
        if (!replays_may_be_open(r->notice)) r->reserved_until_ms = 0;
        r->notice = replays_first_of(now.term);
    }
    r->led_term = now.term;
    if (!now.term) {
        if (!now.alone) r->reserved_until_ms = now.ms + REPLAYS_RESERVED_MS;
        return;
    }
    /* Transactions of the previous leader may still be waiting for their replay. */
    bool open = r->open > 0 || replays_are_reserved(r, now.ms);

    if (open) r->linger_until_ms = now.ms + REPLAYS_LINGER_MS;
    if (now.transferring) r->linger_until_ms = 0;
    if (!open && now.ms >= r->linger_until_ms) {
        r->confirmed = now.alone;
        open = r->open > 0; /* another thread may have relied on confirmed meanwhile */
    } else {
        open = true;
    }
    if (open != replays_may_be_open(r->notice)) r->notice++;
}

void replays_on_leader(struct replays *r, uint64_t notice, uint64_t term)
{
    if (!notice) notice = replays_first_of(term);
    if (notice > r->notice) r->notice = notice; /* heartbeats overtake appends */
}

void replays_on_vote(struct replays *r, uint64_t notice, uint64_t term)
{
    if (!notice) notice = replays_first_of(term);
    /* Before a restart, this node may have been the only voter with a later one. */
    if (r->notice && notice > r->notice) r->notice = notice;
}

void replays_confirm(struct replays *r, uint64_t notice)
{
    if (r->led_term && notice == r->notice && replays_may_be_open(notice))
        r->confirmed = true;
}

void replays_hold(struct replays *r)
{
    r->open++;
}

void replays_release(struct replays *r)
{
    r->open--;
}

bool replays_are_announced(const struct replays *r)
{
    return r->confirmed;
}

bool replays_are_reserved(const struct replays *r, uint64_t now_ms)
{
    return now_ms < r->reserved_until_ms;
}
