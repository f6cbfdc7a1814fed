/* SPDX-License-Identifier: MIT */
/*
 * mask: an address as it may be shown, in a log or an answer.  Pure; any thread.
 *
 * A login may have any sign, and an address may lack its scheme or be wrong.  So rather too
 * much is left out: all between the scheme and the last "@", and all behind the first "?".
 *
 *     ann:pw@host/hook?key=1    ***@host/hook?***
 *     ann:a://b@host            ***@host
 *     ann:pw@a:1,bob:pw@b:2     ***@a:1,***@b:2
 */
#ifndef CORE_BASE_MASK_H
#define CORE_BASE_MASK_H

#include "core/base/buf.h"

enum { MASK_MAX = 512 };

/* Append it, or a list of them with commas.  What begins as a path does stays as it is. */
void mask_append(struct buf *out, const char *address);

/* The same for a sentence, cut off if it is long.  Returns out. */
const char *mask_address(char out[MASK_MAX], const char *address);

#endif
