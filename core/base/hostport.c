/* SPDX-License-Identifier: MIT */
#include "core/base/hostport.h"

#include <string.h>

bool hostport_split(struct hostport *out, const char *address)
{
    const char *colon = strrchr(address, ':');
    bool bracketed = *address == '[';

    *out = (struct hostport){.host = address + bracketed, .port = ""};
    if (!colon) {
        out->error = "missing port";
    } else if (bracketed && colon[-1] != ']') {
        out->error = "missing ']' or port";
    } else if (!bracketed && strchr(address, ':') != colon) {
        out->error = "too many colons";
    } else {
        out->host_len = (size_t)(colon - bracketed - out->host);
        out->port = colon + 1;
        if (strcspn(out->host, "[]") < out->host_len) out->error = "unexpected bracket";
        if (strpbrk(out->port, "[]")) out->error = "bad port";
    }
    return !out->error;
}

bool hostport_copy_host(const struct hostport *hp, char *out, size_t cap)
{
    if (hp->host_len >= cap) return false;
    memcpy(out, hp->host, hp->host_len);
    out[hp->host_len] = '\0';
    return true;
}

bool hostport_is_wildcard(const char *host)
{
    return !*host || strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}
