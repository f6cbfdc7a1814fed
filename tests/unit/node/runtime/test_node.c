/* SPDX-License-Identifier: MIT */
/*
 * One real node, asked by several threads at once, stopped while it is busy, and on a
 * disk that fails: every call is answered once, and what was acknowledged is there.
 */
#include "tests/unit/node/runtime/bad_disk.h"
#include "tests/unit/node/runtime/one_node.h"

#include <event2/event.h>

#include "core/base/crc32c.h"
#include "core/net/rpc/client.h"
#include "core/net/rpc/server.h"
#include "core/fsm/apply/command.h"
#include "core/raft/snapshot/snapshot.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/recover.h"
#include "proto/raft.pb-c.h"

/* --- threads that ask ------------------------------------------------------------- */

enum { WRITERS = 3, BATCH = 8, IDS_MAX = 1 << 16, THREADS = WRITERS + 7 };

struct crowd {
    struct one *o;
    pthread_t threads[THREADS];
    size_t n;
    atomic_bool enough; /* they end */
    atomic_uint next_id, acked, answered;
    atomic_uchar written[IDS_MAX]; /* acknowledged */
    unsigned loads;                /* acknowledged; its own thread's */
};

/* Look at the answer, and drop it. */
static enum err ended(struct crowd *c, struct asked *a)
{
    enum err e = asked_wait(a);

    if (e == ERR_OK && a->sink.failed) e = ERR_SQL;
    if (e) usleep(500); /* a node that refuses is not asked without end */
    atomic_fetch_add(&c->answered, 1);
    asked_free(a);
    return e;
}

static void *writer(void *arg)
{
    struct crowd *c = arg;
    struct asked *a[BATCH];
    unsigned id[BATCH];
    char sql[100];

    while (!atomic_load(&c->enough)) {
        for (size_t i = 0; i < BATCH; i++) {
            id[i] = atomic_fetch_add(&c->next_id, 1) % IDS_MAX;
            snprintf(sql, sizeof sql, "INSERT INTO t(id) VALUES(%u)", id[i]);
            a[i] = execute_asked(sql);
            serve_write(node_serve(c->o->node), &a[i]->u.base);
        }
        for (size_t i = 0; i < BATCH; i++) {
            if (ended(c, a[i]) != ERR_OK) continue;
            atomic_store(&c->written[id[i]], 1);
            atomic_fetch_add(&c->acked, 1);
        }
    }
    return NULL;
}

static void *asker(void *arg)
{
    static const Rqlite__Level levels[] = {RQLITE__LEVEL__NONE, RQLITE__LEVEL__WEAK,
                                           RQLITE__LEVEL__STRONG, RQLITE__LEVEL__AUTO,
                                           RQLITE__LEVEL__LINEARIZABLE};
    struct crowd *c = arg;

    for (unsigned i = 0; !atomic_load(&c->enough); i++) {
        struct asked *a =
            query_asked("SELECT count(*), max(id) FROM t", levels[i % 5], false);

        if (i % 7 == 0) a->u.query.request->linearizable_timeout_ns = 2000000;
        serve_read(node_serve(c->o->node), &a->u.base);
        (void)ended(c, a);
    }
    return NULL;
}

static void *requester(void *arg)
{
    struct crowd *c = arg;
    char sql[100];

    for (unsigned i = 0; !atomic_load(&c->enough); i++) {
        unsigned id = atomic_fetch_add(&c->next_id, 1) % IDS_MAX;
        struct asked *a;

        snprintf(sql, sizeof sql,
                 i % 2 ? "INSERT INTO t(id) VALUES(%u) RETURNING id"
                       : "SELECT id FROM t WHERE id = %u",
                 id);
        a = query_asked(sql, i % 3 ? RQLITE__LEVEL__WEAK : RQLITE__LEVEL__LINEARIZABLE,
                        true);
        serve_request(node_serve(c->o->node), &a->u.base);
        if (ended(c, a) == ERR_OK && i % 2) atomic_store(&c->written[id], 1);
    }
    return NULL;
}

static int file_with(const char *text, size_t len)
{
    char path[] = "load-XXXXXX";
    int fd = mkstemp(path);

    CHECK(fd >= 0 && unlink(path) == 0);
    CHECK(write(fd, text, len) == (ssize_t)len);
    return fd;
}

