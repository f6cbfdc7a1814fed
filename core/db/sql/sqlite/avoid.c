/* SPDX-License-Identifier: MIT */
/*
 * Hides indexes from the planner, which then neither reads them nor relies on their
 * uniqueness. PRAGMAs still list and check them.
 */
#include "core/db/sql/avoid.h"

static const char AVOID_KEY[] = "avoid";

struct avoid_list {
    size_t len;
    char names[];
};

int avoid_indexes(sqlite3 *db, const void *names, size_t len)
{
    if (len == 0) return SQLITE_OK;
    struct avoid_list *list = sqlite3_malloc64(sizeof *list + len);

    if (!list) return SQLITE_NOMEM;
    list->len = len;
    memcpy(list->names, names, len);
    return sqlite3_set_clientdata(db, AVOID_KEY, list, sqlite3_free);
}

/* The primary key of a WITHOUT ROWID table is that table's only storage. */
static bool avoid_has(sqlite3 *db, const Index *index)
{
    const struct avoid_list *list = sqlite3_get_clientdata(db, AVOID_KEY);

    if (!list || index->pSchema != db->aDb[0].pSchema ||
        (IsPrimaryKeyIndex(index) && !HasRowid(index->pTable)))
        return false;
    for (size_t at = 0; at < list->len; at += strlen(list->names + at) + 1)
        if (strcmp(list->names + at, index->zName) == 0) return true;
    return false;
}

/* INDEXED BY such an index would leave the query without a plan. */
int sqlite3IndexedByLookup(Parse *parse, SrcItem *from)
{
    int rc = plain_sqlite3IndexedByLookup(parse, from);

    if (rc != SQLITE_OK || !avoid_has(parse->db, from->u2.pIBIndex)) return rc;
    sqlite3DbFree(parse->db, from->u1.zIndexedBy);
    from->u1.zIndexedBy = NULL;
    from->u2.pIBIndex = NULL;
    from->fg.isIndexedBy = 0;
    return SQLITE_OK;
}
