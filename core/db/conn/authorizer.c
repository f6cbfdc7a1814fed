/* SPDX-License-Identifier: MIT */
/*
 * authorizer: what a client's SQL may not do [sql], and what
 * it is about to do.
 *
 * SQLite calls it while a statement is being prepared, for everything the statement
 * names, in its triggers and views, too.  So it is also where we learn whether a
 * statement changes the schema, ends a transaction, sets a PRAGMA or writes to a virtual
 * table: the text alone would not tell.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "core/base/conn_settings.h"
#include "core/db/conn/conn.h"
#include "core/db/conn/emulated_pragma.h"
#include "core/db/conn/local.h"
#include "core/db/sql/drop.h"
#include "core/db/sql/figures.h"
#include "core/db/sql/own_tables.h"
#include "core/db/sql/program.h"
#include "core/db/sql/text.h"

/* Settings of a connection.  PRAGMAs that are not here have none: they read, or change
 * the database itself.  [sql#pragmas] has the same list for users. */
static const struct db_pragma pragmas[] = {
    {"wal_checkpoint", PRAGMA_REFUSED, "nodes copy their WAL back by themselves"},

    {"query_only", PRAGMA_READ_ONLY, "it would end everybody's writes"},
    {"writable_schema", PRAGMA_READ_ONLY, "a damaged schema would stop every node"},
    {"max_page_count", PRAGMA_READ_ONLY, "nodes would be full at different times"},

    {"foreign_keys", PRAGMA_REPLICATED_AS_IS, NULL},
    {"recursive_triggers", PRAGMA_REPLICATED_AS_IS, NULL},
    {"ignore_check_constraints", PRAGMA_REPLICATED_AS_IS, NULL},
    {"case_sensitive_like", PRAGMA_REPLICATED, NULL},
    {"reverse_unordered_selects", PRAGMA_REPLICATED_AS_IS, NULL},
    {"legacy_alter_table", PRAGMA_REPLICATED_AS_IS, NULL},
    {"automatic_index", PRAGMA_REPLICATED_AS_IS, NULL},
    {"analysis_limit", PRAGMA_REPLICATED_AS_IS, NULL},
    {"auto_vacuum", PRAGMA_REPLICATED, NULL},
    {"secure_delete", PRAGMA_REPLICATED_AS_IS, NULL},

    {"defer_foreign_keys", PRAGMA_PER_REQUEST, NULL},

    /* How a node keeps its files and its memory is for the node to say ... */
    {"journal_mode", PRAGMA_IGNORED, NULL},
    {"synchronous", PRAGMA_IGNORED, NULL},
    {"wal_autocheckpoint", PRAGMA_IGNORED, NULL},
    {"locking_mode", PRAGMA_IGNORED, NULL},
    {"busy_timeout", PRAGMA_IGNORED, NULL},
    {"mmap_size", PRAGMA_IGNORED, NULL},
    {"temp_store", PRAGMA_IGNORED, NULL}, /* setting it drops temporary tables */
    {"temp_store_directory", PRAGMA_IGNORED, NULL},
    {"data_store_directory", PRAGMA_IGNORED, NULL},
    {"hard_heap_limit", PRAGMA_IGNORED, NULL}, /* of the whole process */
    {"soft_heap_limit", PRAGMA_IGNORED, NULL},
    {"cache_size", PRAGMA_IGNORED, NULL},
    {"cache_spill", PRAGMA_IGNORED, NULL},
    {"cell_size_check", PRAGMA_IGNORED, NULL},
    {"checkpoint_fullfsync", PRAGMA_IGNORED, NULL},
    {"fullfsync", PRAGMA_IGNORED, NULL},
    {"journal_size_limit", PRAGMA_IGNORED, NULL},
    {"page_size", PRAGMA_IGNORED, NULL},
    {"read_uncommitted", PRAGMA_IGNORED, NULL},
    {"threads", PRAGMA_IGNORED, NULL}, /* their memory would count nowhere */
    /* ... what answers look like is for each client ... */
    {"count_changes", PRAGMA_IGNORED, NULL},
    {"full_column_names", PRAGMA_IGNORED, NULL},
    {"short_column_names", PRAGMA_IGNORED, NULL},
    {"empty_result_callbacks", PRAGMA_IGNORED, NULL},
    /* ... and these must be the same for all who read the file. */
    {"trusted_schema", PRAGMA_IGNORED, NULL},
    {"encoding", PRAGMA_IGNORED, NULL},           /* only a load sets it */
    {"schema_version", PRAGMA_IGNORED, NULL},     /* readers go by it */
    {"default_cache_size", PRAGMA_IGNORED, NULL}, /* in the file, for all nodes */
};

