/* SPDX-License-Identifier: MIT */
/*
 * dbconn: a connection to SQLite for the SQL of strangers.  What a statement may name, how
 * large it may be, which functions it finds, what it turns out to do, which values it is
 * given, and what its sender is told if it fails.  Nothing here runs one, or knows of the log,
 * of files and of other connections: core/db/engine opens connections, and runs what was prepared.
 *
 * Threads: a connection belongs to one.
 */
#ifndef CORE_DBCONN_CONN_H
#define CORE_DBCONN_CONN_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/db/conn/authorizer.h"
#include "core/db/conn/functions.h"
#include "core/db/conn/permissions.h"
#include "core/db/conn/schema.h"
#include "core/db/conn/stmt_cache.h"
#include "core/db/sql/chance.h"
#include "core/db/sql/context.h"
#include "core/db/sql/steps.h"
#include "core/db/sql/weight.h"

struct db_entropy { /* random bytes, used from the end */
    uint8_t bytes[512];
    size_t left;
};

struct db_conn {
    sqlite3 *sqlite; /* owned */
    sqlite3 *plain;  /* owned; without a database, for our own use; may be NULL */
    struct db *db;   /* whose it is; core/db/engine looks into it */
    bool writer;
    bool vacuuming;     /* VACUUM attaches its scratch database: the authorizer lets it */
    bool internal;      /* our own statements: the authorizer lets them pass */
    bool dirty;         /* settings were changed by a request: open it anew */
    bool interactive;   /* what it runs is part of a transaction of several requests */
    bool secure_delete; /* the cluster has that PRAGMA on */
    bool chose_keys;    /* a PRAGMA of the running request has turned foreign keys on */
    bool declined_keys; /* its last one said OFF, perhaps in vain inside a transaction */
    bool allows_local;  /* the request may contain node-local reads (local.h) */
    bool prepares_local, runs_local; /* the current statement may be one; is one */
    uint64_t overlay;        /* the client's connection settings (engine/overlay.h) */
    int64_t busy_timeout_ns; /* dbconn_show_busy_timeout() */
    struct db_seen seen;
    const char *too_long; /* why the latest text was not prepared; or NULL */
    uint64_t plan_steps;  /* to be paid for preparing it, or trying to; */
    uint64_t steps_left;  /* the entry has no more for that; 0: nobody asks */
    char *new_table;      /* owned; the latest that a statement was to make in main */
    struct db_stmt_cache cache;
    unsigned n_functions; /* registered when it was opened */
    struct call_table
        *call_table; /* of the running step, or NULL (engine/call_table.h) */
    struct call_function *call_functions;

    /* What db has for all of its connections; borrowed. */
    const struct db_context *ctx; /* of the entry being applied */
    struct db_schema *schema;
    struct db_functions *fn;
    struct db_chance *chance;
    const uint64_t *rows; /* changed by the entry, for chance */
    struct db_weight *weight;
    struct db_steps *steps;

    struct db_value *values; /* owned scratch: one row */
    size_t values_cap;

    struct db_lowered lowered;        /* by the running string of a writer */
    struct db_entropy entropy;        /* of a reader: for its random() */
    bool lacks_counters, lacks_total; /* COUNTER_UNKNOWN is installed */
    int64_t *fts5_cursors; /* of the writer: FTS5's count of them; may be NULL */
    struct db_permissions permissions;
};

enum { DB_BUSY_MS = 5000 }; /* how long a connection waits for a file lock */

/* From now on pragma_busy_timeout returns a client's value: negative for no wait. Call it with
 * 0 when the request ends. */
void dbconn_show_busy_timeout(struct db_conn *c, int64_t timeout_ns);
/* Run our own SQL, past the authorizer.  What it changes is not counted (counters.c). */
int dbconn_exec(struct db_conn *c, const char *sql);
/* First column of the first row as integer; -1 on an error. */
int64_t dbconn_int(struct db_conn *c, const char *sql);
/* The first n values of the present row, into c->values; NULL when out of memory. */
const struct db_value *dbconn_row(struct db_conn *c, sqlite3_stmt *s, size_t n);
struct db_value dbconn_value(sqlite3_value *from); /* borrows its bytes */
/* Are foreign keys enforced now? */
bool dbconn_enforces_keys(const struct db_conn *c);
/* Has the open transaction broken some that are deferred? */
bool dbconn_owes_keys(const struct db_conn *c);
enum err dbconn_why(struct db_conn *c, int rc, struct why *why, const char *what);

enum { DB_WORDS_MAX = 600 };
/* What to tell a client after rc: SQLite's own words, and more where they would not help.
 * p is what was run; NULL: it was not prepared.  Into text, or of SQLite's. */
const char *words_of_sqlite(struct db_conn *c, const struct db_prep *p, int rc,
                            char text[DB_WORDS_MAX]);
/* The statement at sql could not be prepared.  If it is a DROP TABLE, the words for that are put
 * into text: for a virtual table that its module cannot open, with what to do instead. */
void words_of_drop(struct db_conn *c, int rc, const char *sql, const char *end,
                   char text[DB_WORDS_MAX]);

#endif
