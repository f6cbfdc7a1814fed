/* SPDX-License-Identifier: MIT */
/* Queued writes, through a real gateway with a fake router behind it. */
#include "fake.h"

#include <inttypes.h>

static struct fake f;

static int send_queued(const char *target, const char *body)
{
    return client_send(&f, "POST", target, "", body, strlen(body));
}

static uint64_t number_in(const struct answer *a)
{
    const char *at = strstr(a->body, "\"sequence_number\":");

    if (a->status != 200 || !at) fail_msg("no sequence number in %s", a->all);
    return strtoull(at + strlen("\"sequence_number\":"), NULL, 10);
}

/* Queue it and return its number. */
static uint64_t queue(const char *target, const char *body)
{
    struct answer a;
    uint64_t n;

    client_answer(send_queued(target, body), &a);
    n = number_in(&a);
    free(a.all);
    return n;
}

static void expect_answer(int fd, int status, const char *body)
{
    struct answer a;

    client_answer(fd, &a);
    if (a.status != status || strcmp(a.body, body) != 0)
        fail_msg("expected %d %s, got %s", status, body, a.all);
    free(a.all);
}

static const char *get(const char *target)
{
    static char body[4096];
    struct answer a;

    client_answer(client_send(&f, "GET", target, "", "", 0), &a);
    snprintf(body, sizeof body, "%s", a.body);
    free(a.all);
    return body;
}

static bool still_open(int fd)
{
    char c;
    return recv(fd, &c, 1, MSG_DONTWAIT | MSG_PEEK) < 0;
}

static const char *asked(void)
{
    static char copy[sizeof f.asked];

    pthread_mutex_lock(&f.mutex);
    memcpy(copy, f.asked, sizeof copy);
    f.asked[0] = '\0';
    pthread_mutex_unlock(&f.mutex);
    return copy;
}

static void start(uint64_t capacity, uint64_t batch_size, uint64_t timeout_ms, bool tx)
{
    struct gateway_options o = {0};

    o.queue.capacity = capacity;
    o.queue.batch_size = batch_size;
    o.queue.timeout_ns = timeout_ms * 1000000;
    o.queue.tx = tx;
    fake_start(&f, &o);
}

static void a_full_batch_is_written_as_one(void **state)
{
    uint64_t first;

    (void)state;
    start(100, 3, 0, false);
    first = queue("/db/execute?queue", "[\"a\"]");
    assert_true(first > 1600000000000000000U);
    assert_true(queue("/db/execute?queue", "[[\"b ?\",1],\"c\"]") == first + 1);
    assert_int_equal(f.calls, 0);
    assert_true(queue("/db/execute?queue", "[\"d\"]") == first + 2);
    fake_wait_calls(&f, 1);
    assert_string_equal(asked(), "execute own a() b ?(1) c() d()\n");
    fake_stop(&f);
}

static void a_batch_is_written_when_its_time_has_come(void **state)
{
    (void)state;
    start(100, 128, 20, false);
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue", "[\"b\"]");
    fake_wait_calls(&f, 1);
    assert_true(strncmp(asked(), "execute own a()", 15) == 0);
    fake_stop(&f);
}

static void queue_as(const char *headers, const char *body)
{
    struct answer a;

    client_answer(
        client_send(&f, "POST", "/db/execute?queue", headers, body, strlen(body)), &a);
    (void)number_in(&a);
    free(a.all);
}

/* Of a read-only node, on whose word alone nobody writes. */
static void t1_a_batch_may_have_to_name_its_user(void **state)
{
    static const char ann[] = "Authorization: Basic YW5uOmE=\r\n",
                      bob[] = "Authorization: Basic Ym9iOmI=\r\n";
    struct gateway_options o = {.queue = {.batch_size = 4, .as_user = true}};

    (void)state;
    fake_start(&f, &o);
    f.notes_users = true;
    queue_as(ann, "[\"a\"]");
    queue_as(ann, "[\"b\"]");
    queue_as(bob, "[\"c\"]");
    queue_as("", "[\"d\"]");
    fake_wait_calls(&f, 3);
    assert_string_equal(asked(), "execute by ann:a a() b()\nexecute by bob:b c()\n"
                                 "execute by : d()\n");
    fake_stop(&f);
}

