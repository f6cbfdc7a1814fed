/* SPDX-License-Identifier: MIT */
/*
 * One libcurl handle that sends the benchmark's request. Implemented in curl.c.
 */
#ifndef CLI_BENCH_TRANSFER_H
#define CLI_BENCH_TRANSFER_H

#include <curl/curl.h>

#include "cli/bench/bench.h"
#include "core/base/buf.h"

struct transfer {
    CURL *easy; /* owned */
    struct buf reply;
    uint64_t sent_at_ns; /* latency counts from here */
    char error[CURL_ERROR_SIZE];
};

/* Borrows b and header. The caller frees easy and reply, also after an error. */
MUST_USE enum err curl_transfer_open(const struct bench *b, struct curl_slist *header,
                                     struct transfer *t, struct why *why);

/* Checks the outcome, and records the latency of a success. */
MUST_USE enum err curl_transfer_done(struct bench *b, struct transfer *t, CURLcode code,
                                     struct why *why);

#endif
