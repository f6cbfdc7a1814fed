/* SPDX-License-Identifier: MIT */
/*
 * progress: how far a file has come, in words.  Pure.
 */
#ifndef CLI_TEXT_PROGRESS_H
#define CLI_TEXT_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

enum { PROGRESS_MAX = 128 };

struct progress {
    uint64_t done_bytes, total_bytes; /* the total is 0 where nobody knows it */
    uint64_t elapsed_ms;
    bool guessed; /* the total, which may be passed */
    bool sends;   /* and then waits for the node */
};

/* "25 MB of 100 MB (25%), 5.0 MB/s, 0:15 left" */
void progress_words(char out[PROGRESS_MAX], const struct progress *p);

#endif
