/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/ids.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/list.h"
#include "core/base/rand.h"
#include "core/db/engine/tables.h"

enum { ROOM = 100, CROWDED_MS = 60000 };
/* Ids that are so far ahead follow one that somebody has named, and may never be committed. */
enum { FAR = 1000000 };
static const int64_t HIGHEST = INT64_MAX / 2; /* beyond it SQLite has its own ways */
/* After BULK_ROWS rows, a statement records only its first ids.  The rest are SQLite's, here and
 * at COMMIT, where the digest detects a difference.  This keeps a table copy out of the log. */
enum { BULK_ROWS = 65536, BULK_IDS = 16 };

struct table {
    uint64_t number;
    int64_t top;            /* that was told */
    const struct ids *last; /* to whom; only compared */
    unsigned users;
    bool shared; /* there has been more than one */
    bool
        may_rise; /* a single write has an ID that it gives up if a higher one commits first */
};

struct floor {
    uint64_t table;
    int64_t id;
    bool is_restarted; /* by the transaction itself, so the IDs of others do not count */
};

void ids_all_init(struct ids_all *all)
{
    *all = (struct ids_all){0};
    pthread_mutex_init(&all->lock, NULL);
    map_init(&all->tables, rand_entropy());
}

void ids_all_fini(struct ids_all *all)
{
    map_fini(&all->tables);
    pthread_mutex_destroy(&all->lock);
}

static size_t ids_n_tables(const struct ids *ids)
{
    return ids->tables.len / sizeof(struct table *);
}

static struct table *ids_table_at(const struct ids *ids, size_t i)
{
    struct table *t;

    memcpy(&t, ids->tables.data + i * sizeof t, sizeof t);
    return t;
}

/* Under the lock.  NULL when out of memory. */
static struct table *ids_use(struct ids *ids, uint64_t number)
{
    struct map *tables = &ids->all->tables;

    for (size_t i = ids_n_tables(ids); i-- > 0;)
        if (ids_table_at(ids, i)->number == number) return ids_table_at(ids, i);
    struct table *t = map_get(tables, &number, sizeof number);

    if (!buf_reserve(&ids->tables, sizeof t)) return NULL;
    if (!t) {
        t = calloc(1, sizeof *t);
        if (t) t->number = number;
        if (!t || map_put(tables, &t->number, sizeof t->number, t, NULL) != ERR_OK) {
            free(t);
            return NULL;
        }
    }
    t->shared |= t->users++ > 0;
    buf_append(&ids->tables, &t, sizeof t);
    return t;
}

/* highest: that others have inserted since its transaction began. */
static int64_t ids_next(const struct ids *ids, struct table *t, int64_t own,
                        int64_t highest)
{
    const struct ids_crowded *c = &ids->all->crowded[t->number % IDS_CROWDED];
    bool crowded = c->table == t->number && ids->now_ms < c->until_ms;
    int64_t below = own - 1;

    if (ids->has_locks) {
        crowded |= t->may_rise || ids->all->n_unrehearsed > 0;
        t->may_rise = false;
    }
    if (highest > below && highest - below < FAR) below = highest;
    if (t->top - below >= FAR) t->top = 0;
    if (t->shared && t->top > below) below = t->top;
    if (below > HIGHEST) return own;
    below += crowded && t->last != ids ? ROOM : 1;
    if (below > t->top) t->top = below;
    t->last = ids;
    return below;
}

static struct floor *ids_find_floor(const struct ids *ids, uint64_t table)
{
    struct floor *all = (void *)ids->floors.data;

    for (size_t i = 0; i < ids->floors.len / sizeof *all; i++)
        if (all[i].table == table) return &all[i];
    return NULL;
}

/* NULL when out of memory. */
static struct floor *ids_add_floor(struct ids *ids, const char *table)
{
    const struct floor none = {.table = tables_number(table)};

    if (!ids_find_floor(ids, none.table)) buf_append(&ids->floors, &none, sizeof none);
    return ids_find_floor(ids, none.table);
}

