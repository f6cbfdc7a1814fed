/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/plan.h"

#include <stdlib.h>

#include "clients/run/forward/session/mirror.h"
#include "clients/run/forward/session/time_zone.h"

enum { P2_IS_REGISTER = 0x10 }; /* in P5 of OpenWrite */

static const char ATTACHED[] = "an attached database";

/* The list holds words that each end in a space. */
static bool plan_is_listed(const char *word, size_t len, const char *list)
{
    for (const char *end; (end = strchr(list, ' ')); list = end + 1)
        if ((size_t)(end - list) == len && !sqlite3_strnicmp(list, word, (int)len))
            return true;
    return false;
}

static bool plan_is_one_of(const char *word, const char *list)
{
    return word && plan_is_listed(word, strlen(word), list);
}

const char *plan_skip_blanks(const char *sql)
{
    for (const char *end;;) {
        sql += strspn(sql, " \t\r\n\f;");
        if (!strncmp(sql, "--", 2))
            sql = strchrnul(sql, '\n');
        else if (!strncmp(sql, "/*", 2) && (end = strstr(sql + 2, "*/")))
            sql = end + 2;
        else if (!strncmp(sql, "\xef\xbb\xbf", 3))
            sql += 3;
        else
            return sql;
    }
}

static bool plan_has_scalar(const struct plan *plan, const char *name)
{
    char *const *names = (void *)plan->scalars.data;

    for (size_t i = 0; i < plan->scalars.len / sizeof *names; i++)
        if (!sqlite3_stricmp(names[i], name)) return true;
    return false;
}

static void plan_note_function(struct session *s, const char *name)
{
    struct plan *plan = s->plan;
    const char *found = NULL;

    plan->reads_rowid |= !sqlite3_stricmp(name, "last_insert_rowid");
    plan->reads_changes |= !sqlite3_stricmp(name, "changes");
    plan->reads_total |= !sqlite3_stricmp(name, "total_changes");
    plan->may_read_clock |=
        plan_is_one_of(name, "date time datetime julianday unixepoch strftime timediff "
                             "current_date current_time current_timestamp ");
    plan->varies |=
        plan->may_read_clock ||
        plan_is_one_of(name,
                       "random randomblob last_insert_rowid changes total_changes ");
    plan->reads_version |=
        plan_is_one_of(name, "sqlite_version sqlite_source_id load_extension "
                             "sqlite_compileoption_get sqlite_compileoption_used ");
    for (const struct extension *e = s->extensions; e; e = e->next) {
        if (e->kind > EXTENSION_FUNCTION || sqlite3_stricmp(e->name, name)) continue;
        if (e->kind == EXTENSION_FUNCTION) plan->local_cause = e->name;
        plan->has_volatile |= e->kind == EXTENSION_VOLATILE;
        found = e->name;
    }
    if (found && !plan_has_scalar(plan, found))
        buf_append(&plan->scalars, &found, sizeof found);
}

static bool plan_describes_file(const char *pragma)
{
    return plan_is_one_of(
        pragma, "table_info table_xinfo table_list index_list index_info index_xinfo "
                "foreign_key_list foreign_key_check integrity_check quick_check "
                "user_version application_id schema_version page_count freelist_count ");
}

static void plan_note_read(struct session *s, const char *table, const char *column)
{
    s->plan->reads_catalog |= plan_is_one_of(table, "sqlite_master sqlite_schema ");
    s->plan->needs_connection |=
        !sqlite3_strnicmp(table, "pragma_", 7) && !plan_describes_file(table + 7);
    if (plan_is_one_of(table, "pragma_database_list ")) {
        s->plan->local_cause = "pragma_database_list";
    } else if (plan_is_one_of(table, "pragma_data_version ")) {
        s->plan->local_cause = "pragma_data_version";
        s->plan->is_data_version = true;
        buf_append(&s->plan->pragma_tables, table, strlen(table) + 1);
    } else if (plan_is_one_of(table, "pragma_compile_options ")) {
        s->plan->describes_build = true;
    } else if (!sqlite3_strnicmp(table, "pragma_", 7)) {
        buf_append(&s->plan->pragma_tables, table, strlen(table) + 1);
        s->plan->reads_storage |=
            !plan_is_one_of(table + 7, "table_info table_xinfo table_list index_list "
                                       "index_info index_xinfo foreign_key_list ");
    } else if (plan_is_one_of(table,
                              "dbstat sqlite_dbpage sqlite_dbdata sqlite_dbptr ") ||
               (!sqlite3_strnicmp(table, "sqlite_", 7) &&
                plan_is_one_of(column, "rootpage "))) {
        s->plan->reads_storage = true;
    }
    for (const struct extension *e = s->extensions; e; e = e->next)
        if (e->kind == EXTENSION_MODULE && !sqlite3_stricmp(e->name, table)) {
            s->plan->local_cause = e->name;
            s->plan->needs_connection = true;
        }
}

