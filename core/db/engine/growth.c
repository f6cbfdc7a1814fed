/* SPDX-License-Identifier: MIT */
/*
 * growth: how much an entry may add, so that none fills the memory or the disk of every
 * node.
 *
 * The database may grow by a number of pages that stands in the entry, and temporary
 * files of its statements may take as many.  Nodes have the same pages, so a statement
 * that wants more gets SQLITE_FULL at the same place everywhere.
 *
 * To set SQLite's limit for each entry would cost more than many an entry.  So while
 * entries share a transaction, one that was set before counts on; it is half as large,
 * and so never above what the entry itself allows.  What meets it runs again alone, under
 * its own (exec.c).  The same holds for the pages that it may change (changed.h).
 */
#include <stdio.h>

#include "core/base/text.h"
#include "core/db/engine/internal.h"

static const uint64_t PAGES_MAX = 0xfffffffe; /* SQLite's own */
/* Of a database that is attached, and so in memory whatever main is: all of them together
 * have what the values of a write may have there, too. */
static const uint64_t IN_MEMORY = DB_WEIGHT_MOST / DB_PAGE / DB_ATTACHED_MOST;

static bool growth_set(struct db *d, const char *schema, uint64_t most)
{
    char *sql = sqlite3_mprintf("PRAGMA \"%w\".max_page_count=%llu", schema,
                                most < PAGES_MAX ? most : PAGES_MAX);
    bool ok = sql && dbconn_exec(d->w, sql) == SQLITE_OK;

    sqlite3_free(sql);
    return ok;
}

void db_growth_attached(struct db *d)
{
    const char *schema;

    for (int i = 2;
         d->growth.set != GROWTH_ANY && (schema = sqlite3_db_name(d->w->sqlite, i)); i++)
        growth_set(d, schema, d->growth.add < IN_MEMORY ? d->growth.add : IN_MEMORY);
}

uint32_t db_growth_frames(const struct db *d, uint32_t frames)
{
    return d->ctx.max_changed && d->ctx.max_changed < frames ? d->ctx.max_changed
                                                             : frames;
}

bool db_growth_fits(const struct db *d)
{
    const struct db_growth *g = &d->growth;

    if (d->ctx.max_pages == 0) return g->set == GROWTH_ANY;
    return g->set == GROWTH_SHARED && g->add <= d->ctx.max_pages / 2;
}

void db_growth_set(struct db *d, bool exact)
{
    struct db_growth *g = &d->growth;
    uint64_t add = exact ? d->ctx.max_pages : d->ctx.max_pages / 2;
    struct db_wal wal;

    if (exact) g->changed.most = d->ctx.max_changed;
    if (d->ctx.max_pages == 0) {
        if (g->set != GROWTH_ANY) db_growth_lift(d);
        return;
    }
    d->room.temp_most = add * DB_PAGE;
    if (!exact && db_growth_fits(d)) return;
    if (wal_index_look(d->w->sqlite, &wal, NULL) != ERR_OK) return;
    g->limit = growth_set(d, "main", wal.pages + add) ? wal.pages + add : 0;
    g->set = exact ? GROWTH_ENTRY : GROWTH_SHARED;
    g->add = add;
}

bool db_growth_is_exact(const struct db *d)
{
    const struct db_growth *g = &d->growth;
    struct db_wal wal;

    return g->set == GROWTH_ENTRY && g->add == d->ctx.max_pages &&
           d->room.temp_most == g->add * DB_PAGE &&
           wal_index_look(d->w->sqlite, &wal, NULL) == ERR_OK &&
           g->limit == wal.pages + g->add;
}

void db_growth_keep_exact(struct db *d)
{
    if (db_growth_is_exact(d))
        d->growth.changed.most = d->ctx.max_changed;
    else
        db_growth_set(d, true);
}

void db_growth_lift(struct db *d)
{
    growth_set(d, "main", PAGES_MAX);
    d->room.temp_most = UINT64_MAX;
    d->growth.set = GROWTH_ANY;
}

const char *db_growth_words(const struct db *d, char text[DB_GROWTH_TEXT])
{
    char size[TEXT_SIZE_MAX];

    if (d->growth.changed.over) {
        text_size(size, (uint64_t)d->ctx.max_changed * DB_PAGE);
        snprintf(
            text, DB_GROWTH_TEXT,
            "database or disk is full: one write may change %s now, a part of what is "
            "free; take fewer rows at a time",
            size);
        return text;
    }
    /* SQLite says the same of an AUTOINCREMENT table that has used the largest rowid; but
     * so many new pages do not fit into its cache. */
    if (d->ctx.max_pages == 0 || (!d->room.temp_over && !d->room.written)) return NULL;
    text_size(size, (uint64_t)d->ctx.max_pages * DB_PAGE);
    snprintf(text, DB_GROWTH_TEXT,
             "database or disk is full: one write may add %s now, a part of what is free",
             size);
    return text;
}
