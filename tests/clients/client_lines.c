/* SPDX-License-Identifier: MIT */
/* Runs each input line as a write of the C client, whose nodes are its argument, and prints
 * "ok" or the error. */
#include <rqlite.h>
#include <stdio.h>

int main(int argc, char **argv)
{
    const struct rqlite_options options = {.nodes = argv[argc - 1], .timeout_ms = 2000};
    struct rqlite_written written;
    struct rqlite_error error;
    struct rqlite *db;
    char line[1000];

    if (rqlite_open(&db, &options, &error)) return 1;
    while (fgets(line, sizeof line, stdin)) {
        puts(rqlite_write(db, &written, line, NULL, 0, &error) ? error.text : "ok");
        fflush(stdout);
    }
    rqlite_close(db);
    return 0;
}
