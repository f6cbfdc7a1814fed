/* SPDX-License-Identifier: MIT */
#include "core/net/rpc/conn.h"

#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>

#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/tcp.h"
#include "core/net/rpc/secure.h"
#include "core/net/tls/seal.h"

enum {
    READ_BYTES = 256 << 10, /* taken from a socket before others get their turn */
    WRITE_BYTES = 1 << 20,  /* given to one */
    LINGER_MS = 1000,
    CONTROL_SLACK = 1 << 20, /* of unread control frames beyond max_queued_bytes */
    GUEST_QUEUED = 64 << 10  /* of anything that a guest does not read */
};

/* --- the end ---------------------------------------------------------------------- */

void net_peer_unref(struct net_peer *p)
{
    if (p && --p->refs == 0) free(p);
}

static void conn_free_later(struct later *l)
{
    struct conn *c = LIST_ITEM(l, struct conn, later);

    CHECK(list_empty(&c->streams));
    if (c->bev) bufferevent_free(c->bev); /* and the socket */
    secure_free(c->secure);
    if (c->out) evbuffer_free(c->out);
    map_fini(&c->by_id);
    net_peer_unref(c->peer);
    free(c);
}

static void conn_close_now(struct conn *c)
{
    if (c->state == CONN_CLOSED) return;
    c->state = CONN_CLOSED;
    c->net->stats.connections--;
    traffic_close(&c->traffic);
    event_del(&c->flush);
    event_del(&c->timer);
    budget_share_end(&c->memory);
    c->memory.budget = NULL;
    if (c->bev) {
        bufferevent_setcb(c->bev, NULL, NULL, NULL, NULL);
        bufferevent_disable(c->bev, EV_READ | EV_WRITE);
    }
    if (c->secure) secure_stop(c->secure);
    list_remove(&c->all);
    net_later(c->net, &c->later, conn_free_later);
}

void conn_free(struct conn *c)
{
    conn_close_now(c);
}

/* Write what is queued, say that this was all, and wait for the peer to hang up: a socket
 * that is closed with unread bytes in it sends a reset, which would overtake the goaway.
 */
static void conn_linger(struct conn *c)
{
    c->state = CONN_LINGER;
    if (c->bev) bufferevent_setwatermark(c->bev, EV_WRITE, 0, 0);
    net_arm(&c->timer, LINGER_MS);
}

static void conn_end_write_side(struct conn *c)
{
    if (conn_queued(c) > 0) return;
    if (c->bev)
        shutdown(bufferevent_getfd(c->bev), SHUT_WR);
    else
        secure_shutdown(c->secure);
}

static void conn_put_preface(struct conn *c);

static void conn_send_goaway(struct conn *c, enum err code, const char *text)
{
    struct frame f = {.kind = FRAME_GOAWAY, .flags = FRAME_FATAL};
    uint8_t body[NET_STATUS_ROOM];

    if (!c->told_hello) conn_put_preface(c);
    (void)conn_send(c, &f, body, net_status_put(body, code, text));
}

void conn_close(struct conn *c, enum err code, const char *text)
{
    if (c->state >= CONN_LINGER) return;
    if (text == NULL || c->stays_silent || c->state == CONN_CONNECTING) {
        conn_close_now(c);
        return;
    }
    conn_send_goaway(c, code, text);
    conn_linger(c);
}

/* The connection broke by itself. */
static void conn_lost(struct conn *c, const struct why *why)
{
    bool linger_ends = c->state == CONN_LINGER;

    if (c->state == CONN_CLOSED) return;
    if (c->state == CONN_OPEN) c->net->stats.lost++;
    conn_close_now(c);
    if (!linger_ends) c->ops->on_closed(c, why);
}

int conn_fd(const struct conn *c)
{
    return c->bev ? bufferevent_getfd(c->bev) : secure_fd(c->secure);
}

