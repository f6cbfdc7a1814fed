/* SPDX-License-Identifier: MIT */
/* What who has not logged in may make a server keep, and that it keeps nobody out. */
#include "core/base/bytes.h"
#include "tests/unit/net/rpc/harness.h"

enum { LARGE = 100 << 10 };

static bool login_ok; /* a handler finds that the caller may do something */

static void on_execute(struct net_call *c, const ProtobufCMessage *message)
{
    assert_null(message);
    if (login_ok) net_call_welcome(c);
    if (net_call_decode(c, &message)) net_call_end(c, ERR_OK, NULL);
}

static const struct net_method methods[NET_DATABASE_METHODS] = {
    [NET_DATABASE_EXECUTE] = {.on_call = on_execute, .late = true},
};

static void open_for_logins(struct world *w, const struct net_limits *there)
{
    world_open_with(w, NULL, there);
    assert_int_equal(net_server_add(w->server, &net_service_database, methods, NULL),
                     ERR_OK);
    net_server_need_login(w->server);
    login_ok = false;
}

static struct outcome execute(struct world *w, struct net_channel *ch, size_t len)
{
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;
    struct outcome *got = calloc(1, sizeof *got), copy;
    struct net_request_options o;

    m.once_key.data = calloc(1, len + 1);
    m.once_key.len = len;
    o = ask(&net_service_database, NET_DATABASE_EXECUTE, &m, got);
    start(ch, &o);
    WAIT(w, got->done);
    free(m.once_key.data);
    copy = *got;
    free(got);
    return copy;
}

static void t3_large_messages_are_taken_after_a_login_only(void **state)
{
    struct outcome got;
    struct world w;

    (void)state;
    open_for_logins(&w, NULL);
    for (int i = 0; i < 2; i++) { /* in one frame, and in several */
        got = execute(&w, w.channel, i ? 3 << 20 : LARGE);
        assert_int_equal(got.why.code, ERR_UNAUTHORIZED);
        assert_true(got.not_run);
        assert_non_null(strstr(got.why.text, "after a login only"));
    }
    assert_int_equal(execute(&w, w.channel, 10000).why.code, ERR_OK);
    assert_int_equal(execute(&w, w.channel, LARGE).why.code, ERR_UNAUTHORIZED);
    login_ok = true;
    assert_int_equal(execute(&w, w.channel, 1).why.code, ERR_OK);
    assert_int_equal(execute(&w, w.channel, 3 << 20).why.code, ERR_OK);
    assert_int_equal(stats_of(&w.there).refused, 0); /* all on one connection */
    world_close(&w);
}

static void a_part_of_a_message_is_a_message_too(void **state)
{
    uint8_t bytes[700], body[20000] = {0};
    struct net_hello h = good_hello();
    struct evbuffer *answer;
    struct net_meta meta = {0};
    struct world w;
    size_t len;
    int fd;

    answer = evbuffer_new();
    (void)state;
    open_for_logins(&w, NULL);
    fd = plain_connect(&w);
    len = plain_hello(bytes, &h);
    len += plain_frame(bytes + len, false,
                       (struct frame){.kind = FRAME_CALL,
                                      .stream = 1,
                                      .service = net_service_database.number,
                                      .method = NET_DATABASE_EXECUTE,
                                      .flags = FRAME_MESSAGE_HERE | FRAME_MORE},
                       body, frame_put_meta(body, &meta));
    assert_int_equal(send(fd, bytes, len, 0), len);
    for (int i = 0; i < 2; i++) { /* each is small enough, both are not */
        struct frame f = {.kind = FRAME_MESSAGE, .stream = 1, .flags = FRAME_MORE};
        static uint8_t part[10024];

        len = plain_frame(part, false, f, body, 10000);
        assert_int_equal(send(fd, part, len, 0), len);
    }
    WAIT(&w, (plain_closed(fd, answer),
              evbuffer_search(answer, "after a login only", 18, NULL).pos >= 0));
    assert_int_equal(stats_of(&w.there).streams, 0);
    evbuffer_free(answer);
    close(fd);
    world_close(&w);
}

static void a_guest_has_few_calls_open(void **state)
{
    uint8_t bytes[4000], body[100];
    struct net_hello h = good_hello();
    struct evbuffer *answer;
    struct net_meta meta = {0};
    size_t len = plain_hello(bytes, &h), meta_len = frame_put_meta(body, &meta);
    struct world w;
    int fd;

    answer = evbuffer_new();
    (void)state;
    open_for_logins(&w, NULL);
    fd = plain_connect(&w);
    for (uint32_t i = 1; i <= 20; i++)
        len += plain_frame(bytes + len, false,
                           (struct frame){.kind = FRAME_CALL,
                                          .stream = i,
                                          .service = net_service_database.number,
                                          .method = NET_DATABASE_EXECUTE,
                                          .flags = FRAME_MESSAGE_HERE | FRAME_MORE},
                           body, meta_len);
    assert_int_equal(send(fd, bytes, len, 0), len);
    WAIT(&w, (plain_closed(fd, answer),
              evbuffer_search(answer, "more than 8 calls", 17, NULL).pos >= 0));
    WAIT(&w, stats_of(&w.there).calls_refused == 12);
    evbuffer_free(answer);
    close(fd);
    world_close(&w);
}

