/* SPDX-License-Identifier: MIT */
/* print_values NODE SQL: print each value that the C client returns, exactly. */
#include <inttypes.h>
#include <rqlite.h>
#include <stdio.h>

static void print_value(const struct rqlite_value *v)
{
    printf("%d:", (int)v->type);
    if (v->type == RQLITE_INTEGER) printf("%" PRId64, v->integer);
    if (v->type == RQLITE_REAL) printf("%a", v->real);
    for (size_t i = 0; v->data && i < v->len; i++)
        printf("%02x", (unsigned char)v->data[i]);
    putchar('\n');
}

int main(int argc, char **argv)
{
    if (argc != 3) return 2;

    struct rqlite_options options = {.nodes = argv[1], .timeout_ms = 60000};
    struct rqlite_statement statement = {.sql = argv[2]};
    struct rqlite_request request = {.statements = &statement, .n_statements = 1};
    struct rqlite_event event;
    struct rqlite_call *call;
    struct rqlite *db;

    if (rqlite_open(&db, &options, NULL) || rqlite_query(&call, db, &request, NULL))
        return 1;
    while (rqlite_next(call, &event) == RQLITE_OK)
        for (size_t i = 0; event.kind == RQLITE_ROW && i < event.n_columns; i++)
            print_value(&event.values[i]);
    rqlite_free(call);
    rqlite_close(db);
    return 0;
}
