/* SPDX-License-Identifier: MIT */
/* Files of every page size become ours: same rows under the same numbers, sound indexes.
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#include <sqlite3.h>

#include "core/base/rand.h"
#include "core/db/file/dbfile.h"

static char dir[] = "repage-XXXXXX";

static int make_dir(void **state)
{
    (void)state;
    return mkdtemp(dir) ? 0 : -1;
}

static int remove_dir(void **state)
{
    (void)state;
    return rmdir(dir);
}

static void run(sqlite3 *s, const char *sql)
{
    char *error = NULL;

    if (sqlite3_exec(s, sql, NULL, NULL, &error) != SQLITE_OK)
        fail_msg("%s: %s", sql, error);
}

static sqlite3 *open_file(const char *path)
{
    sqlite3 *s;

    assert_int_equal(sqlite3_open(path, &s), SQLITE_OK);
    return s;
}

/* One text of the first column of all rows, hashed. */
static uint64_t digest(sqlite3 *s, const char *sql)
{
    uint64_t h = 1469598103934665603u;
    sqlite3_stmt *q;
    int rc;

    if (sqlite3_prepare_v2(s, sql, -1, &q, NULL) != SQLITE_OK)
        fail_msg("%s: %s", sql, sqlite3_errmsg(s));
    while ((rc = sqlite3_step(q)) == SQLITE_ROW)
        for (int c = 0; c < sqlite3_column_count(q); c++) {
            int type = sqlite3_column_type(q, c);
            const uint8_t *p = sqlite3_column_blob(q, c);
            int size = sqlite3_column_bytes(q, c);

            h = (h ^ (uint64_t)type) * 1099511628211u;
            for (int i = 0; i < size; i++) h = (h ^ p[i]) * 1099511628211u;
        }
    assert_int_equal(rc, SQLITE_DONE);
    sqlite3_finalize(q);
    return h;
}

static const char *const questions[] = {
    "SELECT rowid, a, b, typeof(b) FROM plain ORDER BY rowid",
    "SELECT rowid, a FROM plain INDEXED BY by_a ORDER BY a, rowid",
    "SELECT * FROM pairs ORDER BY k, n",
    "SELECT rowid, x FROM words WHERE words MATCH 'w7 OR w11' ORDER BY rowid",
    "SELECT * FROM sqlite_sequence",
    "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY rowid",
    "PRAGMA encoding",
    "PRAGMA user_version",
    "PRAGMA application_id",
    "PRAGMA default_cache_size",
    "PRAGMA auto_vacuum",
    "SELECT sum(length(x)) FROM big",
    "SELECT rowid, x FROM big ORDER BY rowid",
};
enum { QUESTIONS = sizeof questions / sizeof *questions };

static void fill(sqlite3 *s, struct rand *r, int rows)
{
    sqlite3_stmt *plain, *pairs, *words;

    run(s, "CREATE TABLE plain(a, b, c AS (a || 'x'), CHECK(a <> 'never'));"
           "CREATE INDEX by_a ON plain(a); CREATE INDEX by_b ON plain(b DESC, a);"
           "CREATE TABLE pairs(k, n, v, PRIMARY KEY(k, n)) WITHOUT ROWID;"
           "CREATE TABLE counted(id INTEGER PRIMARY KEY AUTOINCREMENT, x UNIQUE);"
           "CREATE VIRTUAL TABLE words USING fts5(x); CREATE TABLE big(x);"
           "CREATE VIEW v AS SELECT a FROM plain -- with a comment\n;"
           "PRAGMA user_version=77; PRAGMA application_id=-5;"
           "PRAGMA default_cache_size=3000; INSERT INTO counted VALUES(41, 'x');"
           "INSERT INTO big VALUES(randomblob(3000000)); INSERT INTO big "
           "VALUES(zeroblob(70000));"
           "BEGIN;");
    sqlite3_prepare_v2(s, "INSERT INTO plain(rowid, a, b) VALUES(?, ?, ?)", -1, &plain,
                       NULL);
    sqlite3_prepare_v2(s, "INSERT OR IGNORE INTO pairs VALUES(?, ?, zeroblob(?))", -1,
                       &pairs, NULL);
    sqlite3_prepare_v2(s, "INSERT INTO words VALUES('w' || ? || ' and more')", -1, &words,
                       NULL);
    for (int i = 0; i < rows; i++) {
        static char text[9000];
        uint64_t longest = rand_below(r, 20) ? 40 : sizeof text;
        int len = (int)rand_below(r, longest);

        memset(text, 'a' + (int)rand_below(r, 26), sizeof text);
        sqlite3_bind_int64(
            plain, 1, (int64_t)(rand_u64(r) >> rand_below(r, 60)) * (i % 2 ? 1 : -1));
        sqlite3_bind_text(plain, 2, text, len, SQLITE_STATIC);
        if (i % 3)
            sqlite3_bind_double(plain, 3, (double)i / 7);
        else
            sqlite3_bind_blob(plain, 3, text, len / 2, SQLITE_STATIC);
        (void)sqlite3_step(plain); /* a number may be taken */
        sqlite3_reset(plain);
        sqlite3_bind_text(pairs, 1, text, len / 3, SQLITE_STATIC);
        sqlite3_bind_int(pairs, 2, i);
        sqlite3_bind_int(pairs, 3, len);
        assert_int_equal(sqlite3_step(pairs), SQLITE_DONE);
        sqlite3_reset(pairs);
        sqlite3_bind_int(words, 1, i % 30);
        assert_int_equal(sqlite3_step(words), SQLITE_DONE);
        sqlite3_reset(words);
    }
    sqlite3_finalize(plain);
    sqlite3_finalize(pairs);
    sqlite3_finalize(words);
    run(s, "COMMIT; DELETE FROM plain WHERE rowid % 5 = 0");
}

