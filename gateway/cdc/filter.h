/* SPDX-License-Identifier: MIT */
/*
 * filter: which names a regular expression in the syntax of RE2 matches
 * (https://github.com/google/re2/wiki/Syntax).  The one home of PCRE2, which reads that syntax alike but
 * for a few things; those, and what RE2 does not have, are refused.
 *
 * Threads: a filter belongs to one.
 */
#ifndef GATEWAY_CDC_FILTER_H
#define GATEWAY_CDC_FILTER_H

#include <stdbool.h>

#include "core/base/err.h"

struct filter; /* opaque */

/* On ERR_OK the caller owns *out.  ERR_INVALID, ERR_NOMEM. */
MUST_USE enum err filter_new(struct filter **out, const char *pattern, struct why *why);
void filter_free(struct filter *f); /* NULL is allowed */

/* Somewhere in it.  NULL matches all.  ERR_NOMEM. */
MUST_USE enum err filter_matches(bool *out, struct filter *f, const char *name,
                                 struct why *why);

#endif
