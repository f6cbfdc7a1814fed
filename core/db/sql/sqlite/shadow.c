/* SPDX-License-Identifier: MIT */
/*
 * shadow: which tables a virtual one keeps for itself.
 *
 * Nobody may write to such a table, or have a trigger on it, and a schema in which somebody
 * has cannot be read.  SQLite goes by the name alone.  But the full-text index of a table
 * "post_content" may well be called "post": it has made no table of that name, and this one
 * is like any other.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */

#include <stdbool.h>

int weight_lacks(int rc); /* weight.h */
#pragma weak weight_lacks

static bool shadow_fts4_says(const Table *t, const char *option)
{
    size_t n = strlen(option);

    for (int i = 3; i < t->u.vtab.nArg; i++)
        if (sqlite3_strnicmp(t->u.vtab.azArg[i], option, (int)n) == 0 &&
            t->u.vtab.azArg[i][n] == '=')
            return true;
    return false;
}

static bool shadow_fts5_made(sqlite3 *db, Table *t, bool content)
{
    Fts5Config *c = NULL;
    char *error = NULL;
    bool made = true;
    int rc;

    if (db->mallocFailed) return true; /* arguments may be missing */
    /* The schema's name, which SQLite puts there for each call of the module. */
    t->u.vtab.azArg[1] = "main";
    rc = sqlite3Fts5ConfigParse(NULL, db, t->u.vtab.nArg, (const char **)t->u.vtab.azArg,
                                &c, &error);
    /* The schema is read again then, and does not keep what was not found out. */
    if (rc == SQLITE_NOMEM) sqlite3OomFault(db);
    if (rc == SQLITE_OK)
        made = content ? c->eContent == FTS5_CONTENT_NORMAL ||
                             c->eContent == FTS5_CONTENT_UNINDEXED
                       : c->bColumnsize;
    sqlite3Fts5ConfigFree(c);
    sqlite3_free(error);
    return made;
}

int sqlite3IsShadowTableOf(sqlite3 *db, Table *t, const char *name)
{
    if (!plain_sqlite3IsShadowTableOf(db, t, name)) return 0;

    const char *module = t->u.vtab.azArg[0], *suffix = name + strlen(t->zName) + 1;
    bool content = sqlite3_stricmp(suffix, "content") == 0;
    bool sizes = sqlite3_stricmp(suffix, "docsize") == 0;

    if (sqlite3_stricmp(module, "fts3") == 0)
        return !sizes && sqlite3_stricmp(suffix, "stat") != 0;
    if (sqlite3_stricmp(module, "fts4") == 0)
        return !(content && shadow_fts4_says(t, "content")) &&
               !(sizes && shadow_fts4_says(t, "matchinfo"));
    if (sqlite3_stricmp(module, "fts5") == 0 && (content || sizes))
        return shadow_fts5_made(db, t, content);
    return 1;
}

static void shadow_mark(sqlite3 *db, Table *t, const char *suffix)
{
    /* Not by SQLite's allocator, which would count it. */
    size_t size = strlen(t->zName) + strlen(suffix) + 2;
    char *name = malloc(size);
    Table *other;

    if (name == NULL) {
        if (weight_lacks) weight_lacks(SQLITE_NOMEM);
        sqlite3OomFault(db);
        return;
    }
    snprintf(name, size, "%s_%s", t->zName, suffix);
    other = sqlite3HashFind(&t->pSchema->tblHash, name);
    free(name);
    if (!other || !IsOrdinaryTable(other) ||
        !plain_sqlite3IsShadowTableOf(db, t, other->zName))
        return;
    if (sqlite3IsShadowTableOf(db, t, other->zName))
        other->tabFlags |= TF_Shadow;
    else
        other->tabFlags &= ~(u32)TF_Shadow;
}

/* SQLite goes through all tables for each virtual one, whenever the schema is read: minutes
 * for some thousands.  Those of its own modules are found by their names. */
void sqlite3MarkAllShadowTablesOf(sqlite3 *db, Table *t)
{
    static const char *const suffixes[] = {"config", "content",  "data",   "docsize",
                                           "idx",    "node",     "parent", "rowid",
                                           "segdir", "segments", "stat"};
    const Module *m = sqlite3HashFind(&db->aModule, t->u.vtab.azArg[0]);
    int (*owns)(const char *) =
        m && m->pModule->iVersion >= 3 ? m->pModule->xShadowName : NULL;

    if (owns != fts3ShadowName && owns != fts5ShadowName && owns != rtreeShadowName)
        plain_sqlite3MarkAllShadowTablesOf(db, t);
    else
        for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++)
            if (owns(suffixes[i])) shadow_mark(db, t, suffixes[i]);
}

/* SQLite lets the statements of a virtual table write there, and so a trigger, too, that one of
 * them sets off through a foreign key. */
int sqlite3IsReadOnly(Parse *p, Table *t, Trigger *trigger)
{
    if (!p->pTriggerTab || !(t->tabFlags & TF_Shadow) ||
        !(p->db->flags & SQLITE_Defensive))
        return plain_sqlite3IsReadOnly(p, t, trigger);
    sqlite3ErrorMsg(p, "table %s may not be modified", t->zName);
    return 1;
}

/* The name of a shadow table's virtual table, which is a prefix of its own. Otherwise NULL. */
static const char *shadow_owner(const Table *table)
{
    char *name = table->zName;

    if (!(table->tabFlags & TF_Shadow)) return NULL;
    for (size_t len = strlen(name); len-- > 0;) {
        if (name[len] != '_') continue;
        name[len] = '\0'; /* for the look-up, which must not fail for lack of memory */
        const Table *owner = sqlite3HashFind(&table->pSchema->tblHash, name);

        name[len] = '_';
        if (owner && IsVirtual(owner)) return owner->zName;
    }
    return NULL;
}