static void one(int page_bytes, int reserved, const char *settings, int rows,
                uint64_t seed)
{
    uint64_t before[QUESTIONS];
    char path[100], sql[200];
    struct why why = {0};
    struct rand r;
    sqlite3 *s;

    rand_init(&r, seed);
    snprintf(path, sizeof path, "%s/file", dir);
    unlink(path);
    s = open_file(path);
    sqlite3_file_control(s, "main", SQLITE_FCNTL_RESERVE_BYTES, &reserved);
    snprintf(sql, sizeof sql, "PRAGMA page_size=%d; %s", page_bytes, settings);
    run(s, sql);
    fill(s, &r, rows);
    for (int i = 0; i < QUESTIONS; i++) before[i] = digest(s, questions[i]);
    sqlite3_close(s);

    if (dbfile_check(path, NULL, 0, NULL, NULL, NULL, NULL, &why) != ERR_OK)
        fail_msg("%d: %s", page_bytes, why.text);
    s = open_file(path);
    assert_true(digest(s, "PRAGMA page_size") == digest(s, "SELECT 4096"));
    if (digest(s, "PRAGMA integrity_check") != digest(s, "SELECT 'ok'")) {
        sqlite3_stmt *q;

        sqlite3_prepare_v2(s, "PRAGMA integrity_check", -1, &q, NULL);
        sqlite3_step(q);
        fail_msg("%d, %d rows: %s", page_bytes, rows, sqlite3_column_text(q, 0));
    }
    for (int i = 0; i < QUESTIONS; i++)
        if (digest(s, questions[i]) != before[i])
            fail_msg("%d bytes, %d reserved, %d rows: %s", page_bytes, reserved, rows,
                     questions[i]);
    /* It can be written to as any other. */
    run(s, "DROP TABLE big; CREATE TABLE new AS SELECT * FROM plain;"
           "PRAGMA incremental_vacuum;"
           "INSERT INTO plain(a) SELECT a FROM plain LIMIT 300; INSERT INTO counted(x) "
           "VALUES(1);"
           "DELETE FROM pairs WHERE n % 2; INSERT INTO words VALUES('new')");
    assert_true(digest(s, "PRAGMA integrity_check") == digest(s, "SELECT 'ok'"));
    assert_true(digest(s, "SELECT max(id) FROM counted") == digest(s, "SELECT 42"));
    sqlite3_close(s);
    unlink(path);
}

static void a_file_of_any_page_size_keeps_its_rows(void **state)
{
    (void)state;
    for (int bytes = 512; bytes <= 65536; bytes *= 2) {
        one(bytes, 0, "", 900, (uint64_t)bytes);
        one(bytes, 0, "", 3, 3);
    }
}

static void reserved_bytes_and_other_encodings_are_no_obstacle(void **state)
{
    (void)state;
    one(4096, 8, "", 500, 1);
    one(1024, 32, "PRAGMA encoding='UTF-16le'", 500, 2);
    one(4096, 255, "PRAGMA encoding='UTF-16be'", 500, 3);
}

