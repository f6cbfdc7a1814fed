/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/buf.h"
#include "core/base/rand.h"
#include "core/backup/incremental/catalog.h"
#include "core/backup/incremental/origin.h"

#define S   UINT64_C(1000000000)
#define DAY INT64_C(86400)

static struct why why;

static void times_are_read_with_their_zone(void **state)
{
    static const char *const wrong[] = {"0",
                                        "-1",
                                        "99999999999999999999",
                                        "2026-12-17",
                                        "2026-12-17T14:32:00",
                                        "2026-12-17T14:32:00.Z",
                                        "2026-12-17T24:00:00Z",
                                        "2026-13-17T14:32:00Z",
                                        "2026-12-17T14:32:00+1",
                                        "2026-12-17T14:32:00Zx",
                                        "1969-12-31T23:59:59Z",
                                        "9999-12-17T14:32:00Z"};
    struct link_until u;

    (void)state;
    assert_int_equal(link_parse_until(&u, "2026-12-17T14:32:00Z", "", &why), ERR_OK);
    assert_int_equal(u.value, 1797517920 * S);
    assert_int_equal(link_parse_until(&u, "2026-12-17T16:02:00.5+01:30", "", &why),
                     ERR_OK);
    assert_int_equal(u.value, 1797517920 * S + S / 2);
    assert_int_equal(
        link_parse_until(&u, "2026-12-17T09:32:00.0000000019-05:00", "", &why), ERR_OK);
    assert_int_equal(u.value, 1797517920 * S + 1);
    assert_int_equal(link_parse_until(&u, "17", "00000000000000ab", &why), ERR_OK);
    assert_true(u.kind == UNTIL_INDEX && u.value == 17 && u.history == 0xab);
    assert_int_equal(link_parse_until(&u, "", "ab", &why), ERR_INVALID);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(link_parse_until(&u, wrong[i], "", &why), ERR_INVALID);
}

static void a_name_is_read_only_as_it_is_written(void **state)
{
    const struct link l = {.history = 7,
                           .number = 12,
                           .time_ns = 1797517920 * S + 5,
                           .from = 3,
                           .to = INT64_MAX,
                           .image = 2,
                           .hash = UINT64_MAX,
                           .sum = 9,
                           .kind = LINK_DELTA};
    char name[LINK_NAME_MAX], other[LINK_NAME_MAX];
    struct link got;

    (void)state;
    link_name(name, &l);
    assert_true(link_parse(&got, name));
    assert_true(got.time_ns == l.time_ns && got.to == l.to && got.kind == l.kind);
    for (size_t i = 0; name[i]; i++) {
        strcpy(other, name);
        other[i] = '/';
        assert_false(link_parse(&got, other));
        other[i] = '\0';
        assert_false(link_parse(&got, other));
    }
}

/* A letter for each object: base, delta, log of 10 entries; "." is a log that is lost.  The
 * n-th ends at begin + n seconds. */
static void add(struct catalog *c, uint64_t history, uint64_t begin, const char *kinds)
{
    struct link l = {.history = history, .to = 10};

    for (; *kinds; kinds++) {
        l.image = l.number && l.kind != LINK_LOG ? l.number : l.image;
        l.kind = *kinds == 'b' ? LINK_BASE : *kinds == 'd' ? LINK_DELTA : LINK_LOG;
        l.from = l.to;
        l.to += l.kind == LINK_LOG ? 10 : 0;
        l.parent = l.sum;
        l.sum = ++l.number;
        l.time_ns = (begin + l.number) * S;
        if (*kinds != '.') assert_int_equal(catalog_add(c, &l, &why), ERR_OK);
    }
    catalog_judge(c);
}

static void of_two_that_were_written_side_by_side_none_is_the_newest(void **state)
{
    struct link_until until = {0};
    struct catalog c = {0};
    struct catalog_plan p;

    (void)state;
    add(&c, 1, 100, "blll");
    add(&c, 2, 101, "blll");
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_CONFLICT);
    until.history = 1;
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_OK);
    add(&c, 3, 200, "bl");
    until.history = 0;
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_OK);
    assert_int_equal(p.last->history, 3);
    until = (struct link_until){.kind = UNTIL_TIME, .value = 150 * S};
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_INVALID);
    assert_non_null(
        strstr(why.text, "last good point is 1970-01-01T00:01:45Z (entry 40)"));
    catalog_fini(&c);
}

