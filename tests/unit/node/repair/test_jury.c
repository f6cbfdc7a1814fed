/* SPDX-License-Identifier: MIT */
/* Who is believed: a majority, whoever asks. */
#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/node/repair/jury.h"

enum { PATIENCE = 1000 };

struct fixture {
    struct jury jury;
    struct raft_config c;
    uint64_t now;
};

/* Voters 1 .. n, and a member without a vote, "x". */
static struct fixture *members(int n)
{
    struct fixture *f = calloc(1, sizeof *f);

    assert_non_null(f);
    raft_config_init(&f->c);
    for (int i = 1; i <= n; i++) {
        char id[2] = {(char)('0' + i), 0};

        assert_int_equal(raft_config_put(&f->c, id, "addr", true), ERR_OK);
    }
    assert_int_equal(raft_config_put(&f->c, "x", "addr", false), ERR_OK);
    f->now = 5000;
    return f;
}

static void end(struct fixture *f)
{
    raft_config_fini(&f->c);
    free(f);
}

static struct jury_opinion own(char hash)
{
    return (struct jury_opinion){.hash = (uint64_t)hash};
}

/* A capital letter is the same hash, of data that was copied from node 1. */
static struct jury_opinion opinion(char letter)
{
    if (!isupper(letter)) return own(letter);
    return (struct jury_opinion){(uint64_t)tolower(letter), jury_source("1")};
}

/* What each of them has at place, from node 1, which asks, on; ' ' is silent. */
static enum jury_verdict round_of(struct fixture *f, uint64_t place, const char *hashes)
{
    jury_ask(&f->jury, &f->c, "1", place, opinion(hashes[0]), f->now);
    for (int i = 1; hashes[i]; i++) {
        char id[2] = {(char)('1' + i), 0};

        if (hashes[i] != ' ') jury_hear(&f->jury, &f->c, id, place, opinion(hashes[i]));
    }
    return jury_decide(&f->jury, &f->c, PATIENCE, f->now);
}

static enum jury_verdict later(struct fixture *f)
{
    f->now += PATIENCE;
    return jury_decide(&f->jury, &f->c, PATIENCE, f->now);
}

static const char *next(struct fixture *f)
{
    const struct raft_member *m = jury_next(&f->jury, &f->c, "1");

    return m ? m->id : "";
}

static void a2_the_majority_is_right_whoever_asks(void **state)
{
    static const struct {
        const char *hashes;
        char agreed;
    } cases[] = {{"aab", 'a'}, {"abb", 'b'}, {"aaa", 'a'}, {"a b", 0},
                 {"ab ", 0},   {"aa ", 'a'}, {"a a", 'a'}, {"abc", 0}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fixture *f = members(3);
        enum jury_verdict v = round_of(f, 7, cases[i].hashes);

        if (cases[i].agreed) {
            assert_int_equal(v, JURY_AGREED);
            assert_int_equal(f->jury.agreed_index, 7);
            assert_int_equal(f->jury.agreed_hash, cases[i].agreed);
            assert_int_equal(later(f), JURY_OPEN); /* it was decided once */
        } else {
            assert_int_equal(v, strchr(cases[i].hashes, ' ') ? JURY_OPEN : JURY_SPLIT);
        }
        end(f);
    }
}

static void a2_a_copy_counts_once_with_its_source(void **state)
{
    static const struct {
        const char *hashes;
        enum jury_verdict verdict;
        char agreed;
    } cases[] = {{"abA", JURY_SPLIT, 0},      {"a A", JURY_SILENT, 0},
                 {"aaA", JURY_AGREED, 'a'},   {"aAA", JURY_AGREED, 'a'},
                 {"abB", JURY_AGREED, 'b'},   {"aBB", JURY_SPLIT, 0},
                 {"aAAbb", JURY_AGREED, 'b'}, {"aAAb ", JURY_SPLIT, 0},
                 {"aAAa ", JURY_AGREED, 'a'}, {"aAA  ", JURY_SILENT, 0}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct fixture *f = members((int)strlen(cases[i].hashes));
        enum jury_verdict v = round_of(f, 7, cases[i].hashes);

        assert_int_equal(v == JURY_OPEN ? later(f) : v, cases[i].verdict);
        assert_int_equal(f->jury.agreed_hash, cases[i].agreed);
        end(f);
    }
}

static void who_is_silent_is_waited_for_but_not_for_ever(void **state)
{
    struct fixture *f = members(3);

    (void)state;
    assert_int_equal(round_of(f, 7, "ab "), JURY_OPEN);
    f->now += PATIENCE - 1;
    assert_int_equal(jury_decide(&f->jury, &f->c, PATIENCE, f->now), JURY_OPEN);
    assert_int_equal(later(f), JURY_SPLIT);
    assert_int_equal(round_of(f, 8, "a  "), JURY_OPEN);
    assert_int_equal(later(f), JURY_SILENT); /* which is no difference */
    end(f);
}

