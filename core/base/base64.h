/* SPDX-License-Identifier: MIT */
/* Base64 encoding and decoding (RFC 4648). Pure; any thread. */
#ifndef CORE_BASE_BASE64_H
#define CORE_BASE_BASE64_H

#include "core/base/buf.h"

enum {
    BASE64_URL = 1,        /* the alphabet ends in "-_" instead of "+/" */
    BASE64_NO_PADDING = 2, /* encoding: omit the trailing "=" */
    BASE64_MULTILINE = 4   /* decoding: skip CR and LF */
};

/* Append the encoding of data, without a terminating NUL. */
void base64_encode(struct buf *out, const void *data, size_t len, unsigned flags);

/* Decode text, padded or not. Returns the number of bytes written, or -1 if text is
 * malformed or decodes to more than cap bytes. A cap of len is always enough. */
ptrdiff_t base64_decode(void *out, size_t cap, const char *text, size_t len,
                        unsigned flags);

#endif
