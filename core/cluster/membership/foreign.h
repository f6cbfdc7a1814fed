/* SPDX-License-Identifier: MIT */
/*
 * Foreign: whether any discovered address belongs to another cluster.
 *
 * It connects to all addresses at once as a client of no cluster, and reads each peer's handshake.
 * An address that is silent, or whose node has no cluster yet, does not count.
 *
 * Thread: the one that starts the node. It blocks for up to a few seconds.
 */
#ifndef CORE_MEMBERSHIP_FOREIGN_H
#define CORE_MEMBERSHIP_FOREIGN_H

#include <stdint.h>

#include "core/base/err.h"

struct discover_found;
struct tls;

/* Sets *addr to such an address in found, or to NULL. tls may be NULL. Fails with ERR_NOMEM. */
MUST_USE enum err foreign_find(const char **addr, const struct discover_found *found,
                               uint64_t cluster_id, struct tls *tls);

#endif
