/* SPDX-License-Identifier: MIT */
/* Slow reads and quick ones on a few threads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <malloc.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#include "core/base/list.h"
#include "core/base/runner.h"
#include "core/db/engine/internal.h"
#include "core/node/replica/readers.h"

struct job {
    struct reader_job job;
    atomic_bool *go; /* waits for it; NULL = quick */
    atomic_bool begun, done, refused;
    const char *why; /* it was refused */
    bool had_connection, had_old_schema;
};

static void run(struct reader_job *j, struct db_reader *r)
{
    struct job *x = LIST_ITEM(j, struct job, job);

    atomic_store(&x->begun, true);
    while (x->go && !atomic_load(x->go) && !(atomic_load(j->in_the_way) & 1)) usleep(200);
    x->had_connection = r != NULL;
    x->had_old_schema = db_reader_is_old(r);
    atomic_store(&x->done, true);
}

static void refuse(struct reader_job *j, const char *why)
{
    struct job *x = LIST_ITEM(j, struct job, job);

    x->why = why;
    atomic_store(&x->refused, true);
    atomic_store(&x->done, true);
}

static bool is_set_soon(atomic_bool *flag) /* within a time that is long for it */
{
    for (int i = 0; i < 20000 && !atomic_load(flag); i++) usleep(200);
    return atomic_load(flag);
}

static bool ends(struct job *x)
{
    return is_set_soon(&x->done);
}

static struct db *open_db(void)
{
    struct db_options o = {.scratch_dir = "."};
    struct db *d = NULL;
    struct why why = {0};

    if (db_open(&d, &o, &why)) fail_msg("%s", why.text);
    return d;
}

static void submit_as(struct readers *r, struct job *x, enum reader_kind kind,
                      atomic_bool *go)
{
    memset(x, 0, sizeof *x);
    x->job.kind = kind;
    x->job.run = run;
    x->job.refuse = refuse;
    x->go = go;
    readers_submit(r, &x->job);
}

static void submit(struct readers *r, struct job *x, atomic_bool *go)
{
    submit_as(r, x, READER_READ, go);
}

static struct readers *start_with(struct db *d, struct readers_options o)
{
    struct readers *r = NULL;
    struct why why;

    assert_int_equal(readers_start(&r, d, &o, NULL, &why), ERR_OK);
    return r;
}

static enum err start(struct readers **r, struct db *d, unsigned n, unsigned max)
{
    const struct readers_options o = {.threads = n,
                                      .max = max,
                                      .patience_ms = 20,
                                      .enough_ms = 100,
                                      .wait_max_ms = 300};
    struct why why;

    return readers_start(r, d, &o, NULL, &why);
}

static unsigned threads(struct readers *r)
{
    struct readers_stats s;

    readers_stats(r, &s);
    return s.threads;
}

static bool shrinks_to(struct readers *r, unsigned n)
{
    for (int i = 0; i < 20000 && threads(r) > n; i++) usleep(200);
    return threads(r) == n;
}

/* n jobs at once, so there are as many threads. */
static void have_threads(struct readers *r, unsigned n)
{
    struct job slow[16];
    atomic_bool go = false;

    for (unsigned i = 0; i < n; i++) submit_as(r, &slow[i], READER_FILE, &go);
    for (int i = 0; i < 20000 && threads(r) < n; i++) usleep(200);
    assert_int_equal(threads(r), n);
    atomic_store(&go, true);
    for (unsigned i = 0; i < n; i++) assert_true(ends(&slow[i]));
}

static void quick_jobs_do_not_wait_for_slow_ones(void **state)
{
    struct db *d = open_db();

    (void)state;
    for (int round = 0; round < 100; round++) {
        struct readers *r = NULL;
        struct job slow[2], quick;
        atomic_bool go = false;

        assert_int_equal(start(&r, d, 2, 4), ERR_OK);
        submit(r, &quick, NULL);
        assert_true(ends(&quick));
        usleep((unsigned)round * 10); /* so that they sleep, or are about to */
        submit(r, &slow[0], &go);
        submit(r, &slow[1], &go);
        submit(r, &quick, NULL);
        if (!ends(&quick)) {
            atomic_store(&go, true);
            fail_msg("round %d: a quick job waits for the slow ones", round);
        }
        atomic_store(&go, true);
        readers_stop(r);
        assert_true(atomic_load(&slow[0].done) && atomic_load(&slow[1].done));
        readers_free(r);
    }
    db_close(d);
}

