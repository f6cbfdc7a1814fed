/* SPDX-License-Identifier: MIT */
/*
 * server: accepts connections and hands their calls to handlers.
 *
 * A call belongs to its handler from on_call() until the handler ends it with
 * net_call_end() or net_call_reply(), which it owes in every case, also after on_gone().
 * Until then the call, its metadata, peer and arena stay valid, whatever happens to the
 * connection or the server; so a handler may give them to another thread to read, as long
 * as all functions here are called on the owner's thread.
 *
 *     on_call -> (on_message)* -> on_end          what the caller sends
 *     net_call_send* -> net_call_end              what the handler answers, at any time
 *
 * A method whose input does not stream gets its message with on_call().
 *
 * Who has connected is a guest at first.  [T3]  Guests may send little, have few calls
 * open and not stay for long, and if there are too many of them the oldest goes: so they
 * neither fill memory nor keep others out.  A member is none any more when it has proved
 * that it is one; anybody else at once, or, after net_server_need_login(), when a handler
 * has made sure who calls (net_call_welcome()).
 */
#ifndef CORE_NET_SERVER_H
#define CORE_NET_SERVER_H

#include "core/base/arena.h"
#include "core/net/rpc/net.h"

struct budget;
struct net_server; /* opaque */
struct net_call;   /* opaque */
struct traffic;

/* What a handler wants to know later; any may be NULL. */
struct net_call_events {
    /* The next message of the stream; NULL for a raw method.  It lives until this
     * returns, or, if the call was paused in it, until net_call_resume(). */
    void (*on_message)(struct net_call *c, const ProtobufCMessage *message);
    /* A part of the next message came, and more of it will.  net_call_bytes() has what
     * is there of it. */
    void (*on_part)(struct net_call *c);
    /* The caller has sent its last message. */
    void (*on_end)(struct net_call *c);
    /* After net_call_send() gave ERR_BUSY or net_call_writable() false: go on. */
    void (*on_writable)(struct net_call *c);
    /* The caller cancelled or its connection broke: the answer goes nowhere. */
    void (*on_gone)(struct net_call *c);
};

struct net_method {
    /* message is the input, or NULL if it streams or the method is raw.  NULL handler:
     * the method is refused as ERR_UNSUPPORTED. */
    void (*on_call)(struct net_call *c, const ProtobufCMessage *message);
    /* Don't decode: the handler takes net_call_bytes(). */
    bool raw;
    /* Don't decode yet: the handler calls net_call_decode() when it knows who calls. */
    bool late;
};

struct net_server_options {
    /* An accepted connection has said hello (cluster ids that differ were refused
     * before). Anything but ERR_OK refuses it; the text in why is told to the peer.  May
     * be NULL. */
    enum err (*on_hello)(void *arg, const struct net_hello *peer, struct why *why);
    /* One of another cluster has, and is refused.  Nothing is proved.  May be NULL. */
    void (*on_foreign)(void *arg, const struct net_hello *peer);
    void *arg;
};

/* On ERR_OK the caller owns *out and ends it with net_server_free(). */
MUST_USE enum err net_server_new(struct net_server **out, struct net *n,
                                 const struct net_server_options *o, struct why *why);

/* Closes listeners and connections; calls still with handlers get on_gone() before this
 * returns.  NULL is allowed. */
void net_server_free(struct net_server *s);

/* Serve s with the handlers in methods, one for each method of the descriptor; both are
 * borrowed.  net_call_service_arg() gives arg.  ERR_EXISTS, ERR_NOMEM. */
MUST_USE enum err net_server_add(struct net_server *s, const struct net_service *service,
                                 const struct net_method *methods, void *arg);

/* Listen on "host:port": "" or "[::]" is every address, a name its first address, IPv4
 * preferred; port 0 any free one.  May be called several times.  Resolves a name on this
 * thread, so before the loop runs.  ERR_INVALID, ERR_IO. */
MUST_USE enum err net_server_listen(struct net_server *s, const char *address,
                                    struct why *why);