static void *loader(void *arg)
{
    static const char sql[] = "INSERT INTO loads DEFAULT VALUES;";
    struct crowd *c = arg;

    while (!atomic_load(&c->enough)) {
        struct asked *a = asked_new();
        int fd = file_with(sql, strlen(sql));

        a->u.load.script = true;
        a->u.load.fd = fd;
        a->u.load.size = strlen(sql);
        a->u.base.sink = &a->sink.sink;
        serve_load_database(node_serve(c->o->node), &a->u.base);
        if (ended(c, a) == ERR_OK) c->loads++;
        close(fd);
    }
    return NULL;
}

static void *backer(void *arg)
{
    struct crowd *c = arg;

    for (unsigned i = 0; !atomic_load(&c->enough); i++) {
        struct asked *a = asked_new();

        a->u.backup.format = i % 2 ? DB_BACKUP_SQL : DB_BACKUP_DELETE;
        a->u.base.no_leader = i % 3 == 0;
        serve_backup(node_serve(c->o->node), &a->u.base);
        if (asked_wait(a) == ERR_OK) close(a->u.backup.fd);
        (void)ended(c, a);
    }
    return NULL;
}

static void *snapshotter(void *arg)
{
    struct crowd *c = arg;

    while (!atomic_load(&c->enough)) {
        struct asked *a = asked_new();

        a->u.snapshot.trailing = 10;
        serve_snapshot(node_serve(c->o->node), &a->u.base);
        (void)ended(c, a);
        a = asked_new();
        serve_reap(node_serve(c->o->node), &a->u.base);
        (void)ended(c, a);
    }
    return NULL;
}

static void *looker(void *arg)
{
    static const char *const sql[] = {"SELECT 1", "SELEC 1"};
    struct crowd *c = arg;
    char errors[2][256];

    while (!atomic_load(&c->enough)) {
        struct asked *a = asked_new();

        a->u.status.into = doc_object(&a->arena);
        node_status(c->o->node, &a->u.base);
        (void)ended(c, a);
        a = asked_new();
        a->u.nodes.arena = &a->arena;
        (void)!serve_nodes(node_serve(c->o->node), &a->u.nodes);
        a->u.base.settled(&a->u.base);
        (void)ended(c, a);
        a = asked_new();
        a->u.ready.sync = true;
        serve_ready(node_serve(c->o->node), &a->u.base);
        (void)ended(c, a);
        a = asked_new();
        a->u.analyze.sql = sql;
        a->u.analyze.n = 2;
        a->u.analyze.errors = errors;
        serve_analyze(node_serve(c->o->node), &a->u.base);
        (void)ended(c, a);
    }
    return NULL;
}

static void crowd_start(struct crowd *c, struct one *o)
{
    void *(*const others[])(void *) = {asker,  asker,       requester, loader,
                                       backer, snapshotter, looker};

    memset(c, 0, sizeof *c);
    c->o = o;
    for (size_t i = 0; i < WRITERS; i++)
        assert_int_equal(pthread_create(&c->threads[c->n++], NULL, writer, c), 0);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        assert_int_equal(pthread_create(&c->threads[c->n++], NULL, others[i], c), 0);
}

static void crowd_end(struct crowd *c)
{
    atomic_store(&c->enough, true);
    for (size_t i = 0; i < c->n; i++)
        assert_int_equal(pthread_join(c->threads[i], NULL), 0);
}

/* Each acknowledged write is there; id is unique, so none is there twice. */
static void crowd_check(struct crowd *c)
{
    char sql[100], expect[40];
    unsigned last = atomic_load(&c->next_id);

    for (unsigned i = 0; i < last && i < IDS_MAX; i++) {
        struct asked *a;

        if (!atomic_load(&c->written[i])) continue;
        snprintf(sql, sizeof sql, "SELECT id FROM t WHERE id = %u", i);
        snprintf(expect, sizeof expect, "%u;", i);
        a = query_asked(sql, RQLITE__LEVEL__NONE, false);
        serve_read(node_serve(c->o->node), &a->u.base);
        assert_int_equal(asked_wait(a), ERR_OK);
        assert_string_equal(a->sink.text, expect);
        asked_free(a);
    }
    snprintf(sql, sizeof sql, "SELECT count(*) >= %u FROM loads", c->loads);
    must_query(c->o, sql, "1;");
    must_query(c->o, "PRAGMA integrity_check", "ok;");
}

static void tables(struct one *o)
{
    must_execute(o, "CREATE TABLE t(id INTEGER PRIMARY KEY)");
    must_execute(o, "CREATE TABLE loads(id INTEGER PRIMARY KEY)");
}

