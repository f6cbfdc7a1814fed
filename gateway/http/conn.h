/* SPDX-License-Identifier: MIT */
/*
 * conn: one connection of a client, below its protocol: socket, buffers, deadlines, end.
 *
 * Owner: its gateway thread.  Every entry from the event loop is wrapped in
 * http_conn_set_enter() and http_conn_set_leave(); in between, protocols and handlers only append
 * to output and mark connections, and the outermost leave settles each marked connection:
 * input that had to wait, one write for all that was queued, its deadline.  So answers to
 * a batch of requests leave in one system call, and a connection is freed only when no
 * caller on the stack can still hold it.
 *
 * Memory: bytes are read into a buffer of the thread.  A connection has an input buffer
 * only while it holds part of a request, an output buffer only while something is unsent,
 * so that an idle one costs well below a kilobyte.
 *
 * Time: a client that has to send a body, or to take what was sent, must not only go on,
 * but bring or take http_conn_pace() bytes, or all that is left, in each period of CONN_STALL.
 * Else a byte now and then would keep our memory for ever.  When that runs short, the
 * period is CONN_HASTE times shorter.  A connection may have many requests, so bodies,
 * and answers of HTTP/2, have deadlines of their own: http_conn_expect().
 *
 * A client that shuts down its sending side may still read (printf ... | nc), and one
 * that is gone looks just the same.  So after its end of file requests in flight go on
 * for CONN_GONE; what is not answered by then counts as gone.  A reset is gone at once.
 */
#ifndef GATEWAY_HTTP_CONN_H
#define GATEWAY_HTTP_CONN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>
#include <sys/uio.h>

#include <event2/event.h>
#include <event2/event_struct.h>

#include "core/base/buf.h"
#include "core/base/list.h"
#include "core/base/traffic.h"
#include "gateway/http/server.h"
#include "gateway/http/transport.h"

struct hconn;

/* The socket's calls as a table, so that tests can replace them.  Results and errno as of
 * recv(2), sendmsg(2); they never block. */
struct hconn_io {
    ssize_t (*recv)(struct hconn *c, void *out, size_t cap);
    ssize_t (*send)(struct hconn *c, const struct iovec *v, int n);
    void (*shutdown)(struct hconn *c); /* no more will be sent */
    void (*close)(struct hconn *c, bool reset);
};
extern const struct hconn_io hconn_plain_io; /* of a socket in clear text */

extern const struct traffic_ops http_traffic_ops; /* traffic.c */

/* Why a connection waits; each has one duration, so that each list is in order of
 * deadline. */
enum hconn_wait {
    CONN_HEADER, /* a request's headers have begun */
    CONN_IDLE,   /* between requests */
    CONN_STALL,  /* a body or response makes no progress */
    CONN_LINGER, /* our side is closed, and the client is to read our last words */
    CONN_GONE,   /* its sending side is closed, and it has not been answered */
    CONN_WAITS,
    CONN_NONE = CONN_WAITS /* a handler works: no deadline */
};

struct hconn_protocol {
    /* Take bytes; returns how many.  The rest is kept and offered again, together with
     * what comes, after more input or http_conn_resume(). */
    size_t (*input)(struct hconn *c, const uint8_t *data, size_t len);
    /* All output was sent: queue more.  False if there is none now. */
    bool (*output)(struct hconn *c);
    /* The client will send no more, and what it sent was offered.  True: answers are
     * still to come, so keep it open.  Asked again whenever it is settled. */
    bool (*on_eof)(struct hconn *c);
    /* What is it waiting for, now that all output was sent? */
    enum hconn_wait (*waits)(const struct hconn *c);
    /* Its attached exchanges, by their link, the oldest first. */
    const struct list *(*exchanges)(const struct hconn *c);
    /* Finish what was begun, take on nothing new, then close. */
    void (*drain)(struct hconn *c);
    /* The connection ends: exchanges are gone; free state. */
    void (*fini)(struct hconn *c);
};

