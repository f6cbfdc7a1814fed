/* SPDX-License-Identifier: MIT */
/* A prepared statement. Its first step runs it completely; later steps read the spool. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_STATEMENT_H
#define CLIENTS_RUN_FORWARD_SESSION_STATEMENT_H

#include "clients/run/forward/session/plan.h"

struct statement {
    struct session *session;
    sqlite3_stmt *handle;  /* the application's; holds the bindings for local execution */
    sqlite3_stmt *current; /* for metadata: the handle, or a copy for a later schema */
    struct node_statement twin; /* the same SQL on the file of --replica */
    bool twin_uses_main;
    bool uses_computed_index; /* possibly; see computed_index.h */
    struct plan plan;
    unsigned generation;
    struct value *parameters; /* their bytes are the application's, or in copies */
    char **copies;            /* owned, or NULL, for each parameter */
    int n_parameters;
    bool has_pointer;    /* sqlite3_bind_pointer() was used */
    bool is_unexplained; /* sqlite3_stmt_explain() was refused, so it must not run */
    struct spool rows;
    struct cell {
        struct value value;
        sqlite3_value *converted; /* made on demand */
    } *row;
    int row_capacity;
    int n_cells;            /* 0 without a current row */
    uint64_t checked_names; /* digest of the server's column names */
    int64_t changes;        /* by this execution, without triggers and cascades */
    bool active, failed, executing;
    bool holds_snapshot, holds_commit; /* while it is unfinished */
    bool called_application;  /* in this execution, which therefore cannot start again */
    struct saved_error error; /* returned after the rows, and again by reset */
};

/* *out is NULL for empty SQL. */
int statement_prepare(struct session *s, const char *sql, int len, unsigned flags,
                      struct statement **out, const char **tail);
/* Prepare it again if the schema or the application's extensions have changed. */
int statement_refresh(struct statement *t);
/* Copies the value. */
int statement_bind(struct statement *t, int index, struct value v);
/* Text or a BLOB that each execution reads from the application's buffer, as in SQLite. The
 * destructor is called as there, also after an error. */
int statement_bind_in_place(struct statement *t, int index, struct value v,
                            sqlite3_destructor_type destroy);
void statement_clear_bindings(struct statement *t);
int statement_step(struct statement *t);
/* Run the handle itself, into the spool. */
int statement_run_on_mirror(struct statement *t);
/* After its autocommit fails, SQLite counts only the rows of its triggers and cascades. */
void statement_discard_changes(struct statement *t);
int statement_reset(struct statement *t);
int statement_finalize(struct statement *t);
/* A column of the current row; NULL if there is none. */
sqlite3_value *statement_value(struct statement *t, int column);

#endif
