/* SPDX-License-Identifier: MIT */
/*
 * searches: what a virtual table keeps in memory while it looks for rows.
 *
 * Full-text search has a page for each word of a phrase in each segment of its index: all are
 * small, and there may be millions.  Modules allocate by SQLite's public functions, and its
 * caches, which are others on each node, do not.  So during a search all of the former counts
 * as values do (weight.h).
 */
#pragma weak weight_value

static _Thread_local struct {
    int depth;
    bool over; /* it has had too much, and gets no more */
} searches;

static void *searches_keep(void *p)
{
    if (p && searches.depth > 0 && weight_value && !weight_value(p)) searches.over = true;
    return p;
}

void *sqlite3_malloc(int n)
{
    return searches.over ? NULL : searches_keep(plain_sqlite3_malloc(n));
}

void *sqlite3_malloc64(sqlite3_uint64 n)
{
    return searches.over ? NULL : searches_keep(plain_sqlite3_malloc64(n));
}

void *sqlite3_realloc(void *old, int n)
{
    return searches.over && n > 0 ? NULL : searches_keep(plain_sqlite3_realloc(old, n));
}

void *sqlite3_realloc64(void *old, sqlite3_uint64 n)
{
    return searches.over && n > 0 ? NULL : searches_keep(plain_sqlite3_realloc64(old, n));
}

static int searches_end(int rc)
{
    if (searches.over) rc = SQLITE_NOMEM;
    if (--searches.depth == 0) searches.over = false;
    return rc;
}

static int searches_filter(sqlite3_vtab_cursor *c, int index, const char *text, int argc,
                           sqlite3_value **argv)
{
    searches.depth++;
    return searches_end(c->pVtab->pModule->xFilter(c, index, text, argc, argv));
}

static int searches_next(sqlite3_vtab_cursor *c)
{
    searches.depth++;
    return searches_end(c->pVtab->pModule->xNext(c));
}
