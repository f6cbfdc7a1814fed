/* SPDX-License-Identifier: MIT */
/*
 * Read slots: limit the reads that one HTTP/2 connection has under way.
 *
 * A read occupies a reader thread and buffers until its client has taken the result. All streams
 * of a connection share one link, so more reads at once would only starve each other and other
 * clients. Those without a slot wait in FIFO order; the connection's stream limit bounds the queue.
 *
 * Thread: the exchange's.
 */
#ifndef GATEWAY_HTTP_READ_SLOTS_H
#define GATEWAY_HTTP_READ_SLOTS_H

#include <stdbool.h>

struct exchange;
struct http_exchange;

enum { READ_SLOTS = 100 };

typedef void read_slots_callback(struct http_exchange *x, void *arg);

/* Call start exactly once: when x has a slot, which may be at once, or when x has ended without
 * one. The caller holds x until then. x keeps its slot until its response is sent. */
void read_slots_acquire(struct http_exchange *x, bool may_write,
                        read_slots_callback *start, void *arg);
/* Likewise for a write, which needs no slot. It starts directly after the last waiting request of
 * its user that may write, or at once if there is none. */
void read_slots_order_write(struct http_exchange *x, read_slots_callback *start,
                            void *arg);

/* For http_exchange_detach(): pass the slot on, or leave the queue. */
void read_slots_release(struct exchange *e);

#endif
