/* SPDX-License-Identifier: MIT */
/*
 * The row and token totals of an FTS5 table with contentless_delete, from which ranks are
 * computed [sqlite#corrected-results].
 *
 * The pinned SQLite does not reduce them in a delete, so stored totals may be too high. Right
 * ones end with a mark, which other programs ignore, and drop when they write to the table.
 * Totals without it are summed from the _docsize table, and the table's next write stores them.
 * That also repairs loaded files, and tables that an older release wrote after a rollback.
 */

enum { TOTALS_MARK = 1 }; /* the version of this format */

static bool totals_are_corrected(const Fts5Storage *storage)
{
    return storage->pConfig->bContentlessDelete &&
           corrections_since(storage->pConfig->db, DB_RULES_RARE_CORRECTIONS);
}

/* sizes is on a row of the _docsize table; sign is 1 or -1. Totals from a file can be any
 * number, so they wrap around. */
static void totals_add(Fts5Storage *storage, sqlite3_stmt *sizes, i64 sign)
{
    const u8 *bytes = sqlite3_column_blob(sizes, 0);
    int len = sqlite3_column_bytes(sizes, 0);

    for (int column = 0, at = 0; column < storage->pConfig->nCol; column++) {
        i64 *total = &storage->aTotalSize[column];
        u32 tokens;

        if (!bytes || !validate_varints(bytes, at, len, 1)) break;
        at += sqlite3Fts5GetVarint32(bytes + at, &tokens);
        *total = (i64)((u64)*total + (u64)(sign * tokens));
    }
    storage->nTotalRow = (i64)((u64)storage->nTotalRow + (u64)sign);
}

static void totals_subtract(Fts5Storage *storage, sqlite3_stmt *sizes)
{
    if (totals_are_corrected(storage)) totals_add(storage, sizes, -1);
}

static int totals_store(Fts5Storage *storage, Fts5Buffer *record)
{
    int rc = SQLITE_OK;

    if (totals_are_corrected(storage))
        sqlite3Fts5BufferAppendVarint(&rc, record, TOTALS_MARK);
    return rc ? rc : sqlite3Fts5IndexSetAverages(storage->pIndex, record->p, record->n);
}

/* Of the record whose totals have just been loaded. */
static int totals_find_mark(Fts5Storage *storage, bool *is_marked)
{
    Fts5Data *record = fts5DataRead(storage->pIndex, FTS5_AVERAGES_ROWID);
    int end = sqlite3VarintLen((u64)storage->nTotalRow);

    for (int i = 0; i < storage->pConfig->nCol; i++)
        end += sqlite3VarintLen((u64)storage->aTotalSize[i]);
    *is_marked = record && record->nn == end + 1 && record->p[end] == TOTALS_MARK;
    fts5DataRelease(record);
    return fts5IndexReturn(storage->pIndex);
}

/* A row without sizes only reserves the rowid of a document that is being inserted. */
static int totals_sum(Fts5Storage *storage)
{
    Fts5Config *config = storage->pConfig;
    char *sql = sqlite3_mprintf("SELECT sz FROM %Q.'%q_docsize' WHERE sz NOT NULL",
                                config->zDb, config->zName);
    sqlite3_stmt *sizes = NULL;

    if (!sql) return SQLITE_NOMEM;
    config->bLock++;
    int rc =
        sqlite3_prepare_v3(config->db, sql, -1, SQLITE_PREPARE_NO_VTAB, &sizes, NULL);

    config->bLock--;
    sqlite3_free(sql);
    if (rc) return rc;
    storage->nTotalRow = 0;
    memset(storage->aTotalSize, 0, sizeof(i64) * (size_t)config->nCol);
    while (sqlite3_step(sizes) == SQLITE_ROW) totals_add(storage, sizes, 1);
    return sqlite3_finalize(sizes);
}

/* --- readers ------------------------------------------------------------------------- */

/* A table may never be written again, so a reader keeps its sums. A writer must not, because
 * its step counts would then depend on earlier entries. */
struct totals_cache {
    u64 state;
    i64 rows, tokens[];
};

/* Changes with the table: its structure record counts inserts and deletes. */
static int totals_hash_state(Fts5Storage *storage, u64 *state)
{
    sqlite3 *db = storage->pConfig->db;
    Fts5Data *record = fts5DataRead(storage->pIndex, FTS5_STRUCTURE_ROWID);

    *state = (u64)storage->nTotalRow << 32 ^ (u32)db->aDb[0].pSchema->schema_cookie;
    for (int i = 0; record && i < record->nn; i++)
        *state = (*state ^ record->p[i]) * UINT64_C(0x100000001b3);
    fts5DataRelease(record);
    return fts5IndexReturn(storage->pIndex);
}

static int totals_sum_once(Fts5Storage *storage, const char *key)
{
    sqlite3 *db = storage->pConfig->db;
    size_t bytes = sizeof(i64) * (size_t)storage->pConfig->nCol;
    struct totals_cache *cache = sqlite3_get_clientdata(db, key);
    u64 state;
    int rc = totals_hash_state(storage, &state);

    if (rc) return rc;
    if (cache && cache->state == state) {
        storage->nTotalRow = cache->rows;
        memcpy(storage->aTotalSize, cache->tokens, bytes);
        return SQLITE_OK;
    }
    if ((rc = totals_sum(storage))) return rc;
    if (!(cache = sqlite3_malloc64(sizeof *cache + bytes))) return SQLITE_NOMEM;
    cache->state = state;
    cache->rows = storage->nTotalRow;
    memcpy(cache->tokens, storage->aTotalSize, bytes);
    return sqlite3_set_clientdata(db, key, cache, sqlite3_free);
}

static int totals_repair(Fts5Storage *storage)
{
    const Fts5Config *config = storage->pConfig;

    if (sqlite3_db_readonly(config->db, config->zDb) != 1) return totals_sum(storage);
    char *key = sqlite3_mprintf("totals %d %s", config->nCol, config->zName);
    int rc = key ? totals_sum_once(storage, key) : SQLITE_NOMEM;

    sqlite3_free(key);
    return rc;
}

static int fts5StorageLoadTotals(Fts5Storage *storage, int keeps)
{
    bool is_right = storage->bTotalsValid || !totals_are_corrected(storage);
    int rc = plain_fts5StorageLoadTotals(storage, keeps);

    if (is_right) return rc;
    if (!rc) rc = totals_find_mark(storage, &is_right);
    if (!rc && !is_right) rc = totals_repair(storage);
    if (rc) storage->bTotalsValid = 0;
    return rc;
}
