/* SPDX-License-Identifier: MIT */
#include "core/db/conn/permissions.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "core/base/conn_settings.h"
#include "core/base/grants.h"
#include "core/db/conn/conn.h"

static const char *const schema_tables[] = {"sqlite_master", "sqlite_schema", NULL};

/* With any argument. They describe the schema or the library, or check a table, which is
 * reported separately. */
static const char *const describing_pragmas[] = {
    "collation_list",    "compile_options",  "database_list",
    "foreign_key_check", "foreign_key_list", "function_list",
    "index_info",        "index_list",       "index_xinfo",
    "module_list",       "pragma_list",      "table_info",
    "table_list",        "table_xinfo",      NULL};

/* Their table-valued functions do not report the table. */
static const char *const checking_pragmas[] = {"integrity_check", "quick_check", NULL};

/* Without an argument. */
static const char *const header_pragmas[] = {"application_id", "data_version",
                                             "freelist_count", "page_count",
                                             "user_version",   NULL};

static const char *const table_functions[] = {
    "generate_series", "json_each",    "json_tree", "jsonb_each",
    "jsonb_tree",      "vector_top_k", NULL};

/* The tables that these read are reported. Any other module might read anything. */
static const char *const modules[] = {"fts3",      "fts3tokenize", "fts4",    "fts4aux",
                                      "fts5",      "fts5vocab",    "geopoly", "rtree",
                                      "rtree_i32", "vec0",         NULL};

/* SQLite's own function that reads tables, and those of common extensions that read files or
 * define functions. No function of an extension may use tables. */
static const char *const unchecked_functions[] = {"define",     "fileio_read", "readfile",
                                                  "rtreecheck", "undefine",    NULL};

static bool permissions_lists(const char *const *list, const char *name)
{
    while (*list && strcasecmp(*list, name) != 0) list++;
    return *list != NULL;
}

/* Only settings of the user's own connection or request may be changed. */
static bool permissions_allow_pragma(const struct db_conn *c, const char *name,
                                     const char *value)
{
    const struct db_pragma *setting = authorizer_find_pragma(name);

    if (permissions_lists(describing_pragmas, name)) return true;
    if (!setting) return !value && permissions_lists(header_pragmas, name);
    if (!value ||
        (setting->rule != PRAGMA_REPLICATED && setting->rule != PRAGMA_REPLICATED_AS_IS))
        return true;
    return c->overlay && conn_settings_find(setting->name) != CONN_SETTINGS_COUNT;
}

static bool permissions_allow_table_function(const struct db_conn *c, const char *name)
{
    const size_t prefix = strlen("pragma_");

    return strncasecmp(name, "pragma_", prefix) == 0
               ? permissions_allow_pragma(c, name + prefix, NULL)
               : permissions_lists(table_functions, name);
}

static const char *permissions_refuse_table(struct db_permissions *p,
                                            const char *permission, const char *table)
{
    if (grants_permit(p->grants, permission, table) ||
        (strcmp(table, GRANTS_SCRATCH_TABLE) == 0 && strstr(p->grants, "schema:")))
        return NULL;
    if (strncasecmp(table, "sqlite_", strlen("sqlite_")) == 0 &&
        strcasecmp(table, "sqlite_sequence") != 0)
        snprintf(p->refusal, sizeof p->refusal,
                 "not authorized: table %.200s needs the permission %s for all tables",
                 table, permission);
    else
        snprintf(p->refusal, sizeof p->refusal, GRANTS_REFUSAL, table, permission, table);
    return p->refusal;
}

static const char *permissions_refuse_feature(struct db_permissions *p, const char *kind,
                                              const char *name, const char *permission)
{
    if (grants_permit(p->grants, permission, NULL)) return NULL;
    snprintf(p->refusal, sizeof p->refusal,
             "not authorized: %s %.200s needs the permission %s for all tables", kind,
             name, permission);
    return p->refusal;
}

static const char *permissions_refuse_setting(struct db_permissions *p, const char *name)
{
    snprintf(p->refusal, sizeof p->refusal,
             "not authorized: this connection's %s could change a view, trigger or "
             "constraint that limits this user; use the cluster's setting",
             name);
    return p->refusal;
}

static bool permissions_setting_differs(struct db_conn *c, const char *name,
                                        const char *value)
{
    return c->overlay &&
           c->permissions.cluster_value(c, conn_settings_find(name)) != (*value == '1');
}

static const char *permissions_decide(struct db_conn *c, enum access_kind kind,
                                      const char *name, const char *argument)
{
    struct db_permissions *p = &c->permissions;

    switch (kind) {
    case ACCESS_QUERY:
        if (permissions_lists(schema_tables, name)) return NULL;
        return permissions_refuse_table(p, "query", name);
    case ACCESS_EXECUTE: return permissions_refuse_table(p, "execute", name);
    case ACCESS_SCHEMA: return permissions_refuse_table(p, "schema", name);
    case ACCESS_FUNCTION:
        if (!permissions_lists(unchecked_functions, name)) return NULL;
        return permissions_refuse_feature(p, "function", name, "execute");
    case ACCESS_FUNCTION_SQL:
        return permissions_refuse_feature(p, "the SQL of function", name, "execute");
    case ACCESS_STORED_FUNCTION:
        return permissions_refuse_feature(p, "storing a call of", name, "execute");
    case ACCESS_TABLE_FUNCTION:
        if (permissions_allow_table_function(c, name)) return NULL;
        return permissions_refuse_feature(p, "table", name, "query");
    case ACCESS_MODULE:
        if (permissions_lists(modules, name)) return NULL;
        return permissions_refuse_feature(p, "module", name, "execute");
    case ACCESS_PRAGMA:
        if (permissions_lists(checking_pragmas, name) ||
            permissions_allow_pragma(c, name, argument))
            return NULL;
        return permissions_refuse_feature(p, "PRAGMA", name, "execute");
    case ACCESS_SETTING:
        if (!permissions_setting_differs(c, name, argument)) return NULL;
        return permissions_refuse_setting(p, name);
    case ACCESS_BLOB_MATCHING:
        if (!(c->overlay & CONN_LIKE_SKIPS_BLOBS)) return NULL;
        return permissions_refuse_setting(p, name);
    case ACCESS_TIME_ZONE:
        if (!(c->overlay & CONN_IGNORES_ZONE)) return NULL;
        return permissions_refuse_setting(p, name);
    case ACCESS_STATEMENT: break;
    }
    return permissions_refuse_feature(p, "statement", name, "execute");
}

static const char *permissions_refuse(struct access_policy *policy, enum access_kind kind,
                                      const char *name, const char *argument)
{
    struct db_conn *c = LIST_ITEM(policy, struct db_conn, permissions.policy);
    const char *refusal = permissions_decide(c, kind, name, argument);

    /* While a cached statement runs, these still describe an earlier one. */
    if (refusal) {
        c->seen.refused = NULL;
        c->seen.refused_pragma = NULL;
    }
    return refusal;
}

void permissions_use(struct db_conn *c, const char *grants)
{
    c->permissions.policy.refuse = permissions_refuse;
    c->permissions.grants = grants;
    access_set_policy(c->sqlite, grants ? &c->permissions.policy : NULL);
}