/* A thread takes several jobs when many wait. */
static void what_was_taken_with_a_slow_job_does_not_wait_for_it(void **state)
{
    struct db *d = open_db();

    (void)state;
    for (int round = 0; round < 20; round++) {
        struct readers *r = NULL;
        struct job first, slow, quick[3];
        atomic_bool begin = false, go = false;
        bool ok = true;

        assert_int_equal(start(&r, d, 1, 4), ERR_OK);
        submit(r, &first, &begin);
        usleep(1000); /* it has been taken, alone */
        submit(r, &slow, &go);
        for (int i = 0; i < 3; i++) submit(r, &quick[i], NULL);
        atomic_store(&begin, true);
        for (int i = 0; i < 3; i++) ok = ok && ends(&quick[i]);
        atomic_store(&go, true);
        readers_stop(r);
        readers_free(r);
        assert_true(ok);
        assert_true(atomic_load(&slow.done));
    }
    db_close(d);
}

static void a8_what_comes_first_waits_for_no_read(void **state)
{
    struct db *d = open_db();
    struct readers *r = NULL;
    atomic_bool go = false;
    struct job slow[6], first;

    (void)state;
    assert_int_equal(start(&r, d, 1, 2), ERR_OK);
    for (int i = 0; i < 6; i++) submit_as(r, &slow[i], READER_FILE, &go);
    for (int i = 0; i < 20; i++) {
        submit_as(r, &first, READER_FIRST, NULL);
        assert_true(ends(&first) && !atomic_load(&first.refused));
    }
    atomic_store(&go, true);
    readers_stop(r);
    readers_free(r);
    db_close(d);
}

static void a8_reads_that_run_long_make_room(void **state)
{
    struct db *d = open_db();
    struct readers *r = NULL;
    atomic_bool go = false, all_started = false;
    struct job starter[4], slow[4], quick[2];
    int ended = 0;

    (void)state;
    assert_int_equal(start(&r, d, 4, 4), ERR_OK);
    /* A read that waited for a thread to start would end another, too. These cannot be ended. */
    for (int i = 0; i < 4; i++) submit_as(r, &starter[i], READER_FILE, &all_started);
    for (int i = 0; i < 4; i++) assert_true(is_set_soon(&starter[i].begun));
    atomic_store(&all_started, true);
    for (int i = 0; i < 4; i++) assert_true(ends(&starter[i]));
    for (int i = 0; i < 4; i++) {
        submit(r, &slow[i], &go);
        assert_true(is_set_soon(&slow[i].begun));
    }
    for (int i = 0; i < 2; i++) submit(r, &quick[i], NULL);
    for (int i = 0; i < 2; i++)
        assert_true(ends(&quick[i]) && !atomic_load(&quick[i].refused));
    for (int i = 0; i < 4; i++) ended += atomic_load(&slow[i].done);
    assert_in_range(ended, 1, 2); /* no more than are needed */
    atomic_store(&go, true);
    readers_stop(r);
    readers_free(r);
    db_close(d);
}

/* All threads may be woken, and not yet awake, when the last one comes. */
static void a8_reads_that_begin_together_make_room(void **state)
{
    struct db *d = open_db();

    (void)state;
    for (int round = 0; round < 20; round++) {
        struct readers *r = NULL;
        struct job first, slow[2], quick;
        atomic_bool go = false;
        bool ok;

        assert_int_equal(start(&r, d, 2, 2), ERR_OK);
        submit(r, &first, NULL);
        assert_true(ends(&first));
        usleep(1000); /* so that they sleep */
        for (int i = 0; i < 2; i++) submit(r, &slow[i], &go);
        submit(r, &quick, NULL);
        ok = ends(&quick);
        atomic_store(&go, true);
        readers_stop(r);
        readers_free(r);
        assert_true(ok);
    }
    db_close(d);
}