/* What it leaves open is undone, with all behind it. */
static void who_begins_a_transaction_is_alone(void **state)
{
    (void)state;
    start(100, 5, 0, false);
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue", "[\"b\"]");
    queue("/db/execute?queue", "[\"Begin\"]");
    queue("/db/execute?queue", "[\"c\"]");
    queue("/db/execute?queue", "[\"d\"]");
    fake_wait_calls(&f, 3);
    assert_string_equal(
        asked(), "execute own a() b()\nexecute own Begin()\nexecute own c() d()\n");
    fake_stop(&f);
}

/* What it sets, and a failure may leave so until its entry ends, would hold for the others. */
static void who_sets_something_is_alone(void **state)
{
    (void)state;
    start(100, 3, 0, false);
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue", "[\"Pragma x=1; b\"]");
    queue("/db/execute?queue", "[\"c\"]");
    fake_wait_calls(&f, 3);
    assert_string_equal(
        asked(), "execute own a()\nexecute own Pragma x=1; b()\nexecute own c()\n");
    fake_stop(&f);
}

/* TEMP tables, too, end with their request; and changes() counts those before it there. */
static void who_leaves_or_finds_something_is_alone(void **state)
{
    /* And of what is run in several steps some may be through when the time is over. */
    static const char *const texts[] = {"b; c",
                                        "b; create temp view t; drop view t",
                                        "/**/Create View v",
                                        "INSERT INTO t SELECT changes()",
                                        "UPDATE t SET x=Last_insert_rowid()",
                                        "SELECT [changes] (*)",
                                        "SELECT total_changes()",
                                        "EXPLAIN PRAGMA x=1",
                                        ";BEGIN",
                                        "SELECT :a(');BEGIN;--'"};
    char body[100], want[200];

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        start(100, 4, 0, false);
        queue("/db/execute?queue", "[\"a\"]");
        snprintf(body, sizeof body, "[\"%s\"]", texts[i]);
        queue("/db/execute?queue", body);
        queue("/db/execute?queue", "[\"INSERT INTO t(created_at) VALUES(1);\"]");
        queue("/db/execute?queue", "[\"d\"]");
        fake_wait_calls(&f, 3);
        snprintf(want, sizeof want,
                 "execute own a()\nexecute own %s()\nexecute own INSERT INTO "
                 "t(created_at) VALUES(1);() d()\n",
                 texts[i]);
        assert_string_equal(asked(), want);
        fake_stop(&f);
    }
}

static void what_texts_and_names_say_keeps_nobody_alone(void **state)
{
    static const char *const texts[] = {
        "INSERT INTO attachments VALUES('exchanges', 'beginner', 'a; changes()')",
        "INSERT INTO changes(pragma) VALUES(:a||(1)) -- savepoint",
        "UPDATE t SET changes=1, [begin]=2; "};
    char body[100], want[200];

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        start(100, 2, 0, false);
        queue("/db/execute?queue", "[\"a\"]");
        snprintf(body, sizeof body, "[\"%s\"]", texts[i]);
        queue("/db/execute?queue", body);
        fake_wait_calls(&f, 1);
        snprintf(want, sizeof want, "execute own a() %s()\n", texts[i]);
        assert_string_equal(asked(), want);
        fake_stop(&f);
    }
}

