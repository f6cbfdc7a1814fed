/* SPDX-License-Identifier: MIT */
/* What a statement does and where it must run, found while SQLite prepares it. */
#ifndef CLIENTS_RUN_FORWARD_SESSION_PLAN_H
#define CLIENTS_RUN_FORWARD_SESSION_PLAN_H

#include "clients/run/forward/session/session.h"

enum plan_kind {
    PLAN_OTHER,
    PLAN_QUERY,
    PLAN_DML,
    PLAN_DDL,
    PLAN_PRAGMA,
    PLAN_ATTACH,
    PLAN_EXPLAIN,
    /* Transaction control from here on. */
    PLAN_BEGIN,
    PLAN_COMMIT,
    PLAN_ROLLBACK,
    PLAN_SAVEPOINT,
    PLAN_RELEASE,
    PLAN_ROLLBACK_TO
};

struct plan {
    enum plan_kind kind;
    bool writes, inserts, target_is_temp;
    bool reads_main, writes_main;
    bool creates_table, selects; /* both: CREATE TABLE AS, on the cluster */
    bool creates_trigger;        /* in main; the target is its table */
    bool may_fire_triggers;
    bool reads_catalog, describes_build;
    bool is_vacuum_into;
    bool needs_file;    /* a PRAGMA that the cluster may refuse */
    bool has_volatile;  /* among the scalars */
    bool prefers_local; /* to a call table */
    bool ignores;       /* the application's authorizer returned SQLITE_IGNORE */
    bool reads_rowid, reads_changes, reads_total, reads_version, reads_storage;
    bool is_setting;  /* a PRAGMA that also affects the mirror */
    bool uses_header; /* a PRAGMA for a value in the main database's header */
    bool is_database_list, is_data_version, sets_busy_timeout;
    bool needs_connection; /* it reads something that the database file lacks */
    bool needs_no_database;
    bool describes_file; /* a PRAGMA whose result depends only on the main database */
    bool reads_setting;  /* any other PRAGMA without an argument */
    bool may_read_clock;
    bool varies; /* with the time, randomness or the connection's counters */
    enum replica_setting query_setting;
    const char *local_cause; /* why it must run here, or NULL */
    struct buf scalars;      /* pointers to the names of its scalar functions */
    struct buf target;       /* name of the table that it writes; empty if attached */
    struct buf pragma_subject;
    struct buf pragma_tables; /* names that start with pragma_, each with a NUL */
    bool uses_dates;
    struct buf
        date_sources; /* ",name," of tables, views and triggers that may add more */
    bool schema_uses_zone;
};

/* The databases and tables that a statement's bytecode opens. */
struct footprint {
    bool uses_main, uses_temp, writes_main, uses_attached, writes_attached, uses_virtual;
    bool scans, copies_main;
    bool depends_on_build;            /* another SQLite may compute other values */
    bool has_side_effects;            /* triggers, foreign keys or AUTOINCREMENT */
    const char *function, *collation; /* one of the application's, or NULL */
    struct buf functions;             /* pointers to the names of all its functions */
    struct buf roots[2];              /* root pages in main and temp, as ",2,5" */
    struct buf virtual_tables;        /* their addresses, as EXPLAIN prints them */
};

int plan_prepare(struct session *s, struct plan *plan, const char *sql, int len,
                 unsigned flags, sqlite3_stmt **out, const char **tail);
void plan_fini(struct plan *plan);
/* Also skips comments and semicolons. */
const char *plan_skip_blanks(const char *sql);
/* The mirror's authorizer, which also calls the application's. */
int plan_authorize(void *session, int action, const char *first, const char *second,
                   const char *schema, const char *trigger);

/* Finalize the footprint even after an error. */
int plan_find_footprint(struct session *s, const char *sql, struct footprint *out);
void plan_fini_footprint(struct footprint *footprint);
/* Refuse if the statement, which has no application code itself, reaches some in the schema. */
int plan_check_schema(struct session *s, const char *sql);

#endif
