/* SPDX-License-Identifier: MIT */
/*
 * Runs each input line on one connection, and prints the first value of its last row, or the error.
 * A line is a size and a statement, whose parameter is a blob of that size unless it is 0.
 * Arguments: NODES TIMEOUT_MS.
 */
#include <rqlite.h>
#include <stdio.h>
#include <stdlib.h>

static void run(struct rqlite_conn *conn, const char *sql, size_t size)
{
    void *blob = calloc(1, size + 1);
    const struct rqlite_param param = {NULL, rqlite_blob(blob, size)};
    const struct rqlite_statement statement = {sql, &param, size > 0};
    const struct rqlite_request request = {.statements = &statement, .n_statements = 1};
    struct rqlite_error error = {0};
    struct rqlite_event event;
    struct rqlite_call *call;
    long long last = 0;

    if (rqlite_conn_run(&call, conn, &request, &error) == RQLITE_OK) {
        while (rqlite_next(call, &event) == RQLITE_OK) {
            if (event.kind == RQLITE_ROW) last = event.values[0].integer;
            if (event.kind == RQLITE_ERROR)
                snprintf(error.text, sizeof error.text, "%s", event.text);
        }
        if (rqlite_call_error(call)->code) error = *rqlite_call_error(call);
        rqlite_free(call);
    }
    if (*error.text)
        puts(error.text);
    else
        printf("%lld\n", last);
    fflush(stdout);
    free(blob);
}

int main(int argc, char **argv)
{
    const struct rqlite_options o = {.nodes = argv[1],
                                     .timeout_ms = strtol(argv[argc - 1], NULL, 10)};
    struct rqlite_conn *conn;
    struct rqlite *db;
    char line[256];

    if (rqlite_open(&db, &o, NULL) || rqlite_conn_open(&conn, db, 0, NULL)) return 1;
    while (fgets(line, sizeof line, stdin)) {
        char *sql;
        const size_t size = strtoul(line, &sql, 10);

        run(conn, sql, size);
    }
    rqlite_conn_close(conn);
    rqlite_close(db);
    return 0;
}
