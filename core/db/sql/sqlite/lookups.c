/* SPDX-License-Identifier: MIT */
/*
 * REINDEX, integrity_check and dbstat go through the whole schema to find the one object that
 * they name. A load or an upgrade calls them for each table, so these go straight to it.
 */

/* True if the statement names only this index. */
static bool lookups_reindex(Parse *parse, Index *index, const Table *table, int database)
{
    if (!index || table) return false;
    if (index->pSchema != parse->db->aDb[database].pSchema) return true;
    sqlite3BeginWriteOperation(parse, 0, database);
    sqlite3RefillIndex(parse, index, -1);
    return true;
}

/* The tables to check. If one is named, its list is built in the caller's zeroed storage. */
static Hash *lookups_checked_tables(Schema *schema, Table *named, Hash *list,
                                    HashElem *only)
{
    if (!named || !IsOrdinaryTable(named) || named->pSchema != schema)
        return &schema->tblHash;
    only->data = named;
    list->first = only;
    return list;
}

/* Replaces dbstat's query of the schema table, if the schema in memory is current and has an
 * index of that name. The new query takes fewer steps, and still holds a read transaction. */
static bool lookups_select_index(sqlite3_str *sql, sqlite3 *db, int database,
                                 const char *name)
{
    const Db *in = &db->aDb[database];
    u32 cookie;

    if (sqlite3BtreeTxnState(in->pBt) == SQLITE_TXN_NONE) return false;
    const Index *index = sqlite3HashFind(&in->pSchema->idxHash, name);

    sqlite3BtreeGetMeta(in->pBt, BTREE_SCHEMA_VERSION, &cookie);
    if (!index || strcmp(index->zName, name) != 0 || index->tnum == index->pTable->tnum ||
        (int)cookie != in->pSchema->schema_cookie)
        return false;
    sqlite3_str_truncate(sql, 0);
    sqlite3_str_appendf(sql,
                        "SELECT * FROM (SELECT %Q AS name, %u, 'index' FROM "
                        "\"%w\".sqlite_schema LIMIT 1)",
                        name, index->tnum, in->zDbSName);
    return true;
}