void conn_reset(struct conn *c, const struct why *why)
{
    const struct linger at_once = {.l_onoff = 1};

    (void)setsockopt(conn_fd(c), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    conn_lost(c, why);
}

/* "before from 10.0.0.1:2345, node 3 behind: text". */
static void conn_warn(const struct conn *c, const char *before, const char *behind,
                      const char *text)
{
    const struct net_peer *p = c->peer;

    net_warn(c->net, c->accepted ? p->remote : NULL, "%s %s %s%s%s%s: %s", before,
             c->accepted ? "from" : "to", p->remote, p->hello.node_id[0] ? ", node " : "",
             p->hello.node_id, behind, text);
}

static void conn_refused(struct conn *c)
{
    if (c->state == CONN_OPEN)
        c->net->stats.lost++;
    else if (c->accepted)
        c->net->stats.refused++;
}

void conn_fail(struct conn *c, enum err code, const char *text)
{
    struct why why;

    if (c->state >= CONN_LINGER) return;
    conn_refused(c);
    /* Who is asked to come again soon does, and nobody has to know. */
    if ((c->accepted || c->state == CONN_OPEN) && code != ERR_NOT_READY)
        conn_warn(c, "closing connection", "", text);
    why_set(&why, code, "%s", text);
    conn_close(c, code, text);
    c->ops->on_closed(c, &why);
}

/* As conn_fail(), and it was the peer's fault. */
static void conn_bad_peer(struct conn *c, const struct why *why)
{
    if (c->state >= CONN_LINGER) return;
    c->net->stats.bad_peers++;
    conn_fail(c, why->code, why->text);
}

/* rqlite begins with a byte 1 or 2. Its v7 would read our preface as a length, and crash. */
static void conn_foreign_peer(struct conn *c, const char *expected, const uint8_t *first,
                              size_t len)
{
    struct why why;

    c->stays_silent = len > 0 && (first[0] == 1 || first[0] == 2);
    why_set(&why, ERR_UNSUPPORTED, "not %s, but %s", expected, frame_guess(first, len));
    conn_bad_peer(c, &why);
}

/* --- out -------------------------------------------------------------------------- */

/* Not yet given to the kernel. */
static size_t conn_unwritten(const struct conn *c)
{
    size_t len = evbuffer_get_length(c->out);

    return c->bev ? len + evbuffer_get_length(bufferevent_get_output(c->bev)) : len;
}

size_t conn_queued(const struct conn *c)
{
    return c->state == CONN_CLOSED ? 0 : conn_unwritten(c);
}

uint64_t conn_flushed(const struct conn *c)
{
    /* What lingers is still being written, so none of it can be said to be not sent. */
    return c->state == CONN_LINGER ? c->queued : c->queued - conn_unwritten(c);
}

bool conn_writable(struct conn *c)
{
    if (c->state != CONN_OPEN) return false;
    if (conn_queued(c) < c->net->limits.high_water_bytes) return true;
    c->blocked = true;
    return false;
}

bool conn_room(const struct conn *c, size_t len)
{
    size_t queued = conn_queued(c);

    return queued == 0 || queued + len <= c->net->limits.max_queued_bytes;
}

void conn_break(struct conn *c, enum err code, const char *text)
{
    if (c->broken || c->state == CONN_CLOSED) return;
    c->broken = text;
    c->broken_code = code;
    event_active(&c->flush, EV_TIMEOUT, 1);
}

static enum err conn_out_of_memory(struct conn *c)
{
    conn_break(c, ERR_NOMEM, "out of memory");
    return ERR_NOMEM;
}

static void conn_ask_flush(struct conn *c)
{
    if (c->flush_asked || c->state == CONN_CONNECTING) return;
    c->flush_asked = true;
    event_active(&c->flush, EV_TIMEOUT, 1);
}

static void conn_drained(struct conn *c)
{
    if (c->state == CONN_LINGER) {
        conn_end_write_side(c);
    } else if (c->blocked && conn_queued(c) <= c->net->limits.high_water_bytes / 4) {
        c->blocked = false;
        if (c->state == CONN_OPEN) c->ops->on_writable(c);
    }
}

static void conn_flush_plain(struct conn *c)
{
    struct evbuffer *left = bufferevent_get_output(c->bev);
    size_t budget = WRITE_BYTES;

    while (evbuffer_get_length(left) == 0 && budget > 0 &&
           evbuffer_get_length(c->out) > 0) {
        int n =
            evbuffer_write_atmost(c->out, bufferevent_getfd(c->bev), (ev_ssize_t)budget);

        if (n < 0 && (errno == EAGAIN || errno == EINTR)) break;
        if (n <= 0) {
            struct why why;

            why_errno(&why, "write");
            conn_lost(c, &why);
            return;
        }
        c->net->stats.bytes_out += (uint64_t)n;
        budget -= (size_t)n;
    }
    if (evbuffer_get_length(c->out) > 0) {
        size_t len = evbuffer_get_length(c->out);

        if (bufferevent_write_buffer(c->bev, c->out) == 0)
            c->net->stats.bytes_out += len;
        else
            (void)conn_out_of_memory(c);
    }
}

static void conn_on_flush(evutil_socket_t nofd, short what, void *arg)
{
    struct conn *c = arg;

    (void)nofd;
    (void)what;
    c->flush_asked = false;
    if (c->broken) {
        struct why why;

        why_set(&why, c->broken_code, "%s", c->broken);
        conn_lost(c, &why);
        return;
    }
    if (c->bev)
        conn_flush_plain(c);
    else
        c->net->stats.bytes_out += secure_flush(c->secure);
    conn_drained(c);
}

static void conn_on_written(struct bufferevent *bev, void *arg)
{
    (void)bev;
    conn_drained(arg);
}

static void conn_put_preface(struct conn *c)
{
    c->told_hello = true;
    if (evbuffer_add(c->out, frame_preface, sizeof frame_preface) != 0)
        (void)conn_out_of_memory(c);
    else
        c->queued += sizeof frame_preface;
}

/* Bytes were added to out: count and have them written. */
static void conn_sent(struct conn *c, size_t len)
{
    if (conn_queued(c) <= len) c->short_queued = 0;
    if (len <= NET_BRIEF_BYTES) c->short_queued += len;
    c->queued += len;
    c->net->stats.frames_out++;
    conn_ask_flush(c);
}

/* Control frames have no bound but this: a peer that makes us answer and never reads. */
static bool conn_control_room(struct conn *c, const struct frame *f)
{
    if (c->place == CONN_GUEST) return conn_queued(c) <= GUEST_QUEUED;
    if (f->kind == FRAME_CALL || f->kind == FRAME_MESSAGE) return true;
    return conn_queued(c) <= c->net->limits.max_queued_bytes + CONTROL_SLACK;
}

enum err conn_send(struct conn *c, struct frame *f, const void *body, size_t len)
{
    uint8_t header[FRAME_HEADER_BYTES];

    if (c->state >= CONN_LINGER || c->broken) return ERR_CLOSED;
    if (!conn_control_room(c, f)) {
        conn_break(c, ERR_BUSY, "the peer does not read");
        return ERR_CLOSED;
    }
    f->length = (uint32_t)len;
    f->flags |= FRAME_CHECKED;
    frame_put(header, f);
    f->crc = crc32c(frame_crc_start(header), body, len);
    put_le32(header + 12, f->crc);
    if (evbuffer_add(c->out, header, sizeof header) != 0 ||
        (len > 0 && evbuffer_add(c->out, body, len) != 0))
        return conn_out_of_memory(c);
    conn_sent(c, sizeof header + len);
    return ERR_OK;
}

enum err conn_send_packed(struct conn *c, struct frame *f, const void *head,
                          size_t head_len, const ProtobufCMessage *message, size_t len)
{
    struct evbuffer_iovec v;
    uint8_t *p;

    if (c->state >= CONN_LINGER || c->broken) return ERR_CLOSED;
    f->length = (uint32_t)(head_len + len);
    f->flags |= FRAME_CHECKED;
    if (evbuffer_reserve_space(c->out, (ev_ssize_t)(FRAME_HEADER_BYTES + f->length), &v,
                               1) != 1)
        return conn_out_of_memory(c);
    p = v.iov_base;
    frame_put(p, f);
    if (head_len > 0) memcpy(p + FRAME_HEADER_BYTES, head, head_len);
    CHECK(protobuf_c_message_pack(message, p + FRAME_HEADER_BYTES + head_len) == len);
    put_le32(p + 12, crc32c(frame_crc_start(p), p + FRAME_HEADER_BYTES, f->length));
    v.iov_len = FRAME_HEADER_BYTES + f->length;
    if (evbuffer_commit_space(c->out, &v, 1) != 0) return conn_out_of_memory(c);
    conn_sent(c, v.iov_len);
    return ERR_OK;
}

/* CRC of the first len bytes of chain, which stay where they are. */
static uint32_t conn_chain_crc(uint32_t crc, struct evbuffer *chain, size_t len)
{
    struct evbuffer_iovec v[32];
    struct evbuffer_ptr at, *from = NULL;

    while (len > 0) {
        int n = evbuffer_peek(chain, (ev_ssize_t)len, from, v, 32);
        size_t done = 0;

        if (n > 32) n = 32;
        CHECK(n > 0);
        for (int i = 0; i < n && len > 0; i++) {
            size_t part = v[i].iov_len < len ? v[i].iov_len : len;

            crc = crc32c(crc, v[i].iov_base, part);
            len -= part;
            done += part;
        }
        if (len == 0) break;
        evbuffer_ptr_set(chain, &at, done, from ? EVBUFFER_PTR_ADD : EVBUFFER_PTR_SET);
        from = &at;
    }
    return crc;
}

enum err conn_send_chain(struct conn *c, struct frame *f, const void *head,
                         size_t head_len, struct evbuffer *chain, size_t len)
{
    uint8_t header[FRAME_HEADER_BYTES];
    uint32_t crc;
    int rc;

    if (c->state >= CONN_LINGER || c->broken) return ERR_CLOSED;
    f->length = (uint32_t)(head_len + len);
    f->flags |= FRAME_CHECKED;
    frame_put(header, f);
    crc = frame_crc_start(header);
    if (head_len > 0) crc = crc32c(crc, head, head_len);
    put_le32(header + 12, conn_chain_crc(crc, chain, len));
    if (evbuffer_add(c->out, header, sizeof header) != 0 ||
        (head_len > 0 && evbuffer_add(c->out, head, head_len) != 0))
        return conn_out_of_memory(c);
    if (len == evbuffer_get_length(chain))
        rc = evbuffer_add_buffer(c->out, chain);
    else
        rc = evbuffer_remove_buffer(chain, c->out, len) == (int)len ? 0 : -1;
    if (rc != 0) return conn_out_of_memory(c);
    conn_sent(c, sizeof header + f->length);
    return ERR_OK;
}

static void conn_send_hello(struct conn *c)
{
    struct frame f = {.kind = FRAME_HELLO};
    struct net_hello h = c->net->hello;
    uint8_t body[FRAME_HELLO_ROOM];
    size_t len;

    h.class = c->class;
    if (c->net->keys) {
        seal_random(h.challenge, sizeof h.challenge);
        c->net->keys->introduce(c->net->keys->arg, &h, c->address);
        if (c->accepted) h.proof = c->agreed.by;
        if (c->accepted && c->agreed.secret) h.secret = c->agreed.secret;
    }
    len = frame_put_hello(body, &h);
    prove_note(c->accepted ? c->talk.answer : c->talk.dialled, body, len);
    conn_put_preface(c);
    (void)conn_send(c, &f, body, len);
}

static void conn_send_proof(struct conn *c)
{
    struct frame f = {.kind = FRAME_PROOF};
    uint8_t body[FRAME_PROOF_BYTES];

    prove_make(body, c->agreed.key, &c->talk, !c->accepted);
    (void)conn_send(c, &f, body, sizeof body);
}

/* --- in --------------------------------------------------------------------------- */

/* What voters say of consensus, and their snapshots, must come through in any case. */
static struct budget *conn_budget_of(const struct conn *c)
{
    switch (c->place) {
    case CONN_GUEST:
    case CONN_CLIENT: break;
    case CONN_READER: return &c->net->readers;
    case CONN_MEMBER: return c->class == NET_CALL ? &c->net->members : NULL;
    }
    return &c->net->clients;
}

void conn_move(struct conn *c, enum conn_place place)
{
    struct budget *budget;

    c->place = place;
    budget = conn_budget_of(c);
    if (budget == c->memory.budget) return;
    budget_share_end(&c->memory);
    c->memory.budget = budget;
}

size_t conn_message_max(const struct conn *c)
{
    const struct net_limits *l = &c->net->limits;

    return c->place == CONN_GUEST ? l->guest_bytes : l->max_message_bytes;
}

/* Short answers that pile up since nobody reads them.  Long ones are counted by who makes
 * them, and wait for their turn. */
static size_t conn_unread(const struct conn *c)
{
    size_t queued = conn_queued(c);

    if (queued > c->short_queued) queued = c->short_queued;
    return c->place != CONN_MEMBER && queued > GUEST_QUEUED ? queued : 0;
}

bool conn_afford(struct conn *c, size_t more)
{
    return budget_share_cover(&c->memory, c->kept + conn_unread(c) + more);
}

static void conn_opened(struct conn *c)
{
    c->state = CONN_OPEN;
    c->was_open = true;
    liveness_start(c);
    if (!c->accepted && c->peer->standing == NET_READER) conn_move(c, CONN_READER);
    c->ops->on_open(c);
}

static enum err conn_refuse_cluster(const struct net_hello *h,
                                    const struct net_hello *mine, struct why *why)
{
    bool kin = frame_are_kin(h->cluster_id, mine->cluster_id);

    return why_set(
        why, ERR_INVALID,
        "node %s at %s belongs to cluster %016" PRIx64
        ", node %s at %s to cluster %016" PRIx64 "%s",
        h->node_id, h->address, h->cluster_id, mine->node_id, mine->address,
        mine->cluster_id,
        kin ? ": they were one until some of its nodes were recovered with "
              "raft/peers.json. Either may have writes that the other lacks: delete no "
              "data directory, and see docs/guides/runbooks/corruption.md#split-cluster"
            : "");
}

static enum err conn_check_hello(struct conn *c, struct why *why)
{
    const struct net_hello *mine = &c->net->hello, *h = &c->peer->hello;
    uint16_t low =
        h->version_min > mine->version_min ? h->version_min : mine->version_min;
    uint16_t high =
        h->version_max < mine->version_max ? h->version_max : mine->version_max;

    if (high < low)
        return why_set(why, ERR_UNSUPPORTED,
                       "protocol versions %u to %u of %s and %u to %u of %s have nothing "
                       "in common",
                       h->version_min, h->version_max, h->software, mine->version_min,
                       mine->version_max, mine->software);
    c->peer->version = high;
    if (h->cluster_id != 0 && mine->cluster_id != 0 &&
        h->cluster_id != mine->cluster_id) {
        if (c->accepted && c->ops->on_foreign) c->ops->on_foreign(c);
        if (frame_are_kin(h->cluster_id, mine->cluster_id)) {
            c->net->stats.refused_related++;
            if (c->accepted) { /* so that the dialer knows of the split too */
                c->class = h->class;
                conn_send_hello(c);
            } else {
                c->state = CONN_PROOF; /* the refusal follows */
            }
        }
        return conn_refuse_cluster(h, mine, why);
    }
    if (!c->accepted && h->class != c->class)
        return why_set(why, ERR_CORRUPT, "requested a %s connection, got %s",
                       net_class_name(c->class), net_class_name(h->class));
    c->class = h->class;
    return ERR_OK;
}

/* Settle with what both prove that they are members, if they do.  An error: it must be
 * proved, and cannot. */
static enum err conn_agree(struct conn *c, struct why *why)
{
    const struct net_keys *k = c->net->keys;
    bool needed = c->accepted ? c->class == NET_RAFT : c->for_member;
    enum err e;

    c->peer->standing = k ? NET_STRANGER : NET_MEMBER;
    if (k == NULL) return ERR_OK;
    e = k->agree(k->arg, &c->peer->hello, c->address, &c->agreed, why);
    if (e) c->agreed.by = NET_PROOF_NONE;
    if (e == ERR_INVALID) return e;
    if (!needed) return ERR_OK;
    /* No call was refused: it is the wrong one altogether, as of another cluster. */
    return e == ERR_UNAUTHORIZED ? ERR_INVALID : e;
}

static void conn_on_hello(struct conn *c, const uint8_t *body, size_t len)
{
    struct why why = {0};
    enum err e = frame_get_hello(&c->peer->hello, body, len, &why);

    if (e) {
        conn_bad_peer(c, &why);
        return;
    }
    prove_note(c->accepted ? c->talk.dialled : c->talk.answer, body, len);
    e = conn_check_hello(c, &why);
    if (c->state != CONN_HELLO) return;
    if (!e && c->accepted) {
        enum err refused = conn_agree(c, &why);

        e = refused ? refused : c->ops->on_hello(c, &why);
        if (e == refused)
            conn_send_hello(c); /* in any case: so each knows the other's key */
    } else if (!e) {
        e = c->ops->on_hello(c, &why);
        if (!e) e = conn_agree(c, &why);
    }
    if (e == ERR_NOT_READY && !c->accepted && c->class == NET_RAFT) {
        c->state = CONN_PROOF; /* it refuses, and knows why */
        return;
    }
    if (e) {
        conn_fail(c, e, why.text);
        return;
    }
    if (c->agreed.by == NET_PROOF_NONE) {
        conn_opened(c);
        return;
    }
    if (c->secure && !secure_binding(c->secure, c->talk.binding)) {
        (void)conn_out_of_memory(c);
        return;
    }
    c->state = CONN_PROOF;
    if (c->accepted) conn_send_proof(c);
}

static void conn_on_proof(struct conn *c, const uint8_t *body)
{
    const struct net_keys *k = c->net->keys;
    struct why why;

    if (c->agreed.by == NET_PROOF_NONE ||
        !prove_check(body, c->agreed.key, &c->talk, c->accepted)) {
        why_set(&why, ERR_INVALID, "it does not know this cluster's secret");
        conn_bad_peer(c, &why);
        return;
    }
    c->peer->standing = c->agreed.standing;
    if (!c->accepted) conn_send_proof(c);
    const enum err e = k->proved(k->arg, &c->peer->hello, &c->agreed, &why);

    explicit_bzero(c->agreed.key, sizeof c->agreed.key);
    if (e)
        conn_fail(c, e, why.text);
    else
        conn_opened(c);
}

static void conn_on_goaway(struct conn *c, const struct frame *f, const uint8_t *body)
{
    struct why said, why;

    if (net_status_get(&said, body, f->length, &why)) {
        conn_bad_peer(c, &why);
        return;
    }
    if (said.code == ERR_OK) said.code = ERR_CLOSED;
    if ((c->accepted || c->state == CONN_OPEN) && said.code != ERR_NOT_READY)
        conn_warn(c, "connection", " was closed from there", said.text);
    err_wrap(&said, said.code, "refused by %s", c->peer->remote);
    conn_lost(c, &said);
}

/* Who dialled need not prove anything, and is a stranger then. */
static bool conn_may_decline(const struct conn *c)
{
    return c->accepted && c->class != NET_RAFT;
}

/* One whole frame, its body at the front of in. */
static enum err conn_on_frame(struct conn *c, const struct frame *f, struct evbuffer *in,
                              struct why *why)
{
    const uint8_t *body;

    c->net->stats.frames_in++;
    switch (f->kind) {
    case FRAME_HELLO:
        if (c->state != CONN_HELLO) return why_set(why, ERR_CORRUPT, "a second hello");
        break;
    case FRAME_GOAWAY: break;
    case FRAME_PROOF:
        if (c->state == CONN_PROOF) break;
        if (c->accepted || c->peer->hello.proof == NET_PROOF_NONE)
            return why_set(why, ERR_CORRUPT, "a proof that was not agreed on");
        return ERR_OK; /* one that we cannot check, and do without */
    default:
        if (c->state == CONN_HELLO || (c->state == CONN_PROOF && !conn_may_decline(c)))
            return why_set(why, ERR_CORRUPT, "%s frame before the %s",
                           frame_kind_name(f->kind),
                           c->state == CONN_HELLO ? "hello" : "proof");
        if (c->state == CONN_PROOF) conn_opened(c);
        if (c->state != CONN_OPEN) return ERR_OK;
    }
    switch (f->kind) {
    case FRAME_HELLO:
    case FRAME_GOAWAY:
    case FRAME_PROOF:
    case FRAME_PING:
        body = f->length ? evbuffer_pullup(in, f->length) : (const uint8_t *)"";
        if (body == NULL) return why_set(why, ERR_NOMEM, "out of memory");
        if (f->kind == FRAME_HELLO) {
            conn_on_hello(c, body, f->length);
        } else if (f->kind == FRAME_GOAWAY) {
            conn_on_goaway(c, f, body);
        } else if (f->kind == FRAME_PROOF) {
            conn_on_proof(c, body);
        } else {
            struct frame pong = {.kind = FRAME_PONG};

            (void)conn_send(c, &pong, body, f->length);
        }
        return ERR_OK;
    case FRAME_PONG: return ERR_OK; /* that it came is what counts */
    default: return c->ops->on_frame(c, f, in, why);
    }
}

enum err conn_too_large(const struct conn *c, struct why *why)
{
    return why_set(
        why, ERR_UNAUTHORIZED,
        "unauthorized: a message of more than %zu bytes is taken after a login "
        "only (any smaller call with user and password)",
        conn_message_max(c));
}

static void conn_refuse_frame(struct conn *c, const struct frame *f)
{
    struct why why;

    (void)conn_too_large(c, &why);
    c->pass_over = f->length;
    c->ops->on_too_large(c, f, &why);
}

static void conn_pass_over(struct conn *c, struct evbuffer *in)
{
    size_t len = evbuffer_get_length(in);

    if (len > c->pass_over) len = c->pass_over;
    evbuffer_drain(in, len);
    c->pass_over -= len;
}

/* False if more bytes are needed, or no more are wanted. */
static bool conn_take_frame(struct conn *c, struct evbuffer *in)
{
    size_t len = evbuffer_get_length(in), after;
    struct frame f;
    struct why why = {0};
    uint8_t header[FRAME_HEADER_BYTES];
    enum err e;

    if (len < sizeof header) return false;
    evbuffer_copyout(in, header, sizeof header);
    e = frame_get(&f, header, &why);
    if (!e && c->state == CONN_OPEN && c->place == CONN_GUEST &&
        f.length > conn_message_max(c) + FRAME_META_ROOM) {
        evbuffer_drain(in, sizeof header);
        conn_refuse_frame(c, &f);
        return c->state < CONN_LINGER;
    }
    /* A stranger gets no memory: in a hello there is nothing so large. */
    if (!e && c->state < CONN_OPEN && f.length > 4096)
        e = why_set(&why, ERR_TOO_BIG, "%s frame of %u bytes before the hello",
                    frame_kind_name(f.kind), f.length);
    if (e) {
        conn_bad_peer(c, &why);
        return false;
    }
    if (len - sizeof header < f.length) {
        /* Of a voter it costs the call alone (stream_receive()), not all others on the
         * connection. */
        if (!conn_afford(c, f.length) && c->place != CONN_MEMBER)
            conn_fail(c, ERR_BUSY, "clients take too much memory");
        if (c->state == CONN_OPEN && c->class == NET_RAFT && c->ops->on_partial)
            c->ops->on_partial(c, &f);
        return false;
    }
    c->net->stats.bytes_in += sizeof header + f.length;
    evbuffer_drain(in, sizeof header);
    after = len - sizeof header - f.length;
    if ((f.flags & FRAME_CHECKED) &&
        conn_chain_crc(frame_crc_start(header), in, f.length) != f.crc)
        e = why_set(&why, ERR_CORRUPT, "%s frame with a wrong checksum",
                    frame_kind_name(f.kind));
    if (!e) e = conn_on_frame(c, &f, in, &why);
    if (e) conn_bad_peer(c, &why);
    if (c->state >= CONN_LINGER) return false;
    CHECK(evbuffer_get_length(in) >= after);
    evbuffer_drain(in, evbuffer_get_length(in) - after);
    budget_share_shrink(&c->memory, c->kept + conn_unread(c));
    if (conn_unread(c) && !conn_afford(c, 0))
        conn_break(c, ERR_BUSY, "the peer does not read");
    return true;
}

static bool conn_take_preface(struct conn *c, struct evbuffer *in)
{
    uint8_t first[FRAME_PREFACE_BYTES];
    ev_ssize_t n = evbuffer_copyout(in, first, sizeof first);

    if (n < 0) n = 0;
    if (memcmp(first, frame_preface, (size_t)n) != 0) {
        if (n < 4 && first[0] >= 'A' && first[0] <= 'Z')
            return false; /* a few more bytes tell what it is */
        conn_foreign_peer(c, "our protocol", first, (size_t)n);
        return false;
    }
    if (n < (ev_ssize_t)sizeof first) return false;
    evbuffer_drain(in, sizeof first);
    c->heard_preface = true;
    return true;
}

static void conn_on_input(void *arg, struct evbuffer *in)
{
    struct conn *c = arg;
    size_t before = evbuffer_get_length(in);

    if (c->state >= CONN_LINGER) {
        evbuffer_drain(in, before);
        return;
    }
    liveness_on_input(c);
    if (!c->heard_preface && !conn_take_preface(c, in)) return;
    do conn_pass_over(c, in);
    while (c->pass_over == 0 && c->state < CONN_LINGER && conn_take_frame(c, in));
    c->in_frame = evbuffer_get_length(in) > 0;
    traffic_note_input(&c->traffic);
    liveness_report(c);
}

/* libevent 2.1 reads 4 KiB per loop iteration, whatever its limit is set to.  Errors and the
 * end of the stream are left to its next read. */
static void conn_read_more(struct bufferevent *bev)
{
    enum { LIBEVENT_READ_BYTES = 4096 };
    struct evbuffer *in = bufferevent_get_input(bev);
    int fd = bufferevent_getfd(bev), ready = 0;
    struct evbuffer_iovec v;

    if (evbuffer_get_length(in) < LIBEVENT_READ_BYTES) return;
    if (ioctl(fd, FIONREAD, &ready) != 0 || ready <= 0) return;
    if (ready > READ_BYTES) ready = READ_BYTES;
    evbuffer_unfreeze(in, 0);
    if (evbuffer_reserve_space(in, ready, &v, 1) == 1) {
        ssize_t n = recv(fd, v.iov_base, (size_t)ready, 0);

        v.iov_len = n > 0 ? (size_t)n : 0;
        evbuffer_commit_space(in, &v, 1);
    }
    evbuffer_freeze(in, 0);
}

static void conn_on_readable(struct bufferevent *bev, void *arg)
{
    const struct conn *c = arg;

    /* Only voters may fill a buffer before it is accounted [T3]. */
    if (c->state == CONN_OPEN && c->place == CONN_MEMBER) conn_read_more(bev);
    conn_on_input(arg, bufferevent_get_input(bev));
}

static void conn_ended(struct conn *c, bool within_frame)
{
    struct why why;

    c->peer->eof = true;
    if (c->state < CONN_OPEN)
        why_set(&why, ERR_UNREACHABLE, "closed before its %s",
                c->state == CONN_PROOF ? "proof" : "hello");
    else if (within_frame)
        why_set(&why, ERR_UNREACHABLE, "connection closed within a frame");
    else
        why_set(&why, ERR_UNREACHABLE, "connection closed");
    conn_lost(c, &why);
}

static enum err conn_encrypt(struct conn *c, int fd, const char *host, struct why *why);

/* The time limit is for a silent peer. One that responds gets the round trips that TLS and the
 * hello need on its link. */
static void conn_allow_for_distance(struct conn *c)
{
    enum { ROUND_TRIPS = 4 };

    c->handshake_ms = ROUND_TRIPS * tcp_round_trip_ms(conn_fd(c));
    if (net_now_ms() + c->handshake_ms > c->live.timer_ms)
        (void)net_arm(&c->timer, c->handshake_ms);
}

static void connected(struct conn *c)
{
    struct why why;

    c->state = CONN_HELLO;
    conn_allow_for_distance(c);
    liveness_on_input(c);
    if (c->net->tls == NULL) {
        bufferevent_enable(c->bev, EV_READ);
    } else {
        struct bufferevent *bev = c->bev;
        int fd = bufferevent_getfd(bev);

        c->bev = NULL;
        bufferevent_setcb(bev, NULL, NULL, NULL, NULL);
        bufferevent_setfd(bev, -1);
        bufferevent_free(bev);
        if (conn_encrypt(c, fd, c->host, &why)) {
            conn_lost(c, &why);
            return;
        }
    }
    conn_send_hello(c);
}

static void conn_on_event(struct bufferevent *bev, short what, void *arg)
{
    struct conn *c = arg;
    struct why why;

    if (what & BEV_EVENT_CONNECTED) {
        connected(c);
        return;
    }
    if (what & BEV_EVENT_EOF) {
        conn_ended(c, evbuffer_get_length(bufferevent_get_input(bev)) > 0);
        return;
    }
    errno = EVUTIL_SOCKET_ERROR();
    c->port_closed = c->state == CONN_CONNECTING && errno == ECONNREFUSED;
    why_errno(&why, "%s", c->state == CONN_CONNECTING ? "connect" : "connection");
    why.code = ERR_UNREACHABLE;
    conn_lost(c, &why);
}

/* --- time ------------------------------------------------------------------------- */

/* Nobody has logged in on it, and nobody is about to. */
static bool conn_overstays(const struct conn *c)
{
    return c->place == CONN_GUEST && c->n_streams == 0 &&
           net_now_ms() - c->accepted_ms >= c->net->limits.guest_ms;
}

static void conn_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct conn *c = arg;
    struct why why;

    (void)fd;
    (void)what;
    switch (c->state) {
    case CONN_CONNECTING:
        why_set(&why, ERR_UNREACHABLE, "connect: timed out");
        conn_lost(c, &why);
        break;
    case CONN_HELLO:
    case CONN_PROOF:
        if (!c->accepted) {
            why_set(&why, ERR_UNREACHABLE, "no %s within the connect timeout",
                    c->state == CONN_PROOF ? "proof" : "hello");
            conn_lost(c, &why);
        } else {
            conn_fail(c, ERR_TIMEOUT,
                      c->state == CONN_PROOF ? "no proof in time" : "no hello in time");
        }
        break;
    case CONN_OPEN:
        if (conn_overstays(c)) {
            conn_fail(c, ERR_TIMEOUT, "no login in time");
        } else if (!liveness_check(c)) {
            c->net->stats.dead_peers++;
            why_set(&why, ERR_UNREACHABLE, "no response to a ping within %u ms",
                    c->live.ping.limit_ms);
            conn_warn(c, "connection", "", why.text);
            conn_lost(c, &why);
        }
        break;
    case CONN_LINGER: conn_close_now(c); break;
    case CONN_CLOSED: break;
    }
}

