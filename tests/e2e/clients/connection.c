/* SPDX-License-Identifier: MIT */
/*
 * Runs each input line on one librqlite connection; sql_lines.py describes the output.
 * Arguments: NODES [FLAGS [USER]]. The password equals the user. SIGINT interrupts the connection.
 *
 *     .counters      print the three counters as a row
 *     .abandon SQL   free the call after its first event
 *     .cancel SQL    free the call as soon as it has started
 *     .exec SQL      use rqlite_conn_exec(), with the parameter 7
 *     .empty         the same, with an empty string and no parameter
 *     .write SQL     use rqlite_write(), outside the connection
 *     .twice SQL     the same, pipelined behind a rqlite_execute() of it
 *     .pipeline A|B  rqlite_execute() of each before any response; prints each rowid,changes.
 *                    A leading ! selects rqlite_script(), ? a strong read of an integer,
 *                    @ the connection, < the same but read at once, and ~ a timeout of 4 s
 */
#include <inttypes.h>
#include <rqlite.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static void print_row(const struct rqlite_event *e)
{
    for (size_t i = 0; i < e->n_columns; i++) {
        const struct rqlite_value *v = &e->values[i];

        if (v->type == RQLITE_INTEGER)
            printf("%" PRId64, v->integer);
        else if (v->type == RQLITE_TEXT)
            printf("'%s'", v->data);
        else
            fputs(v->type == RQLITE_NULL ? "NULL" : "?", stdout);
        putchar(i + 1 < e->n_columns ? ',' : '\n');
    }
}

static void run(struct rqlite_conn *conn, const char *sql, bool abandon,
                struct rqlite_error *error)
{
    struct rqlite_statement s = {.sql = sql};
    struct rqlite_request r = {.statements = &s, .n_statements = 1};
    struct rqlite_call *call, *second;
    struct rqlite_event e;

    if (rqlite_conn_run(&call, conn, &r, error)) return;
    if (rqlite_conn_run(&second, conn, &r, NULL) != RQLITE_INVALID) abort();
    while (rqlite_next(call, &e) == RQLITE_OK && !abandon) {
        if (e.kind == RQLITE_ROW) print_row(&e);
        if (e.kind == RQLITE_ERROR)
            snprintf(error->text, sizeof error->text, "%s", e.text);
    }
    if (rqlite_call_error(call)->code) *error = *rqlite_call_error(call);
    rqlite_free(call);
}

static void cancel(struct rqlite_conn *conn, const char *sql, struct rqlite_error *error)
{
    struct rqlite_statement s = {.sql = sql};
    struct rqlite_request r = {.statements = &s, .n_statements = 1};
    struct rqlite_call *call;

    if (!rqlite_conn_run(&call, conn, &r, error)) rqlite_free(call);
}

static void write_twice(struct rqlite *db, const char *sql, struct rqlite_error *error)
{
    struct rqlite_statement s = {.sql = sql};
    struct rqlite_request r = {.statements = &s, .n_statements = 1};
    struct rqlite_call *call;

    if (!rqlite_execute(&call, db, &r, error))
        rqlite_write(db, NULL, sql, NULL, 0, error);
    rqlite_free(call);
}

static void pipeline(struct rqlite *db, struct rqlite_conn *conn, char *list,
                     struct rqlite_error *error)
{
    struct rqlite_call *calls[16];
    struct rqlite_event e;
    size_t n = 0;

    for (char *sql = strtok(list, "|"); sql && n < 16; sql = strtok(NULL, "|")) {
        struct rqlite_statement s = {.sql = sql};
        struct rqlite_request r = {.statements = &s, .n_statements = 1};

        if (*sql == '?') {
            s.sql++;
            r.level = RQLITE_STRONG;
            n += !rqlite_query(&calls[n], db, &r, error);
            continue;
        }
        if (*sql == '<') {
            if (rqlite_conn_exec(conn, sql + 1, NULL, 0, error)) break;
            continue;
        }
        if (*sql == '@') {
            s.sql++;
            n += !rqlite_conn_run(&calls[n], conn, &r, error);
            continue;
        }
        if (*sql == '~') {
            s.sql++;
            r.timeout_ms = 4000;
        }
        n += !(*sql == '!'
                   ? rqlite_script(&calls[n], db, sql + 1, strlen(sql + 1), NULL, error)
                   : rqlite_execute(&calls[n], db, &r, error));
    }
    for (size_t i = 0; i < n; rqlite_free(calls[i++]))
        while (rqlite_next(calls[i], &e) == RQLITE_OK) {
            if (e.kind == RQLITE_WRITTEN)
                printf("%" PRId64 ",%" PRId64 "\n", e.last_insert_id, e.rows_affected);
            if (e.kind == RQLITE_ROW) printf("%" PRId64 "\n", e.values[0].integer);
            if (e.kind == RQLITE_ERROR)
                snprintf(error->text, sizeof error->text, "%s", e.text);
        }
}

static struct rqlite_conn *interruptible;

static void interrupt(int number)
{
    (void)number;
    rqlite_conn_interrupt(interruptible);
}

int main(int argc, char **argv)
{
    const char *user = argc > 3 ? argv[3] : NULL;
    struct rqlite_options o = {
        .nodes = argv[1], .user = user, .password = user, .timeout_ms = 60000};
    struct rqlite_param seven = {.value = rqlite_integer(7)};
    unsigned flags = argc > 2 ? (unsigned)strtoul(argv[2], NULL, 10) : 0;
    struct rqlite_conn *conn;
    struct rqlite *db;
    char *line = NULL;

    if (rqlite_open(&db, &o, NULL) || rqlite_conn_open(&conn, db, flags, NULL)) return 1;
    interruptible = conn;
    sigaction(SIGINT,
              &(struct sigaction){.sa_handler = interrupt, .sa_flags = SA_RESTART}, NULL);
    for (size_t size = 0; getline(&line, &size, stdin) > 0; fflush(stdout)) {
        const char *sql = line + (*line == '.' ? strcspn(line, " ") : 0);
        struct rqlite_error error = {0};

        if (strcmp(line, ".counters\n") == 0)
            printf("%" PRId64 ",%" PRId64 ",%" PRId64 "\n",
                   rqlite_conn_last_insert_rowid(conn), rqlite_conn_changes(conn),
                   rqlite_conn_total_changes(conn));
        else if (strncmp(line, ".cancel", 7) == 0)
            cancel(conn, sql, &error);
        else if (strncmp(line, ".exec", 5) == 0)
            rqlite_conn_exec(conn, sql, &seven, 1, &error);
        else if (strcmp(line, ".empty\n") == 0)
            rqlite_conn_exec(conn, "", NULL, 0, &error);
        else if (strncmp(line, ".write", 6) == 0)
            rqlite_write(db, NULL, sql, NULL, 0, &error);
        else if (strncmp(line, ".pipeline ", 10) == 0)
            pipeline(db, conn, line + 10, &error);
        else if (strncmp(line, ".twice", 6) == 0)
            write_twice(db, sql, &error);
        else
            run(conn, sql, *line == '.', &error);
        printf("end %d %d %s%s\n", rqlite_conn_extended_errcode(conn),
               rqlite_conn_get_autocommit(conn), error.unknown ? "unknown: " : "",
               error.text);
    }
    free(line);
    if (flags) rqlite_conn_close(conn); /* otherwise the next must do it */
    rqlite_close(db);
    return 0;
}
