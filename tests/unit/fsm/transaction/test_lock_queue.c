/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/rand.h"
#include "core/fsm/transaction/lock_queue.h"

enum { OWNERS = 6, KEYS = 5, WAIT_MS = 10000, KEPT_BYTES = 1 << 20 };

static struct lock_queue q;
static struct lock_owner owners[OWNERS], *const a = owners, *const b = owners + 1,
                                                *const c = owners + 2;
static uint64_t now_ms, base;

static int set_up(void **state)
{
    (void)state;
    memset(&q, 0, sizeof q);
    lock_queue_init(&q, KEPT_BYTES);
    now_ms = base = 0;
    for (size_t i = 0; i < OWNERS; i++) assert_true(lock_queue_add(&q, &owners[i]));
    return 0;
}

static void drain(void)
{
    while (list_pop_front(&q.woken)) continue;
}

static int tear_down(void **state)
{
    (void)state;
    for (size_t i = 0; i < OWNERS; i++) lock_queue_remove(&q, &owners[i], 0, now_ms);
    assert_int_equal(q.n_waiters, 0);
    assert_int_equal(q.table.committed_bytes, 0);
    for (size_t i = 0; i < LOCK_TABLE_SLOTS; i++) {
        assert_null(q.table.buckets[i]);
        assert_null(q.table.committed_writes[i]);
    }
    return 0;
}

static struct footprint_access shared(uint64_t key)
{
    return (struct footprint_access){
        .key = key, .range = {FOOTPRINT_ALL, INT64_MIN, INT64_MAX}, .reads = true};
}

static struct footprint_access update(uint64_t key)
{
    struct footprint_access access = shared(key);

    access.writes = true;
    return access;
}

static enum lock_result acquire_all(struct lock_owner *o, const struct footprint *f,
                                    bool nowait)
{
    const struct lock_request request = {
        .footprint = f, .base = base, .until_ms = now_ms + WAIT_MS, .nowait = nowait};

    drain();
    lock_queue_enter(o);
    return lock_queue_acquire(&q, o, &request, now_ms);
}

static enum lock_result acquire(struct lock_owner *o, struct footprint_access access)
{
    return acquire_all(o, &(struct footprint){.items = &access, .n = 1}, false);
}

static enum lock_result try(struct lock_owner *o, struct footprint_access access)
{
    return acquire_all(o, &(struct footprint){.items = &access, .n = 1}, true);
}

static enum lock_result exclude(struct lock_owner *o)
{
    return acquire_all(o, &(struct footprint){.unbounded = true}, false);
}

/* The owner then stands for a new transaction. */
static void end(struct lock_owner *o, uint64_t index)
{
    lock_queue_remove(&q, o, index, now_ms);
    drain();
    assert_true(lock_queue_add(&q, o));
}

static void test_locks_conflict_only_where_columns_and_ranges_overlap(void **state)
{
    static const struct {
        struct footprint_access wanted;
        enum lock_result result;
    } cases[] = {
        {{1, {1, 0, 99}, .reads = true}, LOCK_GRANTED},
        {{1, {1, 0, 99}, .reads = true, .for_update = true}, LOCK_REFUSED},
        {{1, {1, 20, 30}, .writes = true}, LOCK_REFUSED},
        {{1, {1, 0, 10}, .writes = true}, LOCK_REFUSED},
        {{1, {1, 21, 30}, .writes = true}, LOCK_GRANTED},
        {{1, {1, 0, 9}, .writes = true}, LOCK_GRANTED},
        {{1, {2, 0, 99}, .writes = true}, LOCK_GRANTED},
        {{1 + LOCK_TABLE_SLOTS, {1, 0, 99}, .writes = true}, LOCK_GRANTED},
        {{2, {1, 0, 0}, .writes = true}, LOCK_GRANTED},
        {{2, {1, 0, 0}, .reads = true}, LOCK_REFUSED},
    };

    (void)state;
    acquire(a,
            (struct footprint_access){1, {1, 10, 20}, .reads = true, .for_update = true});
    acquire(a, (struct footprint_access){2, {1, 0, 0}, .writes = true});
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(try(b, cases[i].wanted), cases[i].result);
        assert_int_equal(b->state, LOCK_RUNNING);
        end(b, 0);
    }
}

