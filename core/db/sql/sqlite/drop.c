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
    i64 settled;       /* orphans that are counted already, or that were there before */
    bool lacks_column; /* the parent has returned without one, so nothing was counted */
    char name[];
};

enum drop_event { DROP_DROPPED, DROP_RENAMED, DROP_RETURNED, DROP_COLUMN_RENAMED };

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

/* For sqlite3_free(). */
static char *drop_key_name(const char *schema, const FKey *key, const char *child)
{
    return sqlite3_mprintf("%Q %Q %Q %d", schema, key->zTo, child, drop_key_id(key));
}

static struct drop_key *drop_find_note(const sqlite3 *db, const char *name)
{
    struct drop_key *noted = db->dropped_keys;

    while (noted && sqlite3StrICmp(noted->name, name) != 0) noted = noted->next;
    return noted;
}

static int drop_add_note(sqlite3 *db, const char *name, i64 settled)
{
    struct drop_key *noted = sqlite3_malloc64(sizeof *noted + strlen(name) + 1);

    if (!noted) return SQLITE_NOMEM;
    *noted = (struct drop_key){.next = db->dropped_keys, .settled = settled};
    memcpy(noted->name, name, strlen(name) + 1);
    db->dropped_keys = noted;
    return SQLITE_OK;
}

/* The parent's column for column i of the key, and its collation. NULL if there is none. */
static const char *drop_parent_column(Table *parent, const FKey *key, int i,
                                      const char **collation)
{
    const Index *primary = sqlite3PrimaryKeyIndex(parent);
    int column = key->nCol == 1 ? parent->iPKey : -1;

    *collation = NULL;
    if (key->aCol[i].zCol) {
        column = sqlite3ColumnIndex(parent, key->aCol[i].zCol);
        if (column >= 0) *collation = sqlite3ColumnColl(&parent->aCol[column]);
    } else if (primary && primary->nKeyCol == key->nCol) {
        column = primary->aiColumn[i];
        *collation = primary->azColl[i];
    }
    if (!*collation) *collation = sqlite3StrBINARY;
    return column < 0 ? NULL : parent->aCol[column].zCnName;
}

/* Unlike PRAGMA foreign_key_check, it needs no unique index, which a rebuild creates last. The
 * unary plus leaves the affinity to the parent. False if the parent lacks a column. */
static bool drop_append_lacks_parent(sqlite3_str *text, const char *schema, Table *parent,
                                     const FKey *key)
{
    const char *collation;

    sqlite3_str_appendall(text, " AND CASE WHEN ");
    for (int i = 0; i < key->nCol; i++) {
        if (!drop_parent_column(parent, key, i, &collation)) return false;
        sqlite3_str_appendf(text, "%c+\"%w\" COLLATE \"%w\"", i ? ',' : '(',
                            key->pFrom->aCol[key->aCol[i].iFrom].zCnName, collation);
    }
    for (int i = 0; i < key->nCol; i++)
        sqlite3_str_appendf(text, "%s\"%w\"", i ? "," : ") IN (SELECT ",
                            drop_parent_column(parent, key, i, &collation));
    sqlite3_str_appendf(text, " FROM \"%w\".\"%w\") THEN 0 ELSE 1 END", schema,
                        parent->zName);
    return true;
}

/* Counts the key's orphans, or all rows that need a parent. */
static int drop_count(sqlite3 *db, const char *schema, Table *parent, const FKey *key,
                      bool all, i64 *n)
{
    const Table *child = key->pFrom;
    sqlite3_str *text = sqlite3_str_new(db);
    sqlite3_xauth authorizer = db->xAuth;
    sqlite3_stmt *s = NULL;

    sqlite3_str_appendf(text, "SELECT count(*) FROM \"%w\".\"%w\" WHERE 1", schema,
                        child->zName);
    for (int i = 0; i < key->nCol; i++)
        sqlite3_str_appendf(text, " AND \"%w\" NOTNULL",
                            child->aCol[key->aCol[i].iFrom].zCnName);
    bool fits = all || drop_append_lacks_parent(text, schema, parent, key);
    char *sql = sqlite3_str_finish(text);
    int rc = !sql ? SQLITE_NOMEM : fits ? SQLITE_OK : SQLITE_ERROR;

    db->xAuth = NULL;
    if (rc == SQLITE_OK) rc = sqlite3_prepare_v2(db, sql, -1, &s, NULL);
    *n =
        rc == SQLITE_OK && sqlite3_step(s) == SQLITE_ROW ? sqlite3_column_int64(s, 0) : 0;
    if (rc == SQLITE_OK) rc = sqlite3_finalize(s);
    db->xAuth = authorizer;
    sqlite3_free(sql);
    return rc;
}

