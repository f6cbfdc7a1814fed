/* SPDX-License-Identifier: MIT */
/* Backup, load and dump: [http-api#backup]. */
#include <fcntl.h>
#include <sys/statvfs.h>

#include "core/base/doc.h"
#include "core/base/logger.h"
#include "core/db/file/internal.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/db_test.h"

static const char SOME[] =
    "CREATE TABLE foo (id INTEGER NOT NULL PRIMARY KEY, name TEXT, r REAL, b BLOB)";

static char *slurp(const char *path)
{
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    fseek(file, 0, SEEK_END);
    long n = ftell(file);
    rewind(file);
    char *p = malloc((size_t)n + 1);
    assert_int_equal(fread(p, 1, (size_t)n, file), n);
    p[n] = '\0';
    fclose(file);
    return p;
}

static char *backup_path(struct fixture *f)
{
    static _Thread_local char path[160];
    snprintf(path, sizeof path, "%s/backup", f->dir);
    return path;
}

static char *dump(struct fixture *f, const char *const *tables)
{
    struct why why = {0};
    if (dbfile_backup(f->reader, DB_BACKUP_SQL, tables, backup_path(f), &why) != ERR_OK)
        fail_msg("%s", why.text);
    char *text = slurp(backup_path(f));
    unlink(backup_path(f));
    return text;
}

static void assert_dump(struct fixture *f, const char *const *tables,
                        const char *expected)
{
    char *text = dump(f, tables);
    assert_text(text, expected);
    free(text);
}

static void run_script(struct fixture *f, const char *sql)
{
    struct why why = {0};
    fixture_clear(f);
    f->ctx.index++;
    f->ctx.max_steps = DB_MAX_STEPS; /* as entries of this version have it */
    if (db_apply_script(f->db, &f->ctx, sql, strlen(sql), &f->sink.base, &why) != ERR_OK)
        fail_msg("%s", why.text);
    assert_int_equal(db_commit(f->db, NULL), ERR_OK);
    if (strstr(fixture_text(f), "error") || strstr(fixture_text(f), "FAILED"))
        fail_msg("%s", fixture_text(f));
}

/* A dump, loaded into an empty database, gives the same dump. */
static void assert_round_trip(struct fixture *f)
{
    struct fixture g;
    char *first = dump(f, NULL);
    fixture_open(&g, false, false);
    run_script(&g, first);
    assert_dump(&g, NULL, first);
    assert_text(query(&g, "PRAGMA integrity_check", NULL), "(integrity_check) ['ok']");
    fixture_close(&g);
    free(first);
}

static void tables_are_dumped_by_name_then_the_rest(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    assert_dump(&f, NULL, "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n");
    execute(&f, SOME,
            "INSERT INTO foo(name,r,b) "
            "VALUES('fiona',1.5,x'00ff'),('it''s',NULL,NULL),('\xc3\xa9',-2,x''),('"
            "line\nbreak',3.0e10,NULL)",
            "CREATE INDEX foo_name ON foo(name)", "CREATE VIEW v AS SELECT name FROM foo",
            "CREATE TABLE \"odd table\"(\"a b\" TEXT, \"select\" INT)",
            "INSERT INTO \"odd table\" VALUES('x',1)",
            "CREATE TABLE \"a\"\"q\"(\"x\"\"y\")", "INSERT INTO \"a\"\"q\" VALUES(5)",
            NULL);
    assert_dump(
        &f, NULL,
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"
        "CREATE TABLE \"a\"\"q\"(\"x\"\"y\");\nINSERT INTO \"a\"\"q\" VALUES(5);\n"
        "CREATE TABLE foo (id INTEGER NOT NULL PRIMARY KEY, name TEXT, r REAL, b BLOB);\n"
        "INSERT INTO \"foo\" VALUES(1,'fiona',1.5,X'00FF');\nINSERT INTO \"foo\" "
        "VALUES(2,'it''s',NULL,NULL);\n"
        "INSERT INTO \"foo\" VALUES(3,'\xc3\xa9',-2.0,X'');\nINSERT INTO \"foo\" "
        "VALUES(4,'line\nbreak',30000000000.0,NULL);\n"
        "CREATE TABLE \"odd table\"(\"a b\" TEXT, \"select\" INT);\nINSERT INTO \"odd "
        "table\" VALUES('x',1);\n"
        "CREATE INDEX foo_name ON foo(name);\nCREATE VIEW v AS SELECT name FROM "
        "foo;\nCOMMIT;\n");
    assert_round_trip(&f);
    fixture_close(&f);
}

static void a_virtual_table_may_have_semicolons_in_its_arguments(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE VIRTUAL TABLE f USING fts4(a, b;c, d(;), e)",
            "INSERT INTO f VALUES('hello', 1, 2, 3)",
            "CREATE VIRTUAL TABLE r USING rtree(id, a;x, b)", NULL);
    char *text = dump(&f, NULL);
    assert_non_null(strstr(text, "'CREATE VIRTUAL TABLE f USING fts4(a, b;c, d(;), e)'"));
    free(text);
    assert_round_trip(&f);
    fixture_close(&f);
}

static void tables_can_be_picked(void **state)
{
    struct fixture f;
    static const char *const a[] = {"a", NULL}, *const ca[] = {"C", "a", NULL},
                             *const none[] = {"a", "nosuch", NULL};
    struct why why = {0};
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE a(x)", "INSERT INTO a VALUES(1)", "CREATE TABLE b(x)",
            "CREATE TABLE c(x)", "INSERT INTO c VALUES(3)", NULL);
#define HEAD "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"
    assert_dump(&f, a,
                HEAD "CREATE TABLE a(x);\nINSERT INTO \"a\" VALUES(1);\nCOMMIT;\n");
    assert_dump(&f, ca,
                HEAD "CREATE TABLE a(x);\nINSERT INTO \"a\" VALUES(1);\nCREATE TABLE "
                     "c(x);\nINSERT INTO \"c\" VALUES(3);\nCOMMIT;\n");
    assert_int_equal(dbfile_backup(f.reader, DB_BACKUP_SQL, none, backup_path(&f), &why),
                     ERR_INVALID);
    assert_string_equal(why.text, "no such table: nosuch");
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void values_of_every_kind_survive(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a, b INTEGER, c REAL, d TEXT, e BLOB)",
            "INSERT INTO t VALUES('',-9223372036854775808,1e300,'quote '' and \"double\" "
            "and ; semicolon',x'')",
            "INSERT INTO t VALUES(0.1,'abc',1e-7,CAST(x'610062' AS TEXT),zeroblob(3))",
            "INSERT INTO t VALUES(9e999,-9e999,0.1+0.2,'123456789',5e-324)",
            "INSERT INTO t VALUES(12345678901234568.0,1,1,1,1)", NULL);
    assert_dump(&f, NULL,
                HEAD
                "CREATE TABLE t(a, b INTEGER, c REAL, d TEXT, e BLOB);\n"
                "INSERT INTO \"t\" VALUES('',-9223372036854775808,1.0e+300,'quote '' and "
                "\"double\" and ; semicolon',X'');\n"
                "INSERT INTO \"t\" "
                "VALUES(0.1,'abc',1.0e-07,replace('a\\0b','\\0',char(0)),X'000000');\n"
                "INSERT INTO \"t\" "
                "VALUES(9.0e+999,-9.0e+999,0.30000000000000004,'123456789',"
                "5.2939559203393771e-23*5.5271478752604446e-76*5.5271478752604446e-76*"
                "5.5271478752604446e-76*5.5271478752604446e-76)"
                ";\n"
                "INSERT INTO \"t\" VALUES(12345678901234568.0,1,1.0,'1',1);\n"
                "COMMIT;\n");
    assert_round_trip(&f);
    fixture_close(&f);
}

static void what_restoring_makes_by_itself_is_left_out(void **state)
{
    struct fixture f, g;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f,
            "CREATE TABLE z(id INTEGER PRIMARY KEY AUTOINCREMENT, a INT, b INT AS (a*2) "
            "STORED, c INT AS (a*3))",
            "INSERT INTO z(a) VALUES(1),(2)", "DELETE FROM z WHERE a=2",
            "CREATE VIRTUAL TABLE ft USING fts5(body, tag)",
            "INSERT INTO ft(rowid, body, tag) VALUES(7,'hello world','x'),(9,'other "
            "words','y')",
            "CREATE VIRTUAL TABLE rt USING rtree(id, x0, x1)",
            "INSERT INTO rt VALUES(3, 1, 2)",
            "CREATE TABLE w(k PRIMARY KEY, v) WITHOUT ROWID",
            "INSERT INTO w VALUES('k','v')", "CREATE INDEX za ON z(a)",
            "CREATE TRIGGER g AFTER INSERT ON z BEGIN SELECT 1; END", "ANALYZE z", NULL);
    char *text = dump(&f, NULL);
    assert_non_null(strstr(text, "INSERT INTO \"z\"(\"id\",\"a\") VALUES(1,1);\n"));
    assert_non_null(strstr(
        text, "PRAGMA writable_schema=ON;\nINSERT INTO "
              "sqlite_master(type,name,tbl_name,rootpage,sql)VALUES('table','ft','ft',0,"
              "'CREATE VIRTUAL TABLE ft USING fts5(body, tag)');\n"
              "CREATE TABLE 'ft_config'(k PRIMARY KEY, v) WITHOUT ROWID;\n"));
    assert_null(strstr(text, "INSERT INTO \"ft\""));
    assert_non_null(strstr(text,
                           "DELETE FROM \"sqlite_sequence\" WHERE name='z';\nINSERT INTO "
                           "\"sqlite_sequence\" VALUES('z',2);\n"
                           "ANALYZE \"sqlite_master\";\nINSERT INTO "
                           "\"sqlite_stat1\" VALUES('z','za','1 1');\n"
                           "CREATE INDEX za"));
    fixture_open(&g, false, false);
    run_script(&g, text);
    assert_text(query(&g, "SELECT rowid, tag FROM ft WHERE ft MATCH 'hello'",
                      "SELECT * FROM z", "SELECT * FROM rt", NULL),
                "(rowid:INTEGER, tag) [7, 'x'] | (id:INTEGER, a:INT, b:INT, c:INT) [1, "
                "1, 2, 3] | "
                "(id:INT, x0:REAL, x1:REAL) [3, 1, 2]");
    free(text);
    fixture_close(&f);
    fixture_close(&g);
}

