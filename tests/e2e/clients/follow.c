/* SPDX-License-Identifier: MIT */
/*
 * For test_librqlite.py: follow NODES (now | snapshot | INDEX) [ddl] [poll] [TABLE...].
 * Each line of input says how many changes to take and print; "end" stands before an error.
 */
#include <inttypes.h>
#include <poll.h>
#include <rqlite.h>
#include <stdio.h>
#include <stdlib.h>

static void print_values(const struct rqlite_change *c, const struct rqlite_value *v)
{
    for (size_t i = 0; v && i < c->n_columns; i++) {
        printf(" %s=", c->columns[i]);
        if (v[i].type == RQLITE_INTEGER) printf("%" PRId64, v[i].integer);
        if (v[i].type == RQLITE_REAL) printf("%.1f", v[i].real);
        if (v[i].type == RQLITE_TEXT) printf("'%s'", v[i].data);
        if (v[i].type == RQLITE_BLOB) printf("<%zu>", v[i].len);
    }
}

static void print_change(const struct rqlite_change *c)
{
    static const char *const kinds[] = {"insert", "update",   "delete", "ddl",
                                        "load",   "snapshot", "ready",  "whole"};

    printf("%s %" PRIu64, kinds[c->kind], c->index);
    if (c->commit) printf(".%" PRIu32, c->commit);
    if (c->sql[0] || c->table[0]) printf(" %s", c->sql[0] ? c->sql : c->table);
    print_values(c, c->before);
    print_values(c, c->after);
    putchar('\n');
}

static void on_ready(struct rqlite_call *call, void *ready)
{
    (void)call;
    *(bool *)ready = true;
}

static enum rqlite_code by_poll(struct rqlite *db, struct rqlite_call *call,
                                struct rqlite_change *c, bool *ready)
{
    enum rqlite_code code;

    while ((code = rqlite_try_next_change(call, c)) == RQLITE_AGAIN)
        for (*ready = false; !*ready; rqlite_process(db))
            poll(&(struct pollfd){rqlite_fd(db), POLLIN, 0}, 1, -1);
    return code;
}

int main(int argc, char **argv)
{
    struct rqlite_options o = {.nodes = argv[1],
                               .user = getenv("RQLITE_USER"),
                               .password = getenv("RQLITE_USER"),
                               .timeout_ms = 60000};
    bool ready;
    struct rqlite_changes_request q = {.on_ready = on_ready, .arg = &ready};
    struct rqlite_change c;
    struct rqlite_call *call;
    struct rqlite *db;
    int at = 3, n;

    if (strcmp(argv[2], "now") != 0)
        q.from = argv[2][0] == 's' ? RQLITE_FROM_SNAPSHOT : RQLITE_FROM_INDEX;
    q.since = strtoull(argv[2], NULL, 10);
    at += q.ddl = at < argc && strcmp(argv[at], "ddl") == 0;
    const bool polls = at < argc && strcmp(argv[at], "poll") == 0;
    q.tables = (const char *const *)argv + at + polls;
    q.n_tables = (size_t)(argc - at - polls);
    if (rqlite_open(&db, &o, NULL) || rqlite_follow(&call, db, &q, NULL)) return 1;
    if (rqlite_next(call, &(struct rqlite_event){0}) != RQLITE_INVALID) return 2;
    for (; scanf("%d", &n) == 1; fflush(stdout)) {
        while (n-- > 0) {
            enum rqlite_code code =
                polls ? by_poll(db, call, &c, &ready) : rqlite_next_change(call, &c);

            if (!code && c.kind == RQLITE_CHANGE_DDL && rqlite_change_pragmas(call))
                printf("pragmas %u: ", rqlite_change_pragmas(call));
            if (code)
                printf("end %s: %s\n", rqlite_code_text(code),
                       rqlite_call_error(call)->text);
            else
                print_change(&c);
        }
    }
    rqlite_close(db);
    return 0;
}