static void stop_when_busy(bool on_disk, unsigned rounds)
{
    struct crowd *c = calloc(1, sizeof *c);
    struct one o;

    assert_non_null(c);
    for (unsigned i = 0; i < rounds; i++) {
        one_begin(&o);
        o.on_disk = on_disk;
        o.snapshot_entries = i % 2 ? 200 : 100000;
        one_up(&o);
        tables(&o);
        crowd_start(c, &o);
        WAIT_FOR(atomic_load(&c->acked) > 200);
        node_stop(o.node);
        crowd_end(c);
        one_down(&o);
        assert_int_equal(atomic_load(&o.fatal), 0);
        one_up(&o);
        crowd_check(c);
        one_end(&o);
    }
    free(c);
}

static void a_busy_node_stops_and_keeps_what_it_acknowledged(void **state)
{
    (void)state;
    stop_when_busy(false, 4);
}

static void so_it_does_with_its_database_on_disk(void **state)
{
    (void)state;
    stop_when_busy(true, 4);
}

/* --- bad disks -------------------------------------------------------------------- */

static void fail_when_busy(bool on_disk, int in)
{
    struct crowd *c = calloc(1, sizeof *c);
    struct disk disk;
    struct asked *a;
    struct one o;

    assert_non_null(c);
    disk_init(&disk);
    one_begin(&o);
    o.on_disk = on_disk;
    o.io = &disk.io;
    one_up(&o);
    tables(&o);
    crowd_start(c, &o);
    WAIT_FOR(atomic_load(&c->acked) > 100);
    atomic_store(&disk.sync_in, in);
    WAIT_FOR(atomic_load(&o.fatal) > 0);
    a = execute_asked("INSERT INTO t(id) VALUES(-1)");
    serve_write(node_serve(o.node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_NOT_OPEN);
    asked_free(a);
    assert_false(state_has_leader(node_state(o.node)));
    crowd_end(c);
    node_stop(o.node);
    assert_int_equal(atomic_load(&o.fatal), 1);
    assert_non_null(strstr(o.why.text, "Input/output error"));
    one_down(&o);
    o.io = io_real();
    one_up(&o);
    crowd_check(c);
    one_end(&o);
    free(c);
}

static void a_failed_sync_stops_the_node_and_loses_nothing(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) fail_when_busy(i % 2, i);
}

static bool waits_for_room(struct one *o)
{
    struct asked *a = asked_new();
    bool told;

    serve_ready(node_serve(o->node), &a->u.base);
    told = asked_wait(a) == ERR_NO_SPACE;
    asked_free(a);
    return told;
}

static void wait_when_busy(bool on_disk, int in)
{
    struct crowd *c = calloc(1, sizeof *c);
    struct disk disk;
    unsigned acked;
    struct one o;

    assert_non_null(c);
    disk_init(&disk);
    disk.only = "/wal/";
    one_begin(&o);
    o.on_disk = on_disk;
    o.io = &disk.io;
    one_up(&o);
    tables(&o);
    crowd_start(c, &o);
    WAIT_FOR(atomic_load(&c->acked) > 100);
    atomic_store(&disk.write_in, in);
    WAIT_FOR(waits_for_room(&o));
    acked = atomic_load(&c->acked);
    atomic_store(&disk.write_in, -1);
    WAIT_FOR(atomic_load(&c->acked) > acked + 100);
    crowd_end(c);
    assert_int_equal(atomic_load(&o.fatal), 0);
    crowd_check(c);
    one_down(&o);
    one_up(&o);
    crowd_check(c);
    one_end(&o);
    free(c);
}

static void a4_a_full_disk_makes_the_node_wait_and_loses_nothing(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) wait_when_busy(i % 2, i);
}

/* --- a member of three whose other two are this test ------------------------------ */

struct errand {
    struct mail mail;
    void (*run)(struct node *n, void *arg);
    void *arg;
    pthread_mutex_t lock;
    pthread_cond_t cond;
    bool done;
};

static void run_errand(struct mail *m, void *node)
{
    struct errand *e = LIST_ITEM(m, struct errand, mail);

    e->run(node, e->arg);
    pthread_mutex_lock(&e->lock);
    e->done = true;
    pthread_cond_signal(&e->cond);
    pthread_mutex_unlock(&e->lock);
}

/* On the node thread; what it does is not durable yet when this returns, but before the
 * next one runs. */
static void on_node(struct one *o, void (*run)(struct node *n, void *arg), void *arg)
{
    struct errand e = {.run = run,
                       .arg = arg,
                       .lock = PTHREAD_MUTEX_INITIALIZER,
                       .cond = PTHREAD_COND_INITIALIZER};

    assert_true(node_post(o->node, &e.mail, run_errand));
    pthread_mutex_lock(&e.lock);
    while (!e.done) pthread_cond_wait(&e.cond, &e.lock);
    pthread_mutex_unlock(&e.lock);
}