static void who_says_how_it_is_run_is_alone(void **state)
{
    (void)state;
    start(100, 6, 0, false);
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue&transaction", "[\"b\",\"c\"]");
    queue("/db/execute?queue&transaction&noparse", "[\"d\"]"); /* shares */
    queue("/db/execute?queue", "[\"e\"]");
    queue("/db/execute?queue&db_timeout=1s", "[\"f\"]");
    queue("/db/execute?queue&nofk", "[\"g\"]");
    fake_wait_calls(&f, 5);
    const char *got = asked();
    if (!strstr(got, "execute own a()\nexecute own tx b() c()\nexecute own tx "
                     "/*+commit*/d() /*+commit*/e()\n"
                     "execute own db_timeout=1000000000 steps=") ||
        !strstr(got, "f()\nexecute own nofk g()\n"))
        fail_msg("%s", got);
    fake_stop(&f);
}

static int times;

static void tell(struct row_sink *s, uint64_t done, uint64_t late)
{
    const struct row_tally t = {.done = done, .late = late, .text = "late", .len = 4};

    s->ops->tally(s, &t);
}

/* The third of five statements is stopped; then the first of those that are left. */
static void third_is_late(struct row_sink *s)
{
    if (times < 2) tell(s, times == 0 ? 2 : 0, 3);
    times++;
}

/* They share the time of a write, too. */
static void a_slow_one_takes_no_time_from_others(void **state)
{
    (void)state;
    times = 0;
    start(100, 4, 0, false);
    f.results = third_is_late;
    queue("/db/execute?queue", "[\"a\",\"b\"]");
    queue("/db/execute?queue", "[\"slow\"]");
    queue("/db/execute?queue", "[\"d\"]");
    queue("/db/execute?queue&wait", "[\"e\"]");
    fake_wait_calls(&f, 3);
    assert_string_equal(asked(), "execute own a() b() slow() d() e()\n"
                                 "execute own slow() d() e()\nexecute own d() e()\n");
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_failed), 1);
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_num_stmts_tx),
                     5);
    f.results = NULL;
    fake_stop(&f);
}

/* The fourth of five: the first request is through, and half of the second. */
static void fourth_is_late(struct row_sink *s)
{
    if (times == 0) tell(s, 3, 2);
    times++;
}

static void nor_does_it_take_the_end_of_a_request(void **state)
{
    (void)state;
    times = 0;
    start(100, 3, 0, false);
    f.results = fourth_is_late;
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue", "[\"b\",\"c\",[\"d ?\",1]]");
    queue("/db/execute?queue&wait", "[\"e\"]");
    fake_wait_calls(&f, 2);
    assert_string_equal(asked(), "execute own a() b() c() d ?(1) e()\n"
                                 "execute own d ?(1) e()\n");
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_failed), 0);
    f.results = NULL;
    fake_stop(&f);
}

/* The third statement fails, and then again by itself. */
static void third_fails(struct row_sink *s)
{
    const struct row_tally t = {
        .done = times ? 0 : 2, .failed = 1, .text = "no", .len = 2};

    if (times == 0 || times == 2) s->ops->tally(s, &t);
    times++;
}

static void a_trial_that_fails_is_written_in_parts(void **state)
{
    (void)state;
    times = 0;
    start(100, 4, 0, false);
    f.results = third_fails;
    queue("/db/execute?queue", "[\"a\",[\"b ?\",1]]");
    queue("/db/execute?queue&transaction", "[\"c\"]");
    queue("/db/execute?queue", "[\"d\"]");
    queue("/db/execute?queue&wait", "[\"e\"]");
    assert_string_equal(
        asked(), "execute own tx /*+commit*/a() /*+commit*/b ?(1) /*+commit*/c() "
                 "/*+commit*/d() /*+commit*/e()\n"
                 "execute own a() b ?(1)\nexecute own tx c()\nexecute own d() e()\n");
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_failed), 1);
    f.results = NULL;
    fake_stop(&f);
}

static void something_may_stay(struct row_sink *s)
{
    s->ops->request_failed(s, false, "unknown", 7);
}

