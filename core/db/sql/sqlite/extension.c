/* SPDX-License-Identifier: MIT */
/* Implements core/db/sql/extension.h. Functions with SQLite's names replace its own. */
#include "core/db/sql/extension.h"

/* --- entry points ------------------------------------------------------------------- */

static const char EXTENSION_LOADED[] = "rqlited.extension"; /* client data key */

static _Thread_local struct {
    const Btree *tree; /* must not be written */
    bool refused;
} extension_guard;

SQLITE_PRIVATE int sqlite3BtreeBeginTrans(Btree *tree, int write, int *schema_version)
{
    if (tree->db->limited_call) return access_refuse_call(tree->db);
    if (!write || tree != extension_guard.tree)
        return plain_sqlite3BtreeBeginTrans(tree, write, schema_version);
    extension_guard.refused = true;
    return SQLITE_READONLY;
}

/* Leaves no statement running and no transaction open. */
static int extension_run_entry_point(sqlite3 *db, const char *path, char **error)
{
    int rc = sqlite3_load_extension(db, path, NULL, error);

    for (sqlite3_stmt *s = NULL; (s = sqlite3_next_stmt(db, s));)
        if (sqlite3_stmt_busy(s)) sqlite3_reset(s);
    if (!db->autoCommit) sqlite3_exec(db, "ROLLBACK", NULL, NULL, NULL);
    return rc;
}

static void extension_set_main(sqlite3 *db, Btree *tree)
{
    sqlite3ExpirePreparedStatements(db, 0);
    sqlite3ResetAllSchemasOfConnection(db);
    db->aDb[0].pBt = tree;
}

static int extension_run_on_scratch(sqlite3 *db, const char *path, char **error)
{
    const sqlite3 saved = *db;
    Btree *real = db->aDb[0].pBt, *scratch = NULL;
    int rc = sqlite3BtreeOpen(db->pVfs, ":memory:", db, &scratch, 0,
                              SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE |
                                  SQLITE_OPEN_MAIN_DB);

    if (rc != SQLITE_OK) return rc;
    /* Neither the effect hash nor change capture may see these writes. */
    db->xPreUpdateCallback = NULL;
    db->xCommitCallback = NULL;
    if (!db->xRollbackCallback) db->pRollbackArg = NULL;
    extension_set_main(db, scratch);
    rc = extension_run_entry_point(db, path, error);
    extension_set_main(db, real);
    sqlite3BtreeClose(scratch);
    sqlite3_preupdate_hook(db, saved.xPreUpdateCallback, saved.pPreUpdateArg);
    sqlite3_commit_hook(db, saved.xCommitCallback, saved.pCommitArg);
    sqlite3_rollback_hook(db, saved.xRollbackCallback, saved.pRollbackArg);
    db->lastRowid = saved.lastRowid;
    db->nChange = saved.nChange;
    db->nTotalChange = saved.nTotalChange;
    if (!(saved.mDbFlags & DBFLAG_EncodingFixed)) db->mDbFlags &= ~DBFLAG_EncodingFixed;
    return rc;
}

int extension_load(sqlite3 *db, const char *path, bool *wrote, char **error)
{
    const u64 query_only = db->flags & SQLITE_QueryOnly;
    int rc = sqlite3_set_clientdata(db, EXTENSION_LOADED, db, NULL);

    db->flags &= ~query_only;
    extension_guard.tree = db->aDb[0].pBt;
    extension_guard.refused = false;
    if (rc == SQLITE_OK) rc = extension_run_entry_point(db, path, error);
    extension_guard.tree = NULL;
    *wrote = extension_guard.refused;
    if (*wrote) {
        sqlite3_free(*error);
        *error = NULL;
        rc = extension_run_on_scratch(db, path, error);
    }
    db->flags |= query_only;
    return rc;
}

/* Drops one reference of a program to a virtual table. False if it has none. */
static bool extension_release_table(Op *ops, int n)
{
    for (Op *op = ops; op < ops + n; op++) {
        if (op->p4type != P4_VTAB) continue;
        op->p4type = P4_NOTUSED;
        sqlite3VtabUnlock(op->p4.pVtab);
        return true;
    }
    return false;
}

/* Two virtual tables that hold statements on each other are never disconnected. A release can
 * finalize any statement, so the caller repeats this until it returns false. */
