/* SPDX-License-Identifier: MIT */
/*
 * Links with a round trip, a rate and a queue: one for each direction between two hosts.
 *
 * The messages of a connection arrive in order. Connections that share a link take turns, as
 * TCP's congestion control makes them do. Queues are unbounded and lose nothing.
 */
#ifndef TESTS_SIM_LINKS_H
#define TESTS_SIM_LINKS_H

#include "tests/sim/sim.h"

enum {
    LINK_TURN_US = 10 * MS, /* the longest that one connection holds a link */
    LINK_DIAL_TRIPS = 2     /* round trips to connect: TCP's handshake, and the hello */
};

/* Applies to all links from now on. Before the first call, net.c delays each message at random. */
void links_shape(struct sim *w, uint32_t round_trip_ms, uint32_t kbit_per_s);
void links_free(struct sim *w);

/* Both are 0 while the links are not shaped. */
uint64_t links_round_trip_us(const struct sim *w);
uint64_t links_transfer_us(const struct sim *w, size_t bytes);

/* Posts the event when the message has arrived. The links must be shaped. */
void links_send(const struct host *from, const struct host *to, uint64_t connection,
                size_t bytes, struct event arrival);

#endif
