/* SPDX-License-Identifier: MIT */
/* The request of launcher_link.h. The loader sends it too, and links no other code. */
#ifndef CLIENTS_RUN_COMMON_LINK_MESSAGE_H
#define CLIENTS_RUN_COMMON_LINK_MESSAGE_H

#include <inttypes.h>
#include <limits.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/un.h>

#include "clients/run/common/known_cluster.h"

enum { LINK_VERSION = 1, LINK_WAIT_MS = 1000 };

struct link_request {
    uint64_t version, secret[2];
    uint64_t first_user; /* a hash; the process may have been given other credentials */
    uint64_t was_refused;
    struct lineage newest;
};

struct link_message {
    struct link_request request;
    char database[PATH_MAX]; /* optional: a local one that the process is about to open */
};

static inline socklen_t link_address(struct sockaddr_un *out, uint64_t name)
{
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    int len = snprintf(out->sun_path + 1, sizeof out->sun_path - 1,
                       "rqlite-run-link-%016" PRIx64, name);

    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

/* Reads the value of LAUNCHER_LINK_VARIABLE. */
static inline void link_parse(const char *value, uint64_t *name, uint64_t secret[2])
{
    uint64_t *const parts[] = {name, &secret[0], &secret[1]};

    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
        char *end;

        *parts[i] = strtoull(value, &end, 16);
        value = end + (*end == '-');
    }
}

#endif