static bool extension_break_cycle(sqlite3 *db)
{
    for (Vdbe *s = db->pVdbe; s; s = s->pVNext) {
        if (s->eVdbeState == VDBE_RUN_STATE) continue;
        s->expired = 1;
        if (extension_release_table(s->aOp, s->nOp)) return true;
        for (SubProgram *p = s->pProgram; p; p = p->pNext)
            if (extension_release_table(p->aOp, p->nOp)) return true;
    }
    return false;
}

/* Statements that an extension never finalizes would keep the connection and its locks.
 * The first attempt disconnects the virtual tables, which finalize their own. */
int sqlite3_close(sqlite3 *db)
{
    int rc = sqlite3Close(db, 0);

    if (rc != SQLITE_BUSY) return rc;
    while (extension_break_cycle(db)) continue;
    while (db->pVdbe && sqlite3_get_clientdata(db, EXTENSION_LOADED))
        sqlite3_finalize((sqlite3_stmt *)db->pVdbe);
    return sqlite3Close(db, 0);
}

/* --- functions ---------------------------------------------------------------------- */

unsigned extension_function_count(sqlite3 *db)
{
    return db->aFunc.count;
}

void extension_call_replaced(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    FuncDef *ours = ctx->pFunc;
    const char *name = ours->zName;
    FuncDef *builtin =
        sqlite3FunctionSearch(SQLITE_FUNC_HASH(name[0], sqlite3Strlen30(name)), name);

    while (builtin->nArg != argc) builtin = builtin->pNext;
    ctx->pFunc = builtin; /* for its user data */
    builtin->xSFunc(ctx, argc, argv);
    ctx->pFunc = ours;
}

void extension_call_rtreecheck(sqlite3_context *ctx, int argc, sqlite3_value **argv)
{
    rtreecheck(ctx, argc, argv);
}

static _Thread_local void (*extension_fill)(int, void *);

void extension_set_randomness(void (*fill)(int, void *))
{
    extension_fill = fill;
}

static void extension_randomness(int len, void *out)
{
    (extension_fill && len > 0 && out ? extension_fill : sqlite3_randomness)(len, out);
}

/* --- shadow tables ------------------------------------------------------------------ */

/* Is name VTAB_suffix for a virtual table of an extension, and for none of SQLite's own
 * modules? xShadowName cannot decide this: sqlite-vec omits its largest tables there. */
static bool extension_owns_name(sqlite3 *db, const Schema *schema, const char *name)
{
    char prefix[512];
    bool owned = false;

    for (size_t n = 0; name[n] && n < sizeof prefix; prefix[n] = name[n], n++) {
        if (name[n] != '_') continue;
        prefix[n] = '\0';
        const Table *t = sqlite3HashFind(&schema->tblHash, prefix);
        const Module *m =
            t && IsVirtual(t) ? sqlite3HashFind(&db->aModule, t->u.vtab.azArg[0]) : NULL;

        if (!m || !m->pModule->xUpdate) continue;
        int (*owns)(const char *) =
            m->pModule->iVersion >= 3 ? m->pModule->xShadowName : NULL;

        if (owns != fts3ShadowName && owns != fts5ShadowName && owns != rtreeShadowName)
            owned = true;
        else if (owns(name + n + 1))
            return false;
    }
    return owned;
}

bool extension_row_is_binary_storage(sqlite3 *db)
{
    const Table *t = db->pPreUpdate->pTab;

    if (db->nVdbeExec < 2 || db->nExtension == 0) return false; /* a client's statement */
    for (int i = 0; i < t->nCol; i++)
        if (t->aCol[i].eCType == COLTYPE_BLOB)
            return extension_owns_name(db, t->pSchema, t->zName);
    return false;
}

/* Some modules leave it to the user to rename their shadow tables, which defensive mode
 * forbids. A shadow table with a trigger would make the schema unreadable. */
static bool extension_allows_rename(sqlite3 *db, const Table *t, const char *to)
{
    const char *in = db->aDb[sqlite3SchemaToIndex(db, t->pSchema)].zDbSName;

    return IsOrdinaryTable(t) && !t->pTrigger &&
           (!(t->tabFlags & TF_Shadow) ||
            extension_owns_name(db, t->pSchema, t->zName)) &&
           (!sqlite3ShadowTableName(db, to, in) ||
            extension_owns_name(db, t->pSchema, to));
}