struct hconn {
    struct http_transport transport; /* set by the protocol */
    struct hconn_set *set;
    const struct hconn_io *io;
    const struct hconn_protocol *protocol; /* NULL until the first bytes have told */
    void *state;                           /* the protocol's, owned by it */
    void *io_state;                        /* the io's */
    int fd;                                /* owned; -1 with an io of its own */
    uint64_t from;                         /* auth_from() of the client */
    uint64_t serial;                       /* see http_conn_open() */

    struct list all, marked, waiting; /* in the set's lists */
    struct list guest;                /* likewise, until http_conn_welcome() */
    enum hconn_wait wait;
    uint64_t deadline_ms;
    size_t n_reads, n_queued_writes; /* read_slots.c's, as is the next */
    struct list queued_reads;
    struct list password_checks; /* auth.c's, in order of arrival */

    struct buf in;  /* taken from the socket but not by the protocol */
    struct buf out; /* to be sent: bytes from out_pos */
    size_t out_pos;
    uint8_t *tail; /* owned; to be sent after out */
    size_t tail_len, tail_pos;
    struct share tail_share; /* covers tail */
    struct share memory;     /* covers in and the next: always a stranger's */
    size_t state_bytes;      /* the protocol's own */
    struct share unsent;     /* covers out while the client does not take it */
    struct source *source;   /* that it counts for; NULL = none */
    struct share login;      /* counts it for the user who was welcomed on it */
    size_t moved;            /* bytes sent since the last progress */
    uint64_t written;        /* bytes sent in all */
    uint64_t delivered;      /* of those, when a deadline last passed */
    uint64_t probe_ms;       /* when to check next that the client's host is there */
    struct traffic traffic;  /* its requests are numbered by received_ns */

    bool reading, writing; /* its events are on */
    bool opening;          /* the io: a handshake has to end first */
    bool recv_blocked;     /* the io: receiving waits until the socket is writable */
    bool recv_more;        /* the io: there is input that the socket does not announce */
    bool resume;           /* offer in to the protocol again */
    bool held; /* the protocol: not more bytes are missing, but a http_conn_resume() */
    bool progress;   /* enough bytes of a body or response have moved */
    bool fresh;      /* a request was completed: idle time starts again */
    bool eof;        /* the client sends no more */
    bool finishing;  /* close when all output was sent ... */
    bool linger;     /* ... and the client has read it */
    bool discarding; /* our side is shut down; input is dropped */
    bool broken;     /* http_conn_break() was called */
    bool closed;     /* to be freed at the end of this turn */
    struct event read_event, write_event;
};

/* --- a thread's connections --- */

enum { CONN_SCRATCH = 64 * 1024, CONN_SPARES = 16, CONN_DATE = 29, CONN_HASTE = 8 };

/* Who keeps so much memory must move so many bytes. */
static inline uint64_t http_conn_pace(uint64_t kept)
{
    return 64 * 1024 + kept / 64;
}

/* Access-Control-Allow-Methods, and what a preflight gets in addition. */
#define CONN_METHODS           "OPTIONS, GET, POST"
#define CONN_PREFLIGHT_METHODS ", DELETE"

struct hconn_set {
    struct gateway_thread *thread;
    struct list all, marked, dead;
    struct list guests; /* the oldest first; as many as thread->guests */
    size_t count;
    struct list waiting[CONN_WAITS];
    struct list expected; /* exchanges, in order of deadline */
    uint64_t wait_ms[CONN_WAITS];
    uint64_t now_ms; /* monotonic, as of the outermost enter */
    unsigned depth;  /* enters without their leave */
    int last_read_fd;
    unsigned read_streak; /* consecutive reads from it */
    bool draining;
    struct event *tick, *settle; /* owned */
    bool ticking;
    struct buf spare[CONN_SPARES]; /* output buffers to be used again */
    unsigned n_spare;
    struct exchange_pool exchanges;
    struct share small; /* covers the fixed part of connections and exchanges */
    struct buf common;  /* headers of every response, HTTP/1 form, Date last */
    size_t methods_end; /* in common, of CONN_METHODS */
    int64_t date_s;     /* the second that common's Date says */
    uint8_t scratch[CONN_SCRATCH];
};

