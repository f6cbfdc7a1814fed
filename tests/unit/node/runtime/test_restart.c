/* SPDX-License-Identifier: MIT */
/*
 * One node that ends, in order or not, and starts again: what it takes up from where, and
 * that nothing is lost or done twice whatever became of its database file.
 */
#include "tests/lib/unit_tiers.h"
#include "tests/unit/node/runtime/bad_disk.h"
#include "tests/unit/node/runtime/one_node.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <sys/mman.h>
#include <sys/wait.h>

#include "core/base/bytes.h"
#include "core/node/runtime/internal.h"
#include "core/node/snapshotter/snapshots.h"
#include "core/raft/snapshot/snapshot.h"
#include "core/node/startup/recover.h"

enum { ROWS = 200 };

static enum err ask_snapshot(struct one *o)
{
    struct asked *a = asked_new();
    enum err e;

    serve_snapshot(node_serve(o->node), &a->u.base);
    e = asked_wait(a);
    asked_free(a);
    return e;
}

static void must_snapshot(struct one *o)
{
    assert_int_equal(ask_snapshot(o), ERR_OK);
}

/* Nothing is marked before files' times can tell it apart (snapshot_take.c). */
static void must_snapshot_and_mark(struct one *o)
{
    usleep(60000);
    must_snapshot(o);
}

static void write_rows(struct one *o, const char *table, int n)
{
    char sql[200];

    snprintf(sql, sizeof sql, "CREATE TABLE IF NOT EXISTS %s(id INTEGER PRIMARY KEY, x)",
             table);
    must_execute(o, sql);
    snprintf(sql, sizeof sql,
             "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < %d) "
             "INSERT INTO %s(x) SELECT randomblob(500) FROM n",
             n, table);
    must_execute(o, sql);
}

static void expect_rows(struct one *o, const char *table, int n)
{
    char sql[100], want[40];

    snprintf(sql, sizeof sql, "SELECT count(*) FROM %s", table);
    snprintf(want, sizeof want, "%d;", n);
    must_query(o, sql, want);
    must_query(o, "PRAGMA integrity_check", "ok;");
}

static int64_t figure(const struct one *o, enum metric m)
{
    return metrics_get(o->metrics, m);
}

static void count_anew(struct one *o)
{
    metrics_free(o->metrics);
    assert_int_equal(metrics_new(&o->metrics), ERR_OK);
}

/* Start, and tell how the database came about. */
static void up_again(struct one *o, int reused, int rebuilt)
{
    count_anew(o);
    one_up(o);
    assert_int_equal(figure(o, METRIC_store_num_restores_start_skipped), reused);
    assert_int_equal(figure(o, METRIC_store_num_restores_start), rebuilt);
}

#ifdef __SANITIZE_THREAD__
/* A simulated crash joins no thread. TSan would report those that happen to have finished. */
__attribute__((visibility("default"))) const char *__tsan_default_options(void);
const char *__tsan_default_options(void)
{
    return "report_thread_leaks=0";
}
#endif

/* The process ends while it is at it: nothing is closed. */
static void killed_in(struct one *o, void (*start)(struct one *o),
                      void (*story)(struct one *o))
{
    pid_t pid;
    int status;

    fflush(NULL);
    pid = fork();
    assert_true(pid >= 0);
    if (pid == 0) {
        start(o);
        story(o);
        _exit(0);
    }
    assert_int_equal(waitpid(pid, &status, 0), pid);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
}

static void killed_after(struct one *o, void (*story)(struct one *o))
{
    killed_in(o, one_up, story);
}

static void file_of(const struct one *o, char out[100])
{
    snprintf(out, 100, "%s/db.sqlite", o->dir);
}

/* --- an orderly end --------------------------------------------------------------- */

static void a_file_left_in_order_is_used_as_it_is(void **state)
{
    struct one o;

    (void)state;
    one_begin(&o);
    o.on_disk = true;
    one_up(&o);
    write_rows(&o, "t", ROWS);
    one_down(&o);
    for (int i = 1; i < 4; i++) {
        up_again(&o, 1, 0);
        expect_rows(&o, "t", ROWS * i);
        write_rows(&o, "t", ROWS);
        one_down(&o);
    }
    up_again(&o, 1, 0); /* and without anything new */
    one_down(&o);
    up_again(&o, 1, 0);
    expect_rows(&o, "t", ROWS * 4);
    one_end(&o);
}

