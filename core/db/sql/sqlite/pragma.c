/* SPDX-License-Identifier: MIT */
/*
 * pragma: a PRAGMA that goes through all tables counts for each of them, and so does REINDEX.
 *
 * It does so while it is prepared, and allocates nothing for the tables that it passes over.  As
 * a table-valued function it is prepared again for each row of a join.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */

/* In bytes of work.  table_list looks for a view or virtual table whose columns it does not know,
 * and begins anew after each: with one that stays unknown, once for every table. */
static u64 pragma_walk(const Schema *schema, bool lists)
{
    enum { TABLE = 128, LETTER = 4 };
    u64 tables = (u64)sqliteHashCount(&schema->tblHash), work = tables * TABLE;
    bool unknown = false;

    for (HashElem *e = sqliteHashFirst(&schema->tblHash); e; e = sqliteHashNext(e)) {
        const Table *t = sqliteHashData(e);

        work += strlen(t->zName) * LETTER;
        unknown |= t->nCol == 0;
    }
    return work + (lists && unknown ? tables * tables * PLACE : 0);
}

/* NULL: SQLite does not know it. */
static const PragmaName *pragma_named(sqlite3 *db, const Token *name)
{
    char *text = sqlite3NameFromToken(db, name);
    const PragmaName *p = text ? pragmaLocate(text) : NULL;

    sqlite3DbFree(db, text);
    return p;
}

void sqlite3Pragma(Parse *parse, Token *first, Token *second, Token *value, int minus)
{
    sqlite3 *db = parse->db;

    plain_sqlite3Pragma(parse, first, second, value, minus);
    if (parse->nErr) return;
    const PragmaName *p = pragma_named(db, second && second->n > 0 ? second : first);
    bool lists = p && p->ePragTyp == PragTyp_TABLE_LIST;

    if (!p || !(lists || p->ePragTyp == PragTyp_INTEGRITY_CHECK ||
                p->ePragTyp == PragTyp_OPTIMIZE ||
                (p->ePragTyp == PragTyp_FOREIGN_KEY_CHECK && !value)))
        return;
    /* A check of one table skips the others (lookups.c). */
    if (p->ePragTyp == PragTyp_INTEGRITY_CHECK && value) return;
    for (int i = 0; i < db->nDb; i++)
        if (db->aDb[i].pSchema) work_on(pragma_walk(db->aDb[i].pSchema, lists));
}

/* Whatever it names, and also if it finds nothing to do. */
void sqlite3Reindex(Parse *parse, Token *first, Token *second)
{
    enum { EACH = 64 }; /* places, for a table or an index */
    sqlite3 *db = parse->db;

    access_statement(parse, "REINDEX");
    if (!parse->nErr) plain_sqlite3Reindex(parse, first, second);
    for (int i = 0; i < db->nDb; i++) {
        const Schema *s = db->aDb[i].pSchema;

        if (s) work_on_list(EACH * ((u64)s->tblHash.count + s->idxHash.count));
    }
}

static int collationMatch(const char *name, Index *x)
{
    enum { COLUMN = 16 }; /* places */

    if (!work_on_list(COLUMN * (u64)x->nColumn)) return 0;
    return plain_collationMatch(name, x);
}