MUST_USE enum err http_conn_set_new(struct hconn_set **out, struct gateway_thread *t,
                                    struct why *why);
void http_conn_set_free(struct hconn_set *s); /* closes all; NULL is allowed */
/* True if all recent input came from one connection. */
bool http_conn_set_has_one_client(const struct hconn_set *s);
/* Make that true until another connection has input. */
void http_conn_favor(struct hconn *c);
void http_conn_set_enter(struct hconn_set *s);
void http_conn_set_leave(struct hconn_set *s);
/* Idle ones close now, the others when they are through. */
void http_conn_set_drain(struct hconn_set *s);
void http_conn_set_close_all(struct hconn_set *s);

/* Somebody waits to be served, and there are too many connections: end those of the n
 * that have been guests for the longest time. */
void http_conn_set_shed(struct hconn_set *s, size_t n);

/* Have what there is now covered.  False: there is too much. */
bool http_conn_set_cover(struct hconn_set *s);

/* The headers that every response has, CRLF after each, with the Date of now; and where
 * the CONN_DATE bytes of its value are. */
const struct buf *http_conn_set_common(struct hconn_set *s);
const char *http_conn_set_date(struct hconn_set *s);

/* --- one connection --- */

/* Serve a connected, non-blocking socket on t, in t's thread.  Owns fd, also when it
 * fails, except with ERR_BUSY. serial is its position in the order of accept() calls.
 *
 * An address at its limit gets a connection only in exchange for an earlier guest on t.
 * If t has none, the result is ERR_BUSY if may_decline is set, so that the caller can try
 * another thread. Otherwise the new connection is reset. */
MUST_USE enum err http_conn_open(struct gateway_thread *t, int fd, uint64_t serial,
                                 bool may_decline);
/* As above without a socket: whoever has the bytes calls http_conn_readable() and
 * http_conn_writable().  NULL when out of memory. */
struct hconn *http_conn_open_io(struct gateway_thread *t, const struct hconn_io *io,
                                void *io_state);
void http_conn_readable(struct hconn *c);
void http_conn_writable(struct hconn *c);

/* Where to append output (check nothing: a failed append ends the connection when it is
 * settled).  Not while there is a tail. */
struct buf *http_conn_out(struct hconn *c);
/* Send a large malloc'd block without copying it; it moves. */
void http_conn_send_tail(struct hconn *c, uint8_t *data, size_t len);
size_t http_conn_unsent(const struct hconn *c);
/* True if the client's host has acknowledged every byte written to the socket. */
bool http_conn_is_delivered(const struct hconn *c);

/* An exchange begins in c that is not its only one, or has ended.  It counts as what c
 * keeps, and not as one of the few that there are in any case. */
void http_conn_begin_one_more(struct hconn *c);
void http_conn_end_one_more(struct hconn *c);

/* What c and one request cost at least. */
uint64_t http_conn_least_bytes(bool tls);

/* Its client may do something here: it is not ended to make room for others. */
void http_conn_welcome(struct hconn *c);

/* From now on e's client has the time of CONN_STALL for the next bytes of its body, or of
 * the answer; and again whenever it has moved enough of them.  Until e is detached:
 * whether it still owes us something, overdue() knows. */
void http_conn_expect(struct exchange *e);
void http_conn_moved(struct exchange *e, uint64_t bytes);

void http_conn_mark(struct hconn *c);   /* settle it at the end of this turn */
void http_conn_resume(struct hconn *c); /* and offer it the rest of its input */
/* Close after what was queued has been sent.  linger: the client may still be sending,
 * and would lose our answer to a reset. */
void http_conn_finish(struct hconn *c, bool linger);
/* Cut it, when no caller is inside its protocol any more: a response that was begun
 * cannot be completed. */
void http_conn_break(struct hconn *c);
/* Now.  Not from inside the protocol. */
void http_conn_close(struct hconn *c, bool reset);

#endif