static bool is_linear(const char *kinds, uint64_t changed, uint64_t its_image)
{
    struct catalog_chain chain = {0};
    struct catalog c = {0};

    add(&c, 1, 100, kinds);
    assert_true(catalog_next(&c, &chain));
    if (changed) catalog_find(&chain, changed)->image = its_image;
    const bool linear = catalog_images_are_linear(&chain);

    catalog_fini(&c);
    return linear;
}

static void no_delta_is_built_across_a_late_image(void **state)
{
    (void)state;
    assert_true(is_linear("bldldl", 0, 0));
    assert_true(is_linear("bl.l", 0, 0));
    assert_false(is_linear("bl.l", 4, 3)); /* a base may still arrive as 3 */
    assert_true(
        is_linear("bldl", 4, 1)); /* the log was written before the delta arrived */
    assert_false(is_linear("bldldl", 5, 1)); /* 3 arrived after 5 was built on 1 */
    assert_true(is_linear("bldldlbl", 5, 1));
}

static bool note(void *dropped, const struct link *l)
{
    buf_printf(dropped, "%d.%d ", (int)l->history, (int)l->number);
    return true;
}

static void assert_dropped(const struct catalog *c, uint64_t for_s, uint64_t bases,
                           const char *expected)
{
    struct catalog_chain own = {0};
    struct buf dropped;

    buf_init(&dropped, 0);
    assert_true(catalog_next(c, &own));
    catalog_expire(c, &own, &(struct catalog_keep){for_s * S, bases, 3 * S, 0}, 110 * S,
                   note, &dropped);
    buf_append_u8(&dropped, 0);
    assert_string_equal((char *)dropped.data, expected);
    buf_fini(&dropped);
}

static void nothing_goes_that_a_moment_which_is_kept_needs(void **state)
{
    struct catalog c = {0};

    (void)state;
    add(&c, 1, 100, "blbldlbl");
    add(&c, 2, 50, "bl");
    add(&c, 3, 103, "bl");
    assert_dropped(&c, 0, 4, "");
    assert_dropped(&c, 100, 1, "");
    assert_dropped(&c, 0, 2, "1.1 1.2 ");
    assert_dropped(&c, 4, 1, "1.1 1.2 2.1 2.2 ");
    assert_dropped(&c, 3, 1, "1.1 1.2 1.3 1.4 1.5 1.6 2.1 2.2 3.1 3.2 ");
    catalog_fini(&c);
}

/* The clock is wrong by so many seconds for the objects first to last of a history. */
static void shift(struct catalog *c, uint64_t history, uint64_t first, uint64_t last,
                  int64_t seconds)
{
    for (struct link *l = c->links; l < c->links + c->n; l++)
        if (l->history == history && l->number >= first && l->number <= last)
            l->time_ns += (uint64_t)seconds * S;
}

/* Of the object that has the moment half a second after that one; 0: it is in doubt. */
static uint64_t number_at(const struct catalog *c, uint64_t second)
{
    const struct link_until until = {.kind = UNTIL_TIME, .value = second * S + S / 2};
    struct catalog_plan p;
    enum err e = catalog_plan(&p, c, &until, &why);

    assert_true(e == ERR_OK || e == ERR_CONFLICT);
    return e ? 0 : p.last->number;
}

static void a6_a_time_around_which_the_clock_was_set_back_is_refused(void **state)
{
    struct catalog c = {0};
    struct buf said;

    (void)state;
    add(&c, 1, 10000, "blllllll");
    shift(&c, 1, 4, 5, 3600);
    assert_int_equal(number_at(&c, 10002), 3);
    assert_int_equal(number_at(&c, 10004), 0);
    assert_int_equal(number_at(&c, 10007), 0);
    assert_non_null(strstr(why.text, "between entries 50 and 60"));
    assert_non_null(strstr(why.text, "it is 70 to 80, or 30 to 40."));
    buf_init(&said, 0);
    catalog_describe(&c, &said);
    buf_append_u8(&said, 0);
    assert_non_null(strstr((char *)said.data, "(entry 50)\n  the clock was set back"));
    buf_fini(&said);
    shift(&c, 1, 4, 5, -7200);
    assert_int_equal(number_at(&c, 10003), 0);
    assert_non_null(strstr(why.text, "it is 50 to 60, or 30 to 40."));
    assert_int_equal(number_at(&c, 10007), 8);
    catalog_fini(&c);
}

static bool count(void *n, const struct link *l)
{
    (void)l;
    ++*(int *)n;
    return true;
}

/* How many objects go, if a week is kept and the clock shows the time of the last? */
static int expired(const struct catalog *c, uint64_t rested_s)
{
    const struct catalog_keep keep = {7 * DAY * S, 2, rested_s * S, 0};
    struct catalog_chain own = {0};
    int n = 0;

    assert_true(catalog_next(c, &own));
    catalog_expire(c, &own, &keep, catalog_last(&own)->time_ns, count, &n);
    return n;
}