static void t3_silent_connections_keep_nobody_out(void **state)
{
    struct net_limits few = {.max_guests = 20, .max_guests_per_source = 10};
    int fd[200], open = 0;
    struct world w;

    (void)state;
    open_for_logins(&w, &few);
    login_ok = true;
    assert_int_equal(execute(&w, w.channel, 1).why.code, ERR_OK);
    for (int i = 0; i < 200; i++) {
        fd[i] = plain_connect(&w);
        if (i % 50 != 49) continue;
        /* Somebody who has something to say comes through, and who was there stays. */
        struct net_channel *ch = world_channel(&w, i % 100 == 49 ? NET_CALL : NET_RAFT);

        assert_int_equal(execute(&w, ch, 1).why.code, ERR_OK);
        net_channel_free(ch);
        assert_int_equal(execute(&w, w.channel, 1).why.code, ERR_OK);
    }
    WAIT(&w, stats_of(&w.there).connections <= 11);
    for (int i = 0; i < 200; i++) {
        open += !plain_closed(fd[i], NULL);
        close(fd[i]);
    }
    assert_in_range(open, 1, 10);
    assert_true(said(&w.there, "unauthenticated connections, closing the oldest"));
    world_close(&w);
}

static void who_says_hello_and_no_more_has_to_go(void **state)
{
    struct net_limits quick = {.guest_ms = 50, .idle_ping_ms = 60};
    struct net_hello h = good_hello();
    uint8_t bytes[700];
    struct world w;
    size_t len = plain_hello(bytes, &h);
    int fd;

    (void)state;
    open_for_logins(&w, &quick);
    fd = plain_connect(&w);
    assert_int_equal(send(fd, bytes, len, 0), len);
    WAIT(&w, plain_closed(fd, NULL));
    assert_true(said(&w.there, "no login in time"));
    close(fd);
    world_close(&w);
}

/* Where nobody has to log in, all memory for clients has a bound. */
static void t3_clients_together_have_a_bound(void **state)
{
    struct net_limits little = {.client_bytes = 4 << 20};
    struct net_hello h = good_hello();
    static uint8_t bytes[1 << 20];
    struct net_meta meta = {0};
    uint8_t body[100];
    size_t len, meta_len = frame_put_meta(body, &meta);
    struct world w;
    int fd[30];

    (void)state;
    world_open_with(&w, NULL, &little);
    assert_int_equal(net_server_add(w.server, &net_service_database, methods, NULL),
                     ERR_OK);
    for (int i = 0; i < 30; i++) { /* most of a frame, and nothing more */
        fd[i] = plain_connect(&w);
        len = plain_hello(bytes, &h);
        len += plain_frame(bytes + len, false,
                           (struct frame){.kind = FRAME_CALL,
                                          .stream = 1,
                                          .service = net_service_database.number,
                                          .method = NET_DATABASE_EXECUTE,
                                          .flags = FRAME_MESSAGE_HERE},
                           body, meta_len);
        put_le32(bytes + len - meta_len - FRAME_HEADER_BYTES, 900 << 10);
        assert_int_equal(send(fd[i], bytes, len + 10000, 0), len + 10000);
    }
    WAIT(&w, stats_of(&w.there).lost >= 26);
    assert_true(said(&w.there, "clients take too much memory"));
    assert_int_equal(execute(&w, w.channel, 10).why.code, ERR_OK);
    for (int i = 0; i < 30; i++) close(fd[i]);
    WAIT(&w, stats_of(&w.there).connections == 1);
    assert_int_equal(execute(&w, w.channel, 1 << 20).why.code, ERR_OK); /* it came back */
    world_close(&w);
}

/* One that says nothing more takes a few kilobytes all the same. */
static void t3_open_calls_are_counted(void **state)
{
    enum { CALLS = 1000 };
    struct net_limits little = {.client_bytes = 4 << 20};
    struct net_hello h = good_hello();
    static uint8_t bytes[700 + CALLS * 100];
    uint8_t body[100];
    struct net_meta meta = {0};
    size_t len = plain_hello(bytes, &h), meta_len = frame_put_meta(body, &meta);
    struct world w;
    int fd;

    (void)state;
    world_open_with(&w, NULL, &little);
    assert_int_equal(net_server_add(w.server, &net_service_database, methods, NULL),
                     ERR_OK);
    fd = plain_connect(&w);
    for (uint32_t i = 1; i <= CALLS; i++)
        len += plain_frame(bytes + len, false,
                           (struct frame){.kind = FRAME_CALL,
                                          .stream = i,
                                          .service = net_service_database.number,
                                          .method = NET_DATABASE_EXECUTE,
                                          .flags = FRAME_MESSAGE_HERE | FRAME_MORE},
                           body, meta_len);
    assert_int_equal(send(fd, bytes, len, 0), len);
    WAIT(&w, stats_of(&w.there).calls_in == CALLS);
    assert_in_range(stats_of(&w.there).streams, 400, 512);
    close(fd);
    WAIT(&w, stats_of(&w.there).streams == 0);
    assert_int_equal(execute(&w, w.channel, 1 << 20).why.code, ERR_OK); /* it came back */
    world_close(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(t3_large_messages_are_taken_after_a_login_only),
        CLEAR_TEXT_TEST(a_part_of_a_message_is_a_message_too),
        CLEAR_TEXT_TEST(a_guest_has_few_calls_open),
        cmocka_unit_test(t3_silent_connections_keep_nobody_out),
        CLEAR_TEXT_TEST(who_says_hello_and_no_more_has_to_go),
        CLEAR_TEXT_TEST(t3_clients_together_have_a_bound),
        CLEAR_TEXT_TEST(t3_open_calls_are_counted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