static _Atomic pid_t busy;

static void never_ask(struct reader_job *j, struct db_reader *r)
{
    struct job *x = LIST_ITEM(j, struct job, job);

    (void)r;
    atomic_store(&busy, gettid());
    while (!atomic_load(x->go)) continue;
    atomic_store(&x->done, true);
}

static void a8_a_read_that_never_asks_is_out_of_the_way(void **state)
{
    struct db *d = open_db();
    struct readers *r = start_with(d, (struct readers_options){1, 1, .lost_ms = 20});
    atomic_bool go = false;
    struct job endless = {.go = &go}, quick;

    (void)state;
    endless.job.kind = READER_READ;
    endless.job.run = never_ask;
    endless.job.refuse = refuse;
    readers_submit(r, &endless.job);
    for (int i = 0; i < 2; i++) {
        submit(r, &quick, NULL);
        assert_true(ends(&quick) && !atomic_load(&quick.refused));
    }
    assert_int_equal(getpriority(PRIO_PROCESS, (id_t)atomic_load(&busy)), 19);
    atomic_store(&go, true);
    assert_true(ends(&endless) && shrinks_to(r, 1));
    submit(r, &quick, NULL);
    assert_true(ends(&quick));
    while (!readers_stop(r)) usleep(1000); /* it does not wait for lost threads */
    readers_free(r);
    db_close(d);
}

static void a8_not_any_number_of_reads_is_out_of_the_way(void **state)
{
    enum { MAX = 1, ENDLESS = 2 * MAX };
    struct db *d = open_db();
    struct readers *r = start_with(d, (struct readers_options){1, MAX, .lost_ms = 20});
    atomic_bool go = false;
    struct job endless[ENDLESS], late;

    (void)state;
    for (int i = 0; i < ENDLESS; i++) {
        endless[i] = (struct job){.go = &go};
        endless[i].job.kind = READER_READ;
        endless[i].job.run = never_ask;
        endless[i].job.refuse = refuse;
        readers_submit(r, &endless[i].job);
    }
    submit(r, &late, NULL);
    while (threads(r) < ENDLESS) usleep(1000);
    usleep(500000); /* many times lost_ms */
    assert_false(atomic_load(&late.done));
    assert_int_equal(threads(r), ENDLESS);
    atomic_store(&go, true);
    for (int i = 0; i < ENDLESS; i++) assert_true(ends(&endless[i]));
    assert_true(ends(&late) && !atomic_load(&late.refused));
    while (!readers_stop(r)) usleep(1000); /* it does not wait for lost threads */
    readers_free(r);
    db_close(d);
}

/* READER_FIRST: what finds out whether a request reads. */
static void a8_the_end_does_not_wait_for_a_read_that_never_asks(void **state)
{
    static const enum reader_kind kinds[] = {READER_READ, READER_FIRST};
    struct db *d = open_db();

    (void)state;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct readers *r = start_with(d, (struct readers_options){1, 1, .lost_ms = 20});
        atomic_bool begin = false, go = false;
        struct job first, endless = {.go = &go}, quick[2];

        submit(r, &first, &begin);
        endless.job.kind = kinds[i];
        endless.job.run = never_ask;
        endless.job.refuse = refuse;
        readers_submit(r, &endless.job);
        submit(r, &quick[0], NULL); /* the thread may take both */
        atomic_store(&begin, true);
        assert_false(readers_stop(r));
        assert_true(atomic_load(&quick[0].done) && !atomic_load(&endless.done));
        submit(r, &quick[1], NULL);
        assert_true(atomic_load(&quick[1].done));
        atomic_store(&go, true);
        assert_true(shrinks_to(r, 0));
        assert_true(readers_stop(r));
        readers_free(r);
    }
    db_close(d);
}

