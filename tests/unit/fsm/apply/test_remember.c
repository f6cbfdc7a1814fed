/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/fsm/apply/once.h"
#include "core/fsm/apply/remember.h"

static int setup(void **state)
{
    struct remember *r;

    if (remember_new(&r) != ERR_OK) return -1;
    *state = r;
    return 0;
}

static int teardown(void **state)
{
    remember_free(*state);
    return 0;
}

static void put_by(struct remember *r, const char *key, size_t key_len, uint64_t age_ns,
                   const void *answer, size_t len)
{
    struct remembered m = {.index = age_ns + 1, .age_ns = age_ns, .len = len};

    m.answer = answer;
    memset(m.print, (int)key[0], sizeof m.print);
    assert_int_equal(remember_put(r, key, key_len, &m), ERR_OK);
}

static void put(struct remember *r, const char *key, uint64_t age_ns, const void *answer,
                size_t len)
{
    put_by(r, key, strlen(key), age_ns, answer, len);
}

static size_t key_of(char key[64], const char *user, int number)
{
    size_t n = strlen(user) + 1;

    memcpy(key, user, n);
    return n + (size_t)snprintf(key + n, 64 - n, "%d", number);
}

static bool find(struct remember *r, const char *key, uint64_t now_ns,
                 struct remembered *out)
{
    return remember_find(r, key, strlen(key), now_ns, out);
}

static void an_answer_is_found_under_its_key(void **state)
{
    struct remember *r = *state;
    struct remembered m;

    put(r, "a", 5, "first", 5);
    put(r, "b", 6, "", 0);
    assert_true(find(r, "a", 7, &m));
    assert_int_equal(m.index, 6);
    assert_int_equal(m.age_ns, 5);
    assert_int_equal(m.print[15], 'a');
    assert_int_equal(m.len, 5);
    assert_memory_equal(m.answer, "first", 5);
    assert_true(find(r, "b", 7, &m));
    assert_int_equal(m.len, 0);
    assert_false(find(r, "c", 7, &m));
    assert_false(find(r, "", 7, &m));
}

static void an_answer_is_forgotten_after_its_lifetime(void **state)
{
    struct remember *r = *state;
    struct remembered m;

    put(r, "a", 100, "x", 1);
    put(r, "b", 101, "y", 1);
    assert_true(find(r, "a", 100 + REMEMBER_LIFETIME_NS - 1, &m));
    assert_false(find(r, "a", 100 + REMEMBER_LIFETIME_NS, &m));
    assert_true(find(r, "b", 100 + REMEMBER_LIFETIME_NS, &m));
    assert_int_equal(remember_count(r), 1);
    /* A clock has jumped back, further than the log is old (clocks.h). */
    assert_true(find(r, "b", 0 - REMEMBER_LIFETIME_NS, &m));
}

static void a_large_answer_is_only_noted(void **state)
{
    struct remember *r = *state;
    struct remembered m;
    uint8_t *large = calloc(1, REMEMBER_ANSWER_MAX + 1);

    put(r, "just", 1, large, REMEMBER_ANSWER_MAX);
    put(r, "more", 1, large, REMEMBER_ANSWER_MAX + 1);
    assert_true(find(r, "just", 1, &m));
    assert_int_equal(m.len, REMEMBER_ANSWER_MAX);
    assert_true(find(r, "more", 1, &m));
    assert_true(m.len > REMEMBER_ANSWER_MAX);
    free(large);
}

static void old_answers_make_room_and_their_keys_stay(void **state)
{
    struct remember *r = *state;
    uint8_t *large = calloc(1, REMEMBER_ANSWER_MAX);
    struct remembered m;
    char key[64];
    size_t len;

    len = key_of(key, "bob", 1);
    put_by(r, key, len, 0, "paid", 4);
    for (int i = 0; i < 600; i++) {
        len = key_of(key, "eve", i);
        put_by(r, key, len, (uint64_t)i + 1, large, REMEMBER_ANSWER_MAX);
    }
    assert_int_equal(remember_count(r), 601);
    len = key_of(key, "eve", 0);
    assert_true(remember_find(r, key, len, 601, &m));
    assert_true(m.len > REMEMBER_ANSWER_MAX);
    len = key_of(key, "eve", 599);
    assert_true(remember_find(r, key, len, 601, &m));
    assert_int_equal(m.len, REMEMBER_ANSWER_MAX);
    len = key_of(key, "bob", 1);
    assert_true(remember_find(r, key, len, 601, &m));
    assert_int_equal(m.len, 4);
    assert_memory_equal(m.answer, "paid", 4);
    free(large);
}

