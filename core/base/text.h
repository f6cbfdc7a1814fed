/* SPDX-License-Identifier: MIT */
/*
 * text: the forms of durations, times, sizes and numbers that users of the reference know
 * (its language's conventions).  Pure; any thread.
 * [http-api#values], [http-api#parameters]
 */
#ifndef CORE_BASE_TEXT_H
#define CORE_BASE_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    TEXT_DURATION_MAX = 40,
    TEXT_TIME_MAX = 40,
    TEXT_SIZE_MAX = 24,
    TEXT_REAL_MAX = 32,
    TEXT_BRIEF_MAX = 240
};

/* "1h2m3.5s", "250ms", "-1.5h", "0" -> nanoseconds.  False if not a duration or out of
 * range. */
bool text_parse_duration(const char *s, size_t len, int64_t *ns);
/* Nanoseconds -> "19.219µs", "50ms", "1m39.04734679s", "1h0m0s", "0s".  Returns the
 * length. */
size_t text_duration(char out[TEXT_DURATION_MAX], int64_t ns);
/* Wall nanoseconds -> "2026-11-21T05:09:20.123Z" (UTC, zeros cut); 0 ->
 * "0001-01-01T00:00:00Z". */
size_t text_time(char out[TEXT_TIME_MAX], uint64_t wall_ns);
/* 999 B, 4.1 kB, 70 kB, 1.2 MB (powers of 1000). */
size_t text_size(char out[TEXT_SIZE_MAX], uint64_t bytes);
/* Shortest decimal that reads back to the same finite double, in the form of
 * [http-api#values]. Returns the length; 0 for infinities and NaN. */
size_t text_real(char out[TEXT_REAL_MAX], double v);

/* What others wrote, for a sentence: one line of UTF-8, "?" for what is none, "..." in the
 * middle if it is long. */
void text_brief(char out[TEXT_BRIEF_MAX], const char *text);

/* UTF-8 without control characters?  Then it stands as it is in lines and in JSON. */
bool text_is_plain(const char *text);

/* Whether at most so many inserted, deleted, replaced or swapped characters make the two equal,
 * ignoring case. The cost is exponential in `edits`. */
bool text_is_near(const char *name, const char *word, int edits);

/* Does it begin with the byte-order mark of UTF-16, as what PowerShell's ">" has written? */
bool text_is_utf16(const void *text, size_t n);
/* Such a text in UTF-8, without its mark; out has room for 3 bytes for each 2.  False: it has
 * half a character, or was cut off. */
bool text_from_utf16(char *out, size_t *len, const void *text, size_t n);

/* 0 to 15, of either case; -1: it is none. */
static inline int text_hex_digit(char c)
{
    if (c >= '0' && c <= '9') return c - '0';
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'f' ? (c | 0x20) - 'a' + 10 : -1;
}

/* Bytes as 2 * n lowercase hex digits and a zero byte. */
void text_hex(char *out, const void *bytes, size_t n);
/* The other way.  False: text is not 2 * n such digits. */
bool text_unhex(void *out, size_t n, const char *text);

#endif
