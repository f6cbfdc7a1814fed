/* SPDX-License-Identifier: MIT */
/* A server made of a plain socket, which does what a test wants. */
#ifndef TESTS_UNIT_NET_FAKE_H
#define TESTS_UNIT_NET_FAKE_H

#include "tests/unit/net/rpc/harness.h"

struct fake {
    int listener, fd;
};

static inline void fake_open(struct fake *f, struct world *w)
{
    struct sockaddr_in at = {.sin_family = AF_INET,
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof at;

    f->fd = -1;
    f->listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(f->listener, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(f->listener, 16), 0);
    getsockname(f->listener, (struct sockaddr *)&at, &len);
    snprintf(w->address, sizeof w->address, "127.0.0.1:%u", ntohs(at.sin_port));
    net_channel_free(w->channel);
    w->channel = world_channel(w, NET_CALL);
}

static inline void fake_accept(struct fake *f, struct world *w)
{
    WAIT(w, (f->fd = accept4(f->listener, NULL, NULL, SOCK_NONBLOCK)) >= 0);
}

static inline void fake_greet(struct fake *f)
{
    struct net_hello h = good_hello();
    uint8_t bytes[700];
    size_t len = plain_hello(bytes, &h);

    assert_int_equal(send(f->fd, bytes, len, 0), len);
}

static inline void fake_close(struct fake *f)
{
    if (f->fd >= 0) close(f->fd);
    close(f->listener);
}

/* Wait until what the channel sent holds the method's CALL frame. */
static inline void fake_await(struct fake *f, struct world *w, size_t bytes)
{
    struct evbuffer *in = evbuffer_new();

    WAIT(w, (assert_false(plain_closed(f->fd, in)), evbuffer_get_length(in) >= bytes));
    evbuffer_free(in);
}

static inline struct net_request *start_info(struct world *w, struct outcome *got,
                                             bool wait, uint64_t timeout_ms)
{
    Rqlite__NodeInfoRequest info = RQLITE__NODE_INFO_REQUEST__INIT;
    struct net_request_options o =
        ask(&net_service_cluster, NET_CLUSTER_INFO, &info, got);

    o.wait = wait;
    o.meta.timeout_ns = timeout_ms * 1000000;
    return start(w->channel, &o);
}

#endif