const struct db_pragma *authorizer_find_pragma(const char *name)
{
    for (size_t i = 0; i < sizeof pragmas / sizeof *pragmas; i++)
        if (strcasecmp(pragmas[i].name, name) == 0) return &pragmas[i];
    return NULL;
}

static bool authorizer_is_whole_check(const char *pragma)
{
    return strcasecmp(pragma, "integrity_check") == 0 ||
           strcasecmp(pragma, "quick_check") == 0;
}

/* While one runs, SQLite gives the connection no other LIKE, but its plans go by that.  And
 * an R*Tree that was written to has one that runs until its transaction ends. */
static bool authorizer_has_running_statement(sqlite3 *sqlite)
{
    sqlite3_stmt *s = NULL;

    while ((s = sqlite3_next_stmt(sqlite, s)) && !sqlite3_stmt_busy(s)) continue;
    return s != NULL;
}

/* PRAGMA optimize has an argument that says what it does: 2 is to write, and 1 to list only
 * what it would.  */
static void authorizer_note_optimize(struct db_conn *c, const char *value)
{
    bool hex = value && value[0] == '0' && (value[1] | 0x20) == 'x';
    long long mask = value ? strtoll(value, NULL, hex ? 16 : 10) : 2;

    c->seen.optimize = (mask & 3) == 2;
    c->seen.samples = mask > 0 && (mask & FIGURES_OPTIMIZE_SAMPLES);
    c->seen.on_demand =
        c->seen.optimize && mask > 0 && (mask & FIGURES_OPTIMIZE_ON_DEMAND);
}

static int authorizer_authorize_pragma(struct db_conn *c, const char *name,
                                       const char *value)
{
    const struct db_pragma *p = authorizer_find_pragma(name);
    struct db_seen *seen = &c->seen;

    seen->pragma = true;
    seen->whole_check |= authorizer_is_whole_check(name);
    /* A cached statement prepares a pragma table's PRAGMA while seen describes an earlier one. */
    bool is_optimize = strcasecmp(name, "optimize") == 0;

    if (is_optimize) authorizer_note_optimize(c, value);
    if (!(p && (p->rule == PRAGMA_REPLICATED || p->rule == PRAGMA_REPLICATED_AS_IS)) &&
        !allowed_pragma_is_replicated(name))
        seen->pragma_of_node = true;
    /* db_optimize() runs in its place.  SQLite's own plan would fail for a table WITHOUT ROWID
     * whose collation is not here. */
    if (is_optimize && seen->optimize && !c->internal) return SQLITE_IGNORE;
    if (!p) return SQLITE_OK;
    if (emulated_pragma_skips(c, p, value)) return SQLITE_IGNORE;
    if (p->rule == PRAGMA_READ_ONLY && value && sql_is_off(value, value + strlen(value)))
        return SQLITE_IGNORE;
    if (p->rule == PRAGMA_REFUSED || (p->rule == PRAGMA_READ_ONLY && value)) {
        seen->refused_pragma = p;
        return SQLITE_DENY;
    }
    if (!value) {
        seen->pragma_question = true;
        /* Set only now, so that other requests keep waiting for file locks. */
        if (c->busy_timeout_ns && strcmp(p->name, "busy_timeout") == 0)
            sqlite3_busy_timeout(c->sqlite, (int)(c->busy_timeout_ns / 1000000));
        return SQLITE_OK;
    }
    /* What one client sets for its connection must not change how the writes of others
     * run, on those nodes that have not been started since. */
    if (p->rule == PRAGMA_IGNORED) return SQLITE_IGNORE;
    bool held = strcmp(p->name, "case_sensitive_like") == 0 &&
                authorizer_has_running_statement(c->sqlite);
    if (held && c->writer) {
        seen->like_is_held = true;
        seen->refused = "PRAGMA case_sensitive_like can't take effect while a virtual "
                        "table is in use: say it before the transaction";
        return SQLITE_DENY;
    }
    if (!c->writer && strcmp(p->name, "secure_delete") == 0 && !c->secure_delete &&
        !sql_is_off(value, value + strlen(value))) {
        seen->refused = "PRAGMA secure_delete was not set, because this request can only "
                        "read; send it to /db/execute, as a user with the permission "
                        "execute";
        return SQLITE_DENY;
    }
    seen->pragma_setting = true;
    if (p->rule == PRAGMA_PER_REQUEST) seen->defer_fk = true;
    if (p->rule == PRAGMA_REPLICATED || p->rule == PRAGMA_REPLICATED_AS_IS) {
        seen->session_pragma = p;
        snprintf(seen->pragma_value, sizeof seen->pragma_value, "%s", value);
    }
    return held ? SQLITE_IGNORE : SQLITE_OK;
}