static void who_has_the_most_keys_gives_up_his_own(void **state)
{
    static const char of_a_queue[24] = {0, 0, 0, 0, 0, 0, 0, 0, 'q'};
    struct remember *r = *state;
    struct remembered m;
    char key[64];
    size_t len;

    put_by(r, of_a_queue, sizeof of_a_queue, 0, "x", 1);
    for (int i = 0; i < 10; i++) {
        len = key_of(key, "bob", i);
        put_by(r, key, len, (uint64_t)i + 1, "x", 1);
    }
    for (int i = 0; i < REMEMBER_MAX; i++) {
        len = key_of(key, i % 2 ? "eve" : "", i); /* and those who have no name */
        put_by(r, key, len, (uint64_t)i + 11, "x", 1);
    }
    assert_int_equal(remember_count(r), REMEMBER_MAX);
    assert_true(remember_find(r, of_a_queue, sizeof of_a_queue, 1, &m));
    for (int i = 0; i < 10; i++) {
        len = key_of(key, "bob", i);
        assert_true(remember_find(r, key, len, 1, &m));
    }
    len = key_of(key, "", 0);
    assert_false(remember_find(r, key, len, 1, &m));
    len = key_of(key, "eve", 1);
    assert_false(remember_find(r, key, len, 1, &m));
    len = key_of(key, "eve", REMEMBER_MAX - 1);
    assert_true(remember_find(r, key, len, 1, &m));
}

/* A node that has opened a snapshot goes on as one that has seen every entry. */
static void a_full_table_from_bytes_forgets_the_same(void **state)
{
    static const char *const users[] = {"zoe", "bob", "eve"};
    struct remember *r = *state, *other;
    uint8_t *answer = calloc(1, REMEMBER_ANSWER_MAX);
    struct blob *b = NULL, *again;
    char key[64];
    size_t len;

    assert_int_equal(remember_new(&other), ERR_OK);
    for (int i = 0; i < 3000; i++) {
        len = key_of(key, users[i % 3], i);
        put_by(r, key, len, (uint64_t)i, answer, 20000 + (size_t)(i % 7) * 100);
        if (i == 1500) {
            assert_int_equal(remember_encode(r, 0, &b), ERR_OK);
            assert_int_equal(remember_decode(other, b, 0, NULL), ERR_OK);
            blob_unref(b);
        } else if (i > 1500) {
            put_by(other, key, len, (uint64_t)i, answer, 20000 + (size_t)(i % 7) * 100);
        }
    }
    assert_int_equal(remember_encode(r, 0, &b), ERR_OK);
    assert_int_equal(remember_encode(other, 0, &again), ERR_OK);
    assert_int_equal(again->len, b->len);
    assert_memory_equal(again->data, b->data, b->len);
    blob_unref(b);
    blob_unref(again);
    remember_free(other);
    free(answer);
}

static void the_table_survives_as_bytes(void **state)
{
    struct remember *r = *state, *other;
    struct blob *b, *again;
    struct remembered m;
    uint8_t *large = calloc(1, REMEMBER_ANSWER_MAX + 1);

    assert_int_equal(remember_encode(r, 3, &b), ERR_OK);
    assert_null(b);
    put(r, "a", 1, "one", 3);
    put(r, "b", 2, large, REMEMBER_ANSWER_MAX + 1);
    put(r, "c", 3, "", 0);
    assert_int_equal(remember_encode(r, 3, &b), ERR_OK);
    assert_int_equal(remember_new(&other), ERR_OK);
    put(other, "old", 1, "x", 1);
    assert_int_equal(remember_decode(other, b, 3, NULL), ERR_OK);
    assert_int_equal(remember_count(other), 3);
    assert_false(find(other, "old", 3, &m));
    assert_true(find(other, "a", 3, &m));
    assert_memory_equal(m.answer, "one", 3);
    assert_true(find(other, "b", 3, &m));
    assert_true(m.len > REMEMBER_ANSWER_MAX);
    assert_int_equal(remember_encode(other, 3, &again), ERR_OK);
    assert_int_equal(again->len, b->len);
    assert_memory_equal(again->data, b->data, b->len);
    assert_int_equal(remember_decode(other, NULL, 3, NULL), ERR_OK);
    assert_int_equal(remember_count(other), 0);
    blob_unref(b);
    blob_unref(again);
    remember_free(other);
    free(large);
}

/* Version 1 had the times of the entries; a log of that time begins with its age. */
static void a_table_of_the_first_version_keeps_its_ages(void **state)
{
    struct remember *r = *state;
    struct remembered m;
    struct blob *b;

    put(r, "a", 1, "one", 3);
    assert_int_equal(remember_encode(r, 1, &b), ERR_OK);
    b->data[0] = 1;
    b->data[1 + 8] = 7; /* the time, little endian */
    assert_int_equal(remember_decode(r, b, 10, NULL), ERR_OK);
    assert_true(find(r, "a", 10, &m));
    assert_int_equal(m.age_ns, 7);
    assert_false(find(r, "a", 7 + REMEMBER_LIFETIME_NS, &m));
    blob_unref(b);
}