static void test_waiters_are_granted_in_order(void **state)
{
    (void)state;
    acquire(a, update(1));
    assert_int_equal(acquire(c, update(1)), LOCK_WAITS);
    assert_int_equal(acquire(b, update(1)), LOCK_WAITS);
    now_ms = 7;
    lock_queue_remove(&q, a, 1, now_ms);
    assert_ptr_equal(list_pop_front(&q.woken), &c->link);
    assert_true(list_empty(&q.woken));
    assert_ptr_equal(b->blocker, c);
    assert_int_equal(q.wait_ms, 7);
}

static void test_a_newcomer_yields_to_a_waiter_but_a_holder_does_not(void **state)
{
    (void)state;
    acquire(a, shared(1));
    acquire(&owners[3], shared(2));
    assert_int_equal(acquire(b, update(1)), LOCK_WAITS);
    assert_int_equal(acquire(c, shared(1)), LOCK_WAITS);
    assert_int_equal(acquire(&owners[3], shared(1)), LOCK_GRANTED);
    lock_queue_withdraw(&q, b, now_ms);
    assert_int_equal(b->state, LOCK_IDLE);
    assert_int_equal(c->state, LOCK_IDLE);
}

static void test_an_exclusive_owner_waits_for_all_holders_and_blocks_all(void **state)
{
    (void)state;
    acquire(a, shared(1));
    assert_int_equal(exclude(b), LOCK_WAITS);
    assert_int_equal(acquire(c, shared(2)), LOCK_WAITS);
    end(a, 0);
    assert_int_equal(acquire(b, update(3)), LOCK_GRANTED);
    assert_ptr_equal(c->blocker, b);
    end(b, 5);
    assert_int_equal(acquire(c, shared(2)), LOCK_OUTDATED);
}

static void test_too_many_keys_wait_before_they_exclude_others(void **state)
{
    (void)state;
    acquire(a, shared(0));
    for (uint64_t key = 1; key <= FOOTPRINT_MAX; key++)
        assert_int_equal(acquire(b, shared(key)), LOCK_GRANTED);
    assert_int_equal(acquire(b, shared(0)), LOCK_WAITS);
}

static void test_a_deadlock_through_any_sharer_aborts_the_youngest(void **state)
{
    (void)state;
    acquire(a, update(2));
    acquire(&owners[3], shared(1));
    acquire(b, shared(1));
    acquire(c, shared(1));
    assert_int_equal(acquire(b, update(2)), LOCK_WAITS);
    assert_int_equal(acquire(a, update(1)), LOCK_WAITS);
    assert_int_equal(b->state, LOCK_ABORTED);
    assert_int_equal(b->loss, LOSS_DEADLOCK);
    assert_int_equal(acquire(c, update(2)), LOCK_LOST);
    assert_int_equal(a->state, LOCK_WAITING);
}

static void test_a_wait_ends_at_its_deadline(void **state)
{
    (void)state;
    acquire(a, update(1));
    acquire(b, update(1));
    lock_queue_tick(&q, WAIT_MS - 1);
    assert_int_equal(b->state, LOCK_WAITING);
    lock_queue_tick(&q, WAIT_MS);
    assert_int_equal(acquire(b, update(2)), LOCK_LOST);
    assert_int_equal(b->loss, LOSS_TIMEOUT);
    assert_int_equal(a->state, LOCK_RUNNING);
}

static void test_a_silent_holder_aborts_only_when_its_locks_are_wanted(void **state)
{
    (void)state;
    acquire(a, update(1));
    acquire(b, update(2));
    lock_queue_leave(a, 500);
    lock_queue_leave(b, 500);
    acquire(c, update(1));
    lock_queue_tick(&q, 499);
    assert_int_equal(c->state, LOCK_WAITING);
    lock_queue_tick(&q, now_ms = 500);
    assert_int_equal(a->loss, LOSS_SILENCE);
    assert_int_equal(b->state, LOCK_IDLE);
    assert_int_equal(try(&owners[3], update(1)), LOCK_REFUSED);
    assert_int_equal(try(&owners[3], update(2)), LOCK_GRANTED);
    now_ms += LOCK_RESUME_MS;
    assert_int_equal(try(&owners[3], update(1)), LOCK_GRANTED);
}