static void a8_nobody_waits_for_ever(void **state)
{
    struct db *d = open_db();
    struct readers *r = NULL;
    atomic_bool go = false;
    struct job slow[2], late;

    (void)state;
    assert_int_equal(start(&r, d, 1, 2), ERR_OK);
    for (int i = 0; i < 2; i++) submit_as(r, &slow[i], READER_FILE, &go);
    submit(r, &late, NULL);
    assert_true(ends(&late) && atomic_load(&late.refused));
    assert_non_null(strstr(late.why, "-db-max-ro-conns"));
    atomic_store(&go, true);
    readers_stop(r);
    readers_free(r);
    db_close(d);
}

/* With thousands of tables each needs a while for that, and all the processors. */
static void a8_connections_are_opened_one_after_the_other(void **state)
{
    struct db *d = open_db();
    struct readers *r = NULL;
    struct job late;
    unsigned n;

    (void)state;
    pthread_rwlock_wrlock(&d->name_lock); /* so that opening one takes long */
    assert_int_equal(start(&r, d, 1, 64), ERR_OK);
    submit(r, &late, NULL);
    assert_true(ends(&late) && atomic_load(&late.refused));
    assert_non_null(strstr(late.why, "reads the schema"));
    n = threads(r);
    pthread_rwlock_unlock(&d->name_lock);
    readers_stop(r);
    readers_free(r);
    db_close(d);
    assert_int_equal(n, 1);
}

/* However many wait before a quick one, and though there may be more threads some day. */
static void a8_long_reads_make_room_while_a_connection_is_opened(void **state)
{
    const struct readers_options o = {1, 64, .patience_ms = 20, .enough_ms = 500};
    struct db *d = open_db();
    struct readers *r = start_with(d, o);
    atomic_bool go = false;
    struct job slow[40], quick;
    bool ok;

    (void)state;
    submit(r, &quick, NULL);
    assert_true(ends(&quick)); /* so the first thread has its connection */
    pthread_rwlock_wrlock(&d->name_lock);
    for (int i = 0; i < 40; i++) submit(r, &slow[i], &go);
    submit(r, &quick, NULL);
    ok = ends(&quick) && !atomic_load(&quick.refused);
    pthread_rwlock_unlock(&d->name_lock);
    atomic_store(&go, true);
    readers_stop(r);
    readers_free(r);
    db_close(d);
    assert_true(ok);
}

static void a8_connections_leave_memory_for_reads(void **state)
{
    struct db_options o = {.scratch_dir = ".", .read_memory = 1 << 10};
    struct readers *r = NULL;
    struct db *d = NULL;
    struct job slow, quick;
    atomic_bool go = false;
    struct why why;

    (void)state;
    assert_int_equal(db_open(&d, &o, &why), ERR_OK);
    r = start_with(d,
                   (struct readers_options){1, 64, .patience_ms = 20, .enough_ms = 100});
    submit(r, &slow, &go);
    submit(r, &quick, NULL);
    assert_true(ends(&quick) && !atomic_load(&quick.refused)); /* the other made room */
    assert_true(atomic_load(&slow.done));
    assert_int_equal(threads(r), 1);
    submit_as(r, &slow, READER_FILE, &go);
    submit_as(r, &quick, READER_FIRST, NULL);
    assert_true(ends(&quick)); /* what comes first has a thread all the same */
    atomic_store(&go, true);
    readers_stop(r);
    readers_free(r);
    db_close(d);
}

static void a8_few_threads_read_a_new_schema(void **state)
{
    static const char sql[] = "CREATE TABLE t(x)";
    const struct db_context ctx = {.index = 1, .term = 1, .time_ns = 1, .seed = 1};
    const struct db_stmt s = {.sql = sql, .sql_len = sizeof sql - 1};
    const struct db_request req = {.stmts = &s, .n = 1};
    struct db *d = open_db();
    struct readers *r = NULL;
    struct job quick[16];
    struct why why;

    (void)state;
    r = start_with(d, (struct readers_options){2, 64, .idle_ms = 1000000});
    have_threads(r, 16);
    assert_int_equal(db_apply(d, &ctx, &req, NULL, &why), ERR_OK);
    assert_int_equal(db_commit(d, &why), ERR_OK);
    for (int i = 0; i < 16; i++) submit(r, &quick[i], NULL);
    for (int i = 0; i < 16; i++) /* no read is ended for the time that it takes */
        assert_true(ends(&quick[i]) && !quick[i].had_old_schema);
    assert_true(shrinks_to(r, 2));
    readers_stop(r);
    readers_free(r);
    db_close(d);
}

