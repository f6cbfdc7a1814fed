/* SPDX-License-Identifier: MIT */
/*
 * discover: where the other nodes are, as DNS, Consul or etcd have it (-disco-mode,
 * [discovery]).
 *
 * It gives addresses and nothing else.  Whoever answers at one still has to let this node in,
 * and to be the cluster that it belongs to [A5] [A7] [T1].
 *
 * Threads: the one that starts the node; it waits.  discover_status() may be called by any.
 */
#ifndef CORE_DISCOVER_DISCOVER_H
#define CORE_DISCOVER_DISCOVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

enum {
    DISCOVER_ADDR_MAX = 261,
    DISCOVER_FOUND_MAX = 256 /* two addresses for each member that a cluster can have */
};

struct discover; /* opaque */
struct doc;
struct logger;

struct discover_options {            /* texts are copied */
    const char *mode, *key, *config; /* the three flags */
    uint16_t port;                   /* of DNS addresses, unless config has one */
    struct logger *logger;           /* borrowed; may be NULL */
};

/* Is it a value of -disco-mode?  One that keeps the leader's address under a key? */
bool discover_is_mode(const char *mode);
bool discover_is_store(const char *mode);

/* Reads the configuration, and asks nobody yet.  ERR_INVALID.  On ERR_OK the caller owns
 * *out. */
MUST_USE enum err discover_open(struct discover **out, const struct discover_options *o,
                                struct why *why);
void discover_close(struct discover *d); /* NULL is allowed */

struct discover_found {
    size_t n;        /* of a store 1, or 0 if the key is not set */
    size_t nameless; /* nodes that SRV records name, but that have no address */
    uint64_t
        founder; /* the key is that of discover_claim(), for this data directory; or 0 */
    char at[DISCOVER_FOUND_MAX][DISCOVER_ADDR_MAX + 1]; /* "host:port", sorted */
};

struct discover_wait {           /* what ends a wait early, with ERR_CANCELLED */
    int cancel_fd;               /* is readable; -1 = never */
    bool (*needless)(void *arg); /* is true; may be NULL; only asked while DNS is slow */
    void *arg;
};

/* Ask once, which takes seconds at worst.  *out is d's, until the next call. */
MUST_USE enum err discover_find(struct discover *d, const struct discover_wait *w,
                                const struct discover_found **out, struct why *why);

/* --- with a store ----------------------------------------------------------------- */

struct discover_self {
    const char *id, *api_url, *raft_addr;
    uint64_t directory; /* the number of the data directory */
};

/* Put this node under the key unless somebody is there.  Whether it was the first says the
 * next discover_find(): so a lost answer, or an end of the process, loses nothing. */
MUST_USE enum err discover_claim(struct discover *d, const struct discover_self *self,
                                 int cancel_fd, struct why *why);

/* From now on a thread keeps this node under the key whenever leads(arg), which it calls,
 * until discover_stop(). */
MUST_USE enum err discover_report(struct discover *d, const struct discover_self *self,
                                  void *arg, struct why *why, bool (*leads)(void *arg));
void discover_stop(struct discover *d); /* NULL is allowed, and so is twice */

/* Adds "disco" to /status; nothing for NULL. */
void discover_status(struct discover *d, struct doc *root);

#endif
