/* SPDX-License-Identifier: MIT */
/*
 * Open-loop load (rqbench -rate): requests start on a schedule, time out and retry.
 *
 * A client that waits for each response slows down with the server, and so hides overload.
 * Here latency counts from the intended start, also when this process is late.
 */
#ifndef CLI_BENCH_ARRIVALS_H
#define CLI_BENCH_ARRIVALS_H

#include "cli/bench/bench.h"
#include "cli/bench/options.h"

struct arrivals_result {
    uint64_t attempts;
    uint64_t timeouts, errors; /* failed attempts */
    uint64_t late_ns;          /* the longest delay of an attempt's start */
    struct why last_error;
};

/* Runs until every request has succeeded or used up its retries. Successes go to b->stats.
 * Returns an error only for a local failure. */
MUST_USE enum err arrivals_run(struct bench *b, const struct bench_options *o,
                               struct arrivals_result *result, struct why *why);

#endif