/* The word alone makes no counters where the dump is restored. */
static void counters_are_restored_where_no_table_counts(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    execute(
        &f, "CREATE TABLE gone(id INTEGER PRIMARY KEY AUTOINCREMENT)",
        "INSERT INTO gone VALUES(5)", "DROP TABLE gone",
        "CREATE TABLE t(is_autoincrement DEFAULT 'autoincrement' /* AUTOINCREMENT */)",
        "CREATE VIRTUAL TABLE v USING fts5(autoincrement)", NULL);
    char *text = dump(&f, NULL);
    assert_null(strstr(text, "sqlite_sequence"));
    free(text);
    execute(&f, "INSERT INTO sqlite_sequence VALUES('t',5)", NULL);
    text = dump(&f, NULL);
    const char *made = strstr(text, "CREATE TABLE \"for sqlite_sequence\"");
    assert_non_null(made);
    assert_true(made < strstr(text, "DELETE FROM \"sqlite_sequence\""));
    free(text);
    assert_round_trip(&f);
    fixture_close(&f);
}

/* --- files -------------------------------------------------------------------------- */

static void header_is(const char *path, int version)
{
    uint8_t h[20];
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    assert_int_equal(fread(h, 1, 20, file), 20);
    fclose(file);
    assert_int_equal(h[18], version);
    assert_int_equal(h[19], version);
}

static int64_t file_int(const char *path, const char *sql)
{
    sqlite3 *s = NULL;
    sqlite3_stmt *st = NULL;
    int64_t v = -1;
    if (sqlite3_open_v2(path, &s, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK &&
        sqlite3_prepare_v2(s, sql, -1, &st, NULL) == SQLITE_OK &&
        sqlite3_step(st) == SQLITE_ROW)
        v = sqlite3_column_int64(st, 0);
    sqlite3_finalize(st);
    sqlite3_close(s);
    return v;
}

static void backups_of_each_format_are_whole(bool on_disk)
{
    static const struct {
        enum db_backup_format format;
        int version;
    } formats[] = {{DB_BACKUP_WAL, 2}, {DB_BACKUP_DELETE, 1}, {DB_BACKUP_VACUUM, 1}};
    struct fixture f;
    struct why why = {0};
    long sizes[3];
    fixture_open(&f, on_disk, false);
    execute(&f, "CREATE TABLE t(id INTEGER PRIMARY KEY, b)",
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i<3000) "
            "INSERT INTO t SELECT i, randomblob(1000) FROM c",
            "DELETE FROM t WHERE id > 1000", "PRAGMA user_version=5", NULL);
    for (size_t i = 0; i < 3; i++) {
        char path[200], fd_path[64];
        struct stat st;
        snprintf(path, sizeof path, "%s/b %%41?x#%zu.db", f.dir,
                 i); /* no character is special */
        int fd = open(path, O_RDWR | O_CREAT | O_EXCL, 0600);
        assert_true(fd >= 0);
        snprintf(fd_path, sizeof fd_path, "/proc/self/fd/%d", fd);
        if (dbfile_backup(f.reader, formats[i].format, NULL, i == 1 ? fd_path : path,
                          &why) != ERR_OK)
            fail_msg("%s", why.text);
        header_is(path, formats[i].version);
        assert_int_equal(fstat(fd, &st), 0);
        sizes[i] = (long)st.st_size;
        close(fd);
        assert_int_equal(dbfile_check(path, NULL, 0, NULL, NULL, NULL, NULL, &why),
                         ERR_OK);
        header_is(path, formats[i].version); /* checking changes nothing */
        assert_int_equal(file_int(path, "SELECT count(*) FROM t"), 1000);
        assert_int_equal(file_int(path, "PRAGMA user_version"), 5);
        assert_int_equal(file_int(path, "PRAGMA page_size"), 4096);
        unlink(path);
    }
    assert_true(sizes[2] < sizes[0] / 2);
    fixture_close(&f);
}

static void file_backups_from_memory(void **state)
{
    (void)state;
    backups_of_each_format_are_whole(false);
}
static void file_backups_from_disk(void **state)
{
    (void)state;
    backups_of_each_format_are_whole(true);
}

static void a_backup_can_be_written_to_a_file_without_a_name(void **state)
{
    struct fixture f;
    struct why why = {0};
    char path[200], fd_path[64];
    struct stat st;
    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)", NULL);
    snprintf(path, sizeof path, "%s/x", f.dir);
    int fd = open(path, O_RDWR | O_CREAT, 0600);
    unlink(path);
    snprintf(fd_path, sizeof fd_path, "/proc/self/fd/%d", fd);
    if (dbfile_backup(f.reader, DB_BACKUP_WAL, NULL, fd_path, &why) != ERR_OK)
        fail_msg("%s", why.text);
    assert_int_equal(fstat(fd, &st), 0);
    assert_int_equal(st.st_size, 8192);
    if (dbfile_check(fd_path, NULL, 0, NULL, NULL, NULL, NULL, &why) != ERR_OK)
        fail_msg("%s", why.text);
    close(fd);
    fixture_close(&f);
}

static void a_backup_that_nobody_wants_ends(void **state)
{
    atomic_bool left = true;
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)", NULL);
    execute(&f,
            "INSERT INTO t WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c "
            "WHERE i<10000) SELECT i FROM c",
            NULL);
    backup_heed(f.reader, &left);
    assert_int_not_equal(
        dbfile_backup(f.reader, DB_BACKUP_SQL, NULL, backup_path(&f), NULL), ERR_OK);
    left = false;
    free(dump(&f, NULL));
    backup_heed(f.reader, NULL);
    fixture_close(&f);
}

/* Minutes, if the list of tables were made again for each of them. */
static void thousands_of_tables_are_dumped(void **state)
{
    enum { TABLES = 10000 };
    struct fixture f;
    char sql[60], *text;
    size_t n = 0;

    (void)state;
    fixture_open(&f, false, false);
    for (int i = 0; i < TABLES; i++) {
        snprintf(sql, sizeof sql, "CREATE TABLE t%d(a)", i);
        execute(&f, sql, NULL);
    }
    text = dump(&f, NULL);
    for (const char *p = text; (p = strstr(p, "CREATE TABLE t")) != NULL; p++) n++;
    assert_int_equal(n, TABLES);
    free(text);
    fixture_close(&f);
}

struct copier {
    struct fixture *f;
    char path[200];
    atomic_bool stop;
    int copies;
};

static void *copy_while_it_changes(void *arg)
{
    struct copier *c = arg;
    struct why why = {0};

    while (!atomic_load(&c->stop) || c->copies == 0) {
        if (dbfile_backup(c->f->reader, DB_BACKUP_WAL, NULL, c->path, &why) != ERR_OK)
            fail_msg("%s", why.text);
        if (dbfile_check(c->path, NULL, 0, NULL, NULL, NULL, NULL, &why) != ERR_OK)
            fail_msg("%s", why.text);
        assert_int_equal(file_int(c->path, "SELECT sum(a) FROM t"), 0);
        unlink(c->path);
        c->copies++;
    }
    return NULL;
}

static void a_backup_is_one_state_while_writes_go_on(void **state)
{
    struct fixture f;
    struct copier c = {.f = &f};
    pthread_t thread;

    (void)state;
    for (int disk = 0; disk < 2; disk++) {
        fixture_open(&f, disk, false);
        snprintf(c.path, sizeof c.path, "%s/copy", f.dir);
        atomic_store(&c.stop, false);
        c.copies = 0;
        execute(&f, "CREATE TABLE t(id INTEGER PRIMARY KEY, a, b)",
                "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE "
                "i<1000) INSERT INTO t SELECT i, 0, zeroblob(500) FROM c",
                NULL);
        assert_int_equal(pthread_create(&thread, NULL, copy_while_it_changes, &c), 0);
        for (int i = 0; i < 3000; i++)
            execute(&f, "BEGIN", "UPDATE t SET a=a+1 WHERE id=1+abs(random()%500)",
                    "UPDATE t SET a=a-1 WHERE id=501+abs(random()%500)", "COMMIT", NULL);
        atomic_store(&c.stop, true);
        pthread_join(thread, NULL);
        fixture_close(&f);
    }
}

struct lasting {
    struct fixture *f;
    enum db_backup_format format;
    atomic_bool ended;
};

static void *back_up(void *arg)
{
    struct lasting *l = arg;
    struct why why = {0};

    if (dbfile_backup(l->f->reader, l->format, NULL, backup_path(l->f), &why))
        fail_msg("%s", why.text);
    atomic_store(&l->ended, true);
    return NULL;
}

/* Else what is written piles up for as long as it takes, or for ever if they overlap. */
static void a_backup_that_takes_long_does_not_keep_the_wal(void **state)
{
    static const enum db_backup_format formats[] = {DB_BACKUP_SQL, DB_BACKUP_VACUUM};
    struct fixture f;
    pthread_t thread;

    (void)state;
    for (int i = 0; i < 4; i++) {
        struct lasting l = {.f = &f, .format = formats[i % 2]};

        fixture_open(&f, i / 2 != 0, false);
        execute(&f, "CREATE TABLE t(a, b)", "CREATE TABLE u(a)",
                "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE "
                "i<200000) INSERT INTO t SELECT i, hex(randomblob(40)) FROM c",
                "INSERT INTO u VALUES(0)", NULL);
        assert_int_equal(pthread_create(&thread, NULL, back_up, &l), 0);
        while (access(backup_path(&f), F_OK) != 0) usleep(100);
        do {
            execute(&f, "UPDATE u SET a=a+1", NULL);
            assert_true(db_wal_empty(f.db));
        } while (!atomic_load(&l.ended));
        pthread_join(thread, NULL);
        unlink(backup_path(&f));
        fixture_close(&f);
    }
}

struct told {
    const char *path;
    uint64_t bytes, size;
    unsigned n;
};

static void on_copied(void *arg, uint64_t bytes, uint64_t size)
{
    struct told *t = arg;
    char head[20];
    int fd = open(t->path, O_RDONLY);

    assert_true(bytes > t->bytes && bytes <= size);
    assert_int_equal(lseek(fd, 0, SEEK_END), bytes);
    assert_int_equal(pread(fd, head, sizeof head, 0), sizeof head);
    assert_memory_equal(head + 18, "\1\1", 2); /* nothing there changes any more */
    close(fd);
    t->bytes = bytes;
    t->size = size;
    t->n++;
}

static void a_backup_tells_how_much_of_it_is_there(void **state)
{
    struct fixture f;

    (void)state;
    for (int disk = 0; disk < 2; disk++) {
        struct told t = {0};

        fixture_open(&f, disk, false);
        t.path = backup_path(&f);
        execute(&f, "CREATE TABLE t(a)", "INSERT INTO t VALUES(zeroblob(1000000))", NULL);
        backup_tell(f.reader, on_copied, &t);
        assert_int_equal(dbfile_backup(f.reader, DB_BACKUP_DELETE, NULL, t.path, NULL),
                         ERR_OK);
        backup_tell(f.reader, NULL, NULL);
        assert_true(disk ? t.n == 0 : t.n > 1 && t.size > 1000000);
        assert_int_equal(t.bytes, t.size);
        fixture_close(&f);
    }
}

