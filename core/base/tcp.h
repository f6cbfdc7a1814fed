/* SPDX-License-Identifier: MIT */
/*
 * TCP keepalive, and what the kernel knows about a connection's peer.
 *
 * Thread: any. Each function is harmless on a descriptor that is not a TCP socket.
 */
#ifndef CORE_BASE_TCP_H
#define CORE_BASE_TCP_H

#include <stdbool.h>
#include <stdint.h>

/* Before the first probe and between probes: shorter than the idle limits of firewalls. */
enum { TCP_KEEPALIVE_S = 15 };

/* Sets TCP_NODELAY and keepalive. Accepted sockets inherit both from their listener. */
void tcp_configure(int fd);

/* Bytes that were written to the socket and that the peer has not acknowledged. */
uint64_t tcp_unacknowledged(int fd);

/* The time since the last data or acknowledgement arrived; UINT32_MAX if it is unknown. */
uint32_t tcp_silence_ms(int fd);

/* The round trip time without queues and delayed acknowledgements; 0 if it is unknown. */
uint32_t tcp_round_trip_ms(int fd);

/* Whether the peer has ignored retransmissions or window probes, and has been silent for
 * limit_ms. Unlike TCP_USER_TIMEOUT, this spares a peer that only keeps its window closed. */
bool tcp_is_abandoned(int fd, uint64_t limit_ms);

/* Whether the peer has reset the connection. This works after end of file, too. */
bool tcp_is_reset(int fd);

#endif