static int authorizer_refuse(struct db_conn *c, const char *why)
{
    c->seen.refused = why;
    return SQLITE_DENY;
}

static int authorizer_authorize_attach(struct db_conn *c, const char *file)
{
    if (c->vacuuming)
        return file && *file == '\0'
                   ? SQLITE_OK
                   : authorizer_refuse(
                         c, "not authorized: VACUUM INTO, as every node would write "
                            "that file; /db/backup?vacuum gives you one");
    c->seen.schema = c->seen.session = true;
    /* An expression, a temporary database, or one in memory that others could share. */
    bool no_file =
        !file || !*file || (strncmp(file, "file:", 5) == 0 && strstr(file, "memory"));
    if (no_file)
        return authorizer_refuse(
            c, "not authorized: ATTACH of anything but ':memory:', written just so, "
               "which a write may have for its request");
    if (!file || strcmp(file, ":memory:") != 0)
        return authorizer_refuse(
            c, "not authorized: ATTACH of a file, as other nodes do not have "
               "it; bring its tables in as SQL text: sqlite3 FILE .dump");
    return c->writer ? SQLITE_OK
                     : authorizer_refuse(
                           c, "not authorized: ATTACH in a read, a write may do it");
}

/* A disk that is full before its end would stop the node, in memory or not. */
static bool authorizer_copy_is_too_large(struct db_conn *c)
{
    return c->ctx->max_copied && dbconn_int(c, "PRAGMA main.page_count") -
                                         dbconn_int(c, "PRAGMA main.freelist_count") >
                                     c->ctx->max_copied;
}

bool authorizer_refuses_vacuum(struct db_conn *c)
{
    bool was = c->internal;

    schema_pay_for_look(c);
    c->internal = true;
    bool misread = own_misread(c->sqlite);
    /* It would make the table beside it, and nobody could read that schema. */
    bool taken = own_sequence_taken(c->sqlite);
    bool large = authorizer_copy_is_too_large(c);
    c->internal = was;
    if (misread)
        c->seen.refused =
            "VACUUM would lose what sqlite_master has in rows that were edited: "
            "load a binary backup of this database, which mends them";
    else if (taken)
        c->seen.refused =
            "VACUUM would damage the schema, as sqlite_sequence is no table: take "
            "that row of sqlite_master out of a binary backup, and load it";
    else if (large)
        c->seen.refused = "database or disk is full: VACUUM needs twice the size of all "
                          "rows free on the disks of the data directories; delete rows "
                          "first, or make room";
    return misread || taken || large;
}

static void authorizer_see_table(struct db_conn *c, const char *table, bool write)
{
    if (!c->writer || !table) return;
    if (schema_is_virtual(c->schema, table)) {
        c->seen.vtab = c->seen.looks = true;
        if (write) c->seen.vtab_write = true;
    }
    /* The planner's figures: SQLite reads them with the schema, the finer ones only if it
     * is built so. */
    if (write && strncasecmp(table, "sqlite_stat", 11) == 0 &&
        (strcmp(table + 11, "1") == 0 || sqlite3_compileoption_used("ENABLE_STAT4")))
        c->seen.schema = c->seen.statistics = true;
}