static void t3_backups_leave_room_on_the_disk(void **state)
{
    struct fixture f;
    struct why why = {0};
    (void)state;
    fixture_open(&f, true, false);
    execute(&f, "CREATE TABLE t(a)", NULL);
    atomic_store(&f.db->backing_up, 1ull << 60); /* by others */
    assert_int_equal(dbfile_backup(f.reader, DB_BACKUP_WAL, NULL, backup_path(&f), &why),
                     ERR_NO_SPACE);
    assert_non_null(strstr(why.text, "disk full"));
    assert_int_not_equal(access(backup_path(&f), F_OK), 0);
    atomic_store(&f.db->backing_up, 0);
    assert_int_equal(dbfile_backup(f.reader, DB_BACKUP_WAL, NULL, backup_path(&f), &why),
                     ERR_OK);
    assert_int_equal(atomic_load(&f.db->backing_up), 0);
    fixture_close(&f);
}

/* A disk that has so much room beside that file; NULL: any. */
static const char *filling;
static uint64_t disk_bytes;

int statvfs(const char *path, struct statvfs *out)
{
    struct stat st = {0};

    (void)path;
    *out = (struct statvfs){.f_bsize = 4096, .f_frsize = 4096, .f_blocks = 1ull << 40};
    out->f_bavail = 1ull << 39;
    if (filling && stat(filling, &st) != 0) st.st_size = 0;
    if (filling) out->f_bavail = (disk_bytes - (uint64_t)st.st_size) / 4096;
    return 0;
}

static void t3_a_dump_much_larger_than_the_database_leaves_room(void **state)
{
    enum { KEPT = 256 << 20, ROOM = 40 << 20, DEFAULT = 20000 };
    char add[DEFAULT + 60];
    struct fixture f;
    struct why why = {0};
    struct stat st;

    (void)state;
    fixture_open(&f, false, false);
    execute(&f, "CREATE TABLE t(a)",
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i<5000) "
            "INSERT INTO t SELECT i FROM c",
            NULL);
    sprintf(add, "ALTER TABLE t ADD COLUMN b DEFAULT '%0*d'", DEFAULT, 0);
    execute(&f, add, NULL);
    filling = backup_path(&f);
    disk_bytes = KEPT + ROOM;
    enum err e = dbfile_backup(f.reader, DB_BACKUP_SQL, NULL, filling, &why);
    assert_int_equal(stat(filling, &st), 0);
    filling = NULL;
    assert_int_equal(e, ERR_NO_SPACE);
    assert_non_null(strstr(why.text, "disk full"));
    assert_true(st.st_size > ROOM / 4 && st.st_size <= ROOM);
    unlink(backup_path(&f));
    fixture_close(&f);
}

/* --- load --------------------------------------------------------------------------- */

static void make_file_as(const char *path, bool before_2012, const char *sql)
{
    sqlite3 *s;
    unlink(path);
    assert_int_equal(sqlite3_open(path, &s), SQLITE_OK);
    sqlite3_db_config(s, SQLITE_DBCONFIG_LEGACY_FILE_FORMAT, before_2012, NULL);
    char *err = NULL;
    if (sqlite3_exec(s, sql, NULL, NULL, &err) != SQLITE_OK) fail_msg("%s", err);
    sqlite3_close(s);
}

static void make_file(const char *path, const char *sql)
{
    make_file_as(path, false, sql);
}

static void load(struct fixture *f, const char *path)
{
    struct why why = {0};
    if (dbfile_check(path, NULL, 0, NULL, NULL, NULL, NULL, &why) != ERR_OK)
        fail_msg("%s", why.text);
    f->ctx.index++;
    if (dbfile_apply_replace(f->db, &f->ctx, path, NULL, SQLITE_VERSION_NUMBER, &why) !=
        ERR_OK)
        fail_msg("%s", why.text);
    assert_int_equal(db_commit(f->db, &why), ERR_OK);
}

/* The same index, as if made from something else: so it does not fit. */
#define MADE_OTHERWISE(name, was, is)                                                    \
    "UPDATE sqlite_schema SET sql = replace(sql, '" was "', '" is "') WHERE name='" name \
    "';"

static void indexes_that_do_not_fit_are_made_anew(void **state)
{
    static const char *const shapes[] = {"", "PRAGMA page_size=1024;",
                                         "PRAGMA encoding='UTF-16le';",
                                         "PRAGMA journal_mode=WAL;"};
    static const char content[] =
        "CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT, b REAL, c AS (b + 1), d);"
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<5000)"
        " INSERT INTO t(a, b) SELECT 'Name ' || (i % 700), i / 3.0 FROM n;"
        "CREATE INDEX plain ON t(a); CREATE INDEX expression ON t(b + 1);"
        "CREATE INDEX some ON t(a) WHERE b < 100; CREATE INDEX less ON t(b) WHERE b < 9;"
        "CREATE INDEX folded ON t(a); CREATE INDEX computed ON t(c);"
        "CREATE TABLE w(a, b, c, PRIMARY KEY(a, b)) WITHOUT ROWID;"
        "INSERT INTO w SELECT id, a, b FROM t; CREATE INDEX of_w ON w(c);"
        "CREATE INDEX fits ON w(b, c); CREATE TABLE \"a \"\"b\"(\"c \"\"d\" UNIQUE);"
        "INSERT INTO \"a \"\"b\" VALUES(1),(2.5),(NULL),('x');"
        "CREATE TABLE alone(a PRIMARY KEY, b, c) WITHOUT ROWID; CREATE INDEX of_alone ON "
        "alone(c); INSERT INTO alone SELECT id, a, b FROM t;"
        "CREATE TABLE sorted(g, k TEXT, v, UNIQUE(v), PRIMARY KEY(k, g DESC)) WITHOUT "
        "ROWID;"
        "INSERT INTO sorted VALUES(1,'a',1),(1,'B',2),(3,'b',3),(2,'c',4);"
        "PRAGMA writable_schema=ON;" MADE_OTHERWISE("plain", "(a)", "(d)") MADE_OTHERWISE(
            "expression", "b + 1", "round(b, 1)") MADE_OTHERWISE("some", "100", "200")
            MADE_OTHERWISE("less", "WHERE b < 9", "")
                MADE_OTHERWISE("folded", "(a)", "(a COLLATE NOCASE DESC)")
                    MADE_OTHERWISE("t", "b + 1", "b + 2")
                        MADE_OTHERWISE("of_w", "(c)", "(b)")
                            MADE_OTHERWISE("of_alone", "(c)", "(b)")
                                MADE_OTHERWISE("sorted", "TEXT", "TEXT COLLATE NOCASE");
    struct fixture f;
    char sql[4000];

    (void)state;
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        fixture_open(&f, i % 2 == 1, false);
        snprintf(sql, sizeof sql, "%s%s", shapes[i], content);
        make_file(backup_path(&f), sql);
        load(&f, backup_path(&f));
        assert_text(query(&f, "PRAGMA integrity_check", NULL),
                    "(integrity_check) ['ok']");
        assert_text(query(&f, "SELECT count(*), sum(id) FROM t", NULL),
                    "(count(*), sum(id)) [5000, 12502500]");
        assert_text(query(&f, "SELECT v FROM sorted WHERE k='B'", NULL), "(v) [3] [2]");
        unlink(backup_path(&f));
        fixture_close(&f);
    }
}

/* The node that checked it had another SQLite, or nobody knows which. */
static void indexes_that_another_node_checked_are_made_anew(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    make_file(
        backup_path(&f),
        "CREATE TABLE t(a); INSERT INTO t VALUES(1),(2); CREATE INDEX i ON t(a + 1);"
        "PRAGMA writable_schema=ON;" MADE_OTHERWISE("i", "a + 1", "a + 2"));
    f.ctx.index++;
    assert_int_equal(dbfile_apply_replace(f.db, &f.ctx, backup_path(&f), NULL, 0, NULL),
                     ERR_OK);
    assert_text(query(&f, "PRAGMA integrity_check", NULL), "(integrity_check) ['ok']");
    unlink(backup_path(&f));
    fixture_close(&f);
}

/* Plain SQLite opens such files, too, and what does not need the index works. */
static void indexes_that_cannot_be_made_stay(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    make_file(
        backup_path(&f),
        "CREATE TABLE t(a, b, c); INSERT INTO t VALUES(1,7,8),(2,7,9),(3,7,9);"
        "CREATE INDEX own ON t(abs(c)); CREATE INDEX also ON t(c);"
        "PRAGMA writable_schema=ON;" MADE_OTHERWISE("own", "abs(c)", "own_function(c)")
            MADE_OTHERWISE("also", "(c)", "(a)"));
    load(&f, backup_path(&f));
    assert_text(query(&f, "SELECT a, b, c FROM t NOT INDEXED",
                      "SELECT a FROM t INDEXED BY also WHERE a > 1", NULL),
                "(a, b, c) [1, 7, 8] [2, 7, 9] [3, 7, 9] | (a) [2] [3]");
    assert_text(execute(&f, "DELETE FROM t WHERE a = 1", "DROP INDEX own",
                        "DELETE FROM t WHERE a = 1", NULL),
                "error: unknown function: own_function() | {} | id=0 n=1");
    unlink(backup_path(&f));
    fixture_close(&f);
}

