/* SPDX-License-Identifier: MIT */
/*
 * made: a new table, index or trigger is read without the rest of the schema.
 *
 * SQLite looks for its row, and those of the indexes that come with a table, by their name in
 * all of the schema table.  So a dump with 8,000 tables took it some seconds, in which nobody
 * else could write.  These rows are its last ones, unless the largest number is taken: then
 * rows get any that is free.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
#define MADE_IN "\"%w\"." LEGACY_SCHEMA_TABLE

void sqlite3VdbeAddParseSchemaOp(Vdbe *v, int i, char *where, u16 p5)
{
    sqlite3 *db = v->db;
    const char *in = db->aDb[i].zDbSName;
    /* The table's own row is the first of them. */
    const char *first =
        where && strncmp(where, "tbl_name=", 9) == 0 ? " AND name=tbl_name" : "";

    if (where) {
        char *last = sqlite3MPrintf(
            db,
            "rowid>=CASE (SELECT max(rowid) FROM " MADE_IN
            ") WHEN 9223372036854775807 THEN (SELECT min(rowid) FROM " MADE_IN
            ") ELSE (SELECT rowid FROM " MADE_IN
            " WHERE %s%s ORDER BY rowid DESC LIMIT 1) END AND %s",
            in, in, in, where, first, where);
        sqlite3DbFree(db, where);
        where = last;
    }
    plain_sqlite3VdbeAddParseSchemaOp(v, i, where, p5);
}

/* Whenever the schema changes, it also looks at each table for what foreign keys have kept. */
void sqlite3FkClearTriggerCache(sqlite3 *db, int i)
{
    if (sqliteHashCount(&db->aDb[i].pSchema->fkeyHash) > 0)
        plain_sqlite3FkClearTriggerCache(db, i);
}
