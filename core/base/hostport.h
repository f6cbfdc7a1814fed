/* SPDX-License-Identifier: MIT */
/* Parser for "host:port", with the syntax of Go's net.SplitHostPort. Pure; any thread. */
#ifndef CORE_BASE_HOSTPORT_H
#define CORE_BASE_HOSTPORT_H

#include <stdbool.h>
#include <stddef.h>

struct hostport {     /* points into the parsed address; either part may be empty */
    const char *host; /* without the brackets of an IPv6 address; not NUL-terminated */
    size_t host_len;
    const char *port;  /* NUL-terminated; not validated */
    const char *error; /* why hostport_split() returned false */
};

bool hostport_split(struct hostport *out, const char *address);

/* Copy the host as a C string. Returns false if it does not fit. */
bool hostport_copy_host(const struct hostport *hp, char *out, size_t cap);

/* Does a listener on this host accept both IPv4 and IPv6 on all interfaces? */
bool hostport_is_wildcard(const char *host);

#endif
