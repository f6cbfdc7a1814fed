/* SPDX-License-Identifier: MIT */
/*
 * json: documents of the server, read so that every number can be shown as it was
 * written, and strings written the way the server writes them.  Pure.
 */
#ifndef CLI_TEXT_JSON_H
#define CLI_TEXT_JSON_H

#include <jansson.h>

#include "core/base/buf.h"
#include "core/base/err.h"

/* Parse text; the caller ends *out with json_decref().  ERR_CORRUPT if it is not JSON. */
MUST_USE enum err json_read(json_t **out, const char *text, size_t len, struct why *why);

/* "9e999" or "-9e999" if that is the value, else NULL. */
const char *json_infinity(const json_t *value);

/* The bytes of a blob, or NULL for any other value. json_read() makes a blob of each array in
 * a row of "values". */
const uint8_t *json_blob(const json_t *value, size_t *len);

/* Append s as a JSON string, in the form of [http-api#values], except that bytes that are
 * not valid UTF-8 are left for the server to judge. */
void json_append_string(struct buf *out, const char *s, size_t len);

/* Append a number as the server writes it. */
void json_append_number(struct buf *out, const json_t *number);

/* Have the rows blobs?  encode: make base64 of them. */
bool json_find_blobs(json_t *rows, bool encode);

/* Give the key "foreign" to those results of an answer, read from this text, that have text
 * which is not UTF-8.  A server writes each such byte as an escape, and a true U+FFFD as it is. */
void json_mark_foreign(json_t *results, const char *text, size_t len);

#endif