/* An earlier release let it in. */
static void an_index_that_does_not_fit_is_named(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    make_file(
        backup_path(&f),
        "CREATE TABLE t(a, b); INSERT INTO t VALUES(1,7),(2,8),(3,8);"
        "CREATE UNIQUE INDEX twice ON t(a); PRAGMA writable_schema=ON;" MADE_OTHERWISE(
            "twice", "(a)", "(b)"));
    f.ctx.index++;
    assert_int_equal(dbfile_apply_replace(f.db, &f.ctx, backup_path(&f), NULL,
                                          (uint32_t)sqlite3_libversion_number(), NULL),
                     ERR_OK);
    assert_text(execute(&f, "DELETE FROM t WHERE a = 1", "DROP INDEX twice",
                        "DELETE FROM t WHERE a = 1", NULL),
                "error: database disk image is malformed: an index may not fit its table "
                "(twice); REINDEX makes it anew | {} | id=0 n=1");
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void a_dump_says_that_it_lacks_samples(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    run_script(&f,
               "CREATE TABLE t(a); CREATE INDEX i ON t(a); INSERT INTO t VALUES(1);"
               "ANALYZE; INSERT INTO sqlite_stat4 VALUES('t','i','1','0','0',x'0109')");
    char *text = dump(&f, NULL);
    assert_non_null(strstr(text, "(sqlite_stat4) are left out"));
    free(text);
    fixture_close(&f);
}

/* As people change the type of a column by hand. */
static void vacuum_keeps_what_is_written_in_small_letters(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE t(a TEXT); INSERT INTO t VALUES(1); CREATE UNIQUE INDEX i ON "
              "t(a); PRAGMA writable_schema=ON;" MADE_OTHERWISE("t", "CREATE", "create")
                  MADE_OTHERWISE("i", "CREATE UNIQUE", "Create unique"));
    load(&f, backup_path(&f));
    unlink(backup_path(&f));
    assert_int_equal(
        dbfile_backup(f.reader, DB_BACKUP_VACUUM, NULL, backup_path(&f), NULL), ERR_OK);
    assert_int_equal(file_int(backup_path(&f), "SELECT count(*) FROM t INDEXED BY i"), 1);
    unlink(backup_path(&f));
    execute(&f, "VACUUM", NULL);
    assert_text(query(&f, "SELECT a FROM t INDEXED BY i", NULL), "(a:TEXT) ['1']");
    fixture_close(&f);
}

/* There DESC says nothing about an index; and a row that is not copied as it is cannot have
 * a generated column. */
static void vacuum_keeps_the_numbers_of_rows_in_old_files(void **state)
{
    static const char numbers[] = "SELECT a, rowid FROM t",
                      counts[] = "SELECT rowid FROM u";
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    make_file_as(backup_path(&f), true,
                 "CREATE TABLE t(a, g AS (a+1), UNIQUE(a DESC)); CREATE TABLE u(a);"
                 "CREATE INDEX i ON u(a DESC);"
                 "INSERT INTO t VALUES(1),(8),(7); DELETE FROM t WHERE a=1;"
                 "INSERT INTO u VALUES(1),(8); DELETE FROM u WHERE a=1");
    load(&f, backup_path(&f));
    unlink(backup_path(&f));
    assert_int_equal(
        dbfile_backup(f.reader, DB_BACKUP_VACUUM, NULL, backup_path(&f), NULL), ERR_OK);
    assert_int_equal(file_int(backup_path(&f), "SELECT rowid FROM t WHERE a=7"), 3);
    assert_int_equal(file_int(backup_path(&f), "SELECT rowid FROM u"), 2);
    unlink(backup_path(&f));
    for (int i = 0; i < 2; i++) {
        assert_text(execute(&f, "VACUUM", NULL), "{}");
        assert_text(query(&f, numbers, counts, "PRAGMA integrity_check", NULL),
                    "(a, rowid:INTEGER) [7, 3] [8, 2] | (rowid:INTEGER) [2] | "
                    "(integrity_check) ['ok']");
    }
    fixture_close(&f);
}

/* An index of it may have all of its columns, but not all of its rows. */
static void a_dump_reads_a_table_without_rowid_itself(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE t(k PRIMARY KEY, v, w) WITHOUT ROWID; INSERT INTO t "
              "VALUES(1,7,8); CREATE INDEX i ON t(v, w); PRAGMA "
              "writable_schema=ON;" MADE_OTHERWISE("i", "v, w", "w, v"));
    f.ctx.index++;
    assert_int_equal(dbfile_apply_replace(f.db, &f.ctx, backup_path(&f), NULL,
                                          (uint32_t)sqlite3_libversion_number(), NULL),
                     ERR_OK);
    char *text = dump(&f, NULL);
    assert_non_null(strstr(text, "VALUES(1,7,8)"));
    free(text);
    fixture_close(&f);
}

static void a_loaded_file_is_the_whole_database(bool on_disk)
{
    struct fixture f;
    struct db_reader *old;
    (void)on_disk;
    fixture_open(&f, on_disk, false);
    execute(&f, "CREATE TABLE old(x)", "INSERT INTO old VALUES(1),(2)",
            "PRAGMA foreign_keys=1", "CREATE TEMP TABLE tt(a)", NULL);
    query(&f, "SELECT * FROM old", NULL);
    assert_int_equal(db_reader_open(f.db, &old, NULL), ERR_OK);
    assert_int_equal(dbconn_exec(old->conn, "BEGIN; SELECT * FROM old"), SQLITE_OK);

    make_file(backup_path(&f),
              "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT); CREATE INDEX i ON "
              "foo(name);"
              "INSERT INTO foo VALUES(1,'one'),(2,'two'); PRAGMA user_version=77;");
    load(&f, backup_path(&f));
    assert_int_equal(dbconn_int(old->conn, "SELECT count(*) FROM old"),
                     2); /* until its transaction ends */
    db_reader_close(old);
    assert_text(query(&f, "SELECT * FROM foo",
                      "SELECT name FROM sqlite_schema ORDER BY name", "SELECT * FROM old",
                      "PRAGMA user_version", "PRAGMA journal_mode", NULL),
                "(id:INTEGER, name:TEXT) [1, 'one'] [2, 'two'] | (name:TEXT) ['foo'] "
                "['i'] | read error: no such table: old | "
                "(user_version) [77] | (journal_mode) ['wal']");
    assert_text(execute(&f, "SELECT 1", "INSERT INTO foo(name) VALUES('more')", NULL),
                "{} | id=3 n=1");
    assert_text(
        request(&f, "UPDATE foo SET name='x' WHERE 0", "PRAGMA foreign_keys", NULL),
        "{} | (foreign_keys) [1]");

    make_file(backup_path(&f),
              "PRAGMA journal_mode=WAL; CREATE TABLE w(a); INSERT INTO w VALUES(1),(2);");
    load(&f, backup_path(&f));
    assert_text(query(&f, "SELECT count(*) FROM w", "PRAGMA integrity_check", NULL),
                "(count(*)) [2] | (integrity_check) ['ok']");
    assert_text(execute(&f, "INSERT INTO w VALUES(3)", NULL), "id=3 n=1");
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void loading_into_memory(void **state)
{
    (void)state;
    a_loaded_file_is_the_whole_database(false);
}
static void loading_on_disk(void **state)
{
    (void)state;
    a_loaded_file_is_the_whole_database(true);
}

/* Nothing goes through the WAL while nobody reads; what readers have cached is old. */
static void readers_see_what_was_loaded_in_place(bool on_disk)
{
    static const int rows[] = {3000, 5000, 10, 10, 4000};
    struct fixture f;
    sqlite3 *other = NULL; /* as another program would */
    char sql[300], want[100];
    struct stat before, after;

    fixture_open(&f, on_disk, false);
    execute(&f, "CREATE TABLE t(a, b)", "INSERT INTO t VALUES(1, 2)", NULL);
    if (on_disk) {
        assert_int_equal(stat(f.path, &before), 0);
        assert_int_equal(sqlite3_open_v2(f.path, &other, SQLITE_OPEN_READONLY, NULL),
                         SQLITE_OK);
    }
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        snprintf(sql, sizeof sql,
                 "CREATE TABLE t(a, b); WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL "
                 "SELECT i+1 FROM c WHERE i<%d) INSERT INTO t SELECT %zu, "
                 "hex(randomblob(100)) FROM c;",
                 rows[i], i);
        make_file(backup_path(&f), sql);
        load(&f, backup_path(&f));
        assert_int_equal(db_wal_bytes(f.db), 0);
        snprintf(want, sizeof want,
                 "(min(a), max(a), count(*)) [%zu, %zu, %d] | (integrity_check) ['ok']",
                 i, i, rows[i]);
        for (int again = 0; again < 2; again++)
            assert_text(query(&f, "SELECT min(a), max(a), count(*) FROM t",
                              "PRAGMA integrity_check", NULL),
                        want);
        if (on_disk) {
            snprintf(sql, sizeof sql, "SELECT count(*)=%d FROM t WHERE a=%zu", rows[i],
                     i);
            sqlite3_stmt *st;
            assert_int_equal(sqlite3_prepare_v2(other, sql, -1, &st, NULL), SQLITE_OK);
            assert_int_equal(sqlite3_step(st), SQLITE_ROW);
            assert_int_equal(sqlite3_column_int(st, 0), 1);
            sqlite3_finalize(st);
        }
    }
    assert_text(
        execute(&f, "INSERT INTO t VALUES(9, 9)", "DELETE FROM t WHERE a=4", NULL),
        "id=4001 n=1 | id=4001 n=4000");
    assert_text(query(&f, "SELECT * FROM t", "PRAGMA integrity_check", NULL),
                "(a, b) [9, 9] | (integrity_check) ['ok']");
    if (on_disk) {
        assert_int_equal(stat(f.path, &after), 0);
        assert_int_equal(before.st_ino, after.st_ino);
        sqlite3_close(other);
    }
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void what_was_loaded_in_place_in_memory(void **state)
{
    (void)state;
    readers_see_what_was_loaded_in_place(false);
}
static void what_was_loaded_in_place_on_disk(void **state)
{
    (void)state;
    readers_see_what_was_loaded_in_place(true);
}

static void files_of_another_shape_are_rewritten(void **state)
{
    static const struct {
        const char *sql, *encoding;
        int reserve;
    } shapes[] = {{"PRAGMA page_size=1024;", "UTF-8", 0},
                  {"PRAGMA page_size=65536;", "UTF-8", 0},
                  {"PRAGMA encoding='UTF-16le';", "UTF-16le", 0},
                  {"PRAGMA encoding='UTF-16be'; PRAGMA page_size=512;", "UTF-16be", 0},
                  {"", "UTF-8", 12},
                  {"PRAGMA auto_vacuum=2;", "UTF-8", 0}};
    struct fixture f;
    char sql[600], expected[300];
    (void)state;
    fixture_open(&f, false, false);
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++) {
        sqlite3 *s;
        int reserve = shapes[i].reserve;
        unlink(backup_path(&f));
        assert_int_equal(sqlite3_open(backup_path(&f), &s), SQLITE_OK);
        if (reserve)
            sqlite3_file_control(s, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserve);
        snprintf(
            sql, sizeof sql,
            "%s CREATE TABLE t(id INTEGER PRIMARY KEY, a TEXT); PRAGMA user_version=4;"
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM c WHERE i<2000) "
            "INSERT INTO t SELECT i, 'gr\xc3\xb6\xc3\x9f' || i FROM c;"
            "CREATE INDEX ta ON t(a);",
            shapes[i].sql);
        assert_int_equal(sqlite3_exec(s, sql, NULL, NULL, NULL), SQLITE_OK);
        sqlite3_close(s);
        load(&f, backup_path(&f));
        assert_int_equal(file_int(backup_path(&f), "PRAGMA page_size"), 4096);
        snprintf(expected, sizeof expected,
                 "(encoding) ['%s'] | (page_size) [4096] | (count(*), max(a)) "
                 "[2000, 'gr\xc3\xb6\xc3\x9f"
                 "999'] | (integrity_check) ['ok'] | (user_version) [4]",
                 shapes[i].encoding);
        assert_text(query(&f, "PRAGMA encoding", "PRAGMA page_size",
                          "SELECT count(*), max(a) FROM t", "PRAGMA integrity_check",
                          "PRAGMA user_version", NULL),
                    expected);
        assert_text(execute(&f, "INSERT INTO t(a) VALUES('x')", NULL), "id=2001 n=1");
        unlink(backup_path(&f));
    }
    fixture_close(&f);
}

