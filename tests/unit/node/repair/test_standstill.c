/* SPDX-License-Identifier: MIT */
/* When an entry that ends whoever tries it may be left out. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/node/repair/standstill.h"

enum { ENTRY = 50 };

struct fixture {
    struct standstill s;
    struct raft *r;
    struct raft_config next; /* of the next change */
    uint64_t last;
};

/* The next entry of the log. */
static void append(struct fixture *f, uint8_t type, struct blob *payload)
{
    struct raft_entry e = {
        .index = ++f->last, .term = 1, .type = type, .payload = payload};

    assert_int_equal(raft_restore(f->r, &e, NULL), ERR_OK);
    blob_unref(payload);
}

static void change(struct fixture *f)
{
    append(f, RAFT_ENTRY_CONFIG, raft_config_encode(&f->next));
    assert_int_equal(raft_config(f->r)->index, f->last);
}

static void put(struct fixture *f, const char *id, const char *addr, bool voter)
{
    assert_int_equal(raft_config_put(&f->next, id, addr, voter), ERR_OK);
}

/* Voters 1 to 3, and a member without a vote, "x"; a snapshot, and the entry after it. */
static int setup(void **state)
{
    static struct fixture f;
    struct raft_options o = {.id = "1", .heartbeat_ms = 100, .election_ms = 100};
    struct raft_restored found = {
        .term = 1, .snapshot_index = ENTRY - 1, .snapshot_term = 1, .config = &f.next};

    f = (struct fixture){.last = ENTRY - 1};
    for (size_t i = 0; i < 4; i++) {
        const char *id = (const char *[]){"1", "2", "3", "x"}[i];

        put(&f, id, "addr", i < 3);
        assert_true(raft_config_set_directory(&f.next, id, 16 * (i + 1)));
    }
    f.next.index = ENTRY - 1;
    assert_int_equal(raft_new(&f.r, &o, &found, NULL), ERR_OK);
    append(&f, RAFT_ENTRY_APP, NULL);
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    raft_free(f->r);
    raft_config_fini(&f->next);
    return 0;
}

static void hear(struct fixture *f, const char *from, uint64_t at)
{
    standstill_hear(&f->s, raft_config(f->r), from, at);
}

/* Have all stopped, when every voter says so that there is now? */
static bool all_say_so(struct fixture *f)
{
    const struct raft_config *c = raft_config(f->r);

    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].voter) hear(f, c->members[i].id, ENTRY);
    return standstill_at(&f->s, f->r, ENTRY);
}

static void a1_only_when_every_voter_has_stopped_there(void **state)
{
    struct fixture *f = *state;

    hear(f, "1", ENTRY);
    hear(f, "2", ENTRY);
    hear(f, "x", ENTRY);
    assert_false(standstill_at(&f->s, f->r, ENTRY)); /* 3 may have applied it */
    hear(f, "3", 0);
    assert_false(standstill_at(&f->s, f->r, ENTRY));
    assert_string_equal(standstill_exception(&f->s, raft_config(f->r))->id, "3");
    hear(f, "3", ENTRY + 1);
    assert_false(standstill_at(&f->s, f->r, ENTRY));
    hear(f, "3", ENTRY);
    assert_true(standstill_at(&f->s, f->r, ENTRY));
    assert_null(standstill_exception(&f->s, raft_config(f->r)));
    assert_int_equal(standstill_of(&f->s, raft_config(f->r), "x"), ENTRY);
    assert_false(standstill_at(&f->s, f->r, 0));
}

static void a1_whoever_joined_moved_or_got_a_vote_since_does_not_hinder(void **state)
{
    struct fixture *f = *state;

    put(f, "y", "addr", false);
    change(f);
    assert_true(all_say_so(f));
    assert_true(raft_config_remove(&f->next, "y"));
    put(f, "2", "elsewhere", true);
    change(f);
    assert_false(standstill_at(&f->s, f->r, ENTRY)); /* all are to say so again */
    assert_true(all_say_so(f));
    put(f, "x", "addr", true);
    change(f);
    assert_true(all_say_so(f));
    hear(f, "x", 0);
    assert_false(standstill_at(&f->s, f->r, ENTRY));
}

static void a1_not_when_a_voter_has_left_since(void **state)
{
    struct fixture *f = *state;

    assert_true(raft_config_remove(&f->next, "3"));
    change(f);
    assert_false(all_say_so(f));
    put(f, "3", "addr", true); /* on an empty disk */
    assert_true(raft_config_set_directory(&f->next, "3", 160));
    change(f);
    assert_false(all_say_so(f));
}

static void a1_not_when_a_voter_has_come_back_on_an_old_copy(void **state)
{
    struct fixture *f = *state;

    assert_true(raft_config_set_directory(&f->next, "3", raft_directory_heir(48, 2)));
    change(f);
    assert_false(all_say_so(f));
}

static void a1_who_has_lost_its_vote_since_is_asked_too(void **state)
{
    struct fixture *f = *state;

    put(f, "3", "addr", false);
    change(f);
    assert_false(all_say_so(f));
    hear(f, "3", ENTRY);
    assert_true(standstill_at(&f->s, f->r, ENTRY));
}

static void a1_not_when_it_is_not_known_who_voted(void **state)
{
    struct fixture *f = *state;

    assert_true(all_say_so(f));
    for (size_t i = 0; i < 4; i++) hear(f, raft_config(f->r)->members[i].id, ENTRY - 1);
    assert_false(standstill_at(&f->s, f->r, ENTRY - 1)); /* before the snapshot */
}

static void what_was_said_of_other_members_counts_no_more(void **state)
{
    struct fixture *f = *state;

    hear(f, "2", ENTRY);
    change(f);
    assert_int_equal(standstill_of(&f->s, raft_config(f->r), "2"), 0);
    hear(f, "1", ENTRY);
    assert_int_equal(standstill_of(&f->s, raft_config(f->r), "2"), 0);
}

int main(void)
{
#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(a1_only_when_every_voter_has_stopped_there),
        CASE(a1_whoever_joined_moved_or_got_a_vote_since_does_not_hinder),
        CASE(a1_not_when_a_voter_has_left_since),
        CASE(a1_not_when_a_voter_has_come_back_on_an_old_copy),
        CASE(a1_who_has_lost_its_vote_since_is_asked_too),
        CASE(a1_not_when_it_is_not_known_who_voted),
        CASE(what_was_said_of_other_members_counts_no_more),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
