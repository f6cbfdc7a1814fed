/* SPDX-License-Identifier: MIT */
/*
 * temp: temp.pragma_x is always SQLite's own table, and pages are loaded on demand
 * (temp_source.h).
 *
 * A database may have tables and views of any name, also "pragma_index_xinfo".  So our own
 * SQL, which has neither a budget nor an authorizer, asks for SQLite's as "temp.".  Nobody may
 * put another there.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
#include "core/db/sql/temp_source.h"

static void temp_refuse_name(Parse *p, const Table *t, const char *name)
{
    if (p->db->init.busy || t->pSchema != p->db->aDb[1].pSchema) return;
    if (sqlite3_strnicmp(name, "pragma_", 7) == 0 && pragmaLocate(name + 7))
        sqlite3ErrorMsg(p,
                        "a temporary table or view cannot be called %s, as SQLite has a "
                        "table of that name: take another",
                        name);
}

void sqlite3StartTable(Parse *p, Token *name, Token *more, int is_temp, int is_view,
                       int is_virtual, int may_exist)
{
    plain_sqlite3StartTable(p, name, more, is_temp, is_view, is_virtual, may_exist);
    if (p->pNewTable) temp_refuse_name(p, p->pNewTable, p->pNewTable->zName);
}

void sqlite3AlterRenameTable(Parse *p, SrcList *table, Token *to)
{
    char *name = sqlite3NameFromToken(p->db, to);
    const Table *t = name && table ? sqlite3LocateTableItem(p, 0, &table->a[0]) : NULL;
    const u64 defensive = p->db->flags & SQLITE_Defensive;

    if (t) access_rename(p, t, name);
    if (t && !p->nErr) temp_refuse_name(p, t, name);
    if (t && p->db->nExtension > 0 && extension_allows_rename(p->db, t, name))
        p->db->flags &= ~defensive;
    sqlite3DbFree(p->db, name);
    if (p->nErr)
        sqlite3SrcListDelete(p->db, table);
    else
        plain_sqlite3AlterRenameTable(p, table, to);
    p->db->flags |= defensive;
}

static const char TEMP_SOURCE_KEY[] = "TEMP source";

struct temp_source *temp_source_of(sqlite3 *db)
{
    return sqlite3_get_clientdata(db, TEMP_SOURCE_KEY);
}

/* A loaded page is dirty, like the committed pages of any TEMP database. So the pager keeps it
 * in its cache or its file, and journals it before a change. */
static int temp_get_page(Pager *pager, Pgno number, DbPage **out, int flags)
{
    const BtShared *btree = pager->pBusyHandlerArg;
    struct temp_source *source = temp_source_of(btree->db);

    /* A closing connection frees the source before its rollback, which needs no new page. */
    if (!source || number == 0 || number > source->pages || source->loaded[number])
        return getPageNormal(pager, number, out, flags);
    const void *content = source->page(source, number);

    *out = NULL;
    int rc = content ? getPageNormal(pager, number, out, flags) : SQLITE_ABORT;

    if (rc != SQLITE_OK) return rc;
    if (number <= pager->dbSize && !(flags & PAGER_GET_NOCONTENT))
        memcpy((*out)->pData, content, DB_PAGE);
    sqlite3PcacheMakeDirty(*out);
    source->loaded[number] = true;
    return SQLITE_OK;
}

int temp_source_attach(sqlite3 *db, struct temp_source *source)
{
    Btree *btree = db->aDb[1].pBt;
    int rc = sqlite3_set_clientdata(db, TEMP_SOURCE_KEY, source, free);

    if (rc != SQLITE_OK) return rc;
    if (!btree || btree->pBt->pPage1 || sqlite3BtreeGetPageSize(btree) != DB_PAGE)
        return SQLITE_MISUSE;
    Pager *pager = sqlite3BtreePager(btree);

    pager_reset(pager);
    pager->dbSize = source->pages;
    pager->xGet = temp_get_page;
    sqlite3ResetAllSchemasOfConnection(db);
    return SQLITE_OK;
}