static void damaged_files_are_refused_and_left_alone(void **state)
{
    struct fixture f;
    struct why why = {0};
    char *path;
    (void)state;
    fixture_open(&f, false, false);
    path = backup_path(&f);
    make_file(path, "CREATE TABLE t(a PRIMARY KEY, b); WITH RECURSIVE c(i) AS (SELECT 1 "
                    "UNION ALL SELECT i+1 FROM c WHERE i<2000)"
                    " INSERT INTO t SELECT i, hex(randomblob(20)) FROM c;");
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    size_t size = (size_t)st.st_size;
    char *whole = slurp(path);
    static const struct {
        long cut; /* bytes kept; 0 = all */
        long at;  /* overwritten there */
        const char *with;
        size_t n;
        const char *said;
    } damage[] = {
        {5, 0, "", 0, ": the file was cut off: it has 5 bytes"},
        {50, 0, "", 0, ": the file was cut off: it has 50 bytes"},
        {100, 0, "", 0, "it has 100 bytes, and its header says "},
        {4096, 0, "", 0, "it has 4096 bytes, and its header says "},
        {20000, 0, "", 0, "it has 20000 bytes, and its header says "},
        {0, 15, "\x10", 1, "--data-binary"},
        {0, 0, "Sqlite", 6, NULL},
        {0, 16, "\x03\x03", 2, NULL},
        {0, 18, "\x07", 1, NULL},
        {0, 56, "\0\0\0\x09", 4, NULL},
        {0, 4096, "\xff\xff\xff\xff\xff\xff\xff\xff", 8, NULL},
        {0, 105, "\x00\x00\x00\x00", 4, NULL},
        {0, 12288, "\x0d\x00\x00\xff\xff\x00\x00\x00", 8, NULL},
    };
    for (size_t i = 0; i < sizeof damage / sizeof *damage; i++) {
        FILE *file = fopen(path, "wb");
        fwrite(whole, 1, damage[i].cut ? (size_t)damage[i].cut : size, file);
        if (damage[i].n > 0) {
            fseek(file, damage[i].at, SEEK_SET);
            fwrite(damage[i].with, 1, damage[i].n, file);
        }
        fclose(file);
        char *before = slurp(path);
        why.text[0] = '\0';
        if (dbfile_check(path, NULL, 0, NULL, NULL, NULL, NULL, &why) != ERR_INVALID)
            fail_msg("damage %zu was not noticed", i);
        /* Where a table is damaged its name is told. */
        assert_ptr_equal(strstr(why.text, "invalid SQLite data"), why.text);
        if (damage[i].at == 4096) assert_non_null(strstr(why.text, " (t)"));
        if (damage[i].said && !strstr(why.text, damage[i].said))
            fail_msg("damage %zu: %s", i, why.text);
        char *after = slurp(path);
        assert_int_equal(stat(path, &st), 0);
        assert_memory_equal(before, after, (size_t)st.st_size);
        free(before);
        free(after);
    }
    free(whole);
    unlink(path);
    assert_int_equal(dbfile_check(path, NULL, 0, NULL, NULL, NULL, NULL, &why), ERR_IO);
    fixture_close(&f);
}

/* Each has the one before it twice: to find their columns would take years. */
static void a_dump_leaves_views_as_they_are(void **state)
{
    struct fixture f;
    struct buf sql;
    static const char begin[] =
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"
        "CREATE TABLE strict(without PRIMARY KEY) WITHOUT ROWID;\n"
        "INSERT INTO \"strict\" VALUES(1);\n"
        "CREATE TABLE t(a ANY) STRICT;\nINSERT INTO \"t\" VALUES('1');\n"
        "CREATE TABLE without(strict TEXT);\n"
        "INSERT INTO \"without\"(rowid,\"strict\") VALUES(5,NULL);\n"
        "CREATE VIEW v0 AS SELECT a FROM t;\n";

    (void)state;
    fixture_open(&f, false, false);
    buf_init(&sql, 0);
    buf_append_str(
        &sql, "CREATE TABLE strict(without PRIMARY KEY) WITHOUT ROWID;"
              "INSERT INTO strict VALUES(1);"
              "CREATE TABLE without(strict TEXT); INSERT INTO without(rowid) VALUES(5);"
              "CREATE TABLE t(a ANY) STRICT; INSERT INTO t VALUES('1');"
              "CREATE VIEW v0 AS SELECT a FROM t;");
    for (int i = 1; i <= 50; i++)
        buf_printf(&sql, "CREATE VIEW v%d AS SELECT a FROM v%d JOIN v%d b USING(a);", i,
                   i - 1, i - 1);
    buf_append_u8(&sql, 0);
    make_file(backup_path(&f), (const char *)sql.data);
    load(&f, backup_path(&f));
    char *text = dump(&f, NULL);
    assert_memory_equal(text, begin, sizeof begin - 1);
    free(text);
    buf_fini(&sql);
    fixture_close(&f);
}

/* A column may have been added to rows for which it cannot be computed, and other versions
 * of SQLite have let them in. */
static const char NOT_COMPUTED[] =
    "CREATE TABLE c(data, x, d); INSERT INTO c VALUES('{}',1,1), ('',1,1),"
    "('{}',-9223372036854775808,1), ('{}',1,'now'), ('{}',1,2);"
    "ALTER TABLE c ADD COLUMN kind TEXT AS (json_extract(data, '$.kind'));"
    "ALTER TABLE c ADD COLUMN size INT AS (abs(x));"
    "ALTER TABLE c ADD COLUMN year INT AS (strftime('%Y', d));"
    "CREATE TABLE s(a ANY) STRICT; INSERT INTO s VALUES(1), (x'00'), (2);"
    "PRAGMA writable_schema=ON; UPDATE sqlite_schema"
    " SET sql='CREATE TABLE s(a ANY, n INT AS (a)) STRICT' WHERE name='s';"
    "PRAGMA writable_schema=RESET;";

static void a_file_with_values_that_cannot_be_computed_is_loaded(void **state)
{
    struct fixture f;
    struct why why = {0};

    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f), NOT_COMPUTED);
    assert_int_equal(dbfile_check_left(backup_path(&f), &why), ERR_OK);
    load(&f, backup_path(&f));
    assert_text(query(&f, "SELECT count(data), count(x), count(d) FROM c",
                      "SELECT hex(a) FROM s WHERE rowid=2", NULL),
                "(count(data), count(x), count(d)) [5, 5, 5] | (hex(a)) ['00']");
    unlink(backup_path(&f));
    fixture_close(&f);
}

/* Nothing that a table refuses by now keeps the others from coming back. */
static void a_dump_brings_back_what_its_tables_take(void **state)
{
    static const char rows[] =
        "CREATE TABLE c(data, x, d);\n"
        "INSERT INTO \"c\"(rowid,\"data\",\"x\",\"d\") VALUES(2,'',1,1);\n"
        "INSERT INTO \"c\"(\"data\",\"x\",\"d\") VALUES('{}',-9223372036854775808,1);\n"
        "INSERT INTO \"c\"(\"data\",\"x\",\"d\") VALUES('{}',1,'now');\n"
        "ALTER TABLE \"c\" ADD COLUMN kind TEXT AS (json_extract(data, '$.kind'));\n"
        "ALTER TABLE \"c\" ADD COLUMN size INT AS (abs(x));\n"
        "ALTER TABLE \"c\" ADD COLUMN year INT AS (strftime('%Y', d));\n"
        "INSERT INTO \"c\"(rowid,\"data\",\"x\",\"d\") VALUES(1,'{}',1,1);\n"
        "INSERT INTO \"c\"(rowid,\"data\",\"x\",\"d\") VALUES(5,'{}',1,2);\n";
    static const char others[] =
        "CREATE TABLE m(a, b AS (json(a)), c, PRIMARY KEY(c));\n"
        "INSERT INTO \"m\"(\"a\",\"c\") VALUES('1',1);\n"
        "-- Left out, as the table does not take the row by now: malformed JSON\n"
        "-- INSERT INTO \"m\"(rowid,\"a\",\"c\") VALUES(2,'two\n-- lines',2);\n"
        "INSERT INTO \"m\"(rowid,\"a\",\"c\") VALUES(3,'3',3);\n"
        "CREATE TABLE n(a NOT NULL);\n"
        "-- Left out, as the table does not take the row by now: "
        "NOT NULL constraint failed: n.a\n"
        "-- INSERT INTO \"n\"(rowid,\"a\") VALUES(1,NULL);\n"
        "INSERT INTO \"n\"(rowid,\"a\") VALUES(2,1);\n"
        "CREATE TABLE s(a ANY, n INT AS (a)) STRICT;\n"
        "INSERT INTO \"s\"(\"a\") VALUES(1);\n"
        "-- Left out, as the table does not take the row by now: "
        "cannot store BLOB value in INT column s.n\n"
        "-- INSERT INTO \"s\"(rowid,\"a\") VALUES(2,X'00');\n"
        "INSERT INTO \"s\"(rowid,\"a\") VALUES(3,2);\n";
    struct fixture f, g;
    char sql[2000], *text, *again;

    (void)state;
    snprintf(
        sql, sizeof sql,
        "CREATE TABLE m(a, b, c, PRIMARY KEY(c)); CREATE TABLE n(a);"
        "CREATE VIRTUAL TABLE f USING fts5(x); CREATE VIRTUAL TABLE b USING fts5(x);"
        "INSERT INTO m VALUES('1',0,1), ('two' || char(10) || 'lines',0,2), ('3',0,3);"
        "INSERT INTO n VALUES(NULL), (1);"
        "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql='CREATE TABLE n(a "
        "NOT NULL)' WHERE name='n';"
        "PRAGMA writable_schema=RESET; ALTER TABLE m DROP COLUMN b; PRAGMA "
        "writable_schema=ON; UPDATE sqlite_schema SET sql='CREATE TABLE m(a, b AS "
        "(json(a)), c, PRIMARY KEY(c))' WHERE name='m'; PRAGMA "
        "writable_schema=RESET;%s",
        NOT_COMPUTED);
    fixture_open(&f, false, false);
    fixture_open(&g, false, false);
    make_file(backup_path(&f), sql);
    load(&f, backup_path(&f));
    text = dump(&f, NULL);
    if (!strstr(text, rows) || !strstr(text, others)) fail_msg("%s", text);
    run_script(&g, text);
    assert_text(
        query(&g, "SELECT count(*), count(x), max(d) FROM c", "SELECT a FROM m",
              "SELECT a FROM n", "SELECT a, n FROM s", NULL),
        "(count(*), count(x), max(d)) [5, 5, 'now'] | (a) ['1'] ['3'] | (a) [1] | "
        "(a:ANY, n:INT) [1, 1] [2, 2]");
    /* All that came back comes back again. */
    again = dump(&g, NULL);
    assert_non_null(strstr(again, rows));
    assert_null(strstr(again, "Left out"));
    free(text);
    free(again);
    unlink(backup_path(&f));
    fixture_close(&f);
    fixture_close(&g);
}