enum { OTHERS = 4 }; /* the number of all other nodes' data directories */

static void give_message(struct node *n, void *arg)
{
    struct raft_message *m = arg;

    strcpy(m->to, "1");
    m->directory = OTHERS;
    m->sent_ms = node_now_ms(n);
    member_message(n->member, m, m->sent_ms);
}

static void turn_over(struct node *n, void *arg)
{
    (void)n;
    (void)arg;
}

static uint64_t last_index(struct one *o)
{
    struct node_facts f;

    state_read(o->node->state, &f);
    return f.last_index;
}

static void from(struct one *o, const char *id, struct raft_message m)
{
    on_node(o, turn_over, NULL); /* what was asked before is in the log */
    /* A follower cannot acknowledge an entry that the leader has yet to append. */
    if (m.type == RAFT_MSG_APPEND_REPLY && m.accepted) WAIT_FOR(last_index(o) >= m.match);
    strcpy(m.from, id);
    on_node(o, give_message, &m);
}

/* Node 1 of 1, 2 and 3, with time-outs longer than any test. */
static void three_begin_on(struct one *o, struct io *io)
{
    struct node_options no;
    struct raft_config c;
    struct node_progress p;
    struct why why = {0};

    one_begin(o);
    o->io = io;
    no = one_options(o);
    no.heartbeat_ms = no.election_ms = no.lease_ms = 120000;
    no.snapshot_interval_ns = 3600000000000;
    if (node_open(&o->node, &no, &why)) fail_msg("open: %s", why.text);
    if (node_start(o->node, &why)) fail_msg("start: %s", why.text);
    raft_config_init(&c);
    for (int i = 1; i <= 3; i++) {
        char id[2] = {(char)('0' + i), 0};

        assert_int_equal(raft_config_put(&c, id, i == 1 ? "127.0.0.1:4002" : id, true),
                         ERR_OK);
        node_progress(o->node, &p);
        assert_true(raft_config_set_directory(&c, id, i == 1 ? p.directory : OTHERS));
    }
    assert_int_equal(standing_bootstrap_as(node_standing(o->node), &c, 7, &why), ERR_OK);
    raft_config_fini(&c);
}

static void three_begin(struct one *o)
{
    three_begin_on(o, io_real());
}

static struct node_progress progress(struct one *o)
{
    struct node_progress p;

    node_progress(o->node, &p);
    return p;
}

/* It leads in term 3; entry 2 is the first of its own, and committed. */
static void three_lead(struct one *o)
{
    from(o, "2",
         (struct raft_message){.type = RAFT_MSG_APPEND,
                               .term = 2,
                               .prev_index = 1,
                               .prev_term = 1,
                               .commit = 1});
    from(o, "2", (struct raft_message){.type = RAFT_MSG_TIMEOUT_NOW, .term = 2});
    from(o, "3",
         (struct raft_message){.type = RAFT_MSG_VOTE_REPLY, .term = 3, .granted = true});
    WAIT_FOR(state_is_leader(node_state(o->node)));
    from(o, "3",
         (struct raft_message){
             .type = RAFT_MSG_APPEND_REPLY, .term = 3, .accepted = true, .match = 2});
    WAIT_FOR(progress(o).commit_index == 2);
}

