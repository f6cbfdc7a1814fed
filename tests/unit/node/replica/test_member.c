/* SPDX-License-Identifier: MIT */
/*
 * A sole voter on a host made of lists: nothing is durable or applied until the test says
 * so.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/list.h"
#include "core/fsm/apply/command.h"
#include "core/node/replica/member.h"

struct host {
    struct raft *raft;
    struct member *member;
    struct verdict_table verdicts;
    struct wal_job *wal[64];
    size_t n_wal;
    struct apply_job *apply[64];
    size_t n_apply;
    int fatal;
    uint64_t now;
    uint64_t wall;
    uint32_t took_us;
};

static void to_wal(void *h, struct wal_job *job)
{
    struct host *host = h;

    assert_true(host->n_wal < 64);
    host->wal[host->n_wal++] = job;
}

static void to_apply(void *h, struct apply_job *job)
{
    struct host *host = h;

    assert_true(host->n_apply < 64);
    host->apply[host->n_apply++] = job;
}

static void send_nobody(void *h, const struct raft_message *m, size_t n)
{
    (void)h;
    (void)m;
    (void)n;
    fail_msg("a sole voter writes to nobody");
}

static void changed(void *h, const struct raft_effects *fx)
{
    (void)h;
    (void)fx;
}

static void no_snapshot(void *h, const char *peer, uint64_t index)
{
    (void)h;
    (void)peer;
    (void)index;
}

static void no_install(void *h, const char *from, uint64_t index, uint64_t term)
{
    (void)h;
    (void)from;
    (void)index;
    (void)term;
}

static void fatal(void *h, const struct why *why)
{
    (void)why;
    ((struct host *)h)->fatal++;
}

static uint64_t wall(void *h)
{
    return ((struct host *)h)->wall++;
}

static void seed(void *h, struct db_context *c)
{
    (void)h;
    c->seed = 7;
}

static uint32_t took_us(void *h, uint64_t index)
{
    (void)index;
    return ((struct host *)h)->took_us;
}

static const struct member_ports ports = {.took_us = took_us,
                                          .to_wal = to_wal,
                                          .to_apply = to_apply,
                                          .send = send_nobody,
                                          .changed = changed,
                                          .send_snapshot = no_snapshot,
                                          .expect_snapshot = no_install,
                                          .fatal = fatal,
                                          .wall_ns = wall,
                                          .random = seed};

/* Everything handed to the disk becomes durable, in order. */
static void sync_all(struct host *h)
{
    for (size_t i = 0; i < h->n_wal; i++) { /* more may be added meanwhile */
        assert_int_equal(h->wal[i]->kind, WAL_JOB_PERSIST);
        member_wal_done(h->member, h->wal[i], h->now);
    }
    h->n_wal = 0;
}

/* Everything handed over is applied and answered.  Returns the last index. */
static uint64_t apply_all(struct host *h)
{
    uint64_t last = 0;

    for (size_t i = 0; i < h->n_apply; i++) {
        struct apply_job *j = h->apply[i];

        for (size_t k = 0; k < j->n; k++) {
            last = j->items[k].entry.index;
            if (j->items[k].request) j->items[k].request->settled(j->items[k].request);
        }
        apply_job_free(j);
    }
    h->n_apply = 0;
    if (last) member_applied(h->member, last, h->now);
    return last;
}

static int setup(void **state)
{
    struct host *h = calloc(1, sizeof *h);
    struct raft_options ro = {
        .id = "1", .seed = 1, .heartbeat_ms = 1000, .election_ms = 1000, .lease_ms = 500};
    struct raft_restored found = {0};
    struct member_options mo = {
        .ports = &ports, .host = h, .apply_timeout_ms = 100, .verdicts = &h->verdicts};
    struct raft_config c;

    verdict_table_init(&h->verdicts, 0);
    h->now = 1000;
    h->wall = 5000;
    assert_int_equal(raft_new(&h->raft, &ro, &found, NULL), ERR_OK);
    assert_int_equal(member_new(&h->member, h->raft, &mo, NULL), ERR_OK);
    member_tick(h->member, h->now);
    raft_config_init(&c);
    assert_int_equal(raft_config_put(&c, "1", "localhost:4002", true), ERR_OK);
    assert_int_equal(member_bootstrap_config(h->member, &c, h->now), ERR_OK);
    raft_config_fini(&c);
    *state = h;
    return 0;
}