/* --- the beginning ---------------------------------------------------------------- */

/* The bufferevent of a plain connection. */
static struct bufferevent *conn_transport(struct conn *c, int fd)
{
    struct bufferevent *bev =
        bufferevent_socket_new(c->net->base, fd, BEV_OPT_CLOSE_ON_FREE);

    if (bev == NULL) return NULL;
    bufferevent_setcb(bev, conn_on_readable, conn_on_written, conn_on_event, c);
    bufferevent_set_max_single_read(bev, READ_BYTES);
    bufferevent_set_max_single_write(bev, WRITE_BYTES);
    bufferevent_setwatermark(bev, EV_WRITE, c->net->limits.high_water_bytes / 4, 0);
    return bev;
}

static void conn_on_sent(void *arg, uint64_t bytes)
{
    struct conn *c = arg;

    c->net->stats.bytes_out += bytes;
    conn_drained(c);
}

/* Go on with the socket as it is. */
static bool conn_decrypt(struct conn *c)
{
    int fd = secure_take_fd(c->secure);

    c->bev = conn_transport(c, fd);
    if (c->bev) {
        bufferevent_enable(c->bev, EV_READ);
        return true;
    }
    evutil_closesocket(fd);
    conn_break(c, ERR_NOMEM, "out of memory");
    return false;
}

