/* SPDX-License-Identifier: MIT */
/* What name servers and stores say is not believed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "core/cluster/discovery/internal.h"

/* A question, a CNAME, and SRV 0 0 4002 n1.db, with pointers to the question's name. */
static const uint8_t ANSWER[] = {
    0, 1,    0x81, 0x80, 0, 1, 0, 2,  0, 0, 0, 0, 2,    'd',  'b', 0,    0,   33,   0,
    1, 0xc0, 12,   0,    5, 0, 1, 0,  0, 0, 0, 0, 2,    0xc0, 12,  0xc0, 12,  0,    33,
    0, 1,    0,    0,    0, 0, 0, 11, 0, 0, 0, 0, 0x0f, 0xa2, 2,   'n',  '1', 0xc0, 12};

static void note(void *arg, const char *target, uint16_t port)
{
    buf_printf(arg, "%s:%u", target, port);
}

static void srv_records_are_read_among_others(void **state)
{
    struct buf b;

    (void)state;
    buf_init(&b, 0);
    assert_true(dns_each_srv(ANSWER, sizeof ANSWER, &b, note));
    buf_append_u8(&b, 0);
    assert_string_equal((char *)b.data, "n1.db:4002");
    buf_fini(&b);
}

static void no_cut_or_changed_answer_is_read_beyond_its_end(void **state)
{
    struct buf b;

    (void)state;
    buf_init(&b, 0);
    for (size_t len = 1; len <= sizeof ANSWER; len++) {
        uint8_t *m = malloc(len);

        memcpy(m, ANSWER, len);
        assert_int_equal(dns_each_srv(m, len, &b, note), len == sizeof ANSWER);
        for (size_t i = 0; i < len * 256; i++) {
            m[i / 256] = (uint8_t)i;
            buf_clear(&b);
            (void)dns_each_srv(m, len, &b, note);
            m[i / 256] = ANSWER[i / 256];
        }
        free(m);
    }
    buf_fini(&b);
}

static void base64_is_that_of_the_rfc(void **state)
{
    static const char *const pairs[][2] = {{"", ""},
                                           {"f", "Zg=="},
                                           {"fo", "Zm8="},
                                           {"foo", "Zm9v"},
                                           {"\xff\xef\xfe!", "/+/+IQ=="}};
    struct buf b;

    (void)state;
    buf_init(&b, 0);
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        buf_clear(&b);
        kv_base64(&b, pairs[i][0]);
        assert_string_equal((char *)b.data, pairs[i][1]);
        buf_clear(&b);
        assert_true(kv_unbase64(&b, pairs[i][1]));
        assert_string_equal((char *)b.data, pairs[i][0]);
    }
    assert_false(kv_unbase64(&b, "Z"));
    assert_false(kv_unbase64(&b, "Zg=g"));
    assert_false(kv_unbase64(&b, "Z g"));
    buf_fini(&b);
}

static void an_address_is_a_host_and_a_port_and_no_more(void **state)
{
    static const char *const wrong[] = {
        "",     "h",     ":1",    "h:",     "h:0",  "h:65536",
        "h:1/", "u@h:1", "::1:1", "[::1:1", "[]:1", "a b:1"};

    (void)state;
    assert_true(config_is_address("a-b.c_d:65535"));
    assert_true(config_is_address("[fe80::1%eth0]:1"));
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_false(config_is_address(wrong[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(srv_records_are_read_among_others),
        cmocka_unit_test(no_cut_or_changed_answer_is_read_beyond_its_end),
        cmocka_unit_test(base64_is_that_of_the_rfc),
        cmocka_unit_test(an_address_is_a_host_and_a_port_and_no_more),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