static void
threads_that_are_not_needed_end_though_each_has_work_now_and_then(void **state)
{
    struct db *d = open_db();
    struct readers *r = NULL;
    struct job quick;

    (void)state;
    r = start_with(d, (struct readers_options){1, 64, .idle_ms = 100});
    have_threads(r, 16);
    for (int i = 0; i < 100000 && threads(r) > 2; i++) {
        submit(r, &quick, NULL);
        assert_true(ends(&quick));
    }
    assert_in_range(threads(r), 1, 2);
    readers_stop(r);
    readers_free(r);
    db_close(d);
}

static void a_connection_that_could_not_be_opened_is_tried_again(void **state)
{
    struct db_options o = {.path = "readers.sqlite", .scratch_dir = "."};
    struct readers *r = NULL;
    struct rlimit old, none;
    struct db *d = NULL;
    struct why why = {0};
    struct job j;

    (void)state;
    assert_int_equal(db_open(&d, &o, &why), ERR_OK);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &old), 0);
    none = old;
    none.rlim_cur = 3;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    assert_int_equal(start(&r, d, 1, 1), ERR_OK);
    submit(r, &j, NULL);
    assert_true(ends(&j) && !j.had_connection);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &old), 0);
    submit(r, &j, NULL);
    assert_true(ends(&j) && j.had_connection);
    readers_stop(r);
    readers_free(r);
    db_close(d);
}

static void what_comes_after_the_end_is_run_without_a_connection(void **state)
{
    struct db *d = open_db();
    struct readers *r = NULL;
    struct job j;

    (void)state;
    assert_int_equal(start(&r, d, 2, 4), ERR_OK);
    submit(r, &j, NULL);
    readers_stop(r);
    assert_true(atomic_load(&j.done) && j.had_connection);
    submit(r, &j, NULL);
    assert_true(atomic_load(&j.done) && !j.had_connection);
    readers_free(r);
    db_close(d);
}

/* Two users have many reads waiting, each of which lasts until it is let go. */
static void a8_users_take_turns_at_a_single_thread(void **state)
{
    enum { MANY = 12 };
    struct db *d = open_db();
    struct readers *r = start_with(
        d, (struct readers_options){
               .threads = 1, .max = 1, .patience_ms = 600000, .wait_max_ms = 600000});
    struct job jobs[MANY + 1];
    atomic_bool go[MANY + 1];

    (void)state;
    for (int i = 0; i <= MANY; i++) {
        atomic_init(&go[i], i == MANY);
        jobs[i] =
            (struct job){.job = {.who = i == MANY ? 3 : 1 + (unsigned)i % 2, .run = run},
                         .go = &go[i]};
        readers_submit(r, &jobs[i].job);
    }
    usleep(300000); /* at least so long: then it is a jam */
    for (int i = 0; i < 2; i++) atomic_store(&go[i], true); /* one of each */
    bool served = ends(&jobs[MANY]);
    for (int i = 0; i < MANY; i++) atomic_store(&go[i], true);
    assert_true(readers_stop(r));
    readers_free(r);
    db_close(d);
    assert_true(served);
}

static atomic_int trims;

/* Replaces the C library's function, to observe the calls. */
int malloc_trim(size_t pad)
{
    (void)pad;
    trims++;
    return 0;
}

struct borrower {
    struct readers *readers;
    struct job job;
};

static enum runner_level read_once(void *arg)
{
    struct borrower *b = arg;

