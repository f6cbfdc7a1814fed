/* SPDX-License-Identifier: MIT */
/*
 * librqlite's transactions, a line in and a line out, for test_librqlite.py.  One is begun when
 * none is there.  Arguments: NODES TIMEOUT_MS.
 *
 *     read SQL, write SQL, last SQL (with COMMIT), commit, rollback
 *     count N    add 1 to the counter with rqlite_transact(), which is disturbed N times
 */
#include <rqlite.h>
#include <stdio.h>
#include <stdlib.h>

struct count {
    struct rqlite *db;
    int disturb, runs;
};

/* The first value of its last row goes to *n. */
static enum rqlite_code run(struct rqlite_tx *tx, bool last, const char *sql, int64_t *n,
                            struct rqlite_error *error)
{
    struct rqlite_statement s = {.sql = sql};
    struct rqlite_request r = {.statements = &s, .n_statements = 1};
    struct rqlite_event e;
    struct rqlite_call *call;

    if ((last ? rqlite_tx_commit : rqlite_tx_query)(&call, tx, &r, error))
        return error->code;
    while (rqlite_next(call, &e) == RQLITE_OK) {
        if (e.kind == RQLITE_ROW) *n = e.values[0].integer;
        if (e.kind != RQLITE_ERROR) continue;
        error->code = RQLITE_SQL;
        snprintf(error->text, sizeof error->text, "%s", e.text);
    }
    if (rqlite_call_error(call)->code) *error = *rqlite_call_error(call);
    rqlite_free(call);
    return error->code;
}

static enum rqlite_code count(struct rqlite_tx *tx, void *arg, struct rqlite_error *error)
{
    struct rqlite_param n = {NULL, rqlite_integer(0)};
    struct count *c = arg;

    if (run(tx, false, "SELECT n + 1 FROM counter", &n.value.integer, error) ||
        (c->runs++ < c->disturb &&
         rqlite_write(c->db, NULL, "UPDATE counter SET n = n + 100", NULL, 0, error)))
        return error->code;
    return rqlite_tx_write(tx, NULL, "UPDATE counter SET n = ?", &n, 1, error);
}

int main(int argc, char **argv)
{
    struct rqlite_options o = {.nodes = argv[1], .timeout_ms = atoi(argv[argc - 1])};
    struct rqlite_tx *tx = NULL;
    struct rqlite *db;
    char line[256];

    if (rqlite_open(&db, &o, NULL)) return 1;
    while (fgets(line, sizeof line, stdin)) {
        const char *rest = line + strcspn(line, " ");
        struct rqlite_error error = {0};
        struct count c = {.db = db, .disturb = atoi(rest)};
        int64_t n = -1;

        if (tx == NULL && rqlite_begin(&tx, db, NULL)) return 1;
        if (strncmp(line, "write", 5) == 0) {
            rqlite_tx_write(tx, NULL, rest, NULL, 0, &error);
        } else if (strncmp(line, "commit", 6) == 0) {
            if (rqlite_commit(tx, &error) == RQLITE_OK) tx = NULL;
        } else if (strncmp(line, "rollback", 8) == 0) {
            rqlite_rollback(tx);
            tx = NULL;
        } else if (strncmp(line, "peek", 4) == 0) { /* at the beginning of its answer */
            struct rqlite_statement s = {.sql = rest};
            struct rqlite_request r = {.statements = &s, .n_statements = 1};
            struct rqlite_event e;
            struct rqlite_call *call;

            if (rqlite_tx_query(&call, tx, &r, &error)) return 1;
            (void)rqlite_next(call, &e);
            rqlite_free(call);
        } else if (strncmp(line, "count", 5) == 0) {
            rqlite_transact(db, NULL, &error, &c, count);
            n = c.runs;
        } else {
            run(tx, line[0] == 'l', rest, &n, &error);
        }
        if (n >= 0) printf("%lld ", (long long)n);
        printf("%s%s%s%s\n", error.unknown ? "unknown: " : "",
               rqlite_code_text(error.code), error.code ? ": " : "", error.text);
        fflush(stdout);
    }
    rqlite_close(db);
    return 0;
}