static void many_rows_make_deep_trees(void **state)
{
    (void)state;
    one(1024, 0, "", 20000, 9);
}

/* The schema needs a page of its own, pointer maps one each 820 pages. */
static void auto_vacuum_stays_as_it_was(void **state)
{
    (void)state;
    for (int bytes = 512; bytes <= 65536; bytes *= 2) {
        one(bytes, 0, "PRAGMA auto_vacuum=1", 3, 1);
        one(bytes, 0, "PRAGMA auto_vacuum=2", 1000, (uint64_t)bytes);
    }
    one(1024, 0, "PRAGMA auto_vacuum=2", 10000, 9);
}

/* Whatever is wrong with it, the answer is an error or a sound file. */
static void damage_is_refused(void **state)
{
    char path[100], copy[100], sql[300];
    struct rand r;
    sqlite3 *s;

    (void)state;
    rand_init(&r, 5);
    snprintf(path, sizeof path, "%s/file", dir);
    snprintf(copy, sizeof copy, "%s/copy", dir);
    s = open_file(path);
    run(s, "PRAGMA page_size=1024");
    fill(s, &r, 100);
    run(s, "DELETE FROM big");
    snprintf(sql, sizeof sql, "VACUUM INTO '%s'", copy);
    for (int i = 0; i < 150; i++) {
        uint8_t byte;
        off_t at;

        unlink(copy);
        run(s, sql);
        int fd = open(copy, O_RDWR | O_CLOEXEC);
        for (int k = 0; k < 3; k++) {
            byte = (uint8_t)rand_u64(&r);
            at = (off_t)rand_below(&r, (uint64_t)lseek(fd, 0, SEEK_END));
            if (at < 100) at += 100;
            assert_int_equal(pwrite(fd, &byte, 1, at), 1);
        }
        close(fd);
        struct why why = {0};
        enum err e = dbfile_check(copy, NULL, 0, NULL, NULL, NULL, NULL, &why);
        assert_true(e == ERR_OK || e == ERR_INVALID || e == ERR_TOO_BIG);
    }
    sqlite3_close(s);
    unlink(path);
    unlink(copy);
}

/* A page whose cells are all the same one.  SQLite's check says so only behind a hundred
 * faults of the list of free pages, which do no harm. */
static void no_more_is_written_than_the_file_has(void **state)
{
    enum { SIZE = 8192, CELLS = 1000, FREE = 200 };
    static uint8_t pages[3][SIZE];
    char path[100];
    struct why why = {0};
    sqlite3 *s;
    int fd;

    (void)state;
    snprintf(path, sizeof path, "%s/file", dir);
    s = open_file(path);
    run(s,
        "PRAGMA page_size=8192; CREATE TABLE t(a); INSERT INTO t VALUES(zeroblob(4000))");
    sqlite3_close(s);
    fd = open(path, O_RDWR | O_CLOEXEC);
    assert_int_equal(pread(fd, pages, 2 * SIZE, 0), 2 * SIZE);
    pages[0][31] = pages[0][35] = 3; /* pages; the first free one */
    pages[0][39] = FREE + 1;
    pages[1][3] = CELLS >> 8;
    pages[1][4] = CELLS & 0xff;
    for (int i = 1; i < CELLS; i++) memcpy(&pages[1][8 + 2 * i], &pages[1][8], 2);
    pages[2][7] = FREE;
    memset(&pages[2][8], 1, 4 * FREE);
    assert_int_equal(pwrite(fd, pages, sizeof pages, 0), sizeof pages);
    assert_int_equal(dbfile_check(path, NULL, 0, NULL, NULL, NULL, NULL, &why),
                     ERR_INVALID);
    assert_non_null(strstr(why.text, "its pages are corrupt"));
    assert_int_equal(lseek(fd, 0, SEEK_END), sizeof pages);
    close(fd);
    unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_of_any_page_size_keeps_its_rows),
        cmocka_unit_test(reserved_bytes_and_other_encodings_are_no_obstacle),
        cmocka_unit_test(many_rows_make_deep_trees),
        cmocka_unit_test(auto_vacuum_stays_as_it_was),
        cmocka_unit_test(damage_is_refused),
        cmocka_unit_test(no_more_is_written_than_the_file_has),
    };
    return cmocka_run_group_tests(tests, make_dir, remove_dir);
}
