/* SPDX-License-Identifier: MIT */
/*
 * effect: a rolling hash of what every entry did, so that replicas that differ find out
 * [E1].
 *
 * Into it go, per entry, the result code of each statement, the text of those that are
 * not plain DML, and for each row changed the table, the kind of change, the row's ids
 * and all its new values.
 *
 * SQLite does not call its hook for the rows of CREATE TABLE AS and for the statistics of
 * ANALYZE, which depend on plans as much as others: those tables are read afterwards.
 */
#include <string.h>

#include "core/db/internal.h"

static const uint64_t K1 = 0xa0761d6478bd642f, K2 = 0xe7037ed1a0b428db;

uint64_t db_hash_value(uint64_t h, sqlite3_value *v)
{
    int type = sqlite3_value_type(v);

    switch (type) {
    case SQLITE_INTEGER: return row_add(h, type, (uint64_t)sqlite3_value_int64(v));
    case SQLITE_FLOAT: return row_add_real(h, sqlite3_value_double(v));
    case SQLITE_TEXT:
    case SQLITE_BLOB: {
        const void *p = sqlite3_value_blob(v);
        return row_add(h, type, row_bytes(p, p ? (size_t)sqlite3_value_bytes(v) : 0));
    }
    default: return row_add(h, ROW_NULL, 0);
    }
}

static uint64_t effect_hash_row(uint64_t h, sqlite3 *sqlite,
                                int get(sqlite3 *, int, sqlite3_value **))
{
    int n = sqlite3_preupdate_count(sqlite);
    for (int i = 0; i < n; i++) {
        sqlite3_value *v = NULL;
        if (get(sqlite, i, &v) == SQLITE_OK && v) h = db_hash_value(h, v);
    }
    return h;
}

uint64_t db_row_asked(sqlite3 *sqlite, uint64_t hash)
{
    return effect_hash_row(hash, sqlite, sqlite3_preupdate_new);
}

void db_effect_hook(void *arg, sqlite3 *sqlite, int op, const char *schema,
                    const char *table, sqlite3_int64 old_rowid, sqlite3_int64 new_rowid)
{
    struct db *d = arg;
    struct db_effect *e = &d->effect;

    (void)schema;
    if (d->w->vacuuming) return; /* the same rows, elsewhere */
    uint64_t h = row_hash_mum(e->entry ^ (uint64_t)old_rowid,
                              row_bytes(table, strlen(table)) ^ (uint64_t)op);
    h = row_hash_mum(h ^ (uint64_t)new_rowid, K2);
    if (op != SQLITE_DELETE) {
        if (!row_new || !row_new(sqlite, &h)) h = db_row_asked(sqlite, h);
    } else if (old_rowid == 0) {
        /* Rows of WITHOUT ROWID tables all have 0: only their values tell them apart. */
        h = effect_hash_row(h, sqlite, sqlite3_preupdate_old);
    }
    e->rows++;
    e->entry = h;
}

void db_effect_begin(struct db *d)
{
    d->effect.entry = K1;
    d->effect.rows = d->ctx.index; /* chance.c goes by it, in every entry otherwise */
}

void db_effect_mix(struct db *d, uint64_t x)
{
    d->effect.entry = row_hash_mum(d->effect.entry ^ x, K1);
}

void db_effect_text(struct db *d, const char *text, size_t len)
{
    db_effect_mix(d, stmt_hash_bytes(text, len));
}

int db_effect_table(struct db *d, const char *name)
{
    char *sql = sqlite3_mprintf("SELECT * FROM main.\"%w\"", name);
    sqlite3_stmt *s = NULL;
    uint64_t h = d->effect.entry;
    bool was = d->w->internal;

    if (!sql) return SQLITE_NOMEM;
    d->w->internal = true;
    int rc = sqlite3_prepare_v2(d->w->sqlite, sql, -1, &s, NULL);
    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        for (int i = 0; i < sqlite3_column_count(s); i++)
            h = db_hash_value(h, sqlite3_column_value(s, i));
        rc = SQLITE_OK;
    }
    sqlite3_finalize(s);
    sqlite3_free(sql);
    d->w->internal = was;
    d->effect.entry = h;
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* One step of the rolling hash, which is never 0 unless it says nothing. */
static void effect_roll(struct db_effect *e, uint64_t x, uint64_t with)
{
    if (e->hash == 0) return;
    e->hash = row_hash_mum(e->hash ^ x, with);
    if (e->hash == 0) e->hash = K1;
}

void db_effect_add(struct db *d, const void *data, size_t len)
{
    effect_roll(&d->effect, stmt_hash_bytes(data, len), K1);
}

void db_effect_comparable(struct db *d, bool comparable)
{
    if (!comparable)
        d->effect.hash = 0;
    else if (d->effect.hash == 0)
        d->effect.hash = K1 ^ d->ctx.index;
}

void db_effect_end(struct db *d)
{
    struct db_effect *e = &d->effect;
    effect_roll(e, e->entry, K2 ^ d->ctx.index);
    e->index = d->ctx.index;
}