static void in_memory_it_is_made_from_the_snapshot(void **state)
{
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    write_rows(&o, "t", ROWS);
    one_down(&o);
    up_again(&o, 0, 1);
    expect_rows(&o, "t", ROWS);
    one_end(&o);
}

static uint64_t snapshots_of(const struct one *o)
{
    struct snapshot_store *s;
    struct snapshot_meta m;
    char dir[100];
    uint64_t index = 0;

    snprintf(dir, sizeof dir, "%s/snapshots", o->dir);
    assert_int_equal(snapshot_store_open(&s, io_real(), dir, NULL, NULL), ERR_OK);
    if (snapshot_newest(s, &m) == ERR_OK) {
        index = m.index;
        snapshot_meta_fini(&m);
    }
    snapshot_store_close(s);
    return index;
}

static void nothing_new_is_no_snapshot_at_the_end(void **state)
{
    struct one o;
    uint64_t index;

    (void)state;
    one_begin(&o);
    one_up(&o);
    write_rows(&o, "t", 1);
    one_down(&o);
    index = snapshots_of(&o);
    assert_true(index > 0);
    one_up(&o); /* elects itself, which is an entry, too */
    one_down(&o);
    assert_true(snapshots_of(&o) == index);
    one_end(&o);
}

static void a_last_snapshot_that_fails_costs_itself_alone(void **state)
{
    struct disk disk;
    struct one o;

    (void)state;
    for (int on_disk = 0; on_disk < 2; on_disk++) {
        disk_init(&disk);
        disk.only = "/snapshots/";
        one_begin(&o);
        o.on_disk = on_disk;
        o.io = &disk.io;
        one_up(&o);
        write_rows(&o, "t", ROWS);
        atomic_store(&disk.write_in, 0);
        one_down(&o);
        assert_int_equal(atomic_load(&o.fatal), 0);
        atomic_store(&disk.write_in, -1);
        up_again(&o, 0, 0);
        expect_rows(&o, "t", ROWS);
        one_end(&o);
    }
}

/* --- no order at all -------------------------------------------------------------- */

static void write_and_die(struct one *o)
{
    write_rows(o, "t", ROWS);
}

static void snapshot_write_and_die(struct one *o)
{
    write_rows(o, "t", ROWS);
    must_snapshot_and_mark(o);
    write_rows(o, "t", ROWS);
}

static void without_a_snapshot_the_log_is_enough(void **state)
{
    struct one o;

    (void)state;
    for (int on_disk = 0; on_disk < 2; on_disk++) {
        one_begin(&o);
        o.on_disk = on_disk;
        killed_after(&o, write_and_die);
        up_again(&o, 0, 0);
        expect_rows(&o, "t", ROWS);
        one_end(&o);
    }
}

static void after_a_kill_the_file_is_that_of_the_newest_snapshot(void **state)
{
    struct one o;

    (void)state;
    one_begin(&o);
    o.on_disk = true;
    killed_after(&o, snapshot_write_and_die);
    up_again(&o, 1, 0);
    expect_rows(&o, "t", 2 * ROWS);
    one_down(&o);
    for (int i = 2; i < 5; i++) { /* deltas, foldings */
        killed_after(&o, snapshot_write_and_die);
        up_again(&o, 1, 0);
        expect_rows(&o, "t", 2 * i * ROWS);
        one_down(&o);
    }
    one_end(&o);
}

static void after_a_rebuild_the_next_start_is_quick(void **state)
{
    char path[100];
    struct one o;

    (void)state;
    one_begin(&o);
    o.on_disk = true;
    file_of(&o, path);
    killed_after(&o, snapshot_write_and_die);
    assert_int_equal(unlink(path), 0);
    killed_after(&o, write_and_die); /* makes it anew */
    up_again(&o, 1, 0);
    expect_rows(&o, "t", 3 * ROWS);
    one_end(&o);
}

/* --- what others do to the file --------------------------------------------------- */

static void run_sql(const char *path, const char *sql)
{
    sqlite3 *db;
    char *text = NULL;

    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    if (sqlite3_exec(db, sql, NULL, NULL, &text) != SQLITE_OK) fail_msg("%s", text);
    sqlite3_close(db);
}

static void delete_it(const char *path)
{
    assert_int_equal(unlink(path), 0);
}

static void write_to_it(const char *path)
{
    run_sql(path, "INSERT INTO t(x) VALUES('from elsewhere')");
}

/* As the sqlite3 shell does when it is left. */
static void look_at_it(const char *path)
{
    run_sql(path, "SELECT count(*) FROM t");
}

