/* SPDX-License-Identifier: MIT */
/*
 * net: one endpoint of the internal protocol: what its servers and channels share.
 *
 *     net        event loop, limits, identity, counters          (this header)
 *     server.h   listens, and hands calls to handlers
 *     client.h   channels: one address each, on which calls are made
 *
 * Below them: conn (a TCP connection that speaks frames), stream (the messages of one
 * call on a connection, with its windows), frame (the pure codec), resolve (names).
 *
 * Owner: the thread that runs the event_base.  Everything here and in server.h and
 * client.h is called on that thread (or before it starts and after it has ended), and
 * calls back on it.  Nothing locks; there is no global state, so many endpoints fit in a
 * process.
 *
 * The process ignores SIGPIPE: a peer that has gone is an error of a call, not of us.
 *
 * Order of closing: channels and servers, then every net_call that handlers still hold
 * is ended, then net_free(), then the event_base.
 */
#ifndef CORE_NET_NET_H
#define CORE_NET_NET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/blob.h"
#include "core/base/err.h"
#include "core/base/logger.h"
#include "core/net/rpc/frame.h"
#include "core/net/rpc/service.h"
#include "core/net/rpc/status.h"

struct evbuffer;
struct event_base;
struct net; /* opaque */
struct tls;

struct net_limits {           /* 0 = the default in brackets; for connections it is less
                                 where there are few descriptors */
    size_t max_message_bytes; /* longer ones are ERR_TOO_BIG at the sender, and end the
                                 call at the receiver [256 MiB] */
    size_t window_bytes;     /* of unread messages per stream that a peer may send us, and
                                then     the rest of the message it has begun; not on NET_RAFT
                                [512 KiB].  It may grow (stream.h) */
    size_t high_water_bytes; /* queued on a connection: nothing is "writable" any more [1
                                MiB] */
    size_t max_queued_bytes; /* queued on a connection: sends are refused with ERR_BUSY
                                [64 MiB] */
    unsigned max_connections; /* accepted from others than members, per server [512] */
    unsigned max_guests;      /* besides: of whom nothing is known yet (server.h).  When
                                 there are more, the oldest go [256] */
    unsigned max_guests_per_source; /* the same for those from one address [128] */
    size_t guest_bytes;             /* most that one of them may send at once [16 KiB] */
    uint64_t client_bytes; /* of memory, for what all clients send and has not been taken
                              yet; as much for read-only nodes, and for the calls of those
                              that vote [1 GiB] */
    unsigned max_streams; /* open calls per accepted connection; beyond, calls are refused
                             with ERR_BUSY, not run [4096] */
    uint32_t connect_ms;  /* name, TCP and hello together [30 s] */
    uint32_t hello_ms;    /* accepted connections: until the hello is here [5 s] */
    uint32_t guest_ms;    /* ... and until more is known, unless a call is open [10 s] */
    uint32_t idle_ping_ms;   /* heard nothing for so long: ping [10 s] */
    uint32_t pong_ms;        /* and then nothing for so long: the peer is dead [5 s] */
    uint32_t backoff_max_ms; /* between dials: 10 ms, doubling up to this [1 s] */
};

/* How far a peer is to be believed. */
enum net_standing {
    NET_STRANGER, /* nothing is proved */
    NET_READER, /* a read-only node of our cluster: no word of its own on what is written
                 */
    NET_MEMBER
};

struct net_agreed { /* what two nodes prove themselves with */
    enum net_proof by;
    uint8_t key[FRAME_PROOF_BYTES];
    uint64_t secret; /* which one the key is made of, as our answer says; 0 = of none */
    enum net_standing standing; /* of the peer, once it has proved that it has the key */
};

/* Who knows the keys of a cluster; core/node/startup/keyring.h is the one. */
struct net_keys {
    /* Fill in proof, key, secret, directory and barrier of a hello of ours.  dialled: the address,
     * or NULL. */
    void (*introduce)(void *arg, struct net_hello *mine, const char *dialled);
    /* What can be agreed with this peer?  dialled: its address if we have dialled, and
     * then peer->proof is what it has chosen; NULL: the choice is ours.  ERR_NOT_READY:
     * nothing, but probably soon; ERR_UNAUTHORIZED: nothing, and why says what to do.
     * ERR_INVALID: it must have nothing to do with us at all. */
    enum err (*agree)(void *arg, const struct net_hello *peer, const char *dialled,
                      struct net_agreed *out, struct why *why);
    /* It has proved it. An error closes the connection, after this side's proof. */
    enum err (*proved)(void *arg, const struct net_hello *peer,
                       const struct net_agreed *by, struct why *why);
    void *arg;
};

struct net_identity {    /* what our hello says */
    uint64_t cluster_id; /* 0 = none yet */
    const char *node_id, *address, *software;
};

struct net_options {
    struct event_base *base; /* borrowed */
    struct logger *logger;   /* borrowed; may be NULL */
    struct tls *tls;         /* borrowed; all connections are encrypted.  NULL: none is */
    struct net_limits limits;
    struct net_identity identity; /* texts are copied */
    struct net_settings settings; /* of a node; all zero for a client */
    /* Borrowed.  NULL: nothing is proved here, and everybody believed. */
    const struct net_keys *keys;
};

struct net_stats { /* since net_new(), unless "now" */
    uint64_t dialed, dial_failed, accepted,
        refused;                   /* connections; refused = at hello or limit */
    uint64_t refused_related;      /* hellos from the other side of a recovery */
    uint64_t connections, streams; /* now */
    uint64_t lost;                 /* open connections that broke */
    uint64_t bad_peers;            /* of refused and lost: what they sent was wrong */
    uint64_t dead_peers;           /* of lost: no answer to a ping */
    uint64_t frames_in, frames_out, bytes_in, bytes_out;
    uint64_t messages_in, messages_out;
    uint64_t calls_in,
        calls_refused; /* refused = not run: unknown, over a limit, undecodable */
    uint64_t calls_out, calls_failed; /* failed = ended with anything but OK */
    uint64_t queued_bytes;            /* now, of all connections */
};

/* On ERR_OK the caller owns *out and ends it with net_free(). */
MUST_USE enum err net_new(struct net **out, const struct net_options *o, struct why *why);

/* Every server, channel and call of it is gone (CHECKed).  NULL is allowed. */
void net_free(struct net *n);

/* What hellos say from now on; open connections stay.  ERR_NOMEM, ERR_INVALID (a text too
 * long): nothing changed. */
MUST_USE enum err net_set_identity(struct net *n, const struct net_identity *id,
                                   struct why *why);

void net_stats(const struct net *n, struct net_stats *out);

/* Append the bytes of b, from offset, to out by reference: b is kept until they are
 * written.  False when out of memory. */
bool net_add_blob(struct evbuffer *out, struct blob *b, size_t offset);

struct net_peer { /* who is at the other end; kept as long as any call refers to it */
    struct net_hello hello;
    uint16_t version; /* of the protocol, as agreed */
    enum net_standing standing;
    char remote[64]; /* "10.1.0.2:51234" */
    bool eof;        /* it closed the connection; not set by a reset or timeout */
    unsigned refs;   /* not the user's */
};

#endif
