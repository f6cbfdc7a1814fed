/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/local.h"

#include <stdlib.h>

#include "clients/run/common/channel.h"
#include "clients/run/common/config.h"
#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/schema.h"
#include "clients/run/forward/session/table_copy.h"

struct local {
    struct session *s;
    struct statement *t;
    const char *cause;
    struct footprint footprint;
    bool writes;        /* to a table of the cluster */
    char *create;       /* the table that CREATE TABLE AS made */
    bool keeps_changes; /* it failed under OR FAIL */
};

static int local_refuse(struct local *l, const char *what)
{
    return session_fail(l->s, SQLITE_ERROR,
                        "rqlite-run cannot combine %s with %s in one statement; nothing "
                        "was applied" SESSION_REMEDY,
                        l->cause, what);
}

static int local_check_virtual_tables(struct local *l)
{
    struct spool queries = {0};
    int code = mirror_query(
        l->s, &queries,
        "SELECT printf('SELECT 1 FROM %%s.\"%%w\"', db, name) FROM " MIRROR_CATALOG
        " WHERE type = 'table' AND rootpage = 0");

    while (!code && spool_next_row(&queries)) {
        struct footprint one;

        code = plan_find_footprint(l->s, spool_take(&queries).data, &one);
        if (!code && strstr((char *)l->footprint.virtual_tables.data,
                            (char *)one.virtual_tables.data))
            code = local_refuse(l, "a virtual table of the cluster");
        plan_fini_footprint(&one);
    }
    spool_clear(&queries);
    return code;
}

static int local_check(struct local *l)
{
    bool has_triggers;

    if (l->s->holds_rows)
        return local_refuse(l, "a callback that needs local execution too");
    if (l->t->plan.reads_catalog && *l->s->schema_gap)
        return session_fail(l->s, SQLITE_ERROR, "%s" SESSION_REMEDY, l->s->schema_gap);
    if (l->t->plan.reads_storage)
        return local_refuse(l, "information about the database file");
    /* TEMP triggers cannot be disabled while the tables are copied. */
    if (mirror_exists(
            l->s, &has_triggers,
            "SELECT 1 FROM " MIRROR_CATALOG
            " WHERE type = 'trigger' AND (db = 'temp' OR tbl_name = %Q COLLATE NOCASE)",
            l->t->plan.target.data))
        return l->s->code;
    if (has_triggers) return local_refuse(l, "triggers");
    return l->footprint.uses_virtual ? local_check_virtual_tables(l) : SQLITE_OK;
}

/* sqlite_sequence comes last, because filling the other tables changes it. */
static int local_list_tables(struct local *l, struct spool *out)
{
    return mirror_query(l->s, out,
                        "SELECT DISTINCT db, tbl_name FROM " MIRROR_CATALOG
                        " WHERE iif(db = 'main', rootpage IN (-1%s), rootpage IN (-1%s)) "
                        "ORDER BY tbl_name = 'sqlite_sequence'",
                        l->footprint.roots[0].data, l->footprint.roots[1].data);
}

/* Empty the statement's tables, and fetch their rows if requested. */
static int local_reset_tables(struct local *l, bool fetch)
{
    struct session *s = l->s;
    struct spool tables = {0};
    uint64_t budget_bytes = config.local_limit_bytes;
    int keys = mirror_configure(s, SQLITE_DBCONFIG_ENABLE_FKEY, 0);
    int triggers = mirror_configure(s, SQLITE_DBCONFIG_ENABLE_TRIGGER, 0);
    uint32_t unchecked = mirror_read_pragma(s, "ignore_check_constraints");

    mirror_query(s, NULL, "PRAGMA ignore_check_constraints = 1");
    int code = local_list_tables(l, &tables);

    while (!code && spool_next_row(&tables)) {
        const char *schema = spool_take(&tables).data, *name = spool_take(&tables).data;

        code = mirror_query(s, NULL, "DELETE FROM %s.\"%w\"", schema, name);
        if (!code && fetch) code = table_copy_fetch(s, schema, name, &budget_bytes);
        if (code == SQLITE_TOOBIG)
            session_fail(
                s, code,
                "the statement uses %s, so rqlite-run must fetch the table %s, "
                "which exceeds --local-limit; nothing was applied" SESSION_REMEDY,
                l->cause, name);
    }
    if (!unchecked)
        REAL(exec)(s->db, "PRAGMA ignore_check_constraints = 0", NULL, NULL, NULL);
    mirror_configure(s, SQLITE_DBCONFIG_ENABLE_TRIGGER, triggers);
    mirror_configure(s, SQLITE_DBCONFIG_ENABLE_FKEY, keys);
    spool_clear(&tables);
    s->holds_rows = fetch;
    return code;
}

