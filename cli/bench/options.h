/* SPDX-License-Identifier: MIT */
/*
 * bench_options: the command line of rqbench, from one table.  Pure.
 *
 * Flags are written as rqlited's: -name=value, -name value, --name; a boolean takes no
 * word. Flags may also follow the statement.
 */
#ifndef CLI_BENCH_OPTIONS_H
#define CLI_BENCH_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "core/base/err.h"

enum { BENCH_STATEMENTS_MAX = 16 };

struct bench_options {
    const char *addr;      /* -a */
    int64_t requests;      /* -n */
    int64_t batch;         /* -b */
    int64_t progress;      /* -m; 0 = no progress lines */
    int64_t conns;         /* -c */
    int64_t duration_ns;   /* -d; 0 = until -n requests are done */
    const char *path;      /* -p */
    const char *once;      /* -o; "" = none */
    const char *transport; /* -t */
    const char *user;      /* -u; "" = no credentials */
    int64_t think_ns;      /* -think */
    int64_t keys;          /* -keys; 0 = {key} is not expanded */
    double rate;           /* -rate; 0 = each connection waits for its response */
    int64_t timeout_ns;    /* -timeout; 0 = none */
    int64_t retries;       /* -retries */
    bool series;           /* -tx */
    bool raw;              /* -raw */
    bool transaction;      /* -x */
    bool queued;           /* -q */
    bool latency;          /* -l */
    bool tls;              /* -s */
    bool help, man;        /* -h, -man: print and do nothing else */
    const char *statement; /* NULL = none given */
    /* It and those behind it, for -tx; of too many only the number. */
    const char *statements[BENCH_STATEMENTS_MAX];
    unsigned n_statements;
};

/* Fill *o from the words after argv[0]; its strings are borrowed from argv.  ERR_INVALID
 * with the sentence to print before the usage. */
MUST_USE enum err bench_options_parse(struct bench_options *o, int argc, char **argv,
                                      struct why *why);

void bench_options_usage(FILE *out);
void bench_options_man(FILE *out);

#endif
