/* SPDX-License-Identifier: MIT */
/*
 * Opens a database and prints "ready". For each line "NAME SECONDS", it repeats that call
 * and prints its mean time in microseconds. Any other line runs once, as SQL.
 */
#include <fcntl.h>
#include <sqlite3.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static sqlite3 *db;
static int other, log_file;
static char page[4096];

static double now(void)
{
    struct timespec t;

    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void check(int ok)
{
    if (ok) return;
    fprintf(stderr, "timed_calls: %s\n", sqlite3_errmsg(db));
    exit(1);
}

static void run(sqlite3_stmt **statement, const char *sql, long n)
{
    if (!*statement) check(!sqlite3_prepare_v2(db, sql, -1, statement, NULL));
    sqlite3_bind_int64(*statement, 1, n % 1000 + 1);
    sqlite3_bind_blob(*statement, 2, page, sizeof page,
                      SQLITE_STATIC); /* if it has two */
    while (sqlite3_step(*statement) == SQLITE_ROW) continue;
    check(!sqlite3_reset(*statement));
}

/* 100 KB that do not compress. A thousand names are used again and again. */
static void upload(long n)
{
    static uint64_t words[12500], state = 1;
    char path[32];

    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        state = state * 6364136223846793005U + 1442695040888963407U;
        words[i] = state ^ state >> 32;
    }
    snprintf(path, sizeof path, "upload-%ld", n % 1000);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);

    check(fd >= 0 && write(fd, words, sizeof words) == sizeof words && !close(fd));
}

static void call(char name, long n)
{
    static sqlite3_stmt *select, *insert, *large;
    static char bytes[100];

    if (name == 'p') run(&select, "SELECT name FROM t WHERE id = ?", n);
    if (name == 'u') upload(n);
    if (name == 'a') check(write(log_file, bytes, sizeof bytes) > 0);
    if (name == 'c' || name == 'u' || name == 'a')
        run(&insert, "INSERT INTO t(name) VALUES('name ' || ?)", n);
    if (name == 'l') run(&large, "REPLACE INTO t VALUES(?, ?)", n);
    if (name == 'r') check(pread(other, bytes, sizeof bytes, 0) >= 0);
    if (name == 'w') check(pwrite(other, bytes, sizeof bytes, 0) >= 0);
    if (name == 'o') check(!close(open("other", O_RDWR)));
}

int main(void)
{
    static char line[1 << 20];

    other = open("other", O_RDWR | O_CREAT, 0600);
    log_file = open("log", O_WRONLY | O_CREAT | O_APPEND, 0600);
    check(!sqlite3_open("app.db", &db) &&
          !sqlite3_exec(db, "SELECT 1 FROM sqlite_master", NULL, NULL, NULL));
    for (puts("ready"); !fflush(stdout) && fgets(line, sizeof line, stdin);) {
        const char *space = strchr(line, ' ');
        double start = now(), seconds = space ? strtod(space, NULL) : 0;
        long n = 0;

        if (seconds == 0) check(!sqlite3_exec(db, line, NULL, NULL, NULL));
        while (now() < start + seconds)
            for (int i = 0; i < 50; i++) call(line[0], n++);
        printf("%f\n", (now() - start) * 1e6 / (double)(n ? n : 1));
    }
    return 0;
}