static void a_read_is_not_confirmed_by_what_an_earlier_one_asked(void **state)
{
    struct one o;
    struct asked *a, *b;

    (void)state;
    three_begin(&o);
    three_lead(&o);
    a = query_asked("SELECT 1", RQLITE__LEVEL__LINEARIZABLE, false);
    a->u.query.request->linearizable_timeout_ns = 100000000000;
    serve_read(node_serve(o.node), &a->u.base); /* the first goes through the log */
    from(&o, "3",
         (struct raft_message){
             .type = RAFT_MSG_APPEND_REPLY, .term = 3, .accepted = true, .match = 3});
    assert_int_equal(asked_wait(a), ERR_OK);
    asked_free(a);

    a = query_asked("SELECT 1", RQLITE__LEVEL__LINEARIZABLE, false);
    a->u.query.request->linearizable_timeout_ns = 1000000;
    serve_read(node_serve(o.node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_TIMEOUT);

    /* Another call in the same memory; then the answer to the first one's round. */
    b = a;
    b->done = 0;
    memset(&b->u.base.why, 0, sizeof b->u.base.why);
    b->u.query.request->linearizable_timeout_ns = 100000000000;
    serve_read(node_serve(o.node), &b->u.base);
    from(&o, "3",
         (struct raft_message){.type = RAFT_MSG_APPEND_REPLY,
                               .term = 3,
                               .accepted = true,
                               .match = 3,
                               .read = 1});
    from(&o, "2",
         (struct raft_message){.type = RAFT_MSG_APPEND,
                               .term = 4,
                               .prev_index = 3,
                               .prev_term = 3,
                               .commit = 3});
    assert_int_equal(asked_wait(b), ERR_NOT_LEADER);
    asked_free(b);
    one_end(&o);
}

/* The disk hangs, say, and others have elected a leader meanwhile. */
static void read_while_stuck(struct node *n, void *arg)
{
    struct asked *a = arg;
    struct node_facts f;

    state_read(n->state, &f);
    f.lease_end_ms = 1;
    state_publish(n->state, &f);
    serve_read(node_serve(n), &a->u.base);
    usleep(100000);
}

static void who_may_have_been_deposed_answers_no_weak_read(void **state)
{
    struct asked *a = query_asked("SELECT 1", RQLITE__LEVEL__WEAK, false);
    struct one o;

    (void)state;
    three_begin(&o);
    three_lead(&o);
    WAIT_FOR(state_is_caught_up(o.node->state)); /* before that it only waits to be */
    on_node(&o, read_while_stuck, a);
    pthread_mutex_lock(&a->lock);
    assert_int_equal(a->done, 0);
    pthread_mutex_unlock(&a->lock);
    from(&o, "3",
         (struct raft_message){.type = RAFT_MSG_APPEND_REPLY,
                               .term = 3,
                               .accepted = true,
                               .match = 2,
                               .read = 1});
    assert_int_equal(asked_wait(a), ERR_OK);
    asked_free(a);
    one_end(&o);
}

static void a_weak_read_without_a_lease_does_not_wait_for_a_long_write(void **state)
{
    struct asked *read = query_asked("SELECT 1", RQLITE__LEVEL__WEAK, false);
    struct asked *write = execute_asked(
        "CREATE TABLE t AS WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i FROM c)"
        " SELECT count(*) FROM c");
    struct raft_message reply = {
        .type = RAFT_MSG_APPEND_REPLY, .term = 3, .accepted = true, .match = 3};
    struct one o;

    (void)state;
    three_begin(&o);
    three_lead(&o);
    WAIT_FOR(state_is_caught_up(o.node->state));
    serve_write(node_serve(o.node), &write->u.base);
    WAIT_FOR(progress(&o).last_index == 3);
    from(&o, "3", reply);
    WAIT_FOR(progress(&o).commit_index == 3);
    on_node(&o, read_while_stuck, read);
    reply.read = 1;
    from(&o, "3", reply);
    assert_int_equal(asked_wait(read), ERR_OK);
    assert_false(asked_is_done(write));
    one_end(&o);
    asked_free(read);
    asked_free(write);
}

/* It goes through the log, where a write may run for minutes. */
static void the_first_linearizable_read_waits_no_longer_than_it_may(void **state)
{
    struct one o;

    (void)state;
    three_begin(&o);
    three_lead(&o);
    for (int strong = 0; strong < 2; strong++) {
        struct asked *a = query_asked(
            "SELECT 1", strong ? RQLITE__LEVEL__STRONG : RQLITE__LEVEL__LINEARIZABLE,
            false);

        a->u.query.request->linearizable_timeout_ns = 1000000;
        serve_read(node_serve(o.node), &a->u.base);
        assert_int_equal(asked_wait(a), ERR_TIMEOUT);
        asked_free(a);
    }
    one_end(&o);
}

static void a_change_that_another_leader_overwrote_is_not_told_as_made(void **state)
{
    struct raft_entry e = {.index = 3, .term = 4, .type = RAFT_ENTRY_NOOP};
    struct asked *a = asked_new();
    struct one o;

    (void)state;
    three_begin(&o);
    three_lead(&o);
    from(&o, "2", /* else the vote of node 3 is needed */
         (struct raft_message){
             .type = RAFT_MSG_APPEND_REPLY, .term = 3, .accepted = true, .match = 2});
    a->u.remove.id = "3";
    serve_remove(node_serve(o.node), &a->u.base);
    WAIT_FOR(progress(&o).last_index == 3); /* of term 3 */
    from(&o, "2",
         (struct raft_message){.type = RAFT_MSG_APPEND,
                               .term = 4,
                               .prev_index = 2,
                               .prev_term = 3,
                               .commit = 3,
                               .entries = &e,
                               .n_entries = 1});
    assert_int_equal(asked_wait(a), ERR_LEADERSHIP_LOST);
    asked_free(a);
    one_end(&o);
}

/* A disk that copies on write needs room to write over what is there. */
static void a4_a_vote_waits_for_room_and_ends_no_node(void **state)
{
    struct disk disk;
    struct one o;

    (void)state;
    disk_init(&disk);
    disk.only = "/wal/synced";
    three_begin_on(&o, &disk.io);
    atomic_store(&disk.write_in, 0);
    from(&o, "2",
         (struct raft_message){
             .type = RAFT_MSG_VOTE, .term = 2, .last_index = 1, .last_term = 1});
    WAIT_FOR(atomic_load(&o.node->room.log_waits));
    atomic_store(&disk.write_in, -1);
    WAIT_FOR(!atomic_load(&o.node->room.log_waits));
    three_lead(&o);
    assert_int_equal(atomic_load(&o.fatal), 0);
    one_end(&o);
}

static struct blob *taken_in_1970(const char *sql)
{
    Rqlite__ExecuteRequest x = RQLITE__EXECUTE_REQUEST__INIT;
    struct arena a;
    struct blob *b;

    arena_init(&a, 0);
    x.n_statements = 1;
    x.statements = one_statement(&a, sql);
    b = pb_pack(&x.base, REQUEST_SPARE);
    assert_non_null(b);
    command_seal(b, &(struct db_context){.time_ns = 1, .seed = 1, .rules = DB_RULES});
    arena_fini(&a);
    return b;
}

static enum err read_fresh(struct one *o, int64_t freshness_ms, bool strict)
{
    struct asked *a = query_asked("SELECT 1", RQLITE__LEVEL__NONE, false);
    enum err e;

    a->u.query.request->freshness_ns = freshness_ms * 1000000;
    a->u.query.request->freshness_strict = strict;
    serve_read(node_serve(o->node), &a->u.base);
    e = asked_wait(a);
    asked_free(a);
    return e;
}

static void a_follower_that_lacks_what_its_leader_has_is_stale_if_asked(void **state)
{
    const int64_t hour_ms = 3600000;
    struct raft_entry e[2] = {
        {.index = 2, .term = 2, .type = COMMAND_EXECUTE},
        {.index = 3, .term = 2, .type = COMMAND_EXECUTE},
    };
    struct raft_message m = {.type = RAFT_MSG_APPEND,
                             .term = 2,
                             .prev_index = 1,
                             .prev_term = 1,
                             .commit = 3,
                             .entries = e,
                             .n_entries = 1};
    struct raft_message far = {.type = RAFT_MSG_APPEND, .term = 2, .commit = 50};
    struct one o;

    (void)state;
    e[0].payload = taken_in_1970("CREATE TABLE t(id)");
    e[1].payload = taken_in_1970("INSERT INTO t VALUES(1)");
    three_begin(&o);
    from(&o, "2", m); /* just started, and all that it has is applied */
    WAIT_FOR(applier_index(o.node->applier) == 2);
    assert_int_equal(read_fresh(&o, hour_ms, true), ERR_STALE);
    assert_int_equal(read_fresh(&o, hour_ms, false), ERR_OK);
    m.n_entries = 2;
    from(&o, "2", m);
    WAIT_FOR(read_fresh(&o, hour_ms, true) == ERR_OK);
    /* The rest comes with a snapshot, which takes its time. */
    WAIT_FOR((from(&o, "2", far), read_fresh(&o, 50, true)) == ERR_STALE);
    assert_int_equal(read_fresh(&o, hour_ms, true), ERR_OK); /* so old it is not yet */
    assert_int_equal(read_fresh(&o, hour_ms, false), ERR_OK);
    one_end(&o);
    blob_unref(e[0].payload);
    blob_unref(e[1].payload);
}

/* --- one thing at a time ---------------------------------------------------------- */

static void a_request_that_comes_again_is_not_told_how_it_went_before(void **state)
{
    struct asked *a = query_asked("CREATE TABLE t(id)", RQLITE__LEVEL__WEAK, true);
    struct why why = {0};
    struct one o;

    (void)state;
    one_begin(&o);
    one_open(&o);
    serve_request(node_serve(o.node), &a->u.base); /* nobody leads yet */
    assert_int_equal(asked_wait(a), ERR_NO_LEADER);
    if (standing_bootstrap(node_standing(o.node), &why))
        fail_msg("bootstrap: %s", why.text);
    assert_true(state_wait_ready(node_state(o.node), WAIT_MS));
    a->done = 0;
    a->u.base.why = (struct why){0};
    serve_request(node_serve(o.node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_OK);
    asked_free(a);
    must_query(&o, "SELECT count(*) FROM t", "0;");
    one_end(&o);
}

/* It would be in the leader's log, and never reach another node. */
static void what_fits_no_message_to_another_node_stays_out_of_the_log(void **state)
{
    const size_t size = (size_t)REQUEST_ENTRY_MAX + 1;
    struct asked *a = asked_new();
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    a->u.execute.request = a->packed = blob_new(size + REQUEST_SPARE);
    assert_non_null(a->u.execute.request);
    a->u.execute.request->len = (uint32_t)size;
    a->u.base.sink = &a->sink.sink;
    serve_write(node_serve(o.node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_TOO_BIG);
    asked_free(a);
    one_end(&o);
}

static void propose_as(struct one *o, struct asked *a, const ProtobufCMessage *m,
                       uint8_t type)
{
    a->u.execute.request = a->packed = pb_pack(m, REQUEST_SPARE);
    assert_non_null(a->u.execute.request);
    serve_propose(node_serve(o->node), &a->u.execute, type);
}

/* Its own snapshot and log do not help, and there is nobody else. */
static void an_entry_that_cannot_be_applied_stops_a_node_alone(void **state)
{
    Rqlite__ExecuteRequest x = RQLITE__EXECUTE_REQUEST__INIT;
    struct asked *a = asked_new();
    struct node_options no;
    struct why why;
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    must_execute(&o, "CREATE TABLE t(id)");
    propose_as(&o, a, &x.base, 77);
    assert_int_equal(asked_wait(a), ERR_LEADERSHIP_LOST);
    asked_free(a);
    WAIT_FOR(atomic_load(&o.fatal) == 1);
    a = execute_asked("INSERT INTO t VALUES(1)");
    serve_write(node_serve(o.node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_NOT_OPEN);
    asked_free(a);
    one_down(&o);
    assert_int_equal(atomic_load(&o.fatal), 1);
    assert_non_null(strstr(o.why.text, "start the newer version again"));
    no = one_options(&o); /* it is not skipped the next time, either */
    assert_int_equal(node_open(&o.node, &no, &why), ERR_UNSUPPORTED);
    assert_non_null(strstr(why.text, "start the newer version again"));
    one_end(&o);
}

static void a_leader_that_cannot_apply_hands_over(void **state)
{
    Rqlite__ExecuteRequest x = RQLITE__EXECUTE_REQUEST__INIT;
    struct asked *a = asked_new();
    struct one o;

    (void)state;
    three_begin(&o);
    three_lead(&o);
    propose_as(&o, a, &x.base, 77);
    from(&o, "3",
         (struct raft_message){
             .type = RAFT_MSG_APPEND_REPLY, .term = 3, .accepted = true, .match = 3});
    assert_int_equal(asked_wait(a), ERR_LEADERSHIP_LOST);
    asked_free(a);
    WAIT_FOR(state_holds(o.node->state, NODE_UNSOUND));
    a = asked_new();
    a->u.step_down.wait = true;
    serve_transfer_leadership(node_serve(o.node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_TRANSFER); /* it is at it */
    asked_free(a);
    a = query_asked("SELECT 1", RQLITE__LEVEL__NONE, false);
    serve_read(node_serve(o.node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_NOT_READY);
    assert_non_null(strstr(a->u.base.why.text, "could not apply entry 3"));
    asked_free(a);
    assert_int_equal(atomic_load(&o.fatal), 0);
    one_end(&o);
}

static void a_node_recovers_from_a_log_that_ends_within_a_load(void **state)
{
    Rqlite__LoadChunk chunk = RQLITE__LOAD_CHUNK__INIT;
    struct asked *a = asked_new();
    struct node_options no;
    struct raft_config c;
    struct why why = {0};
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    must_execute(&o, "CREATE TABLE t(id)");
    chunk.load = 5;
    chunk.data.data = (uint8_t *)(uintptr_t)"SQLite";
    chunk.data.len = 6;
    propose_as(&o, a, &chunk.base, COMMAND_LOAD);
    assert_int_equal(asked_wait(a), ERR_OK);
    asked_free(a);
    one_down(&o);
    no = one_options(&o);
    raft_config_init(&c);
    assert_int_equal(raft_config_put(&c, "1", "127.0.0.1:4002", true), ERR_OK);
    if (recover_with(&no, &c, &why)) fail_msg("recover: %s", why.text);
    raft_config_fini(&c);
    one_up(&o);
    must_query(&o, "SELECT count(*) FROM t", "0;");
    one_end(&o);
}

/* Again and again, and without the file that tells one cluster from another. */
static void a7_a_node_may_be_recovered_any_number_of_times(void **state)
{
    struct node_options no;
    struct raft_config c;
    struct why why = {0};
    char path[200], want[20];
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    must_execute(&o, "CREATE TABLE t(id)");
    raft_config_init(&c);
    assert_int_equal(raft_config_put(&c, "1", "127.0.0.1:4002", true), ERR_OK);
    for (int i = 0; i < 5; i++) {
        must_execute(&o, "INSERT INTO t VALUES(1)");
        one_down(&o);
        no = one_options(&o);
        snprintf(path, sizeof path, "%s/cluster-id", no.data_dir);
        if (i != 2) assert_int_equal(unlink(path), 0);
        if (recover_with(&no, &c, &why)) fail_msg("recover: %s", why.text);
        one_up(&o);
        snprintf(want, sizeof want, "%d;", i + 1);
        must_query(&o, "SELECT count(*) FROM t", want);
    }
    raft_config_fini(&c);
    one_end(&o);
}

static const struct io_ops *sound_ops;
static int syncs_left;

static enum err sync_dir_for_a_while(struct io *io, const char *path, struct why *why)
{
    return syncs_left-- > 0 ? sound_ops->sync_dir(io, path, why)
                            : why_set(why, ERR_IO, "cut short");
}

static void a_recovery_done_again_is_the_same_wherever_it_was_cut_short(void **state)
{
    enum err cut = ERR_IO;

    (void)state;
    for (int syncs = 0; cut; syncs++) {
        struct node_progress before, after;
        struct node_options no;
        struct raft_config c;
        struct why why = {0};
        struct io_ops ops;
        struct io io;
        struct one o;

        one_begin(&o);
        one_up(&o);
        node_progress(o.node, &before);
        one_down(&o);
        no = one_options(&o);
        raft_config_init(&c);
        assert_int_equal(raft_config_put(&c, "1", "127.0.0.1:4002", true), ERR_OK);
        if (recover_with(&no, &c, &why)) fail_msg("recover: %s", why.text);
        one_up(&o);
        one_down(&o);
        assert_int_equal(raft_config_put(&c, "2", "127.0.0.1:1", false), ERR_OK);
        sound_ops = no.io->ops;
        ops = *sound_ops;
        ops.sync_dir = sync_dir_for_a_while;
        io = (struct io){.ops = &ops};
        no.io = &io;
        syncs_left = syncs;
        cut = recover_with(&no, &c, &why);
        no = one_options(&o);
        if (recover_with(&no, &c, &why)) fail_msg("recover: %s", why.text);
        one_up(&o);
        node_progress(o.node, &after);
        assert_int_equal(after.cluster_id,
                         identity_recovered_cluster(before.cluster_id, &c));
        raft_config_fini(&c);
        one_end(&o);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_is_not_confirmed_by_what_an_earlier_one_asked),
        cmocka_unit_test(who_may_have_been_deposed_answers_no_weak_read),
        cmocka_unit_test(a_weak_read_without_a_lease_does_not_wait_for_a_long_write),
        cmocka_unit_test(the_first_linearizable_read_waits_no_longer_than_it_may),
        cmocka_unit_test(a_change_that_another_leader_overwrote_is_not_told_as_made),
        cmocka_unit_test(a_follower_that_lacks_what_its_leader_has_is_stale_if_asked),
        cmocka_unit_test(a_request_that_comes_again_is_not_told_how_it_went_before),
        cmocka_unit_test(what_fits_no_message_to_another_node_stays_out_of_the_log),
        cmocka_unit_test(a_leader_that_cannot_apply_hands_over),
        cmocka_unit_test(an_entry_that_cannot_be_applied_stops_a_node_alone),
        cmocka_unit_test(a_node_recovers_from_a_log_that_ends_within_a_load),
        cmocka_unit_test(a7_a_node_may_be_recovered_any_number_of_times),
        cmocka_unit_test(a_recovery_done_again_is_the_same_wherever_it_was_cut_short),
        cmocka_unit_test(a_busy_node_stops_and_keeps_what_it_acknowledged),
        cmocka_unit_test(so_it_does_with_its_database_on_disk),
        cmocka_unit_test(a_failed_sync_stops_the_node_and_loses_nothing),
        cmocka_unit_test(a4_a_full_disk_makes_the_node_wait_and_loses_nothing),
        cmocka_unit_test(a4_a_vote_waits_for_room_and_ends_no_node),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