bool ids_start_above(struct ids *ids, const char *table, int64_t id)
{
    struct floor *floor = ids_add_floor(ids, table);

    if (floor) floor->id = id > HIGHEST ? 0 : id;
    return floor != NULL;
}

/* Without memory, the IDs are only higher than SQLite's. */
static void ids_restart(struct program_ids *chooser, const char *table)
{
    struct floor *floor = ids_add_floor(LIST_ITEM(chooser, struct ids, chooser), table);

    if (floor) floor->is_restarted = true;
}

static void ids_add_for_commit(struct buf *out, uint64_t table, int64_t id)
{
    uint8_t pair[2 * sizeof id];

    put_le64(pair, table);
    put_le64(pair + sizeof id, (uint64_t)id);
    if (out->len < BULK_ROWS * sizeof pair) buf_append(out, pair, sizeof pair);
}

static int64_t ids_choose(struct program_ids *chooser, const char *name, int64_t own)
{
    struct ids *ids = LIST_ITEM(chooser, struct ids, chooser);
    int64_t highest, id = own;
    bool bulk = ids->n_rows++ >= BULK_ROWS && ids->told.len >= BULK_IDS * sizeof id;

    pthread_mutex_lock(&ids->all->lock);
    /* Under the lock, the rowids of a concurrent COMMIT are still reserved, or in highest. */
    uint64_t number = private_table(ids->db, name, &highest);
    struct table *t = own > 0 ? ids_use(ids, number) : NULL;
    const struct floor *floor = ids_find_floor(ids, number);
    bool keeps_own = bulk || (floor && floor->is_restarted);

    if (t && !keeps_own)
        id = ids_next(ids, t, floor && floor->id >= own ? floor->id + 1 : own, highest);
    if (t && keeps_own && own > t->top && own <= HIGHEST) t->top = own;
    struct ids_crowded *unordered = &ids->all->unordered[number % IDS_CROWDED];

    if (ids->is_unordered)
        *unordered = (struct ids_crowded){number, ids->now_ms + CROWDED_MS};
    /* If a single write had to rise there, it would take an ID that a later transaction has. */
    const bool may_fall = unordered->table == number && ids->now_ms < unordered->until_ms;

    if (t && ids->for_commit && !ids->has_locks && !may_fall) t->may_rise = true;
    pthread_mutex_unlock(&ids->all->lock);
    if (!bulk) buf_append(&ids->told, &id, sizeof id);
    if (!bulk && ids->for_commit && id > 0)
        ids_add_for_commit(ids->for_commit, number, may_fall ? -id : id);
    return id;
}

void ids_init(struct ids *ids, struct ids_all *all)
{
    *ids = (struct ids){.chooser = {.choose = ids_choose, .restart = ids_restart},
                        .all = all};
    buf_init(&ids->told, 0);
    buf_init(&ids->tables, 0);
}

struct program_ids *ids_begin(struct ids *ids, const struct db_private *db,
                              uint64_t now_ms)
{
    buf_clear(&ids->told);
    ids->chooser.has_counted = false;
    ids->db = db;
    ids->now_ms = now_ms;
    return &ids->chooser;
}

void ids_fini(struct ids *ids, bool taken)
{
    struct ids_all *all = ids->all;

    pthread_mutex_lock(&all->lock);
    for (size_t i = 0; i < ids_n_tables(ids); i++) {
        struct table *t = ids_table_at(ids, i);

        if (taken)
            all->crowded[t->number % IDS_CROWDED] =
                (struct ids_crowded){t->number, ids->now_ms + CROWDED_MS};
        if (t->last == ids) t->last = NULL;
        if (--t->users > 0) continue;
        (void)map_remove(&all->tables, &t->number, sizeof t->number);
        free(t);
    }
    pthread_mutex_unlock(&all->lock);
    buf_fini(&ids->told);
    buf_fini(&ids->tables);
    buf_fini(&ids->floors);
    ids_init(ids, all);
}