/* What a column comes to can need more memory than there is.  /db/load would refuse it. */
/* The columns behind one that is computed are younger than the rows it refuses. */
static void old_rows_come_back_before_younger_columns(void **state)
{
    static const char *const tables[] = {"e", NULL};
    static const char rows[] =
        "CREATE TABLE e(data UNIQUE);\n"
        "INSERT INTO \"e\"(rowid,\"data\") VALUES(2,'');\n"
        "ALTER TABLE \"e\" ADD COLUMN kind AS (json_extract(data, '$.k'));\n"
        "ALTER TABLE \"e\" ADD COLUMN note TEXT NOT NULL DEFAULT 'none';\n"
        "INSERT INTO \"e\"(rowid,\"data\",\"note\") "
        "VALUES(3,-9223372036854775808,'least');\n"
        "ALTER TABLE \"e\" ADD COLUMN size AS (abs(data));\n"
        "ALTER TABLE \"e\" ADD COLUMN at INT;\n"
        "INSERT INTO \"e\"(rowid,\"data\",\"note\",\"at\") VALUES(1,'{}','none',NULL);\n"
        "-- Left out, as the table does not take the row by now: malformed JSON\n"
        "-- INSERT INTO \"e\"(rowid,\"data\",\"note\",\"at\") VALUES(4,'x','none',5);\n"
        "INSERT INTO \"e\"(rowid,\"data\",\"note\",\"at\") VALUES(5,'[]','new',6);\n";
    struct fixture f, g;

    (void)state;
    fixture_open(&f, false, false);
    fixture_open(&g, false, false);
    make_file(
        backup_path(&f),
        "CREATE TABLE e(data UNIQUE, note TEXT NOT NULL DEFAULT 'none', at INT);"
        "INSERT INTO e VALUES('{}','none',NULL), ('','none',NULL),"
        " (-9223372036854775808,'least',NULL), ('x','none',5), ('[]','new',6);"
        "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql='CREATE TABLE e(data "
        "UNIQUE, kind AS (json_extract(data, ''$.k'')), note TEXT NOT NULL DEFAULT "
        "''none'', size AS (abs(data)), at INT)' WHERE name='e';");
    load(&f, backup_path(&f));
    char *text = dump(&f, tables);
    if (!strstr(text, rows)) fail_msg("%s", text);
    /* A view that needs these columns, or any that is broken, is not in the way. */
    run_script(&g, "CREATE VIEW kinds AS SELECT kind FROM e;"
                   "CREATE VIEW broken AS SELECT x FROM nowhere;");
    run_script(&g, text);
    assert_text(query(&g, "SELECT rowid, note, at FROM e", NULL),
                "(rowid:INTEGER, note:TEXT, at:INT) [1, 'none', null] [2, 'none', null] "
                "[3, 'least', null] [5, 'new', 6]");
    free(text);
    unlink(backup_path(&f));
    fixture_close(&f);
    fixture_close(&g);
}

/* ALTER TABLE looks at the old rows for a constraint, but computes for that only columns that
 * have a type or are NOT NULL: these keep a row out, the others do not. */
static void old_rows_come_back_before_columns_with_constraints(void **state)
{
    static const char *const rows[] = {
        "CREATE TABLE k(a);\n"
        "INSERT INTO \"k\"(\"a\") VALUES('no json');\n"
        "ALTER TABLE \"k\" ADD COLUMN n AS (json(a)) CHECK(n<>77);\n"
        "INSERT INTO \"k\"(rowid,\"a\") VALUES(2,'{}');\n",
        "CREATE TABLE l(a, b);\n"
        "INSERT INTO \"l\"(\"a\",\"b\") VALUES('no json',1);\n"
        "ALTER TABLE \"l\" ADD COLUMN n AS (json(a));\n"
        "ALTER TABLE \"l\" ADD COLUMN m INT AS (abs(b)) CHECK(m<>77);\n"
        "-- Left out, as the table does not take the row by now: integer overflow\n"
        "-- INSERT INTO \"l\"(rowid,\"a\",\"b\") VALUES(2,'{}',-9223372036854775808);\n"
        "INSERT INTO \"l\"(rowid,\"a\",\"b\") VALUES(3,'{}',3);\n",
        "CREATE TABLE o(a ANY PRIMARY KEY, b ANY) STRICT, WITHOUT ROWID;\n"
        "INSERT INTO \"o\"(\"a\",\"b\") VALUES('no json',1);\n"
        "ALTER TABLE \"o\" ADD COLUMN n ANY AS (json(a)) CHECK(n<>77);\n"
        "ALTER TABLE \"o\" ADD COLUMN m INT AS (abs(b)) NOT NULL;\n"
        "-- Left out, as the table does not take the row by now: integer overflow\n"
        "-- INSERT INTO \"o\"(\"a\",\"b\") VALUES('{}',-9223372036854775808);\n"};
    struct fixture f, g;

    (void)state;
    fixture_open(&f, false, false);
    fixture_open(&g, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE k(a); INSERT INTO k VALUES('no json'), ('{}');"
              "CREATE TABLE l(a, b);"
              "INSERT INTO l VALUES('no json',1), ('{}',-9223372036854775808), ('{}',3);"
              "CREATE TABLE o(a ANY PRIMARY KEY, b ANY) STRICT, WITHOUT ROWID;"
              "INSERT INTO o VALUES('no json',1), ('{}',-9223372036854775808);"
              "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql=CASE name"
              " WHEN 'k' THEN 'CREATE TABLE k(a, n AS (json(a)) CHECK(n<>77))'"
              " WHEN 'l' THEN 'CREATE TABLE l(a, b, n AS (json(a)), m INT AS (abs(b)) "
              "CHECK(m<>77))'"
              " ELSE 'CREATE TABLE o(a ANY PRIMARY KEY, b ANY, n ANY AS (json(a)) "
              "CHECK(n<>77), m INT AS (abs(b)) NOT NULL) STRICT, WITHOUT ROWID' END");
    load(&f, backup_path(&f));
    char *text = dump(&f, NULL);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        if (!strstr(text, rows[i])) fail_msg("%s", text);
    run_script(&g, text);
    assert_text(query(&g, "SELECT a FROM k", "SELECT a FROM l", "SELECT a FROM o", NULL),
                "(a) ['no json'] ['{}'] | (a) ['no json'] ['{}'] | (a:ANY) ['no json']");
    free(text);
    unlink(backup_path(&f));
    fixture_close(&f);
    fixture_close(&g);
}

