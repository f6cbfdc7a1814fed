/* SPDX-License-Identifier: MIT */
/*
 * shown: text from a database or a server, as a terminal may have it.
 *
 * Control characters could move the cursor, change the title or type for the user: on a
 * terminal each is shown as a picture (ESC as U+241B) that is as wide as it was counted.
 * Direction marks could make a value look like another: each is shown as U+FFFD.
 * Files and pipes get every byte as it is.
 */
#ifndef CLI_TEXT_SHOWN_H
#define CLI_TEXT_SHOWN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include "core/base/buf.h"

/* Write text to out; new lines and tabs stay. */
void shown_put(FILE *out, const char *text, size_t len);

/* Pure: what a terminal gets. */
void shown_append(struct buf *out, const char *text, size_t len);

bool shown_is_direction(uint32_t code_point);

/* How many bytes at the end, at most 2, may be the beginning of what is replaced. */
size_t shown_unfinished(const char *text, size_t len);

#endif