static void a10_a_trial_is_not_repeated_unless_it_was_undone(void **state)
{
    struct answer a;

    (void)state;
    start(100, 2, 0, false);
    f.results = something_may_stay;
    queue("/db/execute?queue&transaction", "[\"a\"]");
    client_answer(send_queued("/db/execute?queue&wait", "[\"b\"]"), &a);
    assert_int_equal(a.status, 500);
    assert_int_equal(f.calls, 1);
    free(a.all);
    f.results = NULL;
    fake_stop(&f);
}

/* Somebody's trigger uses the same words, to have the writes of others run twice; or a leader
 * of an older version tells of each. */
static void second_says_so(struct row_sink *s)
{
    s->ops->written(s, 1, 1, 1);
    s->ops->failed(s, false, "execute timeout", 15);
    s->ops->failed(s, false, "execute timeout", 15);
}

/* More than there are: what comes from outside is not believed. */
static void too_many_are_late(struct row_sink *s)
{
    tell(s, 0, 1000);
}

static void what_no_batch_can_have_cuts_none(void **state)
{
    (void)state;
    start(100, 2, 0, false);
    f.results = too_many_are_late;
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue&wait", "[\"b\"]");
    f.results = NULL;
    assert_int_equal(f.calls, 1);
    fake_stop(&f);
}

static void who_only_says_so_repeats_nothing(void **state)
{
    (void)state;
    start(100, 3, 0, false);
    f.results = second_says_so;
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue", "[\"b\"]");
    queue("/db/execute?queue&wait", "[\"c\"]");
    f.results = NULL;
    assert_int_equal(f.calls, 1);
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_failed), 2);
    fake_stop(&f);
}

/* A batch could never be full. */
static void a_queue_may_hold_less_than_a_batch(void **state)
{
    (void)state;
    start(2, 5, 0, false);
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue", "[\"b\"]");
    fake_wait_calls(&f, 1);
    assert_string_equal(asked(), "execute own a() b()\n");
    fake_stop(&f);
}

static void a_batch_may_be_a_transaction(void **state)
{
    (void)state;
    start(100, 2, 0, true);
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue", "[\"b\"]");
    fake_wait_calls(&f, 1);
    assert_string_equal(asked(), "execute own tx a() b()\n");
    fake_stop(&f);
}

static void while_one_is_written_the_next_gathers(void **state)
{
    (void)state;
    for (int tx = 0; tx < 2; tx++) {
        start(100, 2, 0, tx);
        f.hold = true;
        queue("/db/execute?queue", "[\"a\"]");
        queue("/db/execute?queue", "[\"b\"]");
        fake_wait_calls(&f, 1);
        for (int i = 0; i < 4; i++) queue("/db/execute?queue", "[\"c\"]");
        assert_int_equal(f.calls, 1);
        fake_let_go(&f);
        fake_wait_calls(&f, 2);
        fake_let_go(&f);
        if (tx) {
            fake_wait_calls(&f, 3);
            fake_let_go(&f);
        }
        assert_string_equal(asked(),
                            tx ? "execute own tx a() b()\nexecute own tx c() "
                                 "c()\nexecute own tx c() c()\n"
                               : "execute own a() b()\nexecute own c() c() c() c()\n");
        fake_stop(&f);
    }
}

static void wait_answers_when_it_was_written(void **state)
{
    char number[32];
    struct answer a;
    int fd;

    (void)state;
    start(100, 1, 0, false);
    f.hold = true;
    fd = send_queued("/db/execute?queue&wait", "[\"nonsense\"]");
    fake_wait_calls(&f, 1);
    assert_true(still_open(fd));
    fake_let_go(&f);
    client_answer(fd, &a);
    snprintf(number, sizeof number, "%" PRIu64, number_in(&a));
    assert_string_equal(get("/status?key=http.queue._default.sequence_number"), number);
    free(a.all);
    fake_stop(&f);
}

static void wait_ends_after_its_timeout(void **state)
{
    (void)state;
    start(100, 100, 0, false);
    expect_answer(send_queued("/db/execute?queue&wait&timeout=20ms", "[\"a\"]"), 408,
                  "queue wait timeout\n");
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_wait_timeout),
                     1);
    fake_stop(&f); /* writes what is left */
    assert_string_equal(asked(), "execute own a()\n");
}