static void test_a_committed_write_outdates_older_snapshots_for_good(void **state)
{
    (void)state;
    acquire(a, update(1));
    end(a, 5);
    assert_int_equal(acquire(b, shared(1)), LOCK_OUTDATED);
    assert_int_equal(acquire(b, shared(2)), LOCK_GRANTED);
    for (base = 5; base < 5 + 2 * LOCK_TABLE_COMMITTED_MAX; base++) {
        assert_int_equal(acquire(a, update(3)), LOCK_GRANTED);
        end(a, base + 1);
    }
    assert_int_equal(q.table.n_committed, LOCK_TABLE_COMMITTED_MAX);
    base = 4;
    assert_int_equal(acquire(b, shared(1)), LOCK_OUTDATED);
    base = 5;
    assert_int_equal(acquire(b, shared(1)), LOCK_GRANTED);
}

/* --- against a model ---------------------------------------------------------------- */

enum mode { NONE, SHARED, UPDATE };

static struct claims {
    enum mode held[KEYS], mode;
    size_t key; /* that it has asked for last, in that mode */
} model[OWNERS];

static bool model_blocks(size_t holder, size_t key, enum mode mode)
{
    return mode && model[holder].held[key] &&
           (mode == UPDATE || model[holder].held[key] == UPDATE);
}

/* Whether the owner can finish, if all that do not wait do so. */
static bool model_is_live(size_t i, unsigned depth)
{
    for (size_t k = 0; k < OWNERS && owners[i].state == LOCK_WAITING; k++)
        if (k != i && model_blocks(k, model[i].key, model[i].mode) &&
            (depth == OWNERS || !model_is_live(k, depth + 1)))
            return false;
    return true;
}

static void model_check(void)
{
    for (size_t i = 0; i < OWNERS; i++) {
        struct claims *m = &model[i];

        if (owners[i].state == LOCK_ABORTED) *m = (struct claims){0};
        if (owners[i].state != LOCK_WAITING && m->mode > m->held[m->key])
            m->held[m->key] = m->mode;
    }
    for (size_t i = 0; i < OWNERS; i++) {
        const struct lock_owner *blocker = owners[i].blocker;

        assert_true(model_is_live(i, 0));
        assert_int_equal(owners[i].state == LOCK_WAITING, blocker != NULL);
        if (blocker && !model_blocks(blocker - owners, model[i].key, model[i].mode))
            assert_true(!owners[i].set->holds && blocker->state == LOCK_WAITING);
        for (size_t k = 0; k < i; k++)
            for (size_t key = 0; key < KEYS; key++)
                assert_false(model_blocks(k, key, model[i].held[key]));
    }
}

static void test_random_owners_never_share_a_write_or_stay_deadlocked(void **state)
{
    struct rand r;

    (void)state;
    rand_init(&r, 1);
    for (now_ms = 0; now_ms < 5000000; now_ms += 100) {
        size_t i = rand_below(&r, OWNERS);

        if (owners[i].state == LOCK_ABORTED || rand_below(&r, 6) == 0) {
            model[i] = (struct claims){0};
            end(&owners[i], rand_below(&r, 2) ? now_ms : 0);
        } else if (owners[i].state != LOCK_WAITING) {
            model[i].key = rand_below(&r, KEYS);
            model[i].mode = rand_below(&r, 2) ? SHARED : UPDATE;
            acquire(&owners[i],
                    (model[i].mode == SHARED ? shared : update)(model[i].key));
            lock_queue_leave(&owners[i], now_ms + 2000);
        } else {
            lock_queue_tick(&q, now_ms);
        }
        model_check();
    }
    assert_true(q.losses[LOSS_DEADLOCK] > 100 && q.losses[LOSS_SILENCE] > 10);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_locks_conflict_only_where_columns_and_ranges_overlap),
        TEST(test_waiters_are_granted_in_order),
        TEST(test_a_newcomer_yields_to_a_waiter_but_a_holder_does_not),
        TEST(test_an_exclusive_owner_waits_for_all_holders_and_blocks_all),
        TEST(test_too_many_keys_wait_before_they_exclude_others),
        TEST(test_a_deadlock_through_any_sharer_aborts_the_youngest),
        TEST(test_a_wait_ends_at_its_deadline),
        TEST(test_a_silent_holder_aborts_only_when_its_locks_are_wanted),
        TEST(test_a_committed_write_outdates_older_snapshots_for_good),
        TEST(test_random_owners_never_share_a_write_or_stay_deadlocked),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
