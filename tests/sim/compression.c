/* SPDX-License-Identifier: MIT */
/*
 * Compressed log entries. No simulated write reaches a node's threshold, so seeds that end in 8
 * lower it.
 */
#include "core/raft/wal/wal.h"
#include "tests/sim/sim.h"

enum { COMPRESS_ABOVE = 64 };

__typeof__(wal_open) __real_wal_open, __wrap_wal_open;

enum err
__wrap_wal_open(struct wal **out, const struct wal_options *o, struct wal_found *found,
                enum err (*each)(const struct raft_entry *, void *, struct why *),
                void *arg, struct why *why)
{
    const struct sim *w = host_world();
    struct wal_options options = *o;

    if (!w->story && w->seed % 10 == 8) options.compress_above = COMPRESS_ABOVE;
    return __real_wal_open(out, &options, found, each, arg, why);
}