static void a_client_that_leaves_changes_nothing(void **state)
{
    int fd;

    (void)state;
    start(100, 2, 0, false);
    fd = send_queued("/db/execute?queue&wait", "[\"a\"]");
    while (metrics_get(f.metrics, METRIC_http_queued_executions) == 0) usleep(1000);
    close(fd);
    queue("/db/execute?queue", "[\"b\"]");
    fake_wait_calls(&f, 1);
    assert_string_equal(asked(), "execute own a() b()\n");
    fake_stop(&f);
}

static void an_empty_list_is_a_marker(void **state)
{
    (void)state;
    start(100, 1, 0, false);
    expect_answer(send_queued("/db/execute?queue", "[]"), 400, "no statements\n");
    queue("/db/execute?queue&wait", "[]");
    queue("/db/execute?queue&wait", "[\"\"]");
    assert_int_equal(f.calls, 0);
    queue("/db/execute?queue&wait", "[\" \"]");
    assert_string_equal(asked(), "execute own  ()\n");
    fake_stop(&f);
}

static void what_is_wrong_is_refused(void **state)
{
    (void)state;
    start(100, 1, 0, false);
    expect_answer(send_queued("/db/execute?queue", "garbage"), 400,
                  "invalid JSON body\n");
    expect_answer(send_queued("/db/execute?queue", "{}"), 400, "invalid request\n");
    expect_answer(send_queued("/db/execute?queue&wait", ""), 400, "invalid JSON body\n");
    expect_answer(
        client_send(&f, "POST", "/db/execute?queue&wait&timeout=x", "", "[\"a\"]", 5),
        400, "timeout is not a valid duration\n");
    assert_int_equal(f.calls, 0);
    f.no_leader = true;
    expect_answer(send_queued("/db/execute?queue", "[\"a\"]"), 503,
                  "leader not found: x\n");
    queue("/db/execute?queue&wait&noleader", "[\"a\"]");
    f.no_leader = false;
    {
        struct answer a;
        client_answer(client_send(&f, "POST", "/db/execute?queue&wait",
                                  "Content-Type: text/plain\r\n", "plain", 5),
                      &a);
        number_in(&a);
        free(a.all);
    }
    assert_string_equal(asked(), "execute own a()\nexecute own plain()\n");
    fake_stop(&f);
}

static void a_batch_that_fails_as_a_whole_is_tried_again(void **state)
{
    int fd;
    struct answer a;

    (void)state;
    start(100, 1, 0, false);
    f.hold = true;
    fd = send_queued("/db/execute?queue&wait", "[\"a\"]");
    fake_wait_calls(&f, 1);
    f.fail = ERR_NO_LEADER;
    fake_let_go(&f);
    queue("/db/execute?queue", "[\"b\"]"); /* waits behind it */
    fake_wait_calls(&f, 2);
    assert_true(still_open(fd));
    f.fail = ERR_OK;
    fake_let_go(&f);
    client_answer(fd, &a);
    number_in(&a);
    free(a.all);
    fake_wait_calls(&f, 3);
    fake_let_go(&f);
    assert_string_equal(asked(), "execute own a()\nexecute own a()\nexecute own b()\n");
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_no_leader), 1);
    fake_stop(&f);
}

static void one_fails(struct row_sink *s)
{
    s->ops->written(s, 1, 1, 1);
    s->ops->failed(s, false, "no such table: x", 16);
}

static void all_is_undone(struct row_sink *s)
{
    s->ops->request_failed(s, true, "rolled back", 11);
}

static void some_stays(struct row_sink *s)
{
    s->ops->request_failed(s, false, "rolled back", 11);
}

