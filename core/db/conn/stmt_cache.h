/* SPDX-License-Identifier: MIT */
/*
 * stmt_cache: what a statement turns out to be when it is prepared; and those that are kept.
 */
#ifndef CORE_DBCONN_STMT_CACHE_H
#define CORE_DBCONN_STMT_CACHE_H

#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/list.h"
#include "core/db/sql/stmt.h"
#include "core/db/sql/text.h"
#include "core/db/stats/shape.h"

struct db_conn;

enum db_prep_flag {
    PREP_READ = 1 << 0,    /* read-only, or an EXPLAIN of anything */
    PREP_DML = 1 << 1,     /* INSERT, REPLACE, UPDATE, DELETE, also behind WITH */
    PREP_PLAIN = 1 << 2,   /* may share a transaction with other entries */
    PREP_PRAGMA = 1 << 3,  /* takes effect while it is prepared: never cached */
    PREP_SCHEMA = 1 << 4,  /* changes the schema, or what is attached */
    PREP_END = 1 << 5,     /* COMMIT, END, ROLLBACK (not ROLLBACK TO) */
    PREP_CONTROL = 1 << 6, /* BEGIN, PREP_END, SAVEPOINT, RELEASE, ROLLBACK TO */
    PREP_VTAB = 1 << 7,    /* touches a virtual table of the schema */
    PREP_SESSION =
        1 << 8, /* makes temporary objects, or attaches: ends with the request */
    PREP_VACUUM = 1 << 9,
    PREP_OPTIMIZE = 1 << 10,    /* PRAGMA optimize */
    PREP_ALTER = 1 << 11,       /* ALTER TABLE: goes through all views and triggers */
    PREP_ALL_TABLES = 1 << 12,  /* ANALYZE, REINDEX: may go through the list of tables */
    PREP_FILLS_TABLE = 1 << 13, /* CREATE TABLE AS: conn->new_table */
    PREP_LOOK_AFTER = 1 << 15,  /* can the schema still be read, and soon enough? */
    PREP_OF_NODE = 1 << 16,     /* its rows may differ from node to node */
    PREP_ADDS = 1 << 17,        /* only makes something in main, or drops an index */
    PREP_GROWS = 1 << 18,       /* the schema may take too much memory after it */
    PREP_LOOKS = 1 << 19,       /* finds rows, by a plan */
    PREP_MAKES_VTAB = 1 << 20,  /* CREATE VIRTUAL TABLE */
    PREP_LOCAL = 1 << 21,       /* a node-local read (local.h) */
    PREP_LOCAL_DATA = 1 << 22,  /* one that may also read replicated tables */
    PREP_SAMPLES = 1 << 23,     /* PRAGMA optimize with FIGURES_OPTIMIZE_SAMPLES */
    PREP_ON_DEMAND = 1 << 28,   /* or with FIGURES_OPTIMIZE_ON_DEMAND */
    PREP_LOCAL_ANY_TABLE = 1 << 24 /* a node-local read of tables that it does not name */
};

/* A prepared statement: in the cache, or loose (one of several in a string, or not worth
 * keeping). */
struct db_prep {
    sqlite3_stmt *handle; /* owned; NULL for blanks and comments */
    unsigned flags;
    unsigned dialect;    /* limits_use_dialect() */
    uint64_t plan_steps; /* the entry pays for preparing it, even if it is in the cache */
    bool deep;           /* preparing it took much of the stack (allowance.h) */
    int n_params, n_cols;
    struct row_column *cols; /* owned; valid while reprepared is the handle's counter */
    struct row_column *origins; /* owned; the same with origins, or NULL */
    int reprepared;
    uint64_t tables;       /* cached by step_tables_of(); 0 = not yet */
    int tables_reprepared; /* the handle's counter at that time */
    struct shape *shape;   /* owned; see stmt_shape() */

    struct list lru;
    struct db_prep *next; /* in its bucket */
    uint64_t hash;
    size_t bytes;       /* of memory, while cached */
    size_t len;         /* of sql, the whole string */
    const char *grants; /* with which it was checked, after sql; NULL: it was not */
    bool cached;
    bool has_written_shape; /* that of db_stmt.written */
    bool slow;              /* it had to be run again alone: better begin so */
    char sql[];
};

enum {
    STMT_CACHE_BUCKETS = 1024,
    STMT_CACHE_MAX = 400,
    STMT_CACHE_SQL_MAX = 64 * 1024,
    STMT_CACHE_BYTES = 4 << 20 /* a short text may come to a large program */
};

struct db_stmt_cache {
    struct db_prep *buckets[STMT_CACHE_BUCKETS];
    struct db_prep *latest; /* the one found last: the next is often the same */
    struct list lru;        /* head: the most recently used */
    unsigned n;
    size_t bytes;
    bool has_shapes; /* statement statistics are on */
    struct shape_cache shapes;
};

/*
 * Prepare the first statement of sql (len bytes, then a NUL), or find the whole string in
 * the cache.  *tail is behind it. On SQLITE_OK the caller ends *out with stmt_done().
 * cacheable false: never look, never keep.
 */
int stmt_prepare(struct db_conn *c, const char *sql, size_t len, bool cacheable,
                 struct db_prep **out, const char **tail);
struct db_prep *stmt_cached(struct db_conn *c, const char *sql, size_t len); /* or NULL */
void stmt_done(struct db_conn *c, struct db_prep *p);
enum db_word stmt_word(const struct db_prep *p); /* it begins with; p->handle is set */
void stmt_cache_init(struct db_stmt_cache *k);
void stmt_cache_clear(struct db_stmt_cache *k);
/* Names and declared types of the columns, after the first step (which may prepare anew);
 * NULL when out of memory. */
const struct row_column *stmt_columns(struct db_prep *p);
const struct row_column *stmt_columns_with_origins(struct db_prep *p);

/* What p counts as in the statement statistics, or NULL. sql is its text. */
static inline struct shape *stmt_shape(struct db_stmt_cache *k, struct db_prep *p,
                                       const char *sql, const char *end)
{
    if (!p->cached && !p->shape && p->handle) p->shape = shape_of(&k->shapes, sql, end);
    return p->shape;
}

static inline uint32_t stmt_take_full_scan_steps(struct db_prep *p)
{
    if (!p->handle) return 0;
    return (uint32_t)sqlite3_stmt_status(p->handle, SQLITE_STMTSTATUS_FULLSCAN_STEP, 1);
}

uint64_t stmt_hash_bytes(const void *data, size_t len);

/* What running it takes besides its steps, as so many of them: a file or a module is set up, or
 * all statements have to be prepared again. */
uint64_t stmt_setup_steps(const struct db_prep *p);

#endif
