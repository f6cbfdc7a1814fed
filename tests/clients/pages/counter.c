/* SPDX-License-Identifier: MIT */
/* Prints the number of rows, and then inserts one for each line of input. */
#include <sqlite3.h>
#include <stdio.h>

static int print(void *context, int n, char **values, char **names)
{
    (void)context, (void)n, (void)names;
    return puts(values[0]) < 0 || fflush(stdout);
}

int main(int argc, char **argv)
{
    sqlite3 *db;
    char line[64];
    int failed = sqlite3_open(argc > 1 ? argv[1] : "app.db", &db);

    while (!failed &&
           !(failed = sqlite3_exec(db, "SELECT count(*) FROM t", print, NULL, NULL)) &&
           fgets(line, sizeof line, stdin))
        failed =
            sqlite3_exec(db, "INSERT INTO t VALUES(randomblob(3000))", NULL, NULL, NULL);
    if (failed) fprintf(stderr, "%s\n", sqlite3_errmsg(db));
    return sqlite3_close(db) || failed;
}
