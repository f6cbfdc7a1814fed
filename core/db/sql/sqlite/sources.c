/* SPDX-License-Identifier: MIT */
/* The tables of main on which a query depends, including those behind virtual tables. */
#include "core/db/sql/sources.h"

enum { SOURCES_DEPTH_MAX = 2 }; /* external content may name its own full-text table */

struct sources_walk {
    sqlite3 *db;
    sources_test test;
    const void *arg;
    int depth;
};

static bool sources_walk_program(struct sources_walk *w, const Vdbe *v);

static bool sources_has_root(const Table *table, Pgno root)
{
    for (const Index *i = table->pIndex; i; i = i->pNext)
        if (i->tnum == root) return true;
    return table->tnum == root;
}

static bool sources_walk_btree(struct sources_walk *w, Pgno root)
{
    if (root == SCHEMA_ROOT) return true;
    for (HashElem *e = sqliteHashFirst(&w->db->aDb[0].pSchema->tblHash); e;
         e = sqliteHashNext(e)) {
        const Table *table = sqliteHashData(e);

        /* No hook reports SQLite's writes to its own tables. */
        if (sources_has_root(table, root))
            return sqlite3StrNICmp(table->zName, "sqlite_", 7) != 0 &&
                   w->test(w->arg, table->zName);
    }
    return false;
}

/* Takes over sql. External content may be a view, so SQLite resolves it. */
static bool sources_walk_query(struct sources_walk *w, char *sql)
{
    sqlite3_stmt *s = NULL;
    bool holds = ++w->depth <= SOURCES_DEPTH_MAX && sql &&
                 sqlite3_prepare_v2(w->db, sql, -1, &s, NULL) == SQLITE_OK &&
                 sources_walk_program(w, (const Vdbe *)s);

    w->depth--;
    sqlite3_finalize(s);
    sqlite3_free(sql);
    return holds;
}

/* What the module reads besides its shadow tables. An extension may read anything. */
static bool sources_walk_content(struct sources_walk *w, const sqlite3_vtab *vtab)
{
    const sqlite3_module *module = vtab->pModule;

    if (module->xColumn == fts5ColumnMethod) {
        const Fts5Config *config = ((const Fts5Table *)vtab)->pConfig;

        return config->eContent != FTS5_CONTENT_EXTERNAL ||
               sources_walk_query(w,
                                  sqlite3_mprintf("SELECT * FROM %s", config->zContent));
    }
    if (module->xColumn == fts3ColumnMethod) {
        const Fts3Table *fts = (const Fts3Table *)vtab;

        return !fts->zContentTbl || !*fts->zContentTbl ||
               sources_walk_query(
                   w, sqlite3_mprintf("SELECT * FROM %Q.%Q", fts->zDb, fts->zContentTbl));
    }
    return module->xColumn == rtreeColumn || module->xColumn == geopolyColumn;
}

static bool sources_walk_virtual(struct sources_walk *w, const VTable *instance)
{
    const Hash *tables = &w->db->aDb[0].pSchema->tblHash;
    Table *owner = NULL;

    if (instance->pVtab->pModule->xColumn == jsonEachColumn) return true;
    for (HashElem *e = sqliteHashFirst(tables); e && !owner; e = sqliteHashNext(e)) {
        Table *table = sqliteHashData(e);

        if (IsVirtual(table) && sqlite3GetVTable(w->db, table) == instance) owner = table;
    }
    if (!owner) return false;
    for (HashElem *e = sqliteHashFirst(tables); e; e = sqliteHashNext(e)) {
        const char *name = ((const Table *)sqliteHashData(e))->zName;

        if (plain_sqlite3IsShadowTableOf(w->db, owner, name) && !w->test(w->arg, name))
            return false;
    }
    return sources_walk_content(w, instance->pVtab);
}

static bool sources_walk_program(struct sources_walk *w, const Vdbe *v)
{
    enum { MAIN, TEMP };
    bool holds = v->readOnly;

    for (const Op *op = v->aOp; holds && op < v->aOp + v->nOp; op++) {
        if (op->opcode == OP_VOpen)
            holds = sources_walk_virtual(w, op->p4.pVtab);
        else if (op->opcode == OP_OpenRead || op->opcode == OP_ReopenIdx)
            holds =
                op->p3 == TEMP || (op->p3 == MAIN && sources_walk_btree(w, (Pgno)op->p2));
    }
    return holds;
}

bool sources_all(sqlite3_stmt *query, sources_test test, const void *arg)
{
    struct sources_walk w = {sqlite3_db_handle(query), test, arg, 0};

    return sources_walk_program(&w, (const Vdbe *)query);
}
