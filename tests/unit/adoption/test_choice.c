/* SPDX-License-Identifier: MIT */
/* The choice of an adoption's source, and the facts that a replay's commits establish for it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/adoption/choice.h"
#include "core/adoption/evidence.h"

/* The table as a decision tree. */
static struct choice intended(unsigned f)
{
    if (f & CHOICE_FORCED_LOG) return (struct choice){1, CHOICE_REPLAY};
    if (f & CHOICE_DOUBT_OPEN) return (struct choice){2, CHOICE_REFUSE_DOUBT};
    if (f & CHOICE_MISSED_ROW) return (struct choice){3, CHOICE_REFUSE_CONFLICT};
    if (f & CHOICE_SERVED && f & CHOICE_CONVERGES &&
        f & (CHOICE_INTACT | CHOICE_PLAUSIBLE))
        return (struct choice){f & CHOICE_INTACT ? 4 : 5, CHOICE_FILE};
    if (f & CHOICE_DIVERGED) {
        if (f & CHOICE_SERVED && f & CHOICE_INTACT)
            return f & CHOICE_COMPLETE ? (struct choice){6, CHOICE_FILE}
                                       : (struct choice){7, CHOICE_REFUSE_CONFLICT};
        if (f & CHOICE_V7_OPEN) return (struct choice){8, CHOICE_REFUSE_CONFLICT};
    }
    return f & CHOICE_DOUBT_DIFFERS ? (struct choice){9, CHOICE_REFUSE_DOUBT}
                                    : (struct choice){10, CHOICE_REPLAY};
}

static void each_combination_of_facts_selects_the_intended_row(void **state)
{
    (void)state;
    for (unsigned f = 0; f <= CHOICE_ALL_FACTS; f++) {
        assert_int_equal(choice_decide(f).row, intended(f).row);
        assert_int_equal(choice_decide(f).source, intended(f).source);
    }
}

static void the_rest_is_executed_exactly_if_it_can_change_the_choice(void **state)
{
    const unsigned rest = CHOICE_CONVERGES | CHOICE_COMPLETE;

    (void)state;
    for (unsigned f = 0; f <= CHOICE_ALL_FACTS; f++)
        assert_int_equal(choice_needs_rest(f & ~rest),
                         intended(f & ~rest).row != intended(f | rest).row);
}

/* Each word is a commit, and the first is the snapshot. Afterwards, rows differ (x), volatile values
 * differ unexpectedly (v), or neither (=). The commit writes (w), also a witness (W), is partial (p),
 * has a rejection (r), reads the clock (c), draws (d), uses a feature (f) or a doubtful argument (a),
 * has a miss (m), or uses a random value (u). */
static const struct evidence *follow(const char *words)
{
    static struct evidence e;

    memset(&e, 0, sizeof e);
    for (uint64_t index = 0; *words; index++) {
        bool has[128] = {0};

        while (*words && !has[' ']) has[(int)*words++] = true;
        const struct diff_counts counts = {
            .rows = {[GRADE_OTHER] = has['x'], [GRADE_VOLATILE] = has['v']},
            .has_write = has['w'] || has['W'],
            .has_witness = has['W']};
        const struct tail_commit commit = {{.index = index}, has['c'], has['d'], has['r'],
                                           has['p'],         has['m'], has['u']};

        if (has['f']) evidence_add_doubt(&e, index, "feature", true);
        if (has['a']) evidence_add_doubt(&e, index, "argument", false);
        if (index == 0)
            evidence_move(&e, commit.end, counts);
        else
            evidence_add_commit(&e, &commit, counts);
    }
    return &e;
}

static void the_position_is_the_first_match_or_else_the_last_witness(void **state)
{
    static const struct {
        const char *commits;
        uint64_t position;
        bool is_matched, is_plausible;
    } cases[] = {{"= xw =w", 0, true, true},      {"x xW =w =w xW", 2, true, true},
                 {"x vW vw xw", 1, true, false},  {"x vW =w =w", 2, true, true},
                 {"x xW xW xw", 2, false, false}, {"x xw", 0, false, false}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct evidence *e = follow(cases[i].commits);

        if (e->position.index != cases[i].position ||
            e->is_matched != cases[i].is_matched ||
            e->is_plausible != cases[i].is_plausible)
            fail_msg("%s", cases[i].commits);
    }
}

static void only_commits_after_the_position_belong_to_the_rest(void **state)
{
    const struct evidence *e = follow("x xwpr =Wc =");

    (void)state;
    assert_true(!e->rest.write && !e->rest.partial_write && !e->rest.rejection &&
                e->read_clock && !e->drew_random);
    e = follow("= xwd xwp xr xp");
    assert_true(e->rest.write == 1 && e->rest.partial_write == 2 &&
                e->rest.rejection == 3 && !e->read_clock && e->drew_random);
}

static void a_miss_counts_only_once_a_random_value_was_used(void **state)
{
    (void)state;
    assert_true(follow("= xwd xmu")->rest.has_missed_row);
    assert_true(follow("= xwd xwu xm xw")->rest.has_missed_row);
    assert_false(follow("= xwd xm xwu")->rest.has_missed_row);
    assert_false(follow("= xwd xmu =w xwd xm")->rest.has_missed_row);
}

static void a_doubt_is_settled_only_by_what_the_file_shows(void **state)
{
    static const struct {
        const char *commits;
        bool is_open, is_suspect;
    } cases[] = {{"x xw", false, false},     {"= xwf", true, false},
                 {"=f", true, false},        {"x =Wf xwf", false, false},
                 {"x =Wa xwa", true, false}, {"x =Wf xwfa", true, false},
                 {"x =Wa xw", false, false}, {"= =a", true, false},
                 {"= =wf", false, false},    {"v vf", false, false},
                 {"= xw xf", true, false},   {"v vwf", true, true},
                 {"x xwf vW", false, true},  {"x vWf", false, false},
                 {"x vWa", false, true},     {"x xWf", false, true}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct evidence *e = follow(cases[i].commits);

        if (!evidence_find_open(e) == cases[i].is_open ||
            !evidence_find_suspect(e) == cases[i].is_suspect)
            fail_msg("%s", cases[i].commits);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_combination_of_facts_selects_the_intended_row),
        cmocka_unit_test(the_rest_is_executed_exactly_if_it_can_change_the_choice),
        cmocka_unit_test(the_position_is_the_first_match_or_else_the_last_witness),
        cmocka_unit_test(only_commits_after_the_position_belong_to_the_rest),
        cmocka_unit_test(a_miss_counts_only_once_a_random_value_was_used),
        cmocka_unit_test(a_doubt_is_settled_only_by_what_the_file_shows)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