/* Else somebody would have to look at his data because of what is mended already. */
static void who_has_healed_does_not_differ_any_more(void **state)
{
    struct fixture *f = members(3);

    (void)state;
    assert_int_equal(round_of(f, 7, "ab "), JURY_OPEN);
    jury_hear(&f->jury, &f->c, "2", 7, own(0));
    assert_int_equal(later(f), JURY_SILENT);
    assert_int_equal(round_of(f, 8, "ab "), JURY_OPEN);
    jury_hear(&f->jury, &f->c, "1", 8, own(0)); /* who asks */
    assert_int_equal(later(f), JURY_SILENT);
    end(f);
}

/* The last one left would never look at its own data, nor give them to anybody. */
static void who_differed_and_is_gone_is_not_waited_for_either(void **state)
{
    struct fixture *f = members(3);
    enum jury_verdict v = JURY_SILENT;
    int rounds = 0;

    (void)state;
    assert_int_equal(round_of(f, 7, "ab "), JURY_OPEN);
    assert_int_equal(later(f), JURY_SPLIT);
    assert_string_equal(next(f), "2");
    for (; v == JURY_SILENT && rounds < 100; rounds++) {
        assert_int_equal(round_of(f, 8, "a  "), JURY_OPEN);
        v = later(f);
    }
    assert_int_equal(v, JURY_SPLIT);
    assert_true(rounds > 1);
    assert_string_equal(next(f), "1");
    assert_string_equal(next(f), "");
    end(f);
}

/* First who differs, then who does not, the one that asks last; and once each. */
static void where_nobody_knows_each_looks_in_its_turn(void **state)
{
    struct fixture *f = members(4);

    (void)state;
    assert_int_equal(round_of(f, 7, "aabb"), JURY_SPLIT);
    assert_string_equal(next(f), "3");
    assert_int_equal(round_of(f, 8, "aabb"), JURY_SPLIT);
    assert_string_equal(next(f), "4");
    assert_string_equal(next(f), "2");
    assert_string_equal(next(f), "1");
    assert_string_equal(next(f), "");
    assert_int_equal(round_of(f, 9, "abbb"), JURY_AGREED);
    assert_int_equal(round_of(f, 10, "aabb"), JURY_SPLIT); /* it is another difference */
    assert_string_equal(next(f), "3");
    end(f);
}

static void what_does_not_count_is_left_out(void **state)
{
    struct fixture *f = members(3);

    (void)state;
    jury_ask(&f->jury, &f->c, "1", 7, own('a'), f->now);
    jury_hear(&f->jury, &f->c, "x", 7, own('a')); /* has no vote */
    jury_hear(&f->jury, &f->c, "9", 7, own('a')); /* is nobody */
    jury_hear(&f->jury, &f->c, "2", 6, own('a')); /* speaks of something else */
    jury_hear(&f->jury, &f->c, "2", 7, own(0));   /* has nothing to compare */
    assert_int_equal(jury_decide(&f->jury, &f->c, PATIENCE, f->now), JURY_OPEN);
    f->c.index = 12; /* other members: what was told may be of others */
    jury_hear(&f->jury, &f->c, "2", 7, own('a'));
    assert_int_equal(jury_decide(&f->jury, &f->c, PATIENCE, f->now), JURY_SILENT);
    end(f);
}

static void somebody_who_is_right_leads_next(void **state)
{
    struct fixture *f = members(3);

    (void)state;
    assert_null(jury_successor(&f->jury, &f->c, "1"));
    assert_int_equal(round_of(f, 7, "abb"), JURY_AGREED);
    assert_string_equal(jury_successor(&f->jury, &f->c, "1")->id, "2");
    assert_int_equal(round_of(f, 8, "bab"), JURY_AGREED);
    assert_string_equal(jury_successor(&f->jury, &f->c, "1")->id, "3");
    end(f);
}

static void a_node_alone_agrees_with_itself(void **state)
{
    struct fixture *f = members(1);

    (void)state;
    assert_int_equal(round_of(f, 7, "a"), JURY_AGREED);
    end(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a2_the_majority_is_right_whoever_asks),
        cmocka_unit_test(a2_a_copy_counts_once_with_its_source),
        cmocka_unit_test(who_is_silent_is_waited_for_but_not_for_ever),
        cmocka_unit_test(who_has_healed_does_not_differ_any_more),
        cmocka_unit_test(who_differed_and_is_gone_is_not_waited_for_either),
        cmocka_unit_test(where_nobody_knows_each_looks_in_its_turn),
        cmocka_unit_test(what_does_not_count_is_left_out),
        cmocka_unit_test(somebody_who_is_right_leads_next),
        cmocka_unit_test(a_node_alone_agrees_with_itself),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