static int plan_note_pragma(struct session *s, const char *name, const char *argument,
                            const char *schema)
{
    struct plan *plan = s->plan;

    if (plan->kind == PLAN_PRAGMA) return SQLITE_OK; /* issued by a virtual table */
    plan->kind = PLAN_PRAGMA;
    plan->is_database_list = plan_is_one_of(name, "database_list ");
    plan->needs_file =
        argument && plan_is_one_of(name, "writable_schema max_page_count ");
    plan->is_data_version = plan_is_one_of(name, "data_version ") &&
                            (!schema || plan_is_one_of(schema, "main "));
    plan->uses_header =
        plan_is_one_of(name, "user_version application_id schema_version ") &&
        (!schema || plan_is_one_of(schema, "main "));
    plan->sets_busy_timeout = argument && plan_is_one_of(name, "busy_timeout ");
    plan->is_setting =
        argument &&
        plan_is_one_of(
            name,
            "foreign_keys recursive_triggers case_sensitive_like legacy_alter_table "
            "ignore_check_constraints reverse_unordered_selects ");
    plan->reads_setting = !argument && !plan_describes_file(name);
    plan->describes_file = plan_describes_file(name) && !sqlite3_db_name(s->db, 2);
    if (argument && plan_is_one_of(name, "case_sensitive_like "))
        plan->query_setting = SETTING_LIKE;
    if (argument && plan_is_one_of(name, "reverse_unordered_selects "))
        plan->query_setting = SETTING_ORDER;
    /* These act while they are prepared, and would break the mirror. */
    if (argument &&
        plan_is_one_of(name,
                       "query_only writable_schema encoding temp_store count_changes "))
        return SQLITE_IGNORE;
    if (plan->is_setting) return SQLITE_OK;
    if (session_is_attached(s, schema) ||
        plan_is_one_of(
            name,
            "database_list collation_list function_list module_list compile_options "))
        plan->local_cause = ATTACHED;
    else if (argument && !schema &&
             plan_is_one_of(name,
                            "table_info table_xinfo table_list index_list index_info "
                            "index_xinfo foreign_key_list foreign_key_check "))
        buf_append(&plan->pragma_subject, argument, strlen(argument) + 1);
    return SQLITE_OK;
}

int plan_authorize(void *session, int action, const char *first, const char *second,
                   const char *schema, const char *trigger)
{
    struct session *s = session;
    struct plan *plan = s->plan;

    if (!plan && !s->evaluating) return SQLITE_OK;
    int verdict = s->callbacks.authorize
                      ? s->callbacks.authorize(s->callbacks.authorize_arg, action, first,
                                               second, schema, trigger)
                      : SQLITE_OK;

    if (!plan) return verdict;
    plan->ignores |= verdict == SQLITE_IGNORE;
    if (verdict != SQLITE_OK && verdict != SQLITE_IGNORE) return verdict;
    plan->may_fire_triggers |= trigger && plan->target.len;
    time_zone_note(plan, action, action == SQLITE_FUNCTION ? second : first, trigger);
    switch (action) {
    case SQLITE_TRANSACTION:
        plan->kind = *first == 'B'   ? PLAN_BEGIN
                     : *first == 'C' ? PLAN_COMMIT
                                     : PLAN_ROLLBACK;
        break;
    case SQLITE_SAVEPOINT:
        plan->kind = *first == 'B'               ? PLAN_SAVEPOINT
                     : !strcmp(first, "RELEASE") ? PLAN_RELEASE
                                                 : PLAN_ROLLBACK_TO;
        break;
    case SQLITE_PRAGMA:
        return verdict ? verdict : plan_note_pragma(s, first, second, schema);
    case SQLITE_FUNCTION: plan_note_function(s, second); break;
    case SQLITE_READ:
        plan->reads_main |= !schema || !sqlite3_stricmp(schema, "main");
        plan->needs_connection |= schema && sqlite3_stricmp(schema, "main");
        plan_note_read(s, first, second);
        break;
    case SQLITE_SELECT: plan->selects = true; break;
    case SQLITE_CREATE_TABLE:
    case SQLITE_CREATE_TEMP_TABLE:
    case SQLITE_CREATE_TRIGGER:
        if (session_is_attached(s, schema)) break;
        plan->creates_trigger = action == SQLITE_CREATE_TRIGGER;
        plan->creates_table = !plan->creates_trigger;
        plan->target_is_temp = !strcmp(schema, "temp");
        buf_clear(&plan->target);
        buf_printf(&plan->target, "%s%c", plan->creates_table ? first : second, 0);
        break;
    case SQLITE_INSERT:
    case SQLITE_UPDATE:
    case SQLITE_DELETE:
        plan->writes_main |= !sqlite3_stricmp(schema, "main");
        if (trigger || plan->target.len || !strcmp(first, "sqlite_master")) break;
        plan->inserts |= action == SQLITE_INSERT;
        plan->target_is_temp = !strcmp(schema, "temp");
        if (!session_is_attached(s, schema))
            buf_append(&plan->target, first, strlen(first) + 1);
        break;
    default: break;
    }
    return verdict;
}

