/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/address.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "core/base/hostport.h"
#include "core/base/percent.h"

static const char HTTP_PORT[] = ":4001";

static bool address_is_host_port(const char *s)
{
    struct hostport hp;

    return hostport_split(&hp, s);
}

/* %41 is A.  False if it does not fit or is malformed. */
static bool address_decode(char *out, size_t cap, const char *s, size_t len)
{
    size_t n = 0;

    for (size_t i = 0; i < len;) {
        int c = percent_next(s, len, &i);

        if (c <= 0 || n + 1 >= cap) return false;
        out[n++] = (char)c;
    }
    out[n] = '\0';
    return true;
}

static bool address_take_user(struct address *out, const char *s, size_t len)
{
    const char *colon = memchr(s, ':', len);
    size_t user_len = colon ? (size_t)(colon - s) : len;

    if (!address_decode(out->user, sizeof out->user, s, user_len)) return false;
    return !colon || address_decode(out->password, sizeof out->password, colon + 1,
                                    len - user_len - 1);
}

/* What remains of a URL behind its scheme. */
static bool address_take_http(struct address *out, const char *s, size_t len)
{
    const char *at = memrchr(s, '@', len);

    if (at) {
        if (!address_take_user(out, s, (size_t)(at - s))) return false;
        len -= (size_t)(at + 1 - s);
        s = at + 1;
    }
    while (len > 0 && s[len - 1] == '/') len--;
    if (len == 0 || len + sizeof HTTP_PORT > sizeof out->at || memchr(s, '/', len))
        return false;
    memcpy(out->at, s, len);
    out->at[len] = '\0';
    if (address_is_host_port(out->at)) return true;
    memcpy(out->at + len, HTTP_PORT, sizeof HTTP_PORT);
    return address_is_host_port(out->at);
}

bool address_parse(struct address *out, const char *item, size_t len)
{
    memset(out, 0, sizeof *out);
    if (len >= 8 && strncasecmp(item, "https://", 8) == 0) {
        out->http = out->https = true;
        return address_take_http(out, item + 8, len - 8);
    }
    if (len >= 7 && strncasecmp(item, "http://", 7) == 0) {
        out->http = true;
        return address_take_http(out, item + 7, len - 7);
    }
    if (len == 0 || len >= sizeof out->at || memchr(item, '@', len)) return false;
    memcpy(out->at, item, len);
    out->at[len] = '\0';
    return address_is_host_port(out->at);
}

void address_text(const struct address *a, char out[ADDRESS_URL_MAX])
{
    const char *scheme = a->https ? "https://" : a->http ? "http://" : "";

    snprintf(out, ADDRESS_URL_MAX, "%s%s", scheme, a->at);
}