/* Listen on a socket that is bound already.  On ERR_OK it is the server's; else it stays
 * the caller's.  ERR_IO. */
MUST_USE enum err net_server_listen_fd(struct net_server *s, int fd, struct why *why);

/* From now on whoever connects is a guest until a handler knows better. */
void net_server_need_login(struct net_server *s);

/* Call when the members or this node's keys have changed. Closes each connection without
 * NET_MEMBER standing for which net_keys now gives another result, so that the peer
 * authenticates again. */
void net_server_recheck_peers(struct net_server *s);

/* Port of the first listener; 0 if there is none. */
uint16_t net_server_port(const struct net_server *s);

/* --- one call --------------------------------------------------------------------- */

/* Which events the handler wants, and what net_call_user() gives.  events is borrowed. */
void net_call_listen(struct net_call *c, const struct net_call_events *events,
                     void *user);
void *net_call_user(const struct net_call *c);
void *net_call_service_arg(const struct net_call *c);
/* Is it this one's call of that method? */
bool net_call_is(const struct net_call *c, const struct net_service *service,
                 unsigned method);

const struct net_meta *net_call_meta(const struct net_call *c);
/* It is not the user that the call names: nobody is to go by that [T1]. */
void net_call_unname(struct net_call *c);
/* Record the caller's table permissions in the call's meta. They must outlive the call. */
void net_call_limit(struct net_call *c, const char *grants);
const struct net_peer *net_call_peer(const struct net_call *c);
/* Of its connection, in which *request is its number. NULL: the caller has left. */
struct traffic *net_call_traffic(struct net_call *c, uint64_t *request);
/* Of whose memory it is what the call wants kept; NULL: a voter's, who has counted it
 * where it came from. */
struct budget *net_call_budget(const struct net_call *c);
/* Dies with the call.  The message of a method without input stream is in it. */
struct arena *net_call_arena(struct net_call *c);

/* In on_call() and on_message(): the encoded message.  Borrowed until that returns,
 * unless net_call_keep() was called. */
const uint8_t *net_call_bytes(const struct net_call *c, size_t *len);

/* The caller has shown that it may do something here.  A user has at most three times as
 * many connections as he leaves to others: on further ones he stays a guest. */
void net_call_welcome(struct net_call *c);

/* The message of a method that decodes late; NULL if there is none to be decoded.  False:
 * it is malformed, and the call was refused. */
MUST_USE bool net_call_decode(struct net_call *c, const ProtobufCMessage **out);

/* Keep them until the call ends, for a handler that decides later.  ERR_NOMEM. */
MUST_USE enum err net_call_keep(struct net_call *c);

/* May more be sent without piling up?  If not, on_writable() will tell. */
bool net_call_writable(struct net_call *c);

/* Send one message of the answer.  ERR_BUSY: not taken, the window is full, wait for
 * on_writable(); ERR_TOO_BIG, ERR_NOMEM: not taken; ERR_CANCELLED: nobody is there.  A
 * method whose output does not stream sends one, which is taken even if the window is
 * full. */
MUST_USE enum err net_call_send(struct net_call *c, const ProtobufCMessage *message);
/* The same with a packed message, which is drained from packed if it is taken. */
MUST_USE enum err net_call_send_bytes(struct net_call *c, struct evbuffer *packed);

/* Take no more messages for now; the window makes the caller stop. */
void net_call_pause(struct net_call *c);
void net_call_resume(struct net_call *c);

bool net_call_gone(const struct net_call *c);
/* Did its caller say so?  Else the connection broke, and the call may be repeated. */
bool net_call_cancelled(const struct net_call *c);

/* End the call and free it.  ERR_OK with text NULL is success. */
void net_call_end(struct net_call *c, enum err code, const char *text);
/* As above, saying that the call had no effect and may be repeated. */
void net_call_refuse(struct net_call *c, enum err code, const char *text);
/* One message and success.  If it cannot be sent the call ends with that error. */
void net_call_reply(struct net_call *c, const ProtobufCMessage *message);

#endif