/* Virtual tables prepare statements of their own, so the authorizer cannot decide this. */
static enum plan_kind plan_find_kind(const struct plan *plan, const char *sql)
{
    const char *word = plan_skip_blanks(sql);
    size_t len = 0;

    while ((word[len] | 0x20) >= 'a' && (word[len] | 0x20) <= 'z') len++;
    if (plan_is_listed(word, len, "select insert update delete with values replace "))
        return plan->writes ? PLAN_DML : PLAN_QUERY;
    if (plan_is_listed(word, len, "create drop alter ")) return PLAN_DDL;
    if (plan_is_listed(word, len, "attach detach ")) return PLAN_ATTACH;
    if (plan_is_listed(word, len, "explain ")) return PLAN_EXPLAIN;
    return plan_is_listed(word, len, "analyze vacuum reindex ") ? PLAN_OTHER : plan->kind;
}

/* EXPLAIN prints a collation as "name-8", cut to 18 bytes, and a key as "k(2,name,-N.name)". */
static bool plan_names_collation(const char *operand, const char *name)
{
    enum { PRINTED_BYTES = 18 };
    size_t len = strnlen(name, PRINTED_BYTES);

    if (!sqlite3_strnicmp(operand, name, (int)len) && operand[len] == '-') return true;
    if (strncmp(operand, "k(", 2) != 0 || !*name) return false;
    for (const char *at = operand + 1; (at = strcasestr(at + 1, name));)
        if (strchr(",-.", at[-1]) && strchr(",)", at[strlen(name)])) return true;
    return false;
}

/* The authorizer reports no collations, nor functions in defaults, constraints and indexes. */
static void plan_note_operand(struct session *s, struct footprint *f, sqlite3_stmt *row)
{
    const char *opcode = (const char *)REAL(column_text)(row, 1);
    const char *operand = (const char *)REAL(column_text)(row, 5);

    if (!operand || plan_is_one_of(opcode, "String8 ")) return;
    const char *arity = plan_is_one_of(opcode, "Function PureFunc AggStep ")
                            ? strrchr(operand, '(')
                            : NULL;
    size_t len = arity ? (size_t)(arity - operand) : 0;

    /* The launcher has compared these two with the server's. */
    f->depends_on_build |= arity && !plan_is_listed(operand, len, "lower upper ");
    for (const struct extension *e = s->extensions; e; e = e->next) {
        if (e->kind == EXTENSION_COLLATION && (!sqlite3_stricmp(e->name, "binary") ||
                                               plan_names_collation(operand, e->name)))
            f->collation = e->name;
        if (!arity || e->kind > EXTENSION_FUNCTION ||
            sqlite3_strnicmp(e->name, operand, (int)len) || e->name[len] ||
            e->arguments != strtol(arity + 1, NULL, 10))
            continue;
        f->function = e->name;
        buf_append(&f->functions, &f->function, sizeof f->function);
    }
}