/* Remember its name, for the effect hash and for dumps. */
static bool authorizer_see_new_table(struct db_conn *c, const char *name,
                                     const char *schema, bool *seen)
{
    if (!c->writer || !name || !schema || strcmp(schema, "main") != 0) return true;
    free(c->new_table);
    c->new_table = strdup(name);
    return *seen = c->new_table != NULL;
}

/* What is not in the database's pages can be neither kept from others nor taken back. */
static const char *authorizer_why_not_interactive(const struct db_conn *c, int action,
                                                  const char *a, const char *b,
                                                  const char *schema)
{
    const struct db_pragma *p =
        action == SQLITE_PRAGMA && a && b ? authorizer_find_pragma(a) : NULL;

    if (action == SQLITE_INSERT ||
        (p && conn_settings_find(p->name) != CONN_SETTINGS_COUNT))
        return NULL;
    /* Then it changes nothing, because a connection can only make it stricter. */
    if (p && strcmp(p->name, "secure_delete") == 0 &&
        (c->secure_delete || sql_is_off(b, b + strlen(b))))
        return NULL;
    if (p && (p->rule == PRAGMA_REPLICATED || p->rule == PRAGMA_REPLICATED_AS_IS))
        return "not authorized: this PRAGMA sets something for everybody; send it "
               "outside the transaction";
    if (action == SQLITE_ATTACH)
        return "not authorized: ATTACH in a transaction of several requests";
    if (action == SQLITE_INSERT && schema && strcmp(schema, "temp") == 0)
        return "not authorized: TEMP in a transaction of several requests; make an "
               "ordinary table, and drop it before COMMIT";
    return NULL;
}

/* Migration tools expect SQLite's default, where DROP TABLE changes no other table. So foreign
 * keys from -fk, the cluster's setting or a protocol's default do not count [sql#drop-table]. */
static bool authorizer_lets_drop_cascade(const struct db_conn *c)
{
    if (!c->writer) return false;
    if (c->declined_keys) return false;
    if (!c->overlay) return c->chose_keys;
    return conn_settings_get(c->overlay, CONN_FOREIGN_KEYS) == 1 &&
           !(c->overlay & CONN_DEFAULT_KEYS);
}

/* Of an index or a trigger that is there SQLite asks nothing.  Of a table or a view it does, but
 * only a new one has its row of the schema filled in. */
static bool authorizer_makes(int action, const char *a)
{
    switch (action) {
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TRIGGER:
    case SQLITE_CREATE_TEMP_TRIGGER: return true;
    case SQLITE_UPDATE:
        return a && (strcasecmp(a, "sqlite_master") == 0 ||
                     strcasecmp(a, "sqlite_temp_master") == 0);
    default: return false;
    }
}

