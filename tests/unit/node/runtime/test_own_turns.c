/* SPDX-License-Identifier: MIT */
/*
 * A node whose lanes have no threads: whoever posts to one that is idle runs its turn.
 *
 * Linked in the place of core/base/lane.c and core/net/rpc/loop.c, as the simulator has its
 * own, too: what runs on a lane does not ask which thread that is.  The SQL of reads has
 * threads as ever, which are no lanes.
 */
#include "core/base/lane.h"
#include "core/net/rpc/loop.h"
#include "tests/unit/node/runtime/one_node.h"

struct lane {
    struct lane_options o;
    pthread_mutex_t lock; /* guards the next */
    struct mail *first, **end;
    bool taken, stops;
    bool begun;    /* its first turn */
    unsigned mine; /* turns that the client has run; its own */
};

struct loop { /* nobody here waits for time */
    struct loop_options o;
    struct lane *lane;
    bool settles;
};

static pthread_t client;
static atomic_uint others; /* turns of lanes, by other threads than the client's */
static _Thread_local const struct lane *here;

/* --- lanes ------------------------------------------------------------------------ */

enum err lane_new(struct lane **out, const struct lane_options *o, struct why *why)
{
    struct lane *l = calloc(1, sizeof *l);

    (void)why;
    CHECK(l != NULL);
    l->o = *o;
    l->end = &l->first;
    l->taken = true; /* until it starts */
    pthread_mutex_init(&l->lock, NULL);
    *out = l;
    return ERR_OK;
}

/* The lane is the caller's, until nothing has come. */
static void take_turns(struct lane *l)
{
    const struct lane *before = here;

    here = l;
    pthread_mutex_lock(&l->lock);
    while (l->first) {
        struct mail *mail = l->first;

        l->first = NULL;
        l->end = &l->first;
        pthread_mutex_unlock(&l->lock);
        if (!l->begun && l->o.begin) (void)l->o.begin(l->o.owner);
        l->begun = true;
        if (pthread_equal(pthread_self(), client))
            l->mine++;
        else
            atomic_fetch_add(&others, 1);
        (void)l->o.turn(l->o.owner, mail);
        pthread_mutex_lock(&l->lock);
    }
    l->taken = false;
    pthread_mutex_unlock(&l->lock);
    here = before;
}

enum err lane_start(struct lane *l, struct why *why)
{
    (void)why;
    take_turns(l);
    return ERR_OK;
}

bool lane_post(struct lane *l, struct mail *m)
{
    bool stops, idle;

    pthread_mutex_lock(&l->lock);
    stops = l->stops;
    idle = !stops && !l->taken;
    if (idle) l->taken = true;
    if (!stops) {
        m->next = NULL;
        *l->end = m;
        l->end = &m->next;
    }
    pthread_mutex_unlock(&l->lock);
    if (idle) take_turns(l);
    return !stops;
}

void lane_stop(struct lane *l)
{
    if (l) l->stops = true;
}

bool lane_stops(struct lane *l)
{
    return l->stops;
}

void lane_free(struct lane *l)
{
    if (l) pthread_mutex_destroy(&l->lock);
    free(l);
}

bool lane_post_in_turn(struct lane *l, struct mail *m)
{
    return lane_post(l, m);
}

bool lane_is_here(const struct lane *l)
{
    return here == l;
}

uint64_t lane_cpu_ns(const struct lane *l)
{
    (void)l;
    return 0;
}

/* --- the node's, which is a loop ---------------------------------------------------- */

static int loop_turn(void *loop, struct mail *mail)
{
    struct loop *l = loop;

    l->o.on_mail(l->o.owner, mail);
    while (l->settles) {
        l->settles = false;
        l->o.on_settled(l->o.owner);
    }
    return LANE_NO_MATTER;
}

enum err loop_new(struct loop **out, const struct loop_options *o, struct why *why)
{
    struct loop *l = calloc(1, sizeof *l);
    const struct lane_options lane = {.turn = loop_turn, .owner = l};

    CHECK(l != NULL);
    l->o = *o;
    *out = l;
    return lane_new(&l->lane, &lane, why);
}

struct event_base *loop_base(struct loop *l)
{
    (void)l;
    return NULL; /* it has no connections */
}

enum err loop_start(struct loop *l, struct why *why)
{
    return lane_start(l->lane, why);
}

bool loop_post(struct loop *l, struct mail *m)
{
    return lane_post(l->lane, m);
}

bool loop_post_in_turn(struct loop *l, struct mail *m)
{
    return loop_post(l, m);
}

bool loop_call(struct loop *l, struct mail *m)
{
    CHECK(!l->lane->taken); /* only the client calls */
    return lane_post(l->lane, m);
}

void loop_wake_in(struct loop *l, uint64_t ms)
{
    (void)l;
    (void)ms;
}

void loop_settle(struct loop *l)
{
    l->settles = true;
}

bool loop_end(struct loop *l, struct mail *last)
{
    return loop_call(l, last);
}

struct mail *loop_close(struct loop *l)
{
    lane_stop(l->lane);
    return NULL;
}

void loop_free(struct loop *l)
{
    if (l) lane_free(l->lane);
    free(l);
}

/* ---------------------------------------------------------------------------------- */

/* What is this long is too much for the node's own turn to write: the log's lane has it. */
static char *long_insert(void)
{
    enum { LETTERS = 100000 };
    static const char begin[] = "INSERT INTO t VALUES('";
    char *sql = malloc(sizeof begin + LETTERS + 2);

    CHECK(sql != NULL);
    memcpy(sql, begin, sizeof begin - 1);
    memset(sql + sizeof begin - 1, 'x', LETTERS);
    memcpy(sql + sizeof begin - 1 + LETTERS, "')", 3);
    return sql;
}

static void a_lone_client_runs_the_turns_of_its_writes_and_reads(void **state)
{
    unsigned node, wal, apply;
    char *sql = long_insert();
    struct asked *a;
    struct one o;

    (void)state;
    client = pthread_self();
    one_begin(&o);
    one_up(&o);
    must_execute(&o, "CREATE TABLE t(x)");
    node = o.node->loop->lane->mine;
    wal = wal_lane_queue(o.node->wal_lane)->mine;
    apply = apply_lane_queue(o.node->apply_lane)->mine;

    a = execute_asked(sql);
    serve_write(node_serve(o.node), &a->u.base);
    assert_true(asked_is_done(a)); /* nobody else had to do anything */
    assert_int_equal(asked_wait(a), ERR_OK);
    assert_string_equal(a->sink.text, "+1");
    asked_free(a);
    assert_true(o.node->loop->lane->mine > node);
    assert_true(wal_lane_queue(o.node->wal_lane)->mine > wal);
    assert_true(apply_lane_queue(o.node->apply_lane)->mine > apply);

    node = o.node->loop->lane->mine;
    must_query(&o, "SELECT length(x) FROM t", "100000;");
    assert_true(o.node->loop->lane->mine > node);
    assert_int_equal(atomic_load(&others), 0);
    one_end(&o);
    free(sql);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lone_client_runs_the_turns_of_its_writes_and_reads),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