static int teardown(void **state)
{
    struct host *h = *state;

    member_stop(h->member, ERR_CLOSED, "closing");
    for (size_t i = 0; i < h->n_wal; i++) walworker_free_job(h->wal[i]);
    for (size_t i = 0; i < h->n_apply; i++) apply_job_free(h->apply[i]);
    member_free(h->member);
    verdict_table_fini(&h->verdicts);
    raft_free(h->raft);
    free(h);
    return 0;
}

static void lead(struct host *h)
{
    for (int i = 0; i < 10 && raft_role(h->raft) != RAFT_LEADER; i++) {
        sync_all(h);
        member_tick(h->member, h->now += 100);
    }
    assert_int_equal(raft_role(h->raft), RAFT_LEADER);
}

static int ended;

static void count_done(struct request *c)
{
    (void)c;
    ended++;
}

static void write_done(struct request *c)
{
    blob_unref(LIST_ITEM(c, struct request_execute, base)->request);
    ended++;
}

static struct request_execute write_call(void)
{
    static const struct caller waits;
    struct request_execute c = {.base = {.settled = write_done, .caller = &waits},
                                .request = blob_new(REQUEST_SPARE)};

    return c;
}

static void a_write_is_applied_only_after_it_is_durable(void **state)
{
    struct host *h = *state;
    struct request_execute c = write_call();

    lead(h);
    sync_all(h);
    (void)apply_all(h);
    ended = 0;
    member_propose(h->member, &c, COMMAND_EXECUTE, h->now);
    member_flush(h->member, h->now);
    assert_int_equal(h->n_wal, 1);
    assert_int_equal(h->n_apply, 0);
    sync_all(h);
    assert_int_equal(h->n_apply, 1);
    assert_ptr_equal(h->apply[0]->items[0].request, &c.base);
    assert_int_equal(ended, 0);
    (void)apply_all(h);
    assert_int_equal(ended, 1);
    assert_int_equal(c.base.why.code, ERR_OK);
    assert_true(c.base.raft_index == raft_last_index(h->raft));
}

static void a_repaired_leader_catches_up_with_the_writes_of_its_own_term(void **state)
{
    struct host *h = *state;
    struct request_execute c = write_call();

    lead(h);
    sync_all(h);
    const uint64_t snapshot = apply_all(h);

    member_propose(h->member, &c, COMMAND_EXECUTE, h->now);
    member_flush(h->member, h->now);
    sync_all(h);
    (void)apply_all(h);
    member_hold(h->member);
    member_restore(h->member, snapshot, apply_job_new(0));
    member_restored(h->member, snapshot, true, h->now);
    assert_false(member_caught_up(h->member));
    (void)apply_all(h);
    assert_true(member_caught_up(h->member));
}

static void queued_writes_go_into_the_log_in_one_step_and_in_order(void **state)
{
    struct host *h = *state;
    struct request_execute c[3];

    lead(h);
    sync_all(h);
    (void)apply_all(h);
    ended = 0;
    for (int i = 0; i < 3; i++) {
        c[i] = write_call();
        member_propose(h->member, &c[i], COMMAND_EXECUTE, h->now);
    }
    member_flush(h->member, h->now);
    assert_int_equal(h->n_wal, 1);
    assert_int_equal(h->wal[0]->n_entries, 3);
    sync_all(h);
    (void)apply_all(h);
    assert_int_equal(ended, 3);
    assert_true(c[0].base.raft_index + 1 == c[1].base.raft_index &&
                c[1].base.raft_index + 1 == c[2].base.raft_index);
}

static int resumed;

