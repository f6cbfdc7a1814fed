/* SPDX-License-Identifier: MIT */
/*
 * authorizer: what SQLite says of a statement while it is prepared, and what is refused then;
 * of functions and tables that SQLite has, also later (allowed.c).
 */
#ifndef CORE_DBCONN_AUTHORIZER_H
#define CORE_DBCONN_AUTHORIZER_H

#include <stdbool.h>

struct db_conn;

enum db_pragma_rule {
    PRAGMA_REFUSED,   /* any use */
    PRAGMA_READ_ONLY, /* setting it is refused */
    /* Changes what statements mean: kept in snapshots, as it became, since SQLite does not
     * take every value, or not always */
    PRAGMA_REPLICATED_AS_IS,
    /* The same, but SQLite does not tell: kept as it was said, and so made for all */
    PRAGMA_REPLICATED,
    PRAGMA_PER_REQUEST, /* ends with the request */
    PRAGMA_IGNORED      /* setting it does nothing */
};
struct db_pragma {
    const char *name;
    enum db_pragma_rule rule;
    const char *why; /* it is refused */
};
const struct db_pragma *
authorizer_find_pragma(const char *name); /* NULL: no setting of a connection */
int authorizer_decide(void *conn, int action, const char *a, const char *b,
                      const char *schema, const char *trigger);

/* Before a VACUUM runs: would it lose something, or not fit?  Then it fails with SQLITE_AUTH. */
bool authorizer_refuses_vacuum(struct db_conn *c);

/* What the authorizer saw; cleared before each prepare. */
struct db_seen {
    bool schema, session, vtab, vtab_write;
    bool begin, end, savepoint, optimize, samples, all_tables, select, alter;
    bool on_demand;       /* optimize, with FIGURES_OPTIMIZE_ON_DEMAND */
    bool table;           /* makes one in main: conn->new_table */
    bool table_is_new;    /* and there is none of that name */
    bool virtual;         /* makes a virtual one there; the same */
    bool adds;            /* makes an index, a view or a trigger there */
    bool index;           /* creates or drops an index there */
    bool makes;           /* as CREATE: what it names is not there already */
    bool alter_table;     /* is ALTER TABLE */
    bool looks;           /* finds rows, by a plan */
    bool statistics;      /* writes to the planner's figures */
    bool pragma;          /* any PRAGMA */
    bool pragma_setting;  /* changes this connection */
    bool pragma_of_node;  /* what it answers may differ from node to node */
    bool pragma_question; /* asks for a setting: reads, whatever SQLite makes of it */
    bool whole_check;     /* integrity_check or quick_check */
    bool defer_fk;
    bool local;           /* uses a node-local function or table */
    bool local_any_table; /* such a function may read any table */
    bool reads_data;      /* reads a table other than those of PRAGMAs */
    const struct db_pragma *refused_pragma; /* the error is about it */
    const char *refused;                    /* or is this */
    bool like_is_held; /* refused, as a statement runs that may use it */
    const struct db_pragma *session_pragma; /* replicated setting, with its value */
    char pragma_value[64];
};

/* Let c use only those functions and tables of SQLite's own that c's statements may; the
 * others fail with a sentence that says why. */
int allowed_list(struct db_conn *c);
/* Does this PRAGMA tell the same on every node? */
bool allowed_pragma_is_replicated(const char *name);
#define DB_QUICK_CHECK "pragma_quick_check"
#define DB_NOT_IN_WRITES                                                                 \
    " cannot be read by a write, as nodes may answer differently: ask for it with a "    \
    "query, and pass the answer as a parameter"

#endif