static int local_step(struct statement *t)
{
    struct session *s = t->session;
    int64_t before = REAL(total_changes64)(s->db);
    bool calls_application = t->plan.kind == PLAN_QUERY || t->plan.kind == PLAN_DML;

    REAL(set_last_insert_rowid)(s->db, s->counters.last_insert_rowid);
    REAL(progress_handler)(s->db, 1000, session_is_cancelled, s);
    s->evaluating += calls_application;
    t->called_application = true;
    int code = statement_run_on_mirror(t);

    s->evaluating -= calls_application;
    REAL(progress_handler)(s->db, 0, NULL, NULL);
    if (t->plan.kind == PLAN_DML) {
        s->counters.last_insert_rowid = REAL(last_insert_rowid)(s->db);
        s->counters.changes = REAL(changes64)(s->db);
        s->counters.total_changes += REAL(total_changes64)(s->db) - before;
    }
    return code;
}

/* CREATE TABLE AS: the mirror makes the table, and the cluster gets its definition and rows. */
static int local_create(struct local *l)
{
    struct session *s = l->s;
    const char *schema = l->t->plan.target_is_temp ? "temp" : "main";
    const char *name = (char *)l->t->plan.target.data;
    struct spool rows = {0};

    if (local_step(l->t)) return s->code;
    int code = mirror_query(s, &rows,
                            "SELECT substr(sql, length('CREATE TABLE ') + 1) FROM "
                            "%s.sqlite_master WHERE type = 'table' AND name = %Q",
                            schema, name);

    if (spool_next_row(&rows))
        l->create = sqlite3_mprintf("CREATE TABLE %s.%s", schema, spool_take(&rows).data);
    spool_clear(&rows);
    if (!code)
        code = transaction_run(s, &(struct query){.sql = l->create, .writes = true});
    if (!code) table_copy_upload(s, schema, name);
    struct saved_error error = session_save_error(s);

    mirror_query(s, NULL, "DROP TABLE %s.\"%w\"", schema, name);
    return session_restore_error(s, error);
}

/* An insert that is ignored still uses up an AUTOINCREMENT value. */
static int local_send_sequence(struct table_copy *copy)
{
    struct spool rows = {0};

    mirror_query(copy->s, &rows, "SELECT seq FROM %s.sqlite_sequence WHERE name = %Q",
                 copy->schema, copy->name);
    struct value sequence = VALUE_INTEGER(spool_take_integer(&rows));

    if (!sequence.integer) return session_status(copy->s, SQLITE_OK);
    char *sql = sqlite3_mprintf(
        "UPDATE %s.sqlite_sequence SET seq = ?1 WHERE name = %Q AND seq < ?1",
        copy->schema, copy->name);
    int code = transaction_run(copy->s, &(struct query){.sql = sql,
                                                        .parameters = &sequence,
                                                        .n_parameters = 1,
                                                        .writes = true});

    sqlite3_free(sql);
    return code;
}

static int local_write(struct local *l)
{
    struct session *s = l->s;
    struct table_copy copy;
    int64_t total_before = s->counters.total_changes;
    int code = table_copy_watch(&copy, s, l->t->plan.target_is_temp ? "temp" : "main",
                                (char *)l->t->plan.target.data);

    if (!code) code = local_step(l->t);
    if (!code || (copy.changes.bytes && s->counters.changes)) {
        struct saved_error error = session_save_error(s);

        code =
            s->interrupted ? session_status(s, SQLITE_INTERRUPT) : table_copy_send(&copy);
        if (!code && l->t->plan.inserts) code = local_send_sequence(&copy);
        l->keeps_changes = !code;
        if (code) {
            s->counters.changes = 0;
            s->counters.total_changes = total_before;
        }
        l->t->changes = s->counters.changes;
        code = session_restore_error(s, error);
    }
    table_copy_fini(&copy);
    return code;
}