static void cut_it(const char *path)
{
    assert_int_equal(truncate(path, 4096), 0);
}

/* The same length, the same time. */
static void damage_all_of_it(const char *path)
{
    struct stat st;
    struct timespec times[2];
    uint8_t junk[4096];
    int fd = open(path, O_RDWR);

    assert_true(fd >= 0);
    assert_int_equal(fstat(fd, &st), 0);
    memset(junk, 0xa5, sizeof junk);
    for (off_t at = 0; at < st.st_size; at += (off_t)sizeof junk)
        assert_int_equal(pwrite(fd, junk, sizeof junk, at), sizeof junk);
    times[0] = st.st_atim;
    times[1] = st.st_mtim;
    assert_int_equal(futimens(fd, times), 0);
    close(fd);
}

static void whatever_others_do_to_the_file_does_no_harm(void **state)
{
    void (*const harms[])(const char *path) = {delete_it, write_to_it, look_at_it, cut_it,
                                               damage_all_of_it};
    char path[100];
    struct one o;

    (void)state;
    for (size_t i = 0; i < 2 * sizeof harms / sizeof *harms; i++) {
        one_begin(&o);
        o.on_disk = true;
        file_of(&o, path);
        killed_after(&o, snapshot_write_and_die);
        if (i % 2) { /* after an orderly end, too */
            one_up(&o);
            one_down(&o);
        }
        harms[i / 2](path);
        count_anew(&o);
        one_up(&o);
        if (harms[i / 2] != look_at_it) /* that may, or may not, have written it */
            assert_int_equal(figure(&o, METRIC_store_num_restores_start), 1);
        expect_rows(&o, "t", 2 * ROWS);
        must_query(&o, "SELECT count(*) FROM t WHERE x = 'from elsewhere'", "0;");
        one_end(&o);
    }
}

/* --- an end at any moment ----------------------------------------------------------- */

/* The process ends before one of its changes to files: those of log and store, which go
 * through struct io, and those that SQLite makes to the database's main file. */
struct changes {
    atomic_int n, last; /* 0: it goes on */
};
static struct changes *changes; /* the processes share it */
static sqlite3_io_methods file_methods;
static const sqlite3_io_methods *usual_methods;
static sqlite3_vfs *usual_vfs;

static void count_change(void)
{
    int n = atomic_fetch_add(&changes->n, 1) + 1;

    if (n == atomic_load(&changes->last)) _exit(0);
}

static int counted_write(sqlite3_file *f, const void *data, int len, sqlite3_int64 at)
{
    count_change();
    return usual_methods->xWrite(f, data, len, at);
}

static int counted_truncate(sqlite3_file *f, sqlite3_int64 size)
{
    count_change();
    return usual_methods->xTruncate(f, size);
}

static int counted_open(sqlite3_vfs *v, const char *name, sqlite3_file *f, int flags,
                        int *out)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    int rc = usual_vfs->xOpen(v, name, f, flags, out);

    if (rc != SQLITE_OK || !(flags & SQLITE_OPEN_MAIN_DB)) return rc;
    pthread_mutex_lock(&lock); /* readers open it, too */
    if (usual_methods == NULL) {
        usual_methods = f->pMethods;
        file_methods = *usual_methods;
        file_methods.xWrite = counted_write;
        file_methods.xTruncate = counted_truncate;
    }
    pthread_mutex_unlock(&lock);
    f->pMethods = &file_methods;
    return rc;
}

static void load_other(struct one *o)
{
    struct asked *a = asked_new();
    struct stat st;
    char path[100];
    int fd;

    snprintf(path, sizeof path, "%s/other.db", o->dir);
    (void)unlink(path);
    run_sql(path, "CREATE TABLE other(id INTEGER PRIMARY KEY, x);"
                  "WITH n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 200) "
                  "INSERT INTO other(x) SELECT randomblob(500) FROM n");
    fd = open(path, O_RDWR);
    if (fd < 0 || fstat(fd, &st) != 0) fail_msg("%s is not there", path);
    a->u.load.fd = fd;
    a->u.load.size = (uint64_t)st.st_size;
    a->u.base.sink = &a->sink.sink;
    serve_load_database(node_serve(o->node), &a->u.base);
    if (asked_wait(a)) fail_msg("load: %s", a->u.base.why.text);
    asked_free(a);
    close(fd);
}

/* All that writes to the main file; each leaves little of what was in it. */
static void write_in_all_ways(struct one *o)
{
    load_other(o);
    must_snapshot(o);
    must_execute(o, "UPDATE other SET x = randomblob(500)");
    must_snapshot(o);
    must_execute(o, "DELETE FROM other WHERE id % 2");
    must_execute(o, "VACUUM");
    must_snapshot(o);
    load_other(o);
}

