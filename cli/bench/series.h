/* SPDX-License-Identifier: MIT */
/*
 * bench_series: the requests of one transaction (rqbench -tx), and what their replies mean.  Pure.
 */
#ifndef CLI_BENCH_SERIES_H
#define CLI_BENCH_SERIES_H

#include <stdint.h>

#include "cli/bench/reply.h"
#include "core/base/buf.h"
#include "core/base/err.h"

struct bench_series {
    const char *const *statements; /* a request each */
    unsigned n;
    uint64_t think_ns; /* between a reply and the next request of the same transaction */
};

/* The statement as JSON.  One that begins with a bracket, which no SQL does, is that already: one
 * with parameters, ["INSERT INTO t VALUES(?)",1].  Unless conn is 0, it stands for "{conn}". */
void bench_series_append_statement(struct buf *out, const char *statement, unsigned conn);

/* The body of a request; the last one commits. */
void bench_series_append_body(struct buf *out, const struct bench_series *s,
                              unsigned step, unsigned conn);

/* Of the reply to that request.  ERR_ABORTED: a conflict; ERR_SQL: any other failure. */
MUST_USE enum err bench_series_check(const struct bench_series *s, unsigned step,
                                     const struct bench_reply *r, struct why *why);

#endif
