/* SPDX-License-Identifier: MIT */
/* What a member borrows is what the others' feeds have. */
#include <signal.h>

#include "core/cluster/router/borrow.h"
#include "tests/unit/cluster/router/nodes.h"

#define MANY_ROWS                                                                        \
    "WITH c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 3000) "              \
    "INSERT INTO t SELECT randomblob(1000) FROM c"

static const atomic_bool never;

/* Strangers may only write. */
static struct nodes *keeping(uint64_t first, uint64_t second, uint64_t third)
{
    struct nodes *s = nodes_new(3);
    const uint64_t bytes[] = {first, second, third};

    for (size_t i = 0; i < 3; i++) {
        s->n[i].changes_bytes = bytes[i];
        s->n[i].heartbeat_ms = HEARTBEAT_MS / 2;
        s->n[i].users = "[{\"username\": \"*\", \"perms\": [\"execute\"]}]";
        node_up(&s->n[i]);
    }
    bootstrap_all(s);
    WAIT_FOR(settled(s));
    return s;
}

static struct feed_state state_of(struct member_node *m)
{
    struct feed_state now;

    feed_state(router_feed(m->router), &now);
    return now;
}

/* Its index, which all have applied. */
static uint64_t written(struct nodes *s, const char *sql)
{
    struct asked *a = execute_on(&s->n[0], sql);
    uint64_t index = a->u.base.raft_index;

    if (a->u.base.why.code) fail_msg("%s", a->u.base.why.text);
    asked_free(a);
    for (size_t i = 0; i < s->count; i++) WAIT_FOR(state_of(&s->n[i]).index >= index);
    return index;
}

/* As a chore would: members may not have agreed on their secret yet. */
static enum err borrowed(struct router *r, struct feed_cursor *c, uint64_t until,
                         struct buf *out)
{
    enum err e;

    WAIT_FOR((e = borrow_changes(r, c, until, &never, out, NULL)) != ERR_UNREACHABLE);
    return e;
}

static void pieces_make_what_a_feed_has_though_the_lender_goes(void **state)
{
    struct nodes *s = keeping(0, 64 << 20, 64 << 20);
    struct feed_cursor c = {0}, own = {0};
    struct buf got, want;
    struct why why;

    (void)state;
    buf_init(&got, 0);
    buf_init(&want, 0);
    written(s, "CREATE TABLE t(x)");
    const uint64_t until = written(s, MANY_ROWS);
    while (!own.at_end)
        assert_int_equal(feed_read(router_feed(s->n[2].router), &own, &want, &why), 0);
    written(s, "INSERT INTO t VALUES('too late')");

    assert_int_equal(borrowed(s->n[0].router, &c, until, &got), 0);
    assert_int_equal(c.within, until);
    assert_in_range(got.len, 1, 3 << 19);
    node_down(&s->n[1]);
    while (!c.at_end) assert_int_equal(borrowed(s->n[0].router, &c, until, &got), 0);
    assert_int_equal(c.since, until);
    assert_int_equal(c.within, 0);
    assert_int_equal(got.len, want.len);
    assert_memory_equal(got.data, want.data, want.len);
    buf_fini(&got);
    buf_fini(&want);
    nodes_free(s);
}

static void what_cannot_be_borrowed_is_told_apart(void **state)
{
    struct nodes *s = keeping(0, 1 << 20, 4 << 20);
    struct router *r = s->n[0].router;
    struct feed_cursor c = {.since = 1, .within = 2, .generation = 1};
    const atomic_bool stop = true;
    struct buf got;

    (void)state;
    buf_init(&got, 0);
    written(s, "CREATE TABLE t(x)");
    written(s, MANY_ROWS);
    const uint64_t until = written(s, MANY_ROWS);
    const uint64_t floor = until - 1;
    WAIT_FOR(state_of(&s->n[2]).floor == floor && state_of(&s->n[1]).floor == until);

    assert_int_equal(borrow_changes(r, &c, until, &never, &got, NULL), ERR_ABORTED);
    c = (struct feed_cursor){0};
    assert_int_equal(borrow_changes(r, &c, until, &stop, &got, NULL), ERR_CANCELLED);
    assert_int_equal(borrowed(r, &c, floor - 1, &got), ERR_NOT_FOUND);
    assert_int_equal(c.since, floor - 1);
    assert_int_equal(borrowed(r, &c, until, &got), ERR_NOT_FOUND);
    assert_int_equal(c.since, floor);
    got.limit = 1000;
    assert_int_equal(borrowed(r, &c, until, &got), ERR_TOO_BIG);
    assert_int_equal(got.len, 0);
    buf_clear(&got);
    node_down(&s->n[2]);
    assert_int_equal(borrow_changes(r, &c, until, &never, &got, NULL), ERR_UNREACHABLE);
    assert_int_equal(c.since, floor);
    assert_int_equal(c.within, 0);
    buf_fini(&got);
    nodes_free(s);
}

static bool lists(struct member_node *m, const struct member_node *other)
{
    struct raft_config c;

    assert_int_equal(state_members(node_state(m->node), &c), ERR_OK);
    bool listed = raft_config_find(&c, other->id) != NULL;
    raft_config_fini(&c);
    return listed;
}

static void a_voter_that_was_removed_may_not_borrow(void **state)
{
    struct nodes *s = keeping(1 << 20, 1 << 20, 1 << 20);
    struct member_node *out = follower_of(s, 0), *stays = follower_of(s, 1);
    const uint64_t until = written(s, "CREATE TABLE t(x)");
    struct asked *a = asked_new();
    struct feed_cursor c = {0};
    struct buf got;

    (void)state;
    buf_init(&got, 0);
    assert_int_equal(borrowed(out->router, &c, until, &got), 0);
    c = (struct feed_cursor){0};
    buf_clear(&got);
    a->u.remove.id = out->id;
    submit_to(leader_of(s), REQUEST_REMOVE, a);
    asked_wait(a);
    assert_int_equal(a->u.base.why.code, ERR_OK);
    asked_free(a);
    WAIT_FOR(!lists(stays, out));
    assert_int_equal(borrow_changes(out->router, &c, until, &never, &got, NULL),
                     ERR_UNREACHABLE);
    assert_int_equal(got.len, 0);
    assert_int_equal(borrowed(stays->router, &c, until, &got), 0);
    assert_true(c.at_end);
    buf_fini(&got);
    nodes_free(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_make_what_a_feed_has_though_the_lender_goes),
        cmocka_unit_test(what_cannot_be_borrowed_is_told_apart),
        cmocka_unit_test(a_voter_that_was_removed_may_not_borrow),
    };

    signal(SIGPIPE, SIG_IGN);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