static void a6_nothing_goes_because_a_clock_has_jumped(void **state)
{
    struct catalog c = {0};

    (void)state;
    add(&c, 1, 100, "bbbbbbbbbbbb");
    for (uint64_t i = 2; i <= 8; i++) shift(&c, 1, i, 12, DAY);
    shift(&c, 1, 9, 9, 365 * DAY);
    shift(&c, 1, 11, 12, 365 * DAY);
    assert_int_equal(expired(&c, 0), 0);
    assert_int_equal(expired(&c, 2 * DAY), 2);
    catalog_fini(&c);
    add(&c, 1, 100, "bbbbbbbbbbbb"); /* written to once a day */
    for (uint64_t i = 2; i <= 12; i++) shift(&c, 1, i, 12, DAY);
    assert_int_equal(expired(&c, 0), 3);
    catalog_fini(&c);
}

static void a6_a_history_that_ended_under_a_fast_clock_is_not_the_newest(void **state)
{
    struct link_until until = {0};
    struct catalog c = {0};
    struct catalog_plan p;
    struct link next = {.history = 2, .time_ns = 200 * S, .to = 10};

    (void)state;
    add(&c, 1, 100, "blll");
    shift(&c, 1, 1, 4, 365 * DAY);
    next.number = catalog_first_number(&c);
    assert_int_equal(catalog_add(&c, &next, &why), ERR_OK);
    catalog_judge(&c);
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_CONFLICT);
    until.now_ns = 400 * DAY * S;
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_CONFLICT);
    until.now_ns = 300 * S;
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_OK);
    assert_int_equal(p.last->history, 2);
    catalog_fini(&c);

    add(&c, 1, 100, "blllllllllll"); /* side by side */
    add(&c, 2, 101, "b");
    shift(&c, 1, 4, 12, 365 * DAY);
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_CONFLICT);
    for (uint64_t i = 4; i <= 12; i++) shift(&c, 1, i, 12, DAY);
    assert_int_equal(catalog_plan(&p, &c, &until, &why), ERR_OK);
    catalog_fini(&c);
}

static bool note_cluster(void *clusters, const struct link *l)
{
    *(unsigned *)clusters |= 1U << (l->history >> 32);
    return true;
}

/* The clusters that lose objects to cluster 1, as bits. */
static unsigned expired_clusters(uint64_t origin, uint64_t parent, uint64_t oldest)
{
    struct catalog_chain own = {0};
    struct catalog c = {0};
    unsigned clusters = 0;

    add(&c, origin_new_history(1, 7, origin), 100, "bl");
    add(&c, parent, 50, "bl");
    if (oldest) add(&c, oldest, 10, "bl");
    assert_true(catalog_next(&c, &own));
    assert_true(catalog_expire(&c, &own, &(struct catalog_keep){S, 1, 3 * S, 0}, 110 * S,
                               note_cluster, &clusters));
    catalog_fini(&c);
    return clusters;
}

static void only_histories_that_ours_continues_expire_and_the_oldest_first(void **state)
{
    const uint64_t oldest = origin_new_history(3, 7, 0),
                   parent = origin_new_history(2, 7, oldest);

    (void)state;
    assert_int_equal(expired_clusters(0, parent, oldest), 0);
    assert_int_equal(expired_clusters(parent, parent, oldest), 1U << 3);
    assert_int_equal(expired_clusters(parent, parent, 0), 1U << 2);
}

static void a_history_without_an_origin_is_the_default_after_a_day(void **state)
{
    const uint64_t earlier = origin_new_history(1, 7, 0),
                   later = origin_new_history(2, 7, 0);
    struct catalog c = {0};
    struct catalog_plan p;

    (void)state;
    add(&c, earlier, 10, "bl");
    add(&c, later, 100, "blllllllllll");
    assert_int_equal(catalog_plan(&p, &c, &(struct link_until){0}, &why), ERR_CONFLICT);
    for (uint64_t i = 2; i <= 12; i++) shift(&c, later, i, 12, DAY);
    assert_int_equal(catalog_plan(&p, &c, &(struct link_until){0}, &why), ERR_OK);
    assert_int_equal(p.last->history, later);
    catalog_fini(&c);
}