static void plan_note_opcode(struct footprint *f, sqlite3_stmt *row)
{
    const char *opcode = (const char *)REAL(column_text)(row, 1);
    int p1 = REAL(column_int)(row, 2), p2 = REAL(column_int)(row, 3),
        p3 = REAL(column_int)(row, 4);

    f->scans |= plan_is_one_of(opcode, "Rewind Last VFilter InitCoroutine ");
    f->depends_on_build |= plan_is_one_of(opcode, "Cast Concat "); /* digits of a REAL */
    f->has_side_effects |= plan_is_one_of(opcode, "Program FkCounter FkIfZero MemMax ");
    if (plan_is_one_of(opcode, "Transaction Vacuum ")) {
        f->uses_main |= p1 == 0;
        f->uses_temp |= p1 == 1;
        f->uses_attached |= p1 > 1;
        f->writes_main |= p1 == 0 && p2;
        f->copies_main |= p1 == 0 && p2 && *opcode == 'V';
        f->writes_attached |= p1 > 1 && p2;
    } else if (plan_is_one_of(opcode, "OpenRead OpenWrite ReopenIdx ") && p3 < 2) {
        if (!(REAL(column_int)(row, 6) & P2_IS_REGISTER))
            buf_printf(&f->roots[p3], ",%d", p2);
    } else if (plan_is_one_of(opcode, "Clear ") && p2 < 2) {
        buf_printf(&f->roots[p2], ",%d", p1);
    } else if (plan_is_one_of(opcode, "VOpen VUpdate ")) {
        f->uses_virtual = true;
        buf_printf(&f->virtual_tables, "%s,", REAL(column_text)(row, 5));
    }
}

/* The authorizer omits a table that is only joined with USING. */
int plan_find_footprint(struct session *s, const char *sql, struct footprint *out)
{
    struct buf *lists[] = {&out->roots[0], &out->roots[1], &out->virtual_tables,
                           &out->functions};
    sqlite3_stmt *explain;

    *out = (struct footprint){0};
    if (mirror_prepare(s, &explain, "EXPLAIN %s", plan_skip_blanks(sql))) return s->code;
    while (REAL(step)(explain) == SQLITE_ROW) {
        plan_note_opcode(out, explain);
        plan_note_operand(s, out, explain);
    }
    int code = REAL(finalize)(explain);

    for (size_t i = 0; i < sizeof lists / sizeof(void *); i++) {
        buf_append_u8(lists[i], 0);
        if (lists[i]->error) code = SQLITE_NOMEM;
    }
    return session_check(s, code);
}

void plan_fini_footprint(struct footprint *footprint)
{
    buf_fini(&footprint->functions);
    buf_fini(&footprint->roots[0]);
    buf_fini(&footprint->roots[1]);
    buf_fini(&footprint->virtual_tables);
}

static int plan_refuse_in_schema(struct session *s, const char *name)
{
    return session_fail(s, SQLITE_ERROR,
                        "rqlite-run does not support application functions or collations "
                        "in the schema: %s; nothing was applied" SESSION_REMEDY,
                        name);
}

int plan_check_schema(struct session *s, const char *sql)
{
    struct footprint f;

    if (!sql) return session_status(s, SQLITE_NOMEM);
    plan_find_footprint(s, sql, &f);
    const char *name = f.function ? f.function : f.collation;

    plan_fini_footprint(&f);
    return name ? plan_refuse_in_schema(s, name) : session_status(s, SQLITE_OK);
}

static void plan_note_code(struct plan *plan, const struct footprint *f)
{
    char *const *names = (void *)f->functions.data;

    plan->prefers_local = plan->has_volatile && f->scans && !f->has_side_effects;
    if (f->collation) plan->local_cause = f->collation;
    for (size_t i = 0; i < f->functions.len / sizeof *names; i++)
        if (plan->kind == PLAN_DDL || !plan_has_scalar(plan, names[i]))
            plan->local_cause = names[i];
}

static int plan_place_statement(struct session *s, struct plan *plan, const char *sql)
{
    bool on_rows = plan->kind == PLAN_QUERY || plan->kind == PLAN_DML ||
                   (plan->creates_table && plan->selects);
    struct footprint f;

    if (on_rows && time_zone_check_schema(s, plan)) return s->code;
    plan->uses_dates &= on_rows;
    if (!on_rows) plan->local_cause = NULL;
    if (plan->kind == PLAN_OTHER) buf_clear(&plan->scalars);
    if (!sqlite3_db_name(s->db, 2) && !plan->reads_version && !plan->describes_build &&
        plan->kind != PLAN_OTHER && !(on_rows && s->extensions))
        return SQLITE_OK;
    int code = plan_find_footprint(s, sql, &f);

    if (on_rows) plan_note_code(plan, &f);
    plan->is_vacuum_into = f.copies_main;
    if (plan->describes_build && plan->kind == PLAN_QUERY && !plan->reads_storage &&
        !*f.roots[0].data && !*f.roots[1].data)
        plan->local_cause = "pragma_compile_options";

    if (f.uses_attached &&
        (on_rows || (f.writes_attached ? !f.writes_main : !f.uses_main && !f.uses_temp)))
        plan->local_cause = ATTACHED;
    /* Applications choose their syntax by sqlite_version(), and the mirror must parse it. */
    else if (on_rows && !f.uses_main && !f.uses_temp && !f.uses_virtual &&
             (plan->reads_version || plan->scalars.len))
        plan->needs_no_database = true;
    if (plan->needs_no_database) plan->local_cause = "a local function";
    plan_fini_footprint(&f);
    return code;
}

