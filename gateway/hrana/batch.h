/* SPDX-License-Identifier: MIT */
/* Evaluates the conditions of a batch and finds whole transactions in it. Pure. */
#ifndef GATEWAY_HRANA_BATCH_H
#define GATEWAY_HRANA_BATCH_H

#include "gateway/hrana/decode.h"

/* c may be NULL, which holds. */
bool hrana_condition_holds(const struct hrana_condition *c,
                           const struct hrana_step *steps, bool autocommit);

/* Whether the stream is closed right after this request. */
static inline bool hrana_closes_after(const struct hrana_pipeline *p, size_t request)
{
    return p->closes && request + 2 == p->n_requests;
}

/* The number of steps from the BEGIN at index begin through its COMMIT, if they stop at
 * the first error and are then rolled back; otherwise 0. Such steps can run as one atomic
 * request. closes: the stream is closed right after r. */
size_t hrana_whole_transaction(const struct hrana_request *r, size_t begin, bool closes);

#endif