static void check_plan(const struct catalog_plan *p, const struct link_until *until)
{
    uint64_t reach = p->image->to;

    assert_true(p->image >= p->chain.links && p->image->whole);
    for (const struct link *l = p->image + 1; l <= p->last; l++) {
        if (l->kind != LINK_LOG || !l->good || l->to <= reach) continue;
        assert_true(!l->damaged && l->from <= reach);
        reach = l->to;
    }
    assert_true(reach >= p->last->to);
    if (until->kind == UNTIL_INDEX)
        assert_true(p->image->to <= until->value && until->value <= reach);
}

/* Whoever can write to the store chooses the names. */
static void whatever_is_listed_a_plan_leads_to_its_end_without_a_gap(void **state)
{
    struct rand r;

    (void)state;
    rand_init(&r, 1);
    for (int round = 0; round < 30000; round++) {
        struct link_until until = {.kind = rand_below(&r, 3),
                                   .value = 1 + rand_below(&r, 6)};
        struct catalog c = {0};
        struct catalog_plan p;
        struct buf said;

        for (uint64_t n = rand_below(&r, 9); n > 0; n--) {
            struct link l = {.history = 1 + (rand_below(&r, 8) == 0),
                             .number = 1 + rand_below(&r, 8),
                             .time_ns = rand_below(&r, 7),
                             .to = 1 + rand_below(&r, 6),
                             .sum = rand_below(&r, 2),
                             .kind = rand_below(&r, 3),
                             .damaged = rand_below(&r, 9) == 0};

            l.from = rand_below(&r, l.to + 1);
            l.image = rand_below(&r, l.number);
            assert_int_equal(catalog_add(&c, &l, &why), ERR_OK);
        }
        catalog_judge(&c);
        if (catalog_plan(&p, &c, &until, &why) == ERR_OK) check_plan(&p, &until);
        buf_init(&said, 0);
        catalog_describe(&c, &said);
        buf_fini(&said);
        catalog_fini(&c);
    }
}

static void inserting_a_link_equals_judging_all(void **state)
{
    struct rand r;

    (void)state;
    rand_init(&r, 1);
    for (int round = 0; round < 300; round++) {
        struct catalog quick = {0}, slow = {0};

        for (uint64_t sum = 1; sum < 40; sum++) {
            const struct link first = {.history = 1 + rand_below(&r, 3), .to = 1};
            const struct link *parent =
                quick.chained && rand_below(&r, 8)
                    ? &quick.links[quick.chained - 1 -
                                   rand_below(&r, quick.chained) * rand_below(&r, 2)]
                    : &first;
            const struct link l = {.history = parent->history,
                                   .number = parent->number + 1 + !rand_below(&r, 8),
                                   .from = parent->to + !rand_below(&r, 16),
                                   .to = parent->to + 1 + rand_below(&r, 2),
                                   .image = parent->number,
                                   .parent = parent->sum + !rand_below(&r, 16),
                                   .sum = sum,
                                   .kind =
                                       rand_below(&r, 3) ? LINK_LOG : rand_below(&r, 2)};

            assert_null(catalog_search(&quick, &l));
            assert_int_equal(catalog_insert(&quick, &l, &why), ERR_OK);
            assert_int_equal(catalog_add(&slow, &l, &why), ERR_OK);
            catalog_judge(&slow);
            assert_int_equal(quick.chained, slow.chained);
            for (size_t i = 0; i < slow.n; i++) {
                const struct link *a = &quick.links[i], *b = &slow.links[i];

                assert_ptr_equal(catalog_search(&quick, b), a);
                assert_true(a->stray == b->stray && a->whole == b->whole &&
                            a->good == b->good && a->inside == b->inside);
            }
        }
        catalog_fini(&quick);
        catalog_fini(&slow);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_are_read_with_their_zone),
        cmocka_unit_test(a_name_is_read_only_as_it_is_written),
        cmocka_unit_test(inserting_a_link_equals_judging_all),
        cmocka_unit_test(no_delta_is_built_across_a_late_image),
        cmocka_unit_test(of_two_that_were_written_side_by_side_none_is_the_newest),
        cmocka_unit_test(nothing_goes_that_a_moment_which_is_kept_needs),
        cmocka_unit_test(a6_a_time_around_which_the_clock_was_set_back_is_refused),
        cmocka_unit_test(a6_nothing_goes_because_a_clock_has_jumped),
        cmocka_unit_test(only_histories_that_ours_continues_expire_and_the_oldest_first),
        cmocka_unit_test(a_history_without_an_origin_is_the_default_after_a_day),
        cmocka_unit_test(a6_a_history_that_ended_under_a_fast_clock_is_not_the_newest),
        cmocka_unit_test(whatever_is_listed_a_plan_leads_to_its_end_without_a_gap),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