/* SQLite authorizes the PRAGMA of such a table when it runs, which is on the cluster. Its
 * argument is not known here. */
static int plan_authorize_pragma_tables(struct session *s, struct plan *plan)
{
    const struct callbacks *c = &s->callbacks;

    for (size_t at = 0; c->authorize && at < plan->pragma_tables.len;) {
        const char *table = (char *)plan->pragma_tables.data + at;
        bool is_real;

        at += strlen(table) + 1;
        if (mirror_exists(s, &is_real, "SELECT 1 FROM " MIRROR_CATALOG " WHERE name = %Q",
                          table))
            return s->code;
        int verdict = is_real ? SQLITE_OK
                              : c->authorize(c->authorize_arg, SQLITE_PRAGMA, table + 7,
                                             NULL, NULL, NULL);

        plan->ignores |= verdict == SQLITE_IGNORE;
        if (verdict && verdict != SQLITE_IGNORE)
            return session_fail(s, SQLITE_AUTH, "not authorized");
    }
    return SQLITE_OK;
}

static int plan_place(struct session *s, struct plan *plan, const char *sql)
{
    bool replicated = true;

    if (plan->scalars.error || plan->target.error || plan->pragma_subject.error ||
        plan->pragma_tables.error)
        return session_status(s, SQLITE_NOMEM);
    if (plan_authorize_pragma_tables(s, plan)) return s->code;
    if (plan->ignores && plan->kind != PLAN_QUERY)
        return session_refuse(s, "SQLITE_IGNORE from an authorizer, except in queries");
    if (plan->ignores) plan->local_cause = "an authorizer";
    if (plan->kind <= PLAN_DDL && plan_place_statement(s, plan, sql)) return s->code;
    if (plan->kind == PLAN_DDL && plan->scalars.len && !plan->local_cause)
        return plan_refuse_in_schema(s, *(char **)(void *)plan->scalars.data);
    if (plan->pragma_subject.len && sqlite3_db_name(s->db, 2) &&
        mirror_exists(s, &replicated,
                      "SELECT 1 FROM " MIRROR_CATALOG " WHERE name = %Q COLLATE NOCASE",
                      plan->pragma_subject.data))
        return s->code;
    if (plan->kind == PLAN_ATTACH || !replicated) plan->local_cause = ATTACHED;
    return SQLITE_OK;
}

int plan_prepare(struct session *s, struct plan *plan, const char *sql, int len,
                 unsigned flags, sqlite3_stmt **out, const char **tail)
{
    struct plan *outer = s->plan;

    plan_fini(plan);
    s->plan = plan;
    int code = session_check(s, REAL(prepare_v3)(s->db, sql, len, flags, out, tail));

    s->plan = outer;
    if (!*out) return code;
    sql = sqlite3_sql(*out);
    plan->writes = !sqlite3_stmt_readonly(*out) && !sqlite3_stmt_isexplain(*out);
    plan->kind = plan_find_kind(plan, sql);
    plan->describes_file &= plan->kind == PLAN_PRAGMA;
    plan->creates_table &= plan->kind == PLAN_DDL;
    plan->is_data_version &=
        plan->kind != PLAN_EXPLAIN && (plan->kind != PLAN_DDL || plan->creates_table);
    if ((code = plan_place(s, plan, sql))) {
        REAL(finalize)(*out);
        *out = NULL;
    }
    return code;
}

void plan_fini(struct plan *plan)
{
    buf_fini(&plan->scalars);
    buf_fini(&plan->target);
    buf_fini(&plan->date_sources);
    buf_fini(&plan->pragma_subject);
    buf_fini(&plan->pragma_tables);
    *plan = (struct plan){0};
}