static void who_waits_hears_that_the_batch_is_lost(void **state)
{
    (void)state;
    for (int tx = 0; tx < 2; tx++) {
        start(100, 1, 0, tx);
        f.fail = ERR_UNAUTHORIZED;
        expect_answer(send_queued("/db/execute?queue&wait", "[\"a\"]"), 401,
                      "remote Execute not authorized\n");
        f.fail = ERR_TOO_BIG;
        f.fail_text = "too big";
        expect_answer(send_queued("/db/execute?queue&wait", "[\"a\"]"), 500, "too big\n");
        f.fail = ERR_OK;
        f.results = all_is_undone;
        expect_answer(send_queued("/db/execute?queue&wait", "[\"a\"]"), 500,
                      "rolled back\n");
        f.results = one_fails; /* in a transaction it takes the others with it */
        if (tx)
            expect_answer(send_queued("/db/execute?queue&wait", "[\"a\"]"), 500,
                          "no such table: x\n");
        else
            queue("/db/execute?queue&wait", "[\"a\"]");
        f.results = some_stays; /* it would come twice if it were sent again */
        if (!tx) queue("/db/execute?queue&wait", "[\"a\"]");
        f.results = NULL;
        queue("/db/execute?queue&wait", "[\"a\"]");
        queue("/db/execute?queue&wait", "[]");
        fake_stop(&f);
    }
}

static void a10_a_batch_keeps_its_number_when_it_is_tried_again(void **state)
{
    static const uint8_t none[sizeof f.once_key];
    uint8_t key[sizeof f.once_key];
    uint64_t serial;

    (void)state;
    start(100, 1, 0, false);
    f.hold = true;
    queue("/db/execute?queue", "[\"a\"]");
    fake_wait_calls(&f, 1);
    memcpy(key, f.once_key, sizeof key);
    serial = f.once_serial;
    assert_memory_not_equal(key, none, sizeof key);
    assert_true(serial > 0);
    f.fail = ERR_LEADERSHIP_LOST;
    fake_let_go(&f);
    fake_wait_calls(&f, 2);
    assert_memory_equal(f.once_key, key, sizeof key);
    assert_int_equal(f.once_serial, serial);
    f.fail = ERR_OK;
    fake_let_go(&f);
    queue("/db/execute?queue", "[\"a\"]");
    fake_wait_calls(&f, 3);
    assert_memory_equal(f.once_key, key, sizeof key);
    assert_true(f.once_serial > serial);
    fake_let_go(&f);
    fake_stop(&f);
}

static void a_batch_that_cannot_succeed_is_given_up(void **state)
{
    (void)state;
    start(100, 1, 0, false);
    f.fail = ERR_TOO_BIG;
    expect_answer(send_queued("/db/execute?queue&wait", "[\"a\"]"), 500, "too big\n");
    f.fail = ERR_OK;
    queue("/db/execute?queue&wait", "[\"b\"]");
    assert_string_equal(asked(), "execute own a()\nexecute own b()\n");
    fake_stop(&f);
}

static void a_full_queue_makes_requests_wait(void **state)
{
    int fd;
    struct answer a;

    (void)state;
    start(3, 1, 0, false);
    f.hold = true;
    queue("/db/execute?queue", "[\"a\"]");
    fake_wait_calls(&f, 1);
    queue("/db/execute?queue", "[\"b\"]");
    queue("/db/execute?queue", "[\"c\"]");
    fd = send_queued("/db/execute?queue", "[\"d\"]");
    while (metrics_get(f.metrics, METRIC_http_queued_executions) < 4) usleep(1000);
    usleep(20000);
    assert_true(still_open(fd));
    fake_let_go(&f);
    client_answer(fd, &a);
    number_in(&a);
    free(a.all);
    fake_wait_calls(&f, 2);
    fake_let_go(&f);
    assert_string_equal(asked(), "execute own a()\nexecute own b() c() d()\n");
    fake_stop(&f);
}