int authorizer_decide(void *conn, int action, const char *a, const char *b,
                      const char *schema, const char *trigger)
{
    struct db_conn *c = conn;
    struct db_seen *seen = &c->seen;

    if (c->internal) return SQLITE_OK;
    if (action == PROGRAM_JOINS_BY_NAME) action = SQLITE_READ;
    const char *why =
        c->interactive ? authorizer_why_not_interactive(c, action, a, b, schema) : NULL;
    if (why) return authorizer_refuse(c, why);
    if (c->cache.shapes.wants_names && (action == SQLITE_READ || action == SQLITE_UPDATE))
        shape_see_column(&c->cache.shapes, a, b);
    seen->looks |= trigger != NULL; /* or a view */
    seen->makes |= authorizer_makes(action, a);
    switch (action) {
    case SQLITE_READ:
        /* ALTER TABLE reads it for itself: do the rows fit the new column? */
        if (c->writer && !seen->alter_table && a && strcasecmp(a, DB_QUICK_CHECK) == 0) {
            if (!c->prepares_local && !c->runs_local)
                return authorizer_refuse(c, DB_QUICK_CHECK DB_NOT_IN_WRITES);
            seen->local = true;
        }
        if (a && strncasecmp(a, "pragma_", 7) == 0)
            seen->whole_check |= authorizer_is_whole_check(a + 7);
        else if (!a || trigger ||
                 (strcasecmp(a, "sqlite_master") != 0 &&
                  strcasecmp(a, "sqlite_schema") != 0))
            seen->reads_data = true;
        /* Who changes the schema finds the rows that say so without a choice of plans. */
        seen->looks |= !seen->schema || !a || strncasecmp(a, "sqlite_", 7) != 0;
        authorizer_see_table(c, a, false);
        return SQLITE_OK;
    case SQLITE_SELECT: seen->select = true; return SQLITE_OK;
    case SQLITE_FUNCTION:
        if (b && c->writer && local_has_function(b)) {
            seen->local = true;
            seen->local_any_table |= local_function_reads_tables(b);
        }
        /* It changes an FTS table from within a SELECT. */
        return b && strcasecmp(b, "optimize") == 0 ? SQLITE_DENY : SQLITE_OK;
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
        seen->table_is_new |= seen->table && action == SQLITE_UPDATE && a &&
                              strcasecmp(a, "sqlite_master") == 0;
        /* CREATE TABLE temp.x says nothing else of being temporary. */
        if (a && strcasecmp(a, "sqlite_temp_master") == 0)
            seen->session = seen->schema = true;
        authorizer_see_table(c, a, true);
        return SQLITE_OK;

    case SQLITE_CREATE_TEMP_INDEX:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TEMP_TRIGGER:
    case SQLITE_CREATE_TEMP_VIEW: seen->session = seen->schema = true; return SQLITE_OK;
    case SQLITE_CREATE_TABLE:
        seen->schema = true;
        return authorizer_see_new_table(c, a, schema, &seen->table) ? SQLITE_OK
                                                                    : SQLITE_DENY;
    case SQLITE_CREATE_INDEX:
    case SQLITE_CREATE_TRIGGER:
    case SQLITE_CREATE_VIEW:
        seen->schema = seen->alter = true;
        seen->adds = schema && strcmp(schema, "main") == 0;
        seen->index = seen->adds && action == SQLITE_CREATE_INDEX && !seen->table;
        return SQLITE_OK;
    case SQLITE_DROP_TABLE:
    case SQLITE_DROP_TEMP_TABLE:
        drop_keep_children(c->sqlite, !authorizer_lets_drop_cascade(c));
        seen->schema = seen->alter = true;
        return SQLITE_OK;
    case SQLITE_DROP_INDEX:
        seen->index = schema && strcmp(schema, "main") == 0;
        [[fallthrough]];
    case SQLITE_DROP_TEMP_INDEX:
    case SQLITE_DROP_TEMP_TRIGGER:
    case SQLITE_DROP_TEMP_VIEW:
    case SQLITE_DROP_TRIGGER:
    case SQLITE_DROP_VIEW:
    case SQLITE_DROP_VTABLE: seen->schema = seen->alter = true; return SQLITE_OK;
    case SQLITE_ALTER_TABLE:
        drop_keep_children(c->sqlite, !authorizer_lets_drop_cascade(c));
        seen->schema = seen->alter = seen->alter_table = true;
        return SQLITE_OK;
    case SQLITE_CREATE_VTABLE:
        seen->schema = true;
        if (schema && strcmp(schema, "main") != 0) seen->session = true;
        return authorizer_see_new_table(c, a, schema, &seen->virtual) ? SQLITE_OK
                                                                      : SQLITE_DENY;
    case SQLITE_REINDEX:
    case SQLITE_ANALYZE: seen->schema = seen->all_tables = true; return SQLITE_OK;

    case SQLITE_ATTACH: return authorizer_authorize_attach(c, a);
    case SQLITE_DETACH:
        if (c->vacuuming) return SQLITE_OK;
        seen->schema = true;
        return c->writer ? SQLITE_OK
                         : authorizer_refuse(c, "not authorized: DETACH in a read");
    case SQLITE_TRANSACTION:
        if (a && strcmp(a, "BEGIN") == 0)
            seen->begin = true;
        else
            seen->end = true;
        return SQLITE_OK;
    case SQLITE_SAVEPOINT: seen->savepoint = true; return SQLITE_OK;
    case SQLITE_PRAGMA: return authorizer_authorize_pragma(c, a ? a : "", b);
    default: return SQLITE_OK;
    }
}
