/* SPDX-License-Identifier: MIT */
#include "cli/text/progress.h"

#include <inttypes.h>
#include <stdio.h>

#include "core/base/text.h"

void progress_words(char out[PROGRESS_MAX], const struct progress *p)
{
    char done[TEXT_SIZE_MAX], total[TEXT_SIZE_MAX], rate[TEXT_SIZE_MAX];
    uint64_t per_s = p->done_bytes * 1000 / (p->elapsed_ms > 0 ? p->elapsed_ms : 1);
    uint64_t s = p->elapsed_ms / 1000;

    text_size(done, p->done_bytes);
    text_size(total, p->total_bytes);
    text_size(rate, per_s);
    if (per_s == 0 || (p->sends && p->done_bytes >= p->total_bytes)) {
        snprintf(out, PROGRESS_MAX,
                 "%s %s, waiting for the node, %" PRIu64 ":%02u so far", done,
                 p->sends ? "sent" : "received", s / 60, (unsigned)(s % 60));
    } else if (p->done_bytes >= p->total_bytes) {
        snprintf(out, PROGRESS_MAX, "%s, %s/s", done, rate);
    } else {
        s = (p->total_bytes - p->done_bytes + per_s - 1) / per_s;
        snprintf(out, PROGRESS_MAX, "%s of %s%s (%u%%), %s/s, %" PRIu64 ":%02u left",
                 done, p->guessed ? "about " : "", total,
                 (unsigned)(p->done_bytes * 100 / p->total_bytes), rate, s / 60,
                 (unsigned)(s % 60));
    }
}
