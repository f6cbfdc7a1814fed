/* SPDX-License-Identifier: MIT */
/*
 * Liveness: tells a slow connection from a dead one. Only core/net/rpc calls it.
 *
 * A connection is alive while bytes arrive on it, or while the peer's TCP acknowledges what is
 * ahead of a ping. Otherwise it is closed once the ping has had its time.
 *
 * Between nodes that takes too long. So a receiver reports that bytes are arriving, which also
 * works through a buffering proxy, and the dialer pings after one second without a response. If
 * that brings no progress, the connection is stalled: it stays open, and its owner may try
 * another.
 *
 * Thread: the endpoint's.
 */
#ifndef CORE_NET_RPC_LIVENESS_H
#define CORE_NET_RPC_LIVENESS_H

#include <stdbool.h>
#include <stdint.h>

struct conn;

/* The default limits. A silent connection counts as up for their sum. */
enum { LIVENESS_IDLE_PING_MS = 10000, LIVENESS_PONG_MS = 5000 };

struct liveness {
    uint64_t heard_ms;      /* when the last bytes arrived */
    uint64_t unanswered_ms; /* when a message was first sent since then; 0 = none was */
    uint64_t timer_ms;      /* when the connection's timer fires */
    uint64_t report_ms;     /* when a progress report was last considered, */
    uint64_t report_queued; /* and conn.queued then */

    struct {
        bool pending;
        uint32_t limit_ms;    /* without progress */
        uint64_t dead_ms;     /* the connection is closed then */
        uint64_t progress_ms; /* of the ping, or of the latest progress */
        int64_t position;     /* of the ping in the output */
        int64_t delivered;    /* of the output, at progress_ms */
    } ping;
};

/* The connection has opened. */
void liveness_start(struct conn *c);
/* Bytes have arrived: call these before and after they are handled. */
void liveness_on_input(struct conn *c);
void liveness_report(struct conn *c);
/* The dialer has sent a call or a message. */
void liveness_on_sent(struct conn *c);
/* The open connection's timer has fired. False: the connection is dead. */
bool liveness_check(struct conn *c);

/* The peer may be gone: the connection dies after limit_ms without progress. */
void liveness_doubt(struct conn *c, uint32_t limit_ms);
/* Whether a new connection might fare better than this one, which may still be dialling. */
bool liveness_is_stalled(const struct conn *c);

#endif
