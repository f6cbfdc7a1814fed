/* SPDX-License-Identifier: MIT */
#include "cli/client/addresses.h"

#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "core/base/hostport.h"

/* In the order of their text, which a name server that shuffles them cannot disturb. */
struct addresses_scan {
    struct addresses_pin first, lowest, next;
    size_t n, n_others, n_ipv6;
};

static void addresses_scan(struct addresses_scan *scan, const char *host,
                           const char *failed)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM}, *found;
    struct hostport parts;
    char name[NI_MAXHOST];

    if (!hostport_split(&parts, host) || !hostport_copy_host(&parts, name, sizeof name) ||
        getaddrinfo(name, NULL, &hints, &found))
        return;
    for (const struct addrinfo *i = found; i; i = i->ai_next) {
        struct addresses_pin at;

        if (getnameinfo(i->ai_addr, i->ai_addrlen, at.ip, sizeof at.ip, NULL, 0,
                        NI_NUMERICHOST))
            continue;
        int order = strcmp(at.ip, failed);

        if (scan->n++ == 0) scan->first = at;
        scan->n_ipv6 += i->ai_family == AF_INET6;
        scan->n_others += order != 0;
        if (!*scan->lowest.ip || strcmp(at.ip, scan->lowest.ip) < 0) scan->lowest = at;
        if (order > 0 && (!*scan->next.ip || strcmp(at.ip, scan->next.ip) < 0))
            scan->next = at;
    }
    freeaddrinfo(found);
}

size_t addresses_advance(struct addresses_pin *pin, const char *host, const char *peer)
{
    struct addresses_scan scan = {0};
    const char *failed = *pin->ip ? pin->ip : peer;

    if (!*failed) return 0; /* libcurl has tried them all */
    addresses_scan(&scan, host, failed);
    /* The peer is a proxy, which a pin would turn into a tunnel, or has left the name. */
    if (!*pin->ip && scan.n_others == scan.n) return scan.n > 0;
    *pin = scan.n < 2      ? (struct addresses_pin){0}
           : *scan.next.ip ? scan.next
                           : scan.lowest;
    return scan.n_others;
}

bool addresses_pin_current(struct addresses_pin *pin, const char *host, const char *peer)
{
    struct addresses_scan scan = {0};

    addresses_scan(&scan, host, peer);
    if (scan.n_ipv6 < 2 && scan.n - scan.n_ipv6 < 2)
        return false; /* one dual-stack node */
    if (*pin->ip) return true;
    if (!*peer) *pin = scan.first;
    if (scan.n_others < scan.n) snprintf(pin->ip, sizeof pin->ip, "%s", peer);
    return true;
}
