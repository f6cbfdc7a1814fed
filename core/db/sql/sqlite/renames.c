/* SPDX-License-Identifier: MIT */
/*
 * renames: ALTER TABLE, in a schema whose texts have many names.
 *
 * SQLite reads each text, keeps a list of the names in it and of what was made of them, and
 * goes through that list for each name that it looks for; then it moves the whole text for
 * each that it writes anew.  Here the list has an index, and the text is written once.
 *
 * The functions stand in the place of SQLite's own, as those of work.c.
 */
/* Of the text that the thread reads: by what was made of a name.  That is an address, so
 * how many places are looked at differs from node to node, and cannot count.  They have to be few:
 * a name leaves its place when that changes, as the next may well get the same address. */
static _Thread_local struct {
    const Parse *parse;        /* which reads it; or NULL */
    const RenameToken *newest; /* those before it are in the index */
    RenameToken **at;          /* owned */
    u64 room;                  /* places; a power of 2 */
    u64 used; /* also those that were left: entries have paid for room by it */
} renames;

static void renames_end(void)
{
    sqlite3_free(renames.at);
    memset(&renames, 0, sizeof renames);
}

static void renameParseCleanup(Parse *parse)
{
    if (renames.parse == parse) renames_end();
    plain_renameParseCleanup(parse);
}

static u64 renames_place(const void *made)
{
    return ((u64)(uintptr_t)made * UINT64_C(0x9e3779b97f4a7c15) >> 20) &
           (renames.room - 1);
}

static void renames_put(RenameToken *t)
{
    u64 i = renames_place(t->p);

    while (renames.at[i]) i = (i + 1) & (renames.room - 1);
    renames.at[i] = t;
    renames.used++;
}

/* Those behind it move up, where they would not be found beyond the gap. */
static void renames_take_out(const RenameToken *t)
{
    u64 mask = renames.room - 1, gap = renames_place(t->p);

    while (renames.at[gap] != t) gap = (gap + 1) & mask;
    for (u64 i = (gap + 1) & mask; renames.at[i]; i = (i + 1) & mask) {
        if (((i - renames_place(renames.at[i]->p)) & mask) < ((i - gap) & mask)) continue;
        renames.at[gap] = renames.at[i];
        gap = i;
    }
    renames.at[gap] = NULL;
}

/* Put in what the list has got since the last time.  False: no memory. */
static bool renames_index(Parse *parse)
{
    enum { LEAST = 64 };
    RenameToken *t;
    u64 more = 1, all = 1;

    if (renames.parse != parse) renames_end();
    renames.parse = parse;
    for (t = parse->pRename; t && t != renames.newest; t = t->pNext) more++;
    if (2 * (renames.used + more) > renames.room) {
        for (t = parse->pRename; t; t = t->pNext) all++;
        sqlite3_free(renames.at);
        renames.used = 0;
        for (renames.room = LEAST; renames.room < 4 * all;) renames.room *= 2;
        renames.newest = NULL;
        renames.at = sqlite3_malloc64(renames.room * sizeof *renames.at);
        if (!renames.at) {
            renames_end();
            sqlite3OomFault(parse->db);
            return false;
        }
        memset(renames.at, 0, renames.room * sizeof *renames.at);
    }
    for (t = parse->pRename; t && t != renames.newest; t = t->pNext)
        if (t->p) renames_put(t);
    renames.newest = parse->pRename;
    return true;
}

static RenameToken *renames_find(Parse *parse, const void *made)
{
    enum { LOOK = 8 }; /* places of a list */

    if (!made || !work_on_list(LOOK) || !renames_index(parse)) return NULL;
    for (u64 i = renames_place(made); renames.at[i]; i = (i + 1) & (renames.room - 1))
        if (renames.at[i]->p == made) return renames.at[i];
    return NULL;
}

void sqlite3RenameTokenRemap(Parse *parse, const void *to, const void *from)
{
    RenameToken *t = renames_find(parse, from);

    if (!t) return;
    renames_take_out(t);
    t->p = to;
    if (to) renames_put(t);
}

/* One that is to be written anew goes to found, where there is such a list. */
static RenameToken *renameTokenFind(Parse *parse, struct RenameCtx *found, const void *p)
{
    RenameToken *t = renames_find(parse, p), *copy;

    if (!t || !found) return t;
    copy = sqlite3DbMallocRaw(parse->db, sizeof *copy);
    if (!copy) return NULL;
    *copy = *t;
    copy->pNext = found->pList;
    found->pList = copy;
    found->nList++;
    renames_take_out(t);
    t->p = NULL;
    return copy;
}

static int renames_order(const void *a, const void *b)
{
    const char *x = (*(RenameToken *const *)a)->t.z, *y = (*(RenameToken *const *)b)->t.z;

    return (x > y) - (x < y);
}

/* What stands in the place of t: the new name, or if there is none, what was a text in double
 * quotes in single ones. */
static void renames_write(sqlite3_str *out, const Token *t, const char *name, int quote)
{
    char after = t->z[t->n], *text;

    if (name && !quote && sqlite3IsIdChar(*(const u8 *)t->z)) {
        sqlite3_str_appendall(out, name);
    } else if (name) {
        sqlite3_str_appendf(out, "\"%w\"%s", name, after == '"' ? " " : "");
    } else if ((text = sqlite3_mprintf("%.*s", (int)t->n, t->z))) {
        sqlite3Dequote(text);
        sqlite3_str_appendf(out, "%Q%s", text, after == '\'' ? " " : "");
        sqlite3_free(text);
    } else {
        sqlite3StrAccumSetError(out, SQLITE_NOMEM);
    }
}

/* All that is found comes here, and ends here if it was too much. */
static int renameEditSql(sqlite3_context *c, struct RenameCtx *found, const char *sql,
                         const char *name, int quote)
{
    sqlite3 *db = sqlite3_context_db_handle(c);
    u64 n = (u64)found->nList, i = 0;
    const char *at = sql;
    RenameToken **all;
    sqlite3_str *out;
    int rc, len;

    if (!work_on_list(0)) return SQLITE_INTERRUPT;
    all = sqlite3_malloc64((n + 1) * sizeof *all);
    if (!all) return SQLITE_NOMEM;
    for (RenameToken *t = found->pList; t; t = t->pNext) all[i++] = t;
    qsort(all, n, sizeof *all, renames_order);
    out = sqlite3_str_new(db);
    for (i = 0; i < n; i++) {
        const Token *t = &all[i]->t;

        if (t->z < at) continue;
        sqlite3_str_append(out, at, (int)(t->z - at));
        renames_write(out, t, name, quote);
        at = t->z + t->n;
    }
    sqlite3_str_appendall(out, at);
    sqlite3_free(all);
    rc = sqlite3_str_errcode(out);
    len = sqlite3_str_length(out);
    char *text = sqlite3_str_finish(out);
    if (rc != SQLITE_OK)
        sqlite3_free(text);
    else
        sqlite3_result_text(c, text, len, sqlite3_free);
    return rc;
}