/* Three that would take minutes each: two of them have left before their turn came. */
static void a8_nothing_goes_into_the_log_behind_an_entry_that_takes_long(void **state)
{
    struct host *h = *state;
    struct request_execute c[6];
    uint64_t last;

    lead(h);
    sync_all(h);
    apply_all(h);
    ended = 0;
    for (int i = 0; i < 6; i++) c[i] = write_call();
    member_propose(h->member, &c[0], COMMAND_EXECUTE, h->now);
    member_flush(h->member, h->now);
    sync_all(h); /* it is being applied */
    last = raft_last_index(h->raft);
    h->now += 5000;
    member_tick(h->member, h->now);
    sync_all(h);
    for (int i = 1; i < 6; i++) member_propose(h->member, &c[i], COMMAND_EXECUTE, h->now);
    member_flush(h->member, h->now);
    assert_int_equal(raft_last_index(h->raft), last);
    atomic_store(&c[1].base.cancelled, true);
    atomic_store(&c[2].base.cancelled, true);
    member_flush(h->member, h->now += 100);
    assert_int_equal(ended, 2);
    h->took_us = 5000000;
    apply_all(h);
    h->took_us = 0;
    assert_int_equal(ended, 3);
    assert_int_equal(raft_last_index(h->raft), last + 1); /* first one, */
    sync_all(h);
    apply_all(h);
    sync_all(h);
    apply_all(h);
    assert_int_equal(raft_last_index(h->raft), last + 3); /* then more at a time */
    assert_int_equal(ended, 6);
}

/* Hundreds that take a tenth of a second each come at once. */
static void a8_the_log_takes_only_what_has_turned_out_to_be_quick(void **state)
{
    struct host *h = *state;
    enum { N = 300 };
    struct request_execute c[N];
    uint64_t most = 0;

    h->took_us = 100000;
    lead(h);
    sync_all(h);
    apply_all(h);
    ended = 0;
    for (int i = 0; i < N; i++) {
        c[i] = write_call();
        member_propose(h->member, &c[i], COMMAND_EXECUTE, h->now);
    }
    member_flush(h->member, h->now);
    while (ended < N) {
        uint64_t behind = raft_last_index(h->raft) - member_applied_index(h->member);

        assert_true(behind > 0);
        if (behind > most) most = behind;
        sync_all(h);
        h->now += 100 * behind;
        apply_all(h);
    }
    assert_in_range(most, 2, 16);
}

static void count_resumed(struct request *c, void *owner)
{
    (void)c;
    (void)owner;
    resumed++;
}

static void a_linearizable_read_waits_until_what_was_committed_is_applied(void **state)
{
    struct host *h = *state;
    struct request_execute w = write_call();
    struct request_query q = {.base.settled = count_done, .base.resume = count_resumed};

    lead(h);
    sync_all(h);
    (void)apply_all(h);
    member_propose(h->member, &w, COMMAND_EXECUTE, h->now);
    member_flush(h->member, h->now);
    sync_all(h); /* committed, not yet applied */
    resumed = 0;
    member_read(h->member, &q.base, 1000, h->now);
    assert_int_equal(resumed, 0);
    (void)apply_all(h);
    assert_int_equal(resumed, 1);
}

static void a_read_that_waits_too_long_is_told_so(void **state)
{
    struct host *h = *state;
    struct request_query q = {.base.settled = count_done, .base.resume = count_resumed};

    lead(h);
    sync_all(h);
    (void)apply_all(h);
    ended = resumed = 0;
    member_wait_applied(h->member, &q.base, raft_last_index(h->raft) + 5, 50, h->now);
    assert_true(member_deadline_ms(h->member) <= h->now + 50);
    member_tick(h->member, h->now + 49);
    assert_int_equal(ended, 0);
    member_tick(h->member, h->now + 50);
    assert_int_equal(ended, 1);
    assert_int_equal(resumed, 0);
    assert_int_equal(q.base.why.code, ERR_TIMEOUT);
    assert_non_null(strstr(q.base.why.text, "timeout waiting for fsm"));
}

static void a_strong_read_waits_until_its_own_entry_is_applied(void **state)
{
    struct host *h = *state;
    struct request_query q = {.base.settled = count_done, .base.resume = count_resumed};

    lead(h);
    sync_all(h);
    (void)apply_all(h);
    ended = resumed = 0;
    member_propose_query(h->member, &q, 1000, h->now);
    member_flush(h->member, h->now);
    sync_all(h); /* committed, not yet applied */
    assert_int_equal(resumed, 0);
    assert_true(member_wants_applied(h->member));
    (void)apply_all(h);
    assert_int_equal(resumed, 1);
    assert_int_equal(ended, 0);
    assert_true(q.base.raft_index == raft_last_index(h->raft));
    assert_true(member_strong_read_term(h->member) == raft_term(h->raft));
}