    if (b->job.job.run) return RUNNER_STOP;
    submit(b->readers, &b->job, NULL);
    return RUNNER_SHARED;
}

static void memory_is_trimmed_after_reads_on_many_threads(void **state)
{
    struct db *d = open_db();
    struct readers *r = start_with(d, (struct readers_options){.threads = 1, .max = 1});

    (void)state;
    trims = 0;
    for (int i = 0; i < 16; i++) {
        struct borrower b = {.readers = r};
        const struct runner_options o = {.name = "test", .turn = read_once, .owner = &b};
        struct readers_stats stats;
        struct runner *runner;

        for (readers_stats(r, &stats); stats.busy > 0; readers_stats(r, &stats))
            usleep(200);
        assert_int_equal(runner_start(&runner, &o, NULL), ERR_OK);
        runner_free(runner);
        assert_true(ends(&b.job));
    }
    for (int i = 0; i < 3000 && trims == 0; i++) usleep(10000);
    readers_stop(r);
    readers_free(r);
    db_close(d);
    assert_true(trims > 0);
}

static void compute_4_ms(struct reader_job *j, struct db_reader *r)
{
    struct timespec begun, now;

    (void)r;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &begun);
    do clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    while ((now.tv_sec - begun.tv_sec) * 1000000000 + now.tv_nsec - begun.tv_nsec <
           4000000);
    atomic_store(&LIST_ITEM(j, struct job, job)->done, true);
}

static uint32_t shape_by_function(struct reader_job *j)
{
    return j->run == run ? 1 : 3;
}

static bool never_leaves(struct reader_job *j)
{
    (void)j;
    return false;
}

static void reads_that_wait_for_the_cpu_get_no_threads(void **state)
{
    enum { JOBS = 200 };
    static const struct readers_clients clients = {shape_by_function, never_leaves, NULL};
    static struct job costly[JOBS];
    struct db *d = open_db();
    struct readers *r =
        start_with(d, (struct readers_options){1, 256, .clients = &clients});

    (void)state;
    for (int i = 0; i < JOBS; i++) {
        costly[i].job = (struct reader_job){.run = compute_4_ms, .refuse = refuse};
        readers_submit(r, &costly[i].job);
    }
    for (int i = 0; i < JOBS; i++) {
        assert_true(ends(&costly[i]) && !atomic_load(&costly[i].refused));
        assert_in_range(threads(r), 1, 8);
    }
    readers_stop(r);
    readers_free(r);
    db_close(d);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(quick_jobs_do_not_wait_for_slow_ones),
        cmocka_unit_test(what_was_taken_with_a_slow_job_does_not_wait_for_it),
        cmocka_unit_test(a8_what_comes_first_waits_for_no_read),
        cmocka_unit_test(a8_reads_that_run_long_make_room),
        cmocka_unit_test(a8_reads_that_begin_together_make_room),
        cmocka_unit_test(a8_a_read_that_never_asks_is_out_of_the_way),
        cmocka_unit_test(a8_not_any_number_of_reads_is_out_of_the_way),
        cmocka_unit_test(a8_the_end_does_not_wait_for_a_read_that_never_asks),
        cmocka_unit_test(a8_users_take_turns_at_a_single_thread),
        cmocka_unit_test(reads_that_wait_for_the_cpu_get_no_threads),
        cmocka_unit_test(a8_nobody_waits_for_ever),
        cmocka_unit_test(a8_connections_are_opened_one_after_the_other),
        cmocka_unit_test(a8_long_reads_make_room_while_a_connection_is_opened),
        cmocka_unit_test(a8_connections_leave_memory_for_reads),
        cmocka_unit_test(a8_few_threads_read_a_new_schema),
        cmocka_unit_test(
            threads_that_are_not_needed_end_though_each_has_work_now_and_then),
        cmocka_unit_test(a_connection_that_could_not_be_opened_is_tried_again),
        cmocka_unit_test(what_comes_after_the_end_is_run_without_a_connection),
        cmocka_unit_test(memory_is_trimmed_after_reads_on_many_threads),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