static void up_counted(struct one *o)
{
    static sqlite3_vfs counted;
    static struct disk disk;

    usual_vfs = sqlite3_vfs_find(NULL);
    counted = *usual_vfs;
    counted.zName = "counted";
    counted.xOpen = counted_open;
    assert_int_equal(sqlite3_vfs_register(&counted, 1), SQLITE_OK);
    disk_init(&disk);
    disk.changes = count_change;
    o->io = &disk.io;
    one_up(o);
}

static void a_node_killed_at_any_moment_knows_its_own_file(void **state)
{
    enum { MOMENTS = 40 };
    char found[110];
    struct one o;
    int all;

    (void)state;
    changes = mmap(NULL, sizeof *changes, PROT_READ | PROT_WRITE,
                   MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(changes != MAP_FAILED);
    one_begin(&o);
    o.on_disk = true;
    file_of(&o, found);
    strcat(found, "-found");
    one_up(&o);
    write_rows(&o, "t", ROWS);
    one_down(&o);
    killed_in(&o, up_counted, write_in_all_ways);
    all = atomic_load(&changes->n);
    for (int i = 1; i <= MOMENTS; i++) {
        atomic_store(&changes->n, 0);
        atomic_store(&changes->last, 1 + all * i / (MOMENTS + 1));
        killed_in(&o, up_counted, write_in_all_ways);
        one_up(&o);
        if (access(found, F_OK) == 0)
            fail_msg("after change %d of %d it is a stranger's", changes->last, all);
        must_query(&o, "PRAGMA integrity_check", "ok;");
        one_down(&o);
    }
    one_end(&o);
    munmap(changes, sizeof *changes);
}

static void snapshot_load_and_die(struct one *o)
{
    write_rows(o, "t", ROWS);
    must_snapshot(o);
    load_other(o);
}

/* It has another file, which the next start must not look for. */
static void after_a_recovery_that_failed_the_file_is_known(void **state)
{
    struct node_options no;
    struct raft_config c;
    struct disk disk;
    char found[110];
    struct one o;

    (void)state;
    one_begin(&o);
    o.on_disk = true;
    killed_after(&o, snapshot_load_and_die);
    raft_config_init(&c);
    assert_int_equal(raft_config_put(&c, "1", "127.0.0.1:4002", true), ERR_OK);
    disk_init(&disk);
    disk.only = "base-";
    atomic_store(&disk.write_in, 0);
    no = one_options(&o);
    no.io = &disk.io;
    assert_int_equal(recover_with(&no, &c, NULL), ERR_NO_SPACE);
    raft_config_fini(&c);
    one_up(&o);
    must_query(&o, "SELECT count(*) FROM other", "200;");
    file_of(&o, found);
    strcat(found, "-found");
    assert_int_not_equal(access(found, F_OK), 0);
    one_end(&o);
}

static void modes_may_change_at_every_start(void **state)
{
    struct one o;
    int rows = 0;

    (void)state;
    one_begin(&o);
    for (int i = 0; i < 8; i++) {
        o.on_disk = "01101001"[i] == '1';
        if (i % 3) {
            killed_after(&o, snapshot_write_and_die);
            rows += 2 * ROWS;
        } else {
            one_up(&o);
            write_rows(&o, "t", ROWS);
            one_down(&o);
            rows += ROWS;
        }
    }
    one_up(&o);
    expect_rows(&o, "t", rows);
    one_end(&o);
}

/* --- what holds the WAL ----------------------------------------------------------- */

static void snapshot_beside_a_reader_and_die(struct one *o)
{
    char path[100];
    sqlite3 *db;

    write_rows(o, "t", ROWS);
    file_of(o, path);
    assert_int_equal(sqlite3_open_v2(path, &db, SQLITE_OPEN_READONLY, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "BEGIN; SELECT count(*) FROM t", NULL, NULL, NULL),
                     SQLITE_OK);
    write_rows(o, "t", ROWS);
    must_snapshot(o); /* what is in the WAL stays there */
    write_rows(o, "t", ROWS);
}

/* The file alone is not the snapshot then, so nothing may say so. */
static void a_reader_in_the_way_only_makes_the_next_start_longer(void **state)
{
    struct one o;

    (void)state;
    one_begin(&o);
    o.on_disk = true;
    killed_after(&o, snapshot_beside_a_reader_and_die);
    up_again(&o, 0, 1);
    expect_rows(&o, "t", 3 * ROWS);
    one_end(&o);
}

/* --- snapshots that fail ---------------------------------------------------------- */

static void what_a_failed_snapshot_missed_is_in_the_next(void **state)
{
    struct disk disk;
    struct one o;

    (void)state;
    for (int i = 0; i < 8; i++) {
        int rows = 3 * ROWS;

        disk_init(&disk);
        disk.only = "/snapshots/";
        one_begin(&o);
        o.io = &disk.io;
        o.on_disk = i % 2;
        one_up(&o);
        write_rows(&o, "t", ROWS);
        must_snapshot(&o);
        write_rows(&o, "t", ROWS);
        atomic_store(i < 4 ? &disk.write_in : &disk.sync_in, i / 2 % 2);
        assert_true(ask_snapshot(&o) != ERR_OK);
        atomic_store(&disk.write_in, -1);
        atomic_store(&disk.sync_in, -1);
        assert_int_equal(atomic_load(&o.fatal), 0);
        assert_int_equal(figure(&o, METRIC_store_num_snapshots_failed), 1);
        assert_int_equal(figure(&o, METRIC_store_num_user_snapshots_failed), 1);
        write_rows(&o, "t", ROWS);
        must_snapshot(&o);
        expect_rows(&o, "t", rows);
        one_down(&o);
        one_up(&o);
        expect_rows(&o, "t", rows);
        one_end(&o);
    }
}

static void only_what_changed_is_written(void **state)
{
    struct asked *a = asked_new();
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    write_rows(&o, "t", ROWS);
    assert_int_equal(ask_snapshot(&o), ERR_OK);
    assert_int_equal(ask_snapshot(&o), ERR_NOTHING);
    for (int i = 0; i < 2; i++) {
        must_execute(&o, "UPDATE t SET x = 1 WHERE id = 5");
        must_snapshot(&o);
    }
    assert_int_equal(figure(&o, METRIC_store_num_snapshots_full), 1);
    assert_int_equal(figure(&o, METRIC_store_num_snapshots_incremental), 2);
    assert_true(figure(&o, METRIC_snapshot_persist_size) < 20000);
    serve_reap(node_serve(o.node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_OK);
    assert_int_equal(a->u.reap.snapshots_reaped, 2);
    assert_int_equal(a->u.reap.wals_checkpointed, 2);
    asked_free(a);
    one_down(&o);
    up_again(&o, 0, 1);
    expect_rows(&o, "t", ROWS);
    one_end(&o);
}

/* As the check of the disk, which could so refuse a client's request. */
static void reaping_waits_for_who_reads_for_a_moment(void **state)
{
    struct asked *a = asked_new();
    struct snapshot_reader *r;
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    write_rows(&o, "t", ROWS);
    must_snapshot(&o);
    must_execute(&o, "UPDATE t SET x = 1 WHERE id = 5");
    must_snapshot(&o);
    assert_int_equal(snapshot_reader_open(o.node->store, &r, NULL), ERR_OK);
    serve_reap(node_serve(o.node), &a->u.base);
    must_execute(&o, "UPDATE t SET x = 2 WHERE id = 5");
    must_snapshot(&o); /* begins when the first attempt to reap has ended */
    snapshot_reader_close(r);
    assert_int_equal(asked_wait(a), ERR_OK);
    assert_int_equal(a->u.reap.snapshots_reaped, 2);
    asked_free(a);
    one_down(&o);
    one_end(&o);
}

static void deltas_are_folded_when_there_are_many(void **state)
{
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    write_rows(&o, "t", ROWS);
    for (int i = 0; i < 12; i++) {
        must_execute(&o, "UPDATE t SET x = random() WHERE id % 50 = 1");
        must_snapshot(&o);
    }
    WAIT_FOR(figure(&o, METRIC_snapshot_reap_total) >= 2);
    one_down(&o);
    up_again(&o, 0, 1);
    expect_rows(&o, "t", ROWS);
    one_end(&o);
}

/* While one is being sent nothing is folded, and each delta is an open file. */
static void what_cannot_be_folded_does_not_pile_up(void **state)
{
    struct snapshot_reader *r;
    struct snapshot_stats st;
    struct snapshot_store *s;
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    write_rows(&o, "t", ROWS);
    must_snapshot(&o);
    s = o.node->store;
    assert_int_equal(snapshot_reader_open(s, &r, NULL), ERR_OK);
    for (int i = 0; i < 80; i++) {
        must_execute(&o, "UPDATE t SET x = random() WHERE id % 50 = 1");
        must_snapshot(&o);
        snapshot_stats(s, &st);
        assert_true(st.deltas <= 64);
    }
    assert_int_equal(figure(&o, METRIC_store_num_snapshots_full), 2);
    snapshot_reader_close(r);
    must_execute(&o, "UPDATE t SET x = random() WHERE id % 50 = 1");
    must_snapshot(&o);
    WAIT_FOR(figure(&o, METRIC_snapshot_reap_total) >= 1);
    one_down(&o);
    up_again(&o, 0, 1);
    expect_rows(&o, "t", ROWS);
    one_end(&o);
}

/* The log alone would need a snapshot of 8192 entries; its memory would not wait. */
static void a_large_wal_is_a_reason_for_a_snapshot(void **state)
{
    struct one o;

    (void)state;
    for (int on_disk = 0; on_disk < 2; on_disk++) {
        one_begin(&o);
        o.on_disk = on_disk;
        o.snapshot_wal_bytes = 200000;
        one_up(&o);
        write_rows(&o, "t", 1000);
        WAIT_FOR(figure(&o, METRIC_store_num_wal_snapshots) == 1);
        one_end(&o);
    }
}

static void spoil(const struct one *o, const char *name)
{
    char path[200];
    FILE *f;

    snprintf(path, sizeof path, "%s/%s", o->dir, name);
    f = fopen(path, "r+");
    assert_non_null(f);
    assert_int_equal(fseek(f, 60, SEEK_SET), 0);
    assert_int_equal(fputs("damage", f) >= 0, 1);
    assert_int_equal(fclose(f), 0);
}

/* Fills more than a file of the log, however well it is compressed. */
static void write_much(struct one *o)
{
    const size_t len = 40 << 20;
    char *sql = malloc(len + 100);
    struct rand r;
    size_t n;

    assert_non_null(sql);
    rand_init(&r, 1);
    n = (size_t)sprintf(sql, "INSERT INTO t(x) VALUES(length('");
    for (size_t i = 0; i < len; i += 16)
        n += (size_t)sprintf(sql + n, "%016llx", (unsigned long long)rand_u64(&r));
    strcpy(sql + n, "'))");
    must_execute(o, sql);
    free(sql);
}

/* A log without its beginning, and a snapshot that has it. */
static void write_past_the_log(struct one *o)
{
    struct asked *a = asked_new();

    write_rows(o, "t", ROWS);
    write_much(o);
    write_much(o);
    a->u.snapshot.trailing = 1;
    serve_snapshot(node_serve(o->node), &a->u.base);
    assert_int_equal(asked_wait(a), ERR_OK);
    asked_free(a);
}

/* Without them the log has no beginning any more.  They are left as they are, for they
 * may be the last good copy. */
static void a_node_alone_keeps_its_damaged_snapshots(void **state)
{
    struct one o;
    struct node_options no;
    struct why why = {0};
    char path[200];
    struct stat st;

    (void)state;
    one_begin(&o);
    one_up(&o);
    write_past_the_log(&o);
    one_down(&o);
    spoil(&o, "snapshots/manifest");
    no = one_options(&o);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(node_open(&o.node, &no, &why), ERR_CORRUPT);
        assert_non_null(strstr(why.text, "manifest"));
        assert_non_null(strstr(why.text, "before you remove anything"));
        o.node = NULL;
        snprintf(path, sizeof path, "%s/snapshots-damaged", o.dir);
        assert_int_equal(stat(path, &st), -1);
    }
    spoil(&o, "snapshots/manifest"); /* it is still there */
    one_end(&o);
}

static void a_whole_log_replaces_damaged_snapshots(void **state)
{
    struct one o;

    (void)state;
    one_begin(&o);
    one_up(&o);
    write_rows(&o, "t", ROWS);
    one_down(&o);
    spoil(&o, "snapshots/manifest");
    up_again(&o, 0, 0);
    expect_rows(&o, "t", ROWS);
    one_end(&o);
}

/* The first of the snapshots' files whose name has this in it. */
static void snapshot_file(const struct one *o, const char *part, char out[200])
{
    struct dirent *entry;
    DIR *d;

    snprintf(out, 200, "%s/snapshots", o->dir);
    d = opendir(out);
    assert_non_null(d);
    do {
        entry = readdir(d);
        assert_non_null(entry);
    } while (strstr(entry->d_name, part) == NULL);
    snprintf(out, 200, "snapshots/%.100s", entry->d_name);
    closedir(d);
}

/* The file is the database of the snapshot, so that can be taken again. */
static void a_good_file_replaces_a_damaged_snapshot(void **state)
{
    struct one o;
    char path[200];

    (void)state;
    one_begin(&o);
    o.on_disk = true;
    one_up(&o);
    write_rows(&o, "t", ROWS);
    one_down(&o);
    snapshot_file(&o, ".sums", path);
    spoil(&o, path);
    up_again(&o, 1, 0);
    expect_rows(&o, "t", ROWS);
    WAIT_FOR(figure(&o, METRIC_store_num_snapshots_full) == 1);
    one_down(&o);
    file_of(&o, path);
    assert_int_equal(unlink(path), 0);
    up_again(&o, 0, 1);
    expect_rows(&o, "t", ROWS);
    one_end(&o);
}

static uint64_t ns_of(const struct timespec *t)
{
    return (uint64_t)t->tv_sec * 1000000000 + (uint64_t)t->tv_nsec;
}

/* As a disk does it: the marker (reuse.c) has the times that the file has. */
static void rot(const struct one *o, const char *from, const char *to)
{
    uint8_t marker[SNAPSHOT_MARKER_MAX];
    char path[100], dir[100];
    struct snapshot_store *s;
    struct snapshot_meta m;
    size_t len = strlen(from), found = 0;
    struct stat st;
    char *bytes;
    int fd;

    file_of(o, path);
    fd = open(path, O_RDWR);
    assert_true(fd >= 0);
    assert_int_equal(fstat(fd, &st), 0);
    bytes = malloc((size_t)st.st_size);
    assert_non_null(bytes);
    assert_int_equal(pread(fd, bytes, (size_t)st.st_size, 0), st.st_size);
    for (size_t at = 0; at + len <= (size_t)st.st_size; at++) {
        if (memcmp(bytes + at, from, len) != 0) continue;
        assert_int_equal(pwrite(fd, to, len, (off_t)at), len);
        found++;
    }
    assert_true(found > 0);
    free(bytes);
    assert_int_equal(fstat(fd, &st), 0);
    close(fd);

    snprintf(dir, sizeof dir, "%s/snapshots", o->dir);
    assert_int_equal(snapshot_store_open(&s, o->io, dir, NULL, NULL), ERR_OK);
    assert_int_equal(snapshot_newest(s, &m), ERR_OK);
    len = snapshot_marker(s, marker);
    assert_true(len > 42);
    put_le64(marker + 26, ns_of(&st.st_mtim));
    put_le64(marker + 34, ns_of(&st.st_ctim));
    assert_int_equal(snapshot_set_marker(s, m.index, marker, len, NULL), ERR_OK);
    snapshot_meta_fini(&m);
    snapshot_store_close(s);
}

static void a_rotten_file_replaces_no_damaged_snapshot(void **state)
{
    static const struct {
        const char *part;
        bool remove;
        int rebuilt; /* from the base, else from the log */
    } cases[] = {{".sums", false, 1},
                 {".sums", true, 1},
                 {".delta", false, 0},
                 {".delta", true, 0}};
    char name[200], path[300];
    struct one o;

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        one_begin(&o);
        o.on_disk = true;
        one_up(&o);
        write_rows(&o, "t", ROWS);
        must_execute(&o, "INSERT INTO t VALUES(1000, 'as it was')");
        must_snapshot(&o);
        if (strcmp(cases[i].part, ".delta") == 0) must_execute(&o, "CREATE TABLE u(x)");
        one_down(&o);
        rot(&o, "as it was", "otherwise");
        snapshot_file(&o, cases[i].part, name);
        snprintf(path, sizeof path, "%s/%s", o.dir, name);
        if (cases[i].remove)
            assert_int_equal(unlink(path), 0);
        else
            spoil(&o, name);
        for (int again = 0; again < 2; again++) {
            count_anew(&o);
            one_up(&o);
            if (!again)
                assert_int_equal(figure(&o, METRIC_store_num_restores_start),
                                 cases[i].rebuilt);
            must_query(&o, "SELECT x FROM t WHERE id = 1000", "as it was;");
            expect_rows(&o, "t", ROWS + 1);
            one_down(&o);
        }
        one_up(&o);
        one_end(&o);
    }
}