static int local_run_on_copy(struct local *l)
{
    struct session *s = l->s;
    bool own = !tx_is_open(&s->tx), nested = !own && l->writes;

    if (own && transaction_begin(s, l->writes)) return s->code;
    /* The first read checks the schema, even if no table is fetched. */
    int code = transaction_run(s, &(struct query){.sql = UNCOUNTED MIRROR_PROBE,
                                                  .checks_schema = true,
                                                  .may_be_local = s->snapshot.is_local});

    if (!code && nested) code = transaction_command(s, "SAVEPOINT rqlite_run");
    nested &= !code;
    if (!code) code = local_reset_tables(l, true);
    if (!code && l->t->plan.creates_table)
        code = local_create(l);
    else if (!code)
        code = l->writes ? local_write(l) : local_step(l->t);
    struct saved_error error = session_save_error(s);
    bool undo = code && !l->keeps_changes;

    local_reset_tables(l, false);
    /* A partial write that cannot be undone must not be committed later. */
    if (nested && ((undo && transaction_command(s, "ROLLBACK TO rqlite_run")) ||
                   transaction_command(s, "RELEASE rqlite_run")))
        transaction_notify(s, TX_UNDO_FAILED);
    if (own && transaction_finish(s, !undo) && l->keeps_changes) {
        statement_discard_changes(l->t);
        free(error.message);
        return s->code;
    }
    return session_restore_error(s, error);
}

void local_recover(struct statement *t)
{
    struct session *s = t->session;
    struct local l = {.s = s, .t = t};

    REAL(preupdate_hook)(s->db, NULL, NULL);
    REAL(progress_handler)(s->db, 0, NULL, NULL);
    if (s->holds_rows && t->plan.creates_table)
        mirror_query(s, NULL, "DROP TABLE IF EXISTS %s.\"%w\"",
                     t->plan.target_is_temp ? "temp" : "main", t->plan.target.data);
    if (s->holds_rows && !plan_find_footprint(s, sqlite3_sql(t->handle), &l.footprint))
        local_reset_tables(&l, false);
    if (s->running.suspended_keys) mirror_configure(s, SQLITE_DBCONFIG_ENABLE_FKEY, 1);
    plan_fini_footprint(&l.footprint);
}

int local_run(struct statement *t, const char *cause)
{
    struct session *s = t->session;
    struct local l = {.s = s,
                      .t = t,
                      .cause = cause,
                      .writes = (t->plan.kind == PLAN_DML || t->plan.creates_table) &&
                                t->plan.target.len};

    if (t->plan.kind == PLAN_PRAGMA && t->plan.is_database_list)
        return mirror_query(s, &t->rows, "SELECT * FROM pragma_database_list");
    if (t->plan.kind > PLAN_DDL) return local_step(t);
    /* The cluster enforces its foreign keys when the rows arrive. */
    int keys = mirror_configure(s, SQLITE_DBCONFIG_ENABLE_FKEY, l.writes ? 0 : -1);
    int code = plan_find_footprint(s, sqlite3_sql(t->handle), &l.footprint);
    bool copies =
        l.footprint.uses_main || l.footprint.uses_temp || l.footprint.uses_virtual;

    if (l.writes) s->running.suspended_keys = keys;
    if (!code && copies) code = local_check(&l);
    if (!code) code = copies ? local_run_on_copy(&l) : local_step(t);
    if (!code && l.create) schema_apply(s, &t->plan, l.create);
    sqlite3_free(l.create);
    if (l.writes) s->running.suspended_keys = false;
    mirror_configure(s, SQLITE_DBCONFIG_ENABLE_FKEY, keys);
    plan_fini_footprint(&l.footprint);
    return code;
}
