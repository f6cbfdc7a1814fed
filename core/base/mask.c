/* SPDX-License-Identifier: MIT */
#include "core/base/mask.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

/* Only these: any other may be a user and the beginning of his password. */
static size_t mask_scheme(const char *s)
{
    return strncasecmp(s, "http://", 7) == 0    ? 7
           : strncasecmp(s, "https://", 8) == 0 ? 8
                                                : 0;
}

/* Bytes of the first of a list.  A comma may be part of a secret, unless it follows a login, a host and a port. */
static size_t mask_first(const char *s)
{
    size_t len = strcspn(s, ",?"), digits = 0;
    const char *at = memrchr(s, '@', len);

    if (!at || s[len] != ',') return strlen(s);
    while (s[len - 1 - digits] >= '0' && s[len - 1 - digits] <= '9') digits++;
    return digits > 0 && s[len - 1 - digits] == ':' ? len : strlen(s);
}

static void mask_append_one(struct buf *out, const char *s, size_t len)
{
    const char *end = s + len, *at = memrchr(s, '@', len), *query = memchr(s, '?', len);

    if (at) {
        buf_append(out, s, mask_scheme(s));
        buf_append_str(out, "***");
        if (query && query < at) return; /* nobody knows which is part of the other */
        s = at;
    }
    buf_append(out, s, (size_t)((query ? query + 1 : end) - s));
    if (query) buf_append_str(out, "***");
}

void mask_append(struct buf *out, const char *address)
{
    if (address[strspn(address, ".")] == '/' && strncmp(address, "//", 2) != 0) {
        buf_append_str(out, address);
        return;
    }
    for (size_t len;; address += len + 1) {
        len = mask_first(address);
        mask_append_one(out, address, len);
        if (address[len] == '\0') return;
        buf_append_u8(out, ',');
    }
}

const char *mask_address(char out[MASK_MAX], const char *address)
{
    struct buf shown;

    buf_init(&shown, 0);
    mask_append(&shown, address);
    buf_append_u8(&shown, '\0');
    snprintf(out, MASK_MAX, "%s", buf_error(&shown) ? "***" : (const char *)shown.data);
    buf_fini(&shown);
    return out;
}
