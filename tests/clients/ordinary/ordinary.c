/* SPDX-License-Identifier: MIT */
/* ordinary NODE connection|calls: run the lines of ordinary_sql.py with the C client. */
#include <inttypes.h>
#include <rqlite.h>
#include <stdio.h>
#include <stdlib.h>

#define PARAMS_MAX 32

/* Decodes in place. */
static struct rqlite_value parse_value(char *field)
{
    char *text = field + 1;
    size_t len = strlen(text) / 2;

    if (*field == 'n') return rqlite_null();
    if (*field == 'i') return rqlite_integer(strtoll(text, NULL, 10));
    if (*field == 'r') return rqlite_real(strtod(text, NULL));
    for (size_t i = 0; i < len; i++)
        text[i] = (char)strtol((char[]){text[2 * i], text[2 * i + 1], 0}, NULL, 16);
    return rqlite_bytes(*field == 't' ? RQLITE_TEXT : RQLITE_BLOB, text, len);
}

static void print_value(const struct rqlite_value *v)
{
    printf(" %d:", (int)v->type);
    if (v->type == RQLITE_INTEGER) printf("%" PRId64, v->integer);
    if (v->type == RQLITE_REAL) printf("%a", v->real);
    for (size_t i = 0; v->type >= RQLITE_TEXT && i < v->len; i++)
        printf("%02x", (unsigned char)v->data[i]);
}

static void print_event(const struct rqlite_event *e)
{
    printf("event %d", (int)e->kind);
    for (size_t i = 0; e->kind == RQLITE_COLUMNS && i < e->n_columns; i++)
        printf(" %s:%s", e->columns[i].name,
               e->columns[i].declared ? e->columns[i].declared : "none");
    for (size_t i = 0; e->kind == RQLITE_ROW && i < e->n_columns; i++)
        print_value(&e->values[i]);
    if (e->kind == RQLITE_WRITTEN)
        printf(" id %" PRId64 " rows %" PRId64, e->last_insert_id, e->rows_affected);
    if (e->kind == RQLITE_ERROR) printf(" %s", e->text);
    printf("; ");
}

static void run_line(struct rqlite *db, struct rqlite_conn *conn, char *line)
{
    struct rqlite_param params[PARAMS_MAX] = {0};
    struct rqlite_statement s = {.sql = strtok(strchr(line, '\t'), "\t\n"),
                                 .params = params};
    struct rqlite_request request = {.statements = &s, .n_statements = 1};
    struct rqlite_event event;
    struct rqlite_call *call;
    enum rqlite_code code;

    for (char *field; s.n_params < PARAMS_MAX && (field = strtok(NULL, "\t\n"));)
        params[s.n_params++].value = parse_value(field);
    if (conn)
        code = rqlite_conn_run(&call, conn, &request, NULL);
    else if (*line == 'r')
        code = rqlite_query(&call, db, &request, NULL);
    else
        code = rqlite_execute(&call, db, &request, NULL);
    printf("%s\t", s.sql);
    if (!code) {
        while ((code = rqlite_next(call, &event)) == RQLITE_OK) print_event(&event);
        printf("%s", rqlite_call_error(call)->text);
        rqlite_free(call);
    }
    if (conn)
        printf(" %" PRId64 " %" PRId64 " %" PRId64 " %d %d",
               rqlite_conn_last_insert_rowid(conn), rqlite_conn_changes(conn),
               rqlite_conn_total_changes(conn), rqlite_conn_get_autocommit(conn),
               rqlite_conn_extended_errcode(conn));
    printf(" %d %s\n", (int)code, rqlite_code_text(code));
}

int main(int argc, char **argv)
{
    if (argc != 3) return 2;

    static char line[1 << 20];
    struct rqlite_options options = {.nodes = argv[1], .timeout_ms = 60000};
    struct rqlite_conn *conn = NULL;
    struct rqlite *db;

    if (rqlite_open(&db, &options, NULL)) return 1;
    if (strcmp(argv[2], "connection") == 0 && rqlite_conn_open(&conn, db, 0, NULL))
        return 1;
    while (fgets(line, sizeof line, stdin)) run_line(db, conn, line);
    if (conn) rqlite_conn_close(conn);
    rqlite_close(db);
    return 0;
}
