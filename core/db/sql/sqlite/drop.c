/* SPDX-License-Identifier: MIT */
/*
 * Table rebuilds under foreign keys that the client did not request [sql#drop-table].
 *
 * SQLite only counts deferred violations, and subtracts one for each child that gets a parent.
 * So when a parent table returns within its transaction, the count must include exactly the
 * children that it lacks. Otherwise they would cancel other violations.
 */
#include "core/db/sql/drop.h"

/* A foreign key whose parent was dropped or renamed in the open transaction. */
struct drop_key {
    struct drop_key *next; /* older */
    i64 settled; /* orphans that are counted already, or that were there before */
    char name[];
};

enum drop_event { DROP_DROPPED, DROP_RENAMED, DROP_RETURNED };

void drop_keep_children(sqlite3 *db, bool on)
{
    db->keeps_children = on;
}

static bool drop_has_action(const FKey *key)
{
    return key->aAction[0] > OE_Restrict;
}

/* SQLite disables triggers only for the implicit DELETE of DROP TABLE. */
static bool drop_skips_key(const Parse *parse, const FKey *key)
{
    return parse->disableTriggers && parse->db->keeps_children && drop_has_action(key);
}

static void drop_forget_keys(sqlite3 *db)
{
    while (db->dropped_keys) {
        struct drop_key *key = db->dropped_keys;

        db->dropped_keys = key->next;
        sqlite3_free(key);
    }
}

/* As in PRAGMA foreign_key_list. */
static int drop_key_id(const FKey *key)
{
    int id = 0;

    for (const FKey *k = key->pFrom->u.tab.pFKey; k != key; k = k->pNextFrom) id++;
    return id;
}

/* Counts the key's orphans, or all rows that need a parent. */
static int drop_count(sqlite3 *db, const char *schema, const FKey *key, bool all, i64 *n)
{
    const Table *child = key->pFrom;
    const int id = drop_key_id(key);
    sqlite3_str *text = sqlite3_str_new(db);
    sqlite3_xauth authorizer = db->xAuth;
    sqlite3_stmt *s = NULL;

    sqlite3_str_appendf(text,
                        all ? "SELECT 1 FROM \"%w\".\"%w\" WHERE 1"
                            : "PRAGMA \"%w\".foreign_key_check(\"%w\")",
                        schema, child->zName);
    for (int i = 0; all && i < key->nCol; i++)
        sqlite3_str_appendf(text, " AND \"%w\" NOTNULL",
                            child->aCol[key->aCol[i].iFrom].zCnName);
    char *sql = sqlite3_str_finish(text);

    db->xAuth = NULL;
    int rc = sql ? sqlite3_prepare_v2(db, sql, -1, &s, NULL) : SQLITE_NOMEM;

    *n = 0;
    while (rc == SQLITE_OK && sqlite3_step(s) == SQLITE_ROW)
        *n += all || sqlite3_column_int(s, 3) == id;
    if (rc == SQLITE_OK) rc = sqlite3_finalize(s);
    db->xAuth = authorizer;
    sqlite3_free(sql);
    return rc;
}

static int drop_note_key(sqlite3 *db, const char *schema, const FKey *key,
                         const char *name, enum drop_event event)
{
    struct drop_key *noted = sqlite3_malloc64(sizeof *noted + strlen(name) + 1);
    bool counted = event == DROP_DROPPED && !drop_has_action(key);

    if (!noted) return SQLITE_NOMEM;
    memcpy(noted->name, name, strlen(name) + 1);
    noted->next = db->dropped_keys;
    db->dropped_keys = noted;
    return drop_count(db, schema, key, counted, &noted->settled);
}

static int drop_recount_key(sqlite3 *db, const char *schema, const FKey *key,
                            const char *name)
{
    const struct drop_key *noted = db->dropped_keys;
    i64 *violations = key->isDeferred ? &db->nDeferredCons : &db->nDeferredImmCons;
    i64 orphans;

    if (!key->isDeferred && !(db->flags & SQLITE_DeferFKs)) return SQLITE_OK;
    while (noted && sqlite3StrICmp(noted->name, name) != 0) noted = noted->next;
    if (!noted) return SQLITE_OK;
    int rc = drop_count(db, schema, key, false, &orphans);

    if (rc == SQLITE_OK) *violations = MAX(0, *violations + orphans - noted->settled);
    return rc;
}

/* Arguments: the index of the database, the parent's name and the event. */
static void drop_on_event(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    sqlite3 *db = sqlite3_context_db_handle(context);
    const Db *in = &db->aDb[sqlite3_value_int(argv[0])];
    const char *parent = (const char *)sqlite3_value_text(argv[1]);
    enum drop_event event = (enum drop_event)sqlite3_value_int(argv[2]);
    int rc = parent ? SQLITE_OK : SQLITE_NOMEM;

    (void)argc;
    for (const FKey *key = parent ? sqlite3HashFind(&in->pSchema->fkeyHash, parent)
                                  : NULL;
         key && rc == SQLITE_OK; key = key->pNextTo) {
        char *name = sqlite3_mprintf("%Q %Q %Q %d", in->zDbSName, parent,
                                     key->pFrom->zName, drop_key_id(key));

        if (!name)
            rc = SQLITE_NOMEM;
        else if (event == DROP_RETURNED)
            rc = drop_recount_key(db, in->zDbSName, key, name);
        else
            rc = drop_note_key(db, in->zDbSName, key, name, event);
        sqlite3_free(name);
        /* "foreign key mismatch", which SQLite reports when a row is written. */
        if (rc == SQLITE_ERROR) rc = SQLITE_OK;
    }
    if (rc != SQLITE_OK) sqlite3_result_error_code(context, rc);
}

static void drop_code_event(Parse *parse, Schema *schema, const char *parent,
                            enum drop_event event)
{
    static FuncDef function = {.nArg = 3,
                               .funcFlags = SQLITE_UTF8,
                               .xSFunc = drop_on_event,
                               .zName = "parent_event"};
    sqlite3 *db = parse->db;

    if (db->autoCommit || db->init.busy || parse->nErr ||
        parse->eParseMode != PARSE_MODE_NORMAL || !(db->flags & SQLITE_ForeignKeys) ||
        !(event == DROP_RETURNED ? db->dropped_keys != NULL : db->keeps_children) ||
        !sqlite3HashFind(&schema->fkeyHash, parent))
        return;
    Vdbe *v = sqlite3GetVdbe(parse);
    int first = parse->nMem + 1;

    parse->nMem += 4;
    sqlite3VdbeMultiLoad(v, first, "isiX", sqlite3SchemaToIndex(db, schema), parent,
                         (int)event);
    sqlite3VdbeAddFunctionCall(parse, 0, first, first + 3, 3, &function, 0);
}

static void drop_before_drop(Parse *parse, const Table *table)
{
    drop_code_event(parse, table->pSchema, table->zName, DROP_DROPPED);
}

/* Only with legacy_alter_table do the children keep the old name. */
static void drop_before_rename(Parse *parse, const Table *table)
{
    if (parse->db->flags & SQLITE_LegacyAlter)
        drop_code_event(parse, table->pSchema, table->zName, DROP_RENAMED);
}

static void drop_after_naming(Parse *parse, const Table *table, const char *name)
{
    drop_code_event(parse, table->pSchema, name, DROP_RETURNED);
}