static void a_search_index_that_lost_its_version_can_be_used(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    make_file(
        backup_path(&f),
        "CREATE VIRTUAL TABLE w USING fts5(x); INSERT INTO w VALUES('hello');"
        "CREATE VIRTUAL TABLE \"s d\" USING fts5(x); INSERT INTO \"s d\" VALUES('you');"
        "INSERT INTO \"s d\"(\"s d\", rank) VALUES('secure-delete', 1);"
        "DELETE FROM w_config; DELETE FROM \"s d_config\" WHERE k='version'");
    load(&f, backup_path(&f));
    assert_text(query(&f, "SELECT x FROM w WHERE w MATCH 'hello'",
                      "SELECT x FROM \"s d\" WHERE \"s d\" MATCH 'you'",
                      "SELECT v FROM \"s d_config\" WHERE k='version'", NULL),
                "(x) ['hello'] | (x) ['you'] | (v) [5]");
    assert_text(execute(&f, "INSERT INTO w(w) VALUES('rebuild')", "DROP TABLE w", NULL),
                "id=0 n=1 | {}");
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void comments_stay_with_their_columns(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    make_file(
        backup_path(&f),
        "CREATE TABLE t(a, b INT -- 0: hidden\n); INSERT INTO t VALUES('no json',1);"
        "ALTER TABLE t ADD COLUMN n AS (json(a)) /* its, text */;"
        "ALTER TABLE t ADD COLUMN m AS (b) /* (last) */;");
    load(&f, backup_path(&f));
    assert_dump(&f, NULL,
                "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"
                "CREATE TABLE t(a, b INT -- 0: hidden\n);\n"
                "INSERT INTO \"t\"(\"a\",\"b\") VALUES('no json',1);\n"
                "ALTER TABLE \"t\" ADD COLUMN n AS (json(a)) /* its, text */;\n"
                "ALTER TABLE \"t\" ADD COLUMN m AS (b) /* (last) */;\nCOMMIT;\n");
    assert_round_trip(&f);
    fixture_close(&f);
}

/* ALTER TABLE leaves a table whose first constraint has become one of the new column, for
 * which it would look at the rows if it added both. */
static void old_rows_come_back_before_a_comment_that_took_in_a_comma(void **state)
{
    static const char rows[] =
        "CREATE TABLE t(a TEXT,\n  CHECK (a <> 'x'));\n"
        "INSERT INTO \"t\"(\"a\") VALUES('no json');\n"
        "ALTER TABLE \"t\" ADD COLUMN n TEXT AS (json(a)) -- its, text\n;\n"
        "ALTER TABLE \"t\" ADD COLUMN m INT AS (length(a));\n"
        "INSERT INTO \"t\"(rowid,\"a\") VALUES(2,'{}');\n"
        "CREATE TABLE u(a, n AS (json(a)) -- not a comma,\n CHECK (n <> 7));\n"
        "INSERT INTO \"u\"(\"a\") VALUES('{}');\n";
    struct fixture f, g;

    (void)state;
    fixture_open(&f, false, false);
    fixture_open(&g, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE t(a TEXT,\n  CHECK (a <> 'x')\n);"
              "INSERT INTO t VALUES('no json'), ('{}');"
              /* As ADD COLUMN wrote it before SQLite 3.55. */
              "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql="
              "'CREATE TABLE t(a TEXT, n TEXT AS (json(a)) -- its, text,\n"
              "  CHECK (a <> ''x'')\n, m INT AS (length(a)))';"
              "CREATE TABLE u(a, n AS (json(a)) -- not a comma,\n CHECK (n <> 7));"
              "INSERT INTO u VALUES('{}')");
    load(&f, backup_path(&f));
    char *text = dump(&f, NULL);
    if (!strstr(text, rows)) fail_msg("%s", text);
    run_script(&g, text);
    assert_text(query(&g, "SELECT a FROM t", NULL), "(a:TEXT) ['no json'] ['{}']");
    free(text);
    unlink(backup_path(&f));
    fixture_close(&f);
    fixture_close(&g);
}

/* A constraint that skips or changes a row would do so without an error. */
static void rows_that_a_constraint_would_change_are_comments(void **state)
{
    static const char rows[] =
        "CREATE TABLE g(a, n INT, b AS (upper(a)) NOT NULL ON CONFLICT IGNORE);\n"
        "-- Left out, as the table does not take the row by now: ON CONFLICT IGNORE\n"
        "-- INSERT INTO \"g\"(rowid,\"a\",\"n\") VALUES(1,NULL,1);\n"
        "INSERT INTO \"g\"(rowid,\"a\",\"n\") VALUES(2,'x',2);\n"
        "CREATE TABLE i(a NOT NULL ON CONFLICT IGNORE);\n"
        "INSERT INTO \"i\" VALUES(1);\n"
        "-- Left out, as the table does not take the row by now: "
        "NOT NULL constraint failed: i.a\n"
        "-- INSERT INTO \"i\"(rowid,\"a\") VALUES(2,NULL);\n"
        "INSERT INTO \"i\"(rowid,\"a\") VALUES(3,3);\n"
        "CREATE TABLE r(a NOT NULL ON CONFLICT REPLACE DEFAULT 'none');\n"
        "-- Left out, as the table does not take the row by now: "
        "NOT NULL constraint failed: r.a\n"
        "-- INSERT INTO \"r\"(rowid,\"a\") VALUES(1,NULL);\n";
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE g(a, n INT); INSERT INTO g VALUES(NULL,1), ('x',2);"
              "CREATE TABLE i(a); INSERT INTO i VALUES(1), (NULL), (3);"
              "CREATE TABLE r(a); INSERT INTO r VALUES(NULL);"
              "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql=CASE name"
              " WHEN 'g' THEN 'CREATE TABLE g(a, n INT, b AS (upper(a)) NOT NULL ON "
              "CONFLICT IGNORE)'"
              " WHEN 'i' THEN 'CREATE TABLE i(a NOT NULL ON CONFLICT IGNORE)'"
              " ELSE 'CREATE TABLE r(a NOT NULL ON CONFLICT REPLACE DEFAULT ''none'')'"
              " END");
    load(&f, backup_path(&f));
    char *text = dump(&f, NULL);
    if (!strstr(text, rows)) fail_msg("%s", text);
    free(text);
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void assert_dump_has(struct fixture *f, const char *const *tables,
                            const char *part)
{
    char *text = dump(f, tables);

    if (!strstr(text, part)) fail_msg("%s is not in %s", part, text);
    free(text);
}

static void rows_that_new_types_make_equal_are_comments(void **state)
{
#define CLASH "unique key\n-- INSERT INTO "
    struct fixture f, g;

    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE u(a /**/ UNIQUE ON CONFLICT REPLACE, n);"
              "INSERT INTO u VALUES(1,1), ('1',2), (2,3), (NULL,4), (NULL,5);"
              "CREATE TABLE w(k /*i*/, n, PRIMARY KEY(k DESC, n)) WITHOUT ROWID;"
              "INSERT INTO w VALUES('01',1), ('1.0',1), ('1',2), ('1x',1), (x'31',1);"
              "CREATE TABLE x(a /*r*/); CREATE UNIQUE INDEX i ON x(a);"
              "INSERT INTO x VALUES(1.5), ('1.5');"
              "PRAGMA writable_schema=ON; UPDATE sqlite_schema SET sql=replace(replace("
              "replace(sql, '/**/', 'TEXT'), '/*i*/', 'INT'), '/*r*/', 'REAL')");
    load(&f, backup_path(&f));
    assert_dump_has(&f, NULL, CLASH "\"u\" VALUES(1,1);\n");
    assert_dump_has(&f, NULL, CLASH "\"w\" VALUES('01',1);\n");
    assert_dump_has(&f, NULL, CLASH "\"x\" VALUES('1.5');\n");
    char *text = dump(&f, NULL);
    fixture_open(&g, false, false);
    run_script(&g, text);
    assert_text(query(&g, "SELECT rowid AS r, n FROM u ORDER BY n",
                      "SELECT count(*) AS n FROM w", NULL),
                "(r:INTEGER, n) [2, 2] [3, 3] [4, 4] [5, 5] | (n) [4]");
    free(text);
    fixture_close(&g);
    fixture_close(&f);
}

static void a_dump_names_the_values_and_tables_that_it_leaves_out(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE t(a, b AS (upper(a)) STORED); INSERT INTO t VALUES('a');"
              "PRAGMA writable_schema=ON; CREATE TABLE sqlite_theirs(a);"
              "UPDATE sqlite_schema SET sql=replace(sql, 'upper', 'theirs')");
    load(&f, backup_path(&f));
    assert_dump_has(&f, NULL, "-- The stored values of t.b are left out");
    assert_dump_has(&f, NULL, "-- The table sqlite_theirs is left out");
    fixture_close(&f);
}

static void triggers_come_with_their_table_however_they_spell_it(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE Orders(a); CREATE VIEW V AS SELECT 1;"
              "CREATE TRIGGER audit AFTER INSERT ON orders BEGIN SELECT 1; END;"
              "CREATE TRIGGER i INSTEAD OF INSERT ON v BEGIN SELECT 1; END");
    load(&f, backup_path(&f));
    assert_dump_has(&f, (const char *const[]){"Orders", NULL}, "CREATE TRIGGER audit");
    assert_dump_has(&f, (const char *const[]){"v", NULL}, "CREATE TRIGGER i");
    fixture_close(&f);
}

static void a_query_is_told_what_it_lacks(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE t(a COLLATE NOCASE PRIMARY KEY) WITHOUT ROWID;"
              "CREATE VIEW v AS SELECT name FROM dbstat; PRAGMA writable_schema=ON;"
              "UPDATE sqlite_schema SET sql=replace(sql, 'NOCASE', 'THEIRS')");
    load(&f, backup_path(&f));
    assert_non_null(strstr(query(&f, "SELECT * FROM t", NULL), "THEIRS"));
    assert_non_null(strstr(query(&f, "SELECT * FROM v", NULL), "in the query itself"));
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void a_dump_computes_no_more_than_a_write(void **state)
{
    struct fixture f;

    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f), "CREATE TABLE t(a); INSERT INTO t VALUES(100000000);"
                               "ALTER TABLE t ADD COLUMN b AS (hex(zeroblob(a)));");
    load(&f, backup_path(&f));
    assert_dump(&f, NULL,
                "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\n"
                "CREATE TABLE t(a);\n"
                "INSERT INTO \"t\"(\"a\") VALUES(100000000);\n"
                "ALTER TABLE \"t\" ADD COLUMN b AS (hex(zeroblob(a)));\nCOMMIT;\n");
    assert_round_trip(&f);
    fixture_close(&f);
}

/* The rest of such a file is looked at, too, and the rest of such a table. */
static void damage_behind_such_values_is_found(void **state)
{
    static const char *const rows[] = {
        "INSERT INTO c(data) VALUES('damaged!')", "INSERT INTO s VALUES('damaged!')",
        "CREATE TABLE a(t); INSERT INTO a VALUES('damaged!')",
        "CREATE TABLE z(t); INSERT INTO z VALUES('damaged!')"};
    struct fixture f;
    struct why why = {0};
    char sql[2000], *bytes, *at;
    struct stat st;

    (void)state;
    fixture_open(&f, false, false);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        /* The text is said to be longer than the row. */
        snprintf(sql, sizeof sql, "%s", NOT_COMPUTED);
        if (i < 2)
            snprintf(strstr(sql, i == 0 ? "ALTER" : "PRAGMA"), 1000, "%s; %s", rows[i],
                     strstr(NOT_COMPUTED, i == 0 ? "ALTER" : "PRAGMA"));
        else
            snprintf(sql + strlen(sql), 100, "%s", rows[i]);
        make_file(backup_path(&f), sql);
        bytes = slurp(backup_path(&f));
        assert_int_equal(stat(backup_path(&f), &st), 0);
        at = memmem(bytes, (size_t)st.st_size, "damaged!", 8);
        while (*at != 8 * 2 + 13) at--;
        *at = 0x7f;
        FILE *file = fopen(backup_path(&f), "wb");
        assert_int_equal(fwrite(bytes, 1, (size_t)st.st_size, file), st.st_size);
        fclose(file);
        free(bytes);
        if (dbfile_check(backup_path(&f), NULL, 0, NULL, NULL, NULL, NULL, &why) !=
                ERR_INVALID ||
            dbfile_check_left(backup_path(&f), &why) != ERR_CORRUPT)
            fail_msg("%s: not found", rows[i]);
        unlink(backup_path(&f));
    }
    fixture_close(&f);
}

/* Rows may be equal in what is no key. */
static void an_index_that_fits_stays_as_it_is(void **state)
{
    struct fixture f;
    struct why why = {0};
    char log[170], *text;
    struct logger *logger = NULL;

    (void)state;
    fixture_open(&f, false, false);
    snprintf(log, sizeof log, "%s/log", f.dir);
    int fd = open(log, O_RDWR | O_CREAT | O_EXCL, 0600);
    assert_int_equal(logger_new(&logger, fd, LOGGER_INFO), ERR_OK);
    make_file(backup_path(&f), "CREATE TABLE t(a, b UNIQUE); CREATE INDEX i ON t(a);"
                               "INSERT INTO t VALUES(1,1),(1,2),(2,NULL),(2,NULL);");
    if (dbfile_check(backup_path(&f), NULL, 0, NULL, logger, NULL, NULL, &why) != ERR_OK)
        fail_msg("%s", why.text);
    logger_free(logger);
    text = slurp(log);
    assert_null(strstr(text, "rebuilt"));
    free(text);
    unlink(log);
    unlink(backup_path(&f));
    fixture_close(&f);
}

