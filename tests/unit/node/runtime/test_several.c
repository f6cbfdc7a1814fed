/* SPDX-License-Identifier: MIT */
/*
 * Several databases in one process, each with its log and its Raft: what becomes of one is
 * nothing to the others.
 */
#include "tests/unit/node/runtime/one_node.h"

enum { DATABASES = 3, SOME = 30 };

struct database {
    struct one o;
    int number;
    pthread_t writer;
    atomic_bool enough;
    atomic_uint written; /* acknowledged */
    struct why refused;  /* the writer's, until it has ended */
};

static void *write_on(void *arg)
{
    struct database *d = arg;
    char sql[100];

    while (!atomic_load(&d->enough) && d->refused.code == ERR_OK) {
        struct asked *a;

        snprintf(sql, sizeof sql, "INSERT INTO t%d(x) VALUES(randomblob(%d))", d->number,
                 100 * (d->number + 1));
        a = execute_asked(sql);
        serve_write(node_serve(d->o.node), &a->u.base);
        if (asked_wait(a) != ERR_OK)
            d->refused = a->u.base.why;
        else if (a->sink.failed)
            (void)why_set(&d->refused, ERR_SQL, "%s", a->sink.text);
        else
            atomic_fetch_add(&d->written, 1);
        asked_free(a);
    }
    return NULL;
}

static void begin(struct database *d, int number)
{
    char sql[100];

    memset(d, 0, sizeof *d);
    one_begin(&d->o);
    d->number = number;
    d->o.on_disk = number == 1;
    one_up(&d->o);
    snprintf(sql, sizeof sql, "CREATE TABLE t%d(id INTEGER PRIMARY KEY, x)", number);
    must_execute(&d->o, sql);
    assert_int_equal(pthread_create(&d->writer, NULL, write_on, d), 0);
}

static void wait_for_more(struct database *d)
{
    unsigned before = atomic_load(&d->written);

    WAIT_FOR(atomic_load(&d->written) >= before + SOME);
}

/* It has its own table with every row that was acknowledged, perhaps the one whose answer
 * was lost when it stopped, and nothing else. */
static void holds_its_own(struct database *d)
{
    unsigned written = atomic_load(&d->written), lost = d->refused.code != ERR_OK;
    char sql[300], expect[100];

    snprintf(sql, sizeof sql,
             "SELECT count(*) BETWEEN %u AND %u, min(length(x)), max(length(x)), "
             "(SELECT group_concat(name) FROM sqlite_schema) FROM t%d",
             written, written + lost, d->number);
    snprintf(expect, sizeof expect, "1,%d,%d,t%d;", 100 * (d->number + 1),
             100 * (d->number + 1), d->number);
    must_query(&d->o, sql, expect);
}

static void databases_in_one_process_do_not_notice_when_another_stops(void **state)
{
    static struct database d[DATABASES];
    struct node_progress before[DATABASES], after;
    struct database *gone = &d[1];

    (void)state;
    for (int i = 0; i < DATABASES; i++) begin(&d[i], i);
    for (int i = 0; i < DATABASES; i++) wait_for_more(&d[i]);
    for (int i = 0; i < DATABASES; i++) node_progress(d[i].o.node, &before[i]);

    (void)!node_stop(gone->o.node); /* in the middle of its writes */
    pthread_join(gone->writer, NULL);
    assert_int_not_equal(gone->refused.code, ERR_OK);
    one_down(&gone->o);

    for (int i = 0; i < DATABASES; i++) {
        if (&d[i] == gone) continue;
        wait_for_more(&d[i]);
        atomic_store(&d[i].enough, true);
        pthread_join(d[i].writer, NULL);
        assert_string_equal(d[i].refused.text, "");
        node_progress(d[i].o.node, &after);
        assert_true(after.leader);
        assert_int_equal(after.term, before[i].term);
        assert_int_equal(atomic_load(&d[i].o.fatal), 0);
        holds_its_own(&d[i]);
    }

    one_up(&gone->o);
    holds_its_own(gone);
    for (int i = 0; i < DATABASES; i++) one_end(&d[i].o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(databases_in_one_process_do_not_notice_when_another_stops),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
