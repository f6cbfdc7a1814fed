/* SPDX-License-Identifier: MIT */
/*
 * temp: temp.pragma_x is always SQLite's own table.
 *
 * A database may have tables and views of any name, also "pragma_index_xinfo".  So our own
 * SQL, which has neither a budget nor an authorizer, asks for SQLite's as "temp.".  Nobody may
 * put another there.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */

static void temp_refuse_name(Parse *p, const Table *t, const char *name)
{
    if (p->db->init.busy || t->pSchema != p->db->aDb[1].pSchema || !work_is_bound())
        return;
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

    if (t) temp_refuse_name(p, t, name);
    if (t && p->db->nExtension > 0 && extension_allows_rename(p->db, t, name))
        p->db->flags &= ~defensive;
    sqlite3DbFree(p->db, name);
    if (p->nErr)
        sqlite3SrcListDelete(p->db, table);
    else
        plain_sqlite3AlterRenameTable(p, table, to);
    p->db->flags |= defensive;
}