/* Two nodes of which one has restarted count from other numbers. */
static void bytes_say_how_old_an_answer_is_whatever_it_is_counted_from(void **state)
{
    struct remember *r = *state;
    struct blob *b, *again;

    put(r, "a", 1, "one", 3);
    assert_int_equal(remember_encode(r, 5, &b), ERR_OK);
    assert_int_equal(remember_decode(r, b, 1000, NULL), ERR_OK);
    assert_int_equal(remember_encode(r, 1000, &again), ERR_OK);
    assert_int_equal(again->len, b->len);
    assert_memory_equal(again->data, b->data, b->len);
    blob_unref(b);
    blob_unref(again);
}

static void damaged_bytes_are_refused(void **state)
{
    struct remember *r = *state, *other;
    struct blob *b, *copy;

    put(r, "a", 1, "one", 3);
    put(r, "b", 2, "two", 3);
    assert_int_equal(remember_encode(r, 3, &b), ERR_OK);
    assert_int_equal(remember_new(&other), ERR_OK);
    for (uint32_t len = 0; len < b->len; len++) {
        copy = blob_copy(b->data, len);
        if (len == 1 || len == 1 + (b->len - 1) / 2) /* between answers */
            assert_int_equal(remember_decode(other, copy, 3, NULL), ERR_OK);
        else
            assert_int_not_equal(remember_decode(other, copy, 3, NULL), ERR_OK);
        blob_unref(copy);
    }
    copy = blob_copy(b->data, b->len);
    copy->data[0] = 9;
    assert_int_equal(remember_decode(other, copy, 3, NULL), ERR_UNSUPPORTED);
    copy->data[0] = 2;
    copy->data[1 + 38 + 4 + 38] = 'a'; /* the same key twice */
    assert_int_equal(remember_decode(other, copy, 3, NULL), ERR_CORRUPT);
    assert_int_equal(remember_count(other), 0);
    blob_unref(copy);
    blob_unref(b);
    remember_free(other);
}

/* Or he could have its VACUUM for done, for good. */
static void nobody_names_the_key_of_a_nodes_upkeep(void **state)
{
    uint8_t bytes[] = {0, 0};

    (void)state;
    for (uint8_t k = 0; k < 8; k++) {
        ProtobufCBinaryData key = {1, bytes};

        bytes[0] = k;
        assert_false(once_key_is_of(NULL, &key));
        assert_false(once_key_is_of("", &key));
        assert_false(once_key_is_of("ann", &key));
    }
}

static void it_is_known_up_to_where_transactions_were_forgotten(void **state)
{
    struct remember *r = *state;
    struct remembered found;
    struct blob *b;

    put(r,
        "\xff"
        "a\xff",
        6, "", 0);
    put(r,
        "\xff"
        "of a user",
        8, "", 0);
    assert_int_equal(remember_encode(r, 8, &b), ERR_OK);
    assert_int_equal(b->data[0], 2); /* older versions can read it */
    blob_unref(b);
    assert_false(remember_find(r, "x", 1, 9 + REMEMBER_LIFETIME_NS, &found));
    assert_int_equal(remember_forgot_to(r), 7);
    assert_int_equal(remember_encode(r, 0, &b), ERR_OK);
    assert_int_equal(remember_decode(r, NULL, 0, NULL), ERR_OK);
    assert_int_equal(remember_forgot_to(r), 0);
    assert_int_equal(remember_decode(r, b, 0, NULL), ERR_OK);
    assert_int_equal(remember_forgot_to(r), 7);
    b->len--;
    assert_int_equal(remember_decode(r, b, 0, NULL), ERR_CORRUPT);
    blob_unref(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nobody_names_the_key_of_a_nodes_upkeep),
        cmocka_unit_test_setup_teardown(an_answer_is_found_under_its_key, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_answer_is_forgotten_after_its_lifetime, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_large_answer_is_only_noted, setup, teardown),
        cmocka_unit_test_setup_teardown(old_answers_make_room_and_their_keys_stay, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(who_has_the_most_keys_gives_up_his_own, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_full_table_from_bytes_forgets_the_same, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_table_survives_as_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(a_table_of_the_first_version_keeps_its_ages,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            bytes_say_how_old_an_answer_is_whatever_it_is_counted_from, setup, teardown),
        cmocka_unit_test_setup_teardown(
            it_is_known_up_to_where_transactions_were_forgotten, setup, teardown),
        cmocka_unit_test_setup_teardown(damaged_bytes_are_refused, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