/* A node without TLS, or somebody else: tell it in its own words. */
static void conn_on_plain(void *arg)
{
    struct conn *c = arg;
    uint8_t first[FRAME_PREFACE_BYTES];
    struct why why;
    ssize_t n;

    if (!conn_decrypt(c)) return;
    n = recv(bufferevent_getfd(c->bev), first, sizeof first, MSG_PEEK);
    if (n <= 0 || memcmp(first, frame_preface, (size_t)n) != 0) {
        conn_foreign_peer(c, "TLS", first, n < 0 ? 0 : (size_t)n);
        return;
    }
    why_set(&why, ERR_UNSUPPORTED,
            "this node's Raft port is encrypted, and the connection is not");
    conn_bad_peer(c, &why);
}

/* Who has connected to us must still read the alert that says why it cannot. */
static void conn_handshake_failed(struct conn *c, const struct why *why)
{
    c->net->stats.refused++;
    conn_warn(c, "closing connection", "", why->text);
    if (!conn_decrypt(c)) return;
    conn_linger(c);
    conn_end_write_side(c);
    c->ops->on_closed(c, why);
}

/* handshake: it had not ended. */
static void conn_on_end(void *arg, bool handshake, const struct why *why)
{
    struct conn *c = arg;
    struct why told = *why;

    if (why->code == ERR_OK && !handshake) {
        conn_ended(c, false);
        return;
    }
    if (why->code == ERR_OK)
        why_set(&told, ERR_UNREACHABLE, "closed within the TLS handshake");
    c->untrusted = told.code == ERR_UNAUTHORIZED || told.code == ERR_UNSUPPORTED;
    /* No call was answered: what cannot be done is to reach the other side. */
    if (c->untrusted) told.code = ERR_UNREACHABLE;
    if (handshake && c->accepted && c->state == CONN_HELLO && why->code != ERR_OK)
        conn_handshake_failed(c, &told);
    else
        conn_lost(c, &told);
}

