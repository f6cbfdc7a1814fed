/* SPDX-License-Identifier: MIT */
/*
 * Fast paths of the work meter, compiled with SQLite so that they can be inlined.
 *
 * For an entry, each function counts exactly as its counterpart in weight.c. A read only
 * needs occasions to check its deadline, so it reports its work in batches.
 */
#include "core/db/sql/meter.h"
#include "core/db/sql/steps.h"

/* Programs that link only SQLite have no weight.c. */
__attribute__((weak)) _Thread_local struct db_weight *meter_current;
#pragma weak weight_work
#pragma weak weight_little

/* As weight_all(). */
static inline void meter_count_allocations(bool on)
{
    struct db_weight *w = meter_current;

    if (w) w->all = on && w->steps;
}

/* Charges a running entry, unless that might end it. False: nothing was charged. */
static inline bool meter_try_work(u64 bytes)
{
    const struct db_weight *w = meter_current;

    if (!w || w->preparing || w->paused) return false;
    struct db_steps *s = w->steps;
    u64 used = s->used + bytes / BYTES_PER_STEP;

    if (used >= s->stop || s->also ||
        atomic_load_explicit(&s->closing, memory_order_relaxed))
        return false;
    s->used = used;
    atomic_store_explicit(&s->seen, used, memory_order_relaxed);
    return true;
}

/* After a refusal the batch stays full, so every later call is refused too. */
static inline bool meter_read(u64 bytes)
{
    enum { BATCH_BYTES = 4096 };
    static _Thread_local u64 pending;

    if ((pending += bytes) < BATCH_BYTES) return true;
    bool ok = !weight_work || weight_work(pending);

    pending = ok ? 0 : BATCH_BYTES;
    return ok;
}

static bool meter_work(u64 bytes)
{
    if (!meter_current) return meter_read(bytes);
    return meter_try_work(bytes) || weight_work(bytes);
}

static bool meter_little(u64 bytes)
{
    struct db_weight *w = meter_current;

    if (!w) return meter_read(bytes);
    if (w->little + bytes >= LITTLE || !meter_try_work(0)) return weight_little(bytes);
    w->little += bytes;
    return true;
}