/* Be it for its entry or for those before it. */
static void a_strong_read_waits_no_longer_than_it_may(void **state)
{
    struct host *h = *state;

    lead(h);
    sync_all(h);
    (void)apply_all(h);
    for (int committed = 0; committed < 2; committed++) {
        struct request_query q = {.base.settled = count_done,
                                  .base.resume = count_resumed};

        ended = resumed = 0;
        member_propose_query(h->member, &q, 50, h->now);
        member_flush(h->member, h->now);
        if (committed) sync_all(h);
        assert_true(member_deadline_ms(h->member) <= h->now + 50);
        member_tick(h->member, h->now + 50);
        assert_int_equal(ended, 1);
        assert_int_equal(q.base.why.code, ERR_TIMEOUT);
        sync_all(h);
        (void)apply_all(h);
        assert_int_equal(resumed, 0);
    }
}

static void before_there_is_a_leader_a_write_is_refused(void **state)
{
    struct host *h = *state;
    struct request_execute c = write_call();

    ended = 0;
    assert_int_not_equal(raft_role(h->raft), RAFT_LEADER);
    member_propose(h->member, &c, COMMAND_EXECUTE, h->now);
    member_flush(h->member, h->now);
    assert_int_equal(ended, 1);
    assert_int_equal(c.base.why.code, ERR_NO_LEADER);
}

static void a_failed_write_to_the_log_ends_the_node_and_every_call(void **state)
{
    struct host *h = *state;
    struct request_execute c = write_call();

    lead(h);
    sync_all(h);
    (void)apply_all(h);
    ended = 0;
    member_propose(h->member, &c, COMMAND_EXECUTE, h->now);
    member_flush(h->member, h->now);
    (void)why_set(&h->wal[0]->why, ERR_IO, "fdatasync: Input/output error");
    member_wal_done(h->member, h->wal[0], h->now);
    h->n_wal = 0;
    assert_int_equal(h->fatal, 1);
    assert_true(member_deadline_ms(h->member) ==
                UINT64_MAX); /* nothing is due any more */
    assert_int_equal(ended, 1);
    assert_int_equal(c.base.why.code,
                     ERR_LEADERSHIP_LOST); /* it may be in the log or not */
    c = write_call();
    member_propose(h->member, &c, COMMAND_EXECUTE, h->now);
    assert_int_equal(ended, 2);
}

static void entries_read_for_a_peer_are_dropped_after_a_halt(void **state)
{
    struct host *h = *state;
    struct wal_job *job = walworker_fetch_job("2", 1, 1, 100);
    struct blob *b = blob_new(10);

    assert_non_null(job);
    assert_non_null(b);
    job->entries = malloc(sizeof *job->entries);
    assert_non_null(job->entries);
    job->entries[0] = (struct raft_entry){1, 1, RAFT_ENTRY_APP, blob_ref(b)};
    job->n_entries = job->cap_entries = 1;
    lead(h);
    sync_all(h);
    member_halt(h->member);
    member_wal_done(h->member, job, h->now);
    assert_int_equal(atomic_load(&b->refs), 1);
    blob_unref(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_write_is_applied_only_after_it_is_durable,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(entries_read_for_a_peer_are_dropped_after_a_halt,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            queued_writes_go_into_the_log_in_one_step_and_in_order, setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_linearizable_read_waits_until_what_was_committed_is_applied, setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            a8_nothing_goes_into_the_log_behind_an_entry_that_takes_long, setup,
            teardown),
        cmocka_unit_test_setup_teardown(
            a8_the_log_takes_only_what_has_turned_out_to_be_quick, setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_repaired_leader_catches_up_with_the_writes_of_its_own_term, setup,
            teardown),
        cmocka_unit_test_setup_teardown(a_read_that_waits_too_long_is_told_so, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            a_strong_read_waits_until_its_own_entry_is_applied, setup, teardown),
        cmocka_unit_test_setup_teardown(a_strong_read_waits_no_longer_than_it_may, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(before_there_is_a_leader_a_write_is_refused,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_failed_write_to_the_log_ends_the_node_and_every_call, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