/* The file of somebody who wants it to take all memory, or the stack. */
static void a_file_is_checked_with_limits(void **state)
{
    struct fixture f;
    struct why why = {0};
    struct buf sql;
    (void)state;
    fixture_open(&f, false, false);
    make_file(backup_path(&f),
              "CREATE TABLE t(a, b AS (length(hex(zeroblob(a)))) NOT NULL);"
              "INSERT INTO t(a) VALUES(100000000);");
    assert_int_equal(
        dbfile_check(backup_path(&f), NULL, 64 << 20, NULL, NULL, NULL, NULL, &why),
        ERR_INVALID);
    assert_non_null(strstr(why.text, "more memory to check than a read may use"));
    unlink(backup_path(&f));

    buf_init(&sql, 0);
    buf_append_str(&sql, "PRAGMA writable_schema=1; CREATE TABLE g(c0); "
                         "UPDATE sqlite_schema SET sql='CREATE TABLE g(c0");
    for (int n = 1; n <= 200; n++) {
        buf_printf(&sql, ", c%d AS (c%d", n, n - 1);
        for (int i = 0; i < 900; i++) buf_append_str(&sql, "+1");
        buf_append_str(&sql, ") NOT NULL");
    }
    buf_append_str(&sql, ")'; INSERT INTO g VALUES(1);");
    buf_append_u8(&sql, 0);
    make_file(backup_path(&f), (const char *)sql.data);
    assert_int_equal(dbfile_check(backup_path(&f), NULL, 0, NULL, NULL, NULL, NULL, &why),
                     ERR_INVALID);
    assert_non_null(strstr(why.text, "g has generated columns"));
    buf_fini(&sql);
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void rows_with_the_largest_rowid_are_found_after_a_load(void **state)
{
    struct fixture f;
    (void)state;
    fixture_open(&f, false, false);
    f.commit_late = true;
    make_file(
        backup_path(&f),
        "CREATE TABLE a(id INTEGER PRIMARY KEY AUTOINCREMENT, x); CREATE TABLE o(x);"
        "INSERT INTO a(id) VALUES(9223372036854775807);");
    load(&f, backup_path(&f));
    execute(&f, "INSERT INTO o VALUES(1)", NULL);
    assert_text(execute(&f, "INSERT INTO a(x) VALUES(1)", NULL),
                "error: database or disk is full");
    assert_int_equal(db_commit(f.db, NULL), ERR_OK);
    assert_text(query(&f, "SELECT x FROM o", NULL), "(x) [1]");
    unlink(backup_path(&f));
    fixture_close(&f);
}

static void chinook_goes_round(void **state)
{
    const char *root = getenv("RQ_ROOT");
    char path[300], sql_path[320];
    struct fixture f;
    (void)state;
    snprintf(path, sizeof path, "%s/tests/data/chinook.sqlite", root ? root : ".");
    fixture_open(&f, false, false);
    char *image = NULL;
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    image = slurp(path);
    FILE *copy = fopen(backup_path(&f), "wb");
    fwrite(image, 1, (size_t)st.st_size, copy);
    fclose(copy);
    free(image);
    load(&f, backup_path(&f));
    unlink(backup_path(&f));
    assert_text(query(&f, "PRAGMA integrity_check", NULL), "(integrity_check) ['ok']");
    assert_round_trip(&f);
    snprintf(sql_path, sizeof sql_path, "%s/tests/data/chinook.sql", root ? root : ".");
    if (access(sql_path, R_OK) == 0) {
        struct fixture g;
        char *sql = slurp(sql_path);
        fixture_open(&g, true, false);
        run_script(&g, sql);
        assert_text(query(&g, "PRAGMA integrity_check", NULL),
                    "(integrity_check) ['ok']");
        fixture_close(&g);
        free(sql);
    }
    fixture_close(&f);
}

/* Its common table expressions have the same names in each of its parts, and are a hundred
 * queries all the same. */
static void a_view_of_many_expressions_comes_back_from_its_dump(void **state)
{
    static const char part[] =
        "(WITH a AS (SELECT 1 AS n), b AS (SELECT x.n FROM a x, a y), c AS (SELECT x.n "
        "FROM b x, b y), d AS (SELECT x.n FROM c x, c y), e AS (SELECT x.n FROM d x, d "
        "y) SELECT count(*) FROM e)";
    struct fixture f;
    char sql[2000], *at = sql;

    (void)state;
    fixture_open(&f, false, false);
    for (int i = 0; i < 5; i++)
        at += sprintf(at, "%s%s", i ? "+" : "CREATE VIEW v AS SELECT ", part);
    strcpy(at, " AS n");
    execute(&f, sql, NULL);
    assert_text(query(&f, "SELECT n FROM v", NULL), "(n) [5]");
    assert_text(query(&f, strstr(sql, "SELECT"), NULL), "(n) [5]");
    assert_round_trip(&f);
    fixture_close(&f);
}

static void status_has_the_keys_of_the_reference(void **state)
{
    static const char *const keys[] = {
        "version",         "path",       "wal_size",
        "last_modified",   "db_size",    "db_size_friendly",
        "compile_options", "extensions", "mem_stats",
        "conn_pool_stats", "rw_dsn",     "ro_dsn",
        "transaction",     "pragmas",    "fk_constraints"};
    const struct db_pool ro_pool = {.max = 256, .open = 3, .in_use = 1};
    const struct db_pool rw_pool = {.max = 1, .open = 1};
    struct fixture f;
    struct arena a;
    (void)state;
    for (int disk = 0; disk < 2; disk++) {
        fixture_open(&f, disk == 1, disk == 1);
        arena_init(&a, 0);
        struct doc *d = doc_object(&a);
        db_reader_status(f.reader, &ro_pool, &rw_pool, d);
        for (size_t i = 0; i < sizeof keys / sizeof *keys; i++)
            if (!doc_get(d, keys[i])) fail_msg("no %s", keys[i]);
        assert_true((doc_get(d, "size") != NULL) == (disk == 1));
        struct doc *ro = doc_get(doc_get(d, "pragmas"), "ro");
        assert_int_equal(doc_get(ro, "wal_autocheckpoint")->v.text.n, 4);
        assert_memory_equal(doc_get(ro, "foreign_keys")->v.text.s, disk ? "1" : "0", 1);
        assert_int_equal(doc_get(doc_get(d, "mem_stats"), "page_size")->v.i, 4096);
        arena_fini(&a);
        fixture_close(&f);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(tables_are_dumped_by_name_then_the_rest),
        cmocka_unit_test(a_virtual_table_may_have_semicolons_in_its_arguments),
        cmocka_unit_test(tables_can_be_picked),
        cmocka_unit_test(a_view_of_many_expressions_comes_back_from_its_dump),
        cmocka_unit_test(values_of_every_kind_survive),
        cmocka_unit_test(counters_are_restored_where_no_table_counts),
        cmocka_unit_test(what_restoring_makes_by_itself_is_left_out),
        cmocka_unit_test(file_backups_from_memory),
        cmocka_unit_test(file_backups_from_disk),
        cmocka_unit_test(a_backup_can_be_written_to_a_file_without_a_name),
        cmocka_unit_test(a_backup_that_nobody_wants_ends),
        SOAK(cmocka_unit_test(thousands_of_tables_are_dumped)),
        cmocka_unit_test(a_backup_is_one_state_while_writes_go_on),
        EXHAUSTIVE(cmocka_unit_test(a_backup_that_takes_long_does_not_keep_the_wal)),
        cmocka_unit_test(a_backup_tells_how_much_of_it_is_there),
        cmocka_unit_test(t3_backups_leave_room_on_the_disk),
        cmocka_unit_test(t3_a_dump_much_larger_than_the_database_leaves_room),
        cmocka_unit_test(indexes_that_do_not_fit_are_made_anew),
        cmocka_unit_test(indexes_that_another_node_checked_are_made_anew),
        cmocka_unit_test(indexes_that_cannot_be_made_stay),
        cmocka_unit_test(an_index_that_does_not_fit_is_named),
        cmocka_unit_test(vacuum_keeps_what_is_written_in_small_letters),
        cmocka_unit_test(vacuum_keeps_the_numbers_of_rows_in_old_files),
        cmocka_unit_test(a_dump_says_that_it_lacks_samples),
        cmocka_unit_test(a_dump_reads_a_table_without_rowid_itself),
        cmocka_unit_test(a_dump_leaves_views_as_they_are),
        cmocka_unit_test(loading_into_memory),
        cmocka_unit_test(loading_on_disk),
        cmocka_unit_test(what_was_loaded_in_place_in_memory),
        cmocka_unit_test(what_was_loaded_in_place_on_disk),
        cmocka_unit_test(files_of_another_shape_are_rewritten),
        cmocka_unit_test(damaged_files_are_refused_and_left_alone),
        cmocka_unit_test(a_file_with_values_that_cannot_be_computed_is_loaded),
        cmocka_unit_test(a_dump_brings_back_what_its_tables_take),
        cmocka_unit_test(old_rows_come_back_before_younger_columns),
        cmocka_unit_test(old_rows_come_back_before_columns_with_constraints),
        cmocka_unit_test(a_search_index_that_lost_its_version_can_be_used),
        cmocka_unit_test(comments_stay_with_their_columns),
        cmocka_unit_test(old_rows_come_back_before_a_comment_that_took_in_a_comma),
        cmocka_unit_test(rows_that_a_constraint_would_change_are_comments),
        cmocka_unit_test(rows_that_new_types_make_equal_are_comments),
        cmocka_unit_test(a_dump_names_the_values_and_tables_that_it_leaves_out),
        cmocka_unit_test(triggers_come_with_their_table_however_they_spell_it),
        cmocka_unit_test(a_query_is_told_what_it_lacks),
        cmocka_unit_test(a_dump_computes_no_more_than_a_write),
        cmocka_unit_test(damage_behind_such_values_is_found),
        cmocka_unit_test(an_index_that_fits_stays_as_it_is),
        cmocka_unit_test(a_file_is_checked_with_limits),
        cmocka_unit_test(rows_with_the_largest_rowid_are_found_after_a_load),
        cmocka_unit_test(chinook_goes_round),
        cmocka_unit_test(status_has_the_keys_of_the_reference),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