static void write_a_delta_and_more(struct one *o)
{
    must_execute(o, "INSERT INTO v VALUES('later')");
    must_snapshot_and_mark(o);
    must_execute(o, "INSERT INTO v VALUES('in the WAL')");
}

static void leave_only_the_file(struct one *o)
{
    one_begin(o);
    o->on_disk = true;
    one_up(o);
    must_execute(o, "CREATE TABLE v(x TEXT UNIQUE)");
    must_execute(o, "INSERT INTO v VALUES('as it was')");
    write_past_the_log(o);
    one_down(o); /* which waits until the log has let go of its beginning */
    killed_after(o, write_a_delta_and_more);
}

static bool says_unchecked(struct one *o)
{
    struct asked *a = asked_new();
    bool says;

    a->u.status.into = doc_object(&a->arena);
    node_status(o->node, &a->u.base);
    assert_int_equal(asked_wait(a), ERR_OK);
    says = doc_get(doc_get(a->u.status.into, "store"), "unchecked") != NULL;
    asked_free(a);
    return says;
}

/* What SQLite can tell is looked at, and that it is not all is said. */
static void a_file_that_nothing_can_replace_is_used_if_it_holds_together(void **state)
{
    char name[200];
    struct one o;

    (void)state;
    leave_only_the_file(&o);
    snapshot_file(&o, ".delta", name);
    spoil(&o, name);
    up_again(&o, 1, 0);
    assert_true(says_unchecked(&o));
    must_query(&o, "SELECT x FROM v ORDER BY x", "as it was;in the WAL;later;");
    expect_rows(&o, "t", ROWS + 2);
    one_end(&o);
}

