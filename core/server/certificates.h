/* SPDX-License-Identifier: MIT */
/* The expiry of the certificates and authorities of both ports [tls#expiry]. */
#ifndef CORE_SERVER_CERTIFICATES_H
#define CORE_SERVER_CERTIFICATES_H

struct doc;
struct node_state;
struct tls;

struct certificates {
    struct tls *http, *raft; /* borrowed; NULL for clear text */
};

/* Reload files that have changed, warn of those that expire soon, and publish the earliest
 * date. state is NULL before the node exists. It reads files, so not on the node loop. */
void certificates_check(const struct certificates *c, struct node_state *state);
/* Adds "certificates" to /status. Any thread. */
void certificates_status(const struct certificates *c, struct doc *root);

#endif