static enum err conn_encrypt(struct conn *c, int fd, const char *host, struct why *why)
{
    static const struct secure_events events = {conn_on_input, conn_on_sent,
                                                conn_on_plain, conn_on_end};

    return secure_new(&c->secure, c->net->base, c->net->tls, fd, host, c->out, &events, c,
                      why);
}

static enum err conn_new(struct conn **out, struct net *n, int fd, uint64_t open_ms,
                         const struct conn_ops *ops, void *owner, struct why *why)
{
    struct conn *c = calloc(1, sizeof *c);

    *out = NULL;
    if (c == NULL) {
        if (fd >= 0) evutil_closesocket(fd);
        return why_set(why, ERR_NOMEM, "out of memory for a connection");
    }
    c->net = n;
    c->ops = ops;
    c->owner = owner;
    c->next_id = 1;
    c->live.heard_ms = net_now_ms();
    c->live.timer_ms = c->live.heard_ms + open_ms;
    list_init(&c->all);
    list_init(&c->link);
    list_init(&c->streams);
    list_init(&c->waiting);
    map_init(&c->by_id, (uint64_t)(uintptr_t)c ^ clock_mono_ns(clock_real()));
    event_assign(&c->flush, n->base, -1, 0, conn_on_flush, c);
    event_assign(&c->timer, n->base, -1, 0, conn_on_timer, c);
    c->peer = calloc(1, sizeof *c->peer);
    c->out = evbuffer_new();
    if (fd < 0 || n->tls == NULL)
        c->bev = conn_transport(c, fd);
    else if (c->out && conn_encrypt(c, fd, NULL, NULL))
        fd = -1; /* closed */
    if (c->peer) c->peer->refs = 1;
    if (c->peer == NULL || c->out == NULL || (c->bev == NULL && c->secure == NULL) ||
        !net_arm(&c->timer, open_ms)) {
        if (c->secure)
            secure_free(c->secure);
        else if (c->bev)
            bufferevent_free(c->bev);
        else if (fd >= 0)
            evutil_closesocket(fd);
        if (c->out) evbuffer_free(c->out);
        net_peer_unref(c->peer);
        map_fini(&c->by_id);
        free(c);
        return why_set(why, ERR_NOMEM, "out of memory for a connection");
    }
    list_push_back(&n->conns, &c->all);
    n->stats.connections++;
    *out = c;
    return ERR_OK;
}