static void a_file_that_nothing_can_replace_is_left_alone_if_it_does_not(void **state)
{
    char name[200], wal[300];
    struct stat before, after;
    struct node_options no;
    struct why why = {0};
    struct one o;

    (void)state;
    leave_only_the_file(&o);
    rot(&o,
        "\x1f"
        "as it was",
        "\x1f"
        "otherwise"); /* in the table, not in its index */
    snapshot_file(&o, ".delta", name);
    spoil(&o, name);
    file_of(&o, name);
    snprintf(wal, sizeof wal, "%s-wal", name);
    assert_int_equal(stat(wal, &before), 0);
    no = one_options(&o);
    assert_int_equal(node_open(&o.node, &no, &why), ERR_CORRUPT);
    assert_non_null(strstr(why.text, "missing from index"));
    assert_int_equal(stat(wal, &after), 0); /* people may need it */
    assert_true(after.st_size > 0 && after.st_size == before.st_size);
    o.node = NULL;
    one_end(&o);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_left_in_order_is_used_as_it_is),
        cmocka_unit_test(in_memory_it_is_made_from_the_snapshot),
        cmocka_unit_test(nothing_new_is_no_snapshot_at_the_end),
        cmocka_unit_test(a_last_snapshot_that_fails_costs_itself_alone),
        cmocka_unit_test(without_a_snapshot_the_log_is_enough),
        cmocka_unit_test(after_a_kill_the_file_is_that_of_the_newest_snapshot),
        cmocka_unit_test(after_a_rebuild_the_next_start_is_quick),
        cmocka_unit_test(whatever_others_do_to_the_file_does_no_harm),
        cmocka_unit_test(a_node_killed_at_any_moment_knows_its_own_file),
        cmocka_unit_test(after_a_recovery_that_failed_the_file_is_known),
        cmocka_unit_test(modes_may_change_at_every_start),
        cmocka_unit_test(a_reader_in_the_way_only_makes_the_next_start_longer),
        cmocka_unit_test(what_a_failed_snapshot_missed_is_in_the_next),
        cmocka_unit_test(only_what_changed_is_written),
        cmocka_unit_test(reaping_waits_for_who_reads_for_a_moment),
        cmocka_unit_test(deltas_are_folded_when_there_are_many),
        cmocka_unit_test(what_cannot_be_folded_does_not_pile_up),
        cmocka_unit_test(a_large_wal_is_a_reason_for_a_snapshot),
        EXHAUSTIVE(cmocka_unit_test(a_node_alone_keeps_its_damaged_snapshots)),
        cmocka_unit_test(a_whole_log_replaces_damaged_snapshots),
        cmocka_unit_test(a_good_file_replaces_a_damaged_snapshot),
        cmocka_unit_test(a_rotten_file_replaces_no_damaged_snapshot),
        EXHAUSTIVE(cmocka_unit_test(
            a_file_that_nothing_can_replace_is_used_if_it_holds_together)),
        EXHAUSTIVE(cmocka_unit_test(
            a_file_that_nothing_can_replace_is_left_alone_if_it_does_not)),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