/* DROP TABLE skips a key whose unique index has been dropped before. */
static bool drop_counts_children(sqlite3 *db, Table *parent, FKey *key)
{
    Index *index = NULL;
    Parse silent;

    if (drop_has_action(key)) return false;
    sqlite3ParseObjectInit(&silent, db);
    silent.disableTriggers = 1;
    bool is_found = plain_sqlite3FkLocateIndex(&silent, parent, key, &index, NULL) == 0;

    sqlite3ParseObjectReset(&silent);
    return is_found;
}

static int drop_note_key(sqlite3 *db, const char *schema, Table *parent, FKey *key,
                         const char *name, enum drop_event event)
{
    bool counted = event == DROP_DROPPED && drop_counts_children(db, parent, key);
    i64 settled;
    int rc = drop_count(db, schema, parent, key, counted, &settled);

    return rc == SQLITE_OK || rc == SQLITE_ERROR ? drop_add_note(db, name, settled) : rc;
}

static int drop_recount_key(sqlite3 *db, const char *schema, Table *parent,
                            const FKey *key, const char *name, enum drop_event event)
{
    struct drop_key *noted = drop_find_note(db, name);
    i64 *violations = key->isDeferred ? &db->nDeferredCons : &db->nDeferredImmCons;
    i64 orphans;

    if (!noted || (!key->isDeferred && !(db->flags & SQLITE_DeferFKs))) return SQLITE_OK;
    if (event == DROP_COLUMN_RENAMED && !noted->lacks_column) return SQLITE_OK;
    int rc = drop_count(db, schema, parent, key, false, &orphans);

    noted->lacks_column = rc == SQLITE_ERROR;
    if (rc == SQLITE_OK) *violations = MAX(0, *violations + orphans - noted->settled);
    return rc;
}

/* Arguments: the index of the database, the parent's name and the event. */
static void drop_on_event(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    sqlite3 *db = sqlite3_context_db_handle(context);
    const Db *in = &db->aDb[sqlite3_value_int(argv[0])];
    const char *table = (const char *)sqlite3_value_text(argv[1]);
    Table *parent = table ? sqlite3HashFind(&in->pSchema->tblHash, table) : NULL;
    enum drop_event event = (enum drop_event)sqlite3_value_int(argv[2]);
    int rc = table ? SQLITE_OK : SQLITE_NOMEM;

    (void)argc;
    for (FKey *key = parent ? sqlite3HashFind(&in->pSchema->fkeyHash, table) : NULL;
         key && rc == SQLITE_OK; key = key->pNextTo) {
        char *name = drop_key_name(in->zDbSName, key, key->pFrom->zName);

        if (!name)
            rc = SQLITE_NOMEM;
        else if (event >= DROP_RETURNED)
            rc = drop_recount_key(db, in->zDbSName, parent, key, name, event);
        else
            rc = drop_note_key(db, in->zDbSName, parent, key, name, event);
        sqlite3_free(name);
        /* The parent lacks the key's columns, which SQLite reports when a row is written. */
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
        !(event >= DROP_RETURNED ? db->dropped_keys != NULL : db->keeps_children) ||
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

/* The old notes stay, in case the rename is rolled back. */
static void drop_after_rename(Parse *parse, const Table *child, const char *new_name)
{
    sqlite3 *db = parse->db;
    const char *schema = db->aDb[sqlite3SchemaToIndex(db, child->pSchema)].zDbSName;

    if (!db->dropped_keys || !IsOrdinaryTable(child)) return;
    for (const FKey *key = child->u.tab.pFKey; key; key = key->pNextFrom) {
        char *from = drop_key_name(schema, key, child->zName);
        char *to = drop_key_name(schema, key, new_name);
        const struct drop_key *noted = from ? drop_find_note(db, from) : NULL;

        if (!from || !to || (noted && drop_add_note(db, to, noted->settled) != SQLITE_OK))
            sqlite3OomFault(db);
        sqlite3_free(from);
        sqlite3_free(to);
    }
}

static void drop_after_column(Parse *parse, const Table *table)
{
    drop_code_event(parse, table->pSchema, table->zName, DROP_COLUMN_RENAMED);
}

static void drop_after_naming(Parse *parse, const Table *table, const char *name)
{
    drop_code_event(parse, table->pSchema, name, DROP_RETURNED);
}
