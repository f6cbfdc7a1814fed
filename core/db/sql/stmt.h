/* SPDX-License-Identifier: MIT */
/*
 * stmt: a statement as somebody sends it, with its parameters; and what its rows are made of.
 */
#ifndef CORE_SQL_STMT_H
#define CORE_SQL_STMT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum db_type { DB_NULL, DB_INTEGER, DB_REAL, DB_TEXT, DB_BLOB };

struct db_value {
    enum db_type type;
    union {
        int64_t i;
        double r;
        struct {
            const void *p;
            size_t n;
        } s; /* TEXT (any bytes, may hold NUL) and BLOB */
    } u;
};

/* The table column behind a result column. The names are "" for an expression. */
struct column_origin {
    const char *table, *column;
    bool not_null, auto_increment;
};

struct row_column {
    const char *name;     /* with qualify_columns already "table.column" */
    const char *declared; /* as declared, any case; NULL if the column has none */
    const struct column_origin *origin; /* NULL unless the client requested it */
};

struct db_param {
    const char *name; /* NULL or "": by position */
    struct db_value value;
};

/* Each is one more than a lowered SQLITE_LIMIT_*, or 0. */
struct db_lowered {
    uint32_t like_pattern, trigger_depth;
};

struct db_stmt {
    const char *sql; /* sql_len bytes followed by a NUL */
    size_t sql_len;
    const struct db_param *params;
    size_t n_params;
    bool first; /* of one of the requests that a write queue has put together */
    struct db_lowered lowered;
    const char
        *written; /* for a step's statistics: the client's SQL if sql differs, or NULL */
};

#endif