/* An IPv4 address, or the network part of an IPv6 address: who has one has all of it. */
static uint64_t conn_source_of(const struct sockaddr *from)
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    const struct sockaddr_in6 *six = (const void *)from;
    const uint8_t *a = six->sin6_addr.s6_addr;

    if (from->sa_family == AF_INET)
        return ntohl(((const struct sockaddr_in *)(const void *)from)->sin_addr.s_addr);
    if (from->sa_family != AF_INET6) return 0;
    return memcmp(a, mapped, sizeof mapped) == 0
               ? (uint64_t)a[12] << 24 | a[13] << 16 | a[14] << 8 | a[15]
               : get_le64(a);
}

enum err conn_accept(struct conn **out, struct net *n, int fd,
                     const struct sockaddr *from, const struct conn_ops *ops, void *owner,
                     struct why *why)
{
    struct conn *c;
    enum err e = conn_new(&c, n, fd, n->limits.hello_ms, ops, owner, why);

    *out = c;
    if (e) return e;
    c->accepted = true;
    c->place = CONN_GUEST;
    c->memory.budget = &n->clients;
    c->source = conn_source_of(from);
    c->accepted_ms = net_now_ms();
    c->state = CONN_HELLO;
    resolve_print(from, c->peer->remote, sizeof c->peer->remote);
    tcp_configure(fd);
    if (c->bev) bufferevent_enable(c->bev, EV_READ);
    n->stats.accepted++;
    return ERR_OK;
}

enum err conn_dial(struct conn **out, struct net *n, const struct net_address *to,
                   const char *host, enum net_class class, uint64_t open_ms,
                   const struct conn_ops *ops, void *owner, struct why *why)
{
    struct conn *c;
    enum err e = conn_new(&c, n, -1, open_ms, ops, owner, why);

    *out = NULL;
    if (e) return e;
    c->place = CONN_MEMBER;
    c->state = CONN_CONNECTING;
    c->host = host;
    c->class = class;
    resolve_print((const struct sockaddr *)&to->sa, c->peer->remote,
                  sizeof c->peer->remote);
    if (bufferevent_socket_connect(c->bev, (const struct sockaddr *)&to->sa,
                                   (int)to->len) != 0) {
        why_errno(why, "connect");
        conn_free(c);
        return why ? (why->code = ERR_UNREACHABLE) : ERR_UNREACHABLE;
    }
    tcp_configure(bufferevent_getfd(c->bev));
    *out = c;
    return ERR_OK;
}