static void what_is_left_is_written_at_the_end(void **state)
{
    (void)state;
    start(100, 100, 0, false);
    queue("/db/execute?queue", "[\"a\"]");
    queue("/db/execute?queue", "[\"b\"]");
    assert_int_equal(f.calls, 0);
    fake_stop(&f);
    assert_string_equal(asked(), "execute own a() b()\n");
}

static void a_paused_queue_does_not_retry_at_the_end(void **state)
{
    (void)state;
    start(100, 1, 0, false);
    assert_true(gateway_pause_queue(f.gateway, true));
    f.fail = ERR_NO_LEADER;
    const int fd = send_queued("/db/execute?queue", "[\"a\"]");

    fake_wait_calls(&f, 1);
    close(fd);
    fake_stop(&f);
    assert_in_range(f.calls, 1, 10); /* a queue that is not paused tries 50 times */
}

static void numbers_rise_over_all_connections(void **state)
{
    uint64_t last = 0;

    (void)state;
    start(1000, 7, 5, false);
    for (int i = 0; i < 100; i++) {
        uint64_t n = queue("/db/execute?queue", "[\"a\"]");

        assert_true(last == 0 || n == last + 1);
        last = n;
    }
    queue("/db/execute?queue&wait", "[]");
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_num_stmts_tx),
                     100);
    fake_stop(&f);
}

static void failed_statements_are_counted_and_do_no_harm(void **state)
{
    (void)state;
    start(100, 1, 0, false);
    f.results = one_fails;
    queue("/db/execute?queue&wait", "[\"a\",\"b\"]");
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_failed), 1);
    assert_int_equal(metrics_get(f.metrics, METRIC_http_queued_executions_ok), 1);
    assert_int_equal(f.calls, 1);
    fake_stop(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_batch_is_written_as_one),
        cmocka_unit_test(a_batch_is_written_when_its_time_has_come),
        cmocka_unit_test(t1_a_batch_may_have_to_name_its_user),
        cmocka_unit_test(who_begins_a_transaction_is_alone),
        cmocka_unit_test(who_sets_something_is_alone),
        cmocka_unit_test(who_leaves_or_finds_something_is_alone),
        cmocka_unit_test(what_texts_and_names_say_keeps_nobody_alone),
        cmocka_unit_test(who_says_how_it_is_run_is_alone),
        cmocka_unit_test(a_slow_one_takes_no_time_from_others),
        cmocka_unit_test(nor_does_it_take_the_end_of_a_request),
        cmocka_unit_test(a_trial_that_fails_is_written_in_parts),
        cmocka_unit_test(a10_a_trial_is_not_repeated_unless_it_was_undone),
        cmocka_unit_test(who_only_says_so_repeats_nothing),
        cmocka_unit_test(what_no_batch_can_have_cuts_none),
        cmocka_unit_test(a_queue_may_hold_less_than_a_batch),
        cmocka_unit_test(a_batch_may_be_a_transaction),
        cmocka_unit_test(while_one_is_written_the_next_gathers),
        cmocka_unit_test(wait_answers_when_it_was_written),
        cmocka_unit_test(wait_ends_after_its_timeout),
        cmocka_unit_test(a_client_that_leaves_changes_nothing),
        cmocka_unit_test(an_empty_list_is_a_marker),
        cmocka_unit_test(what_is_wrong_is_refused),
        cmocka_unit_test(a_batch_that_fails_as_a_whole_is_tried_again),
        cmocka_unit_test(who_waits_hears_that_the_batch_is_lost),
        cmocka_unit_test(a10_a_batch_keeps_its_number_when_it_is_tried_again),
        cmocka_unit_test(a_batch_that_cannot_succeed_is_given_up),
        cmocka_unit_test(failed_statements_are_counted_and_do_no_harm),
        cmocka_unit_test(a_full_queue_makes_requests_wait),
        cmocka_unit_test(what_is_left_is_written_at_the_end),
        cmocka_unit_test(a_paused_queue_does_not_retry_at_the_end),
        cmocka_unit_test(numbers_rise_over_all_connections),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
