/* SPDX-License-Identifier: MIT */
/*
 * tables: which of them entries have changed, so that the COMMIT of a transaction need not read
 * the others again; and which ids their new rows have got.
 *
 * The first is replicated state.  To pass over a read saves steps, and each node has to count the
 * same.
 *
 * Each node also refines these versions, for clients that ask whether a query's tables have
 * changed. Its slots are 64 times as many, and start from the replicated ones when it loads a
 * snapshot. They are raised before a change is visible, and may be too high but never too low.
 *
 * Owner: the apply thread, but for tables_highest_id() and the checks.
 */
#ifndef CORE_DB_TABLES_H
#define CORE_DB_TABLES_H

#include <stdatomic.h>

#include "core/db/sql/context.h"
#include "core/db/sql/told.h"

enum { TABLES_BYTES = 8 * DB_TABLES_BITS, TABLES_IDS = 512, TABLES_RECENT = 1024 };
enum { TABLES_SLOTS = 64 * (DB_TABLES_BITS - 2) }; /* a slot lies within one bit */

struct sqlite3_stmt;

struct db_tables {
    bool known; /* the next is; not before the first entry with statements */
    uint64_t changed_at[DB_TABLES_BITS];
    struct tables_highest {
        _Atomic uint64_t table, index;
        _Atomic int64_t id;
    } highest[TABLES_IDS];
    /* Upper bounds for the tables that were evicted from highest, by their first slot there. */
    struct tables_highest evicted[TABLES_IDS];
    _Atomic uint64_t other_at; /* anything but rows; UINT64_MAX while not known */
    _Atomic uint64_t written_at[TABLES_SLOTS];
    struct tables_entry {
        _Atomic uint64_t index;
        _Atomic uint64_t
            unlisted; /* the tables that it changed, until its rows are listed */
    } recent[TABLES_RECENT];
};

/* What a table goes by here. */
uint64_t tables_number(const char *name);
static inline uint64_t tables_bit(uint64_t table)
{
    return UINT64_C(4) << table % (DB_TABLES_BITS - 2);
}

/* Before an entry with statements, and after every entry. */
void tables_begin(struct db_tables *t, const struct db_context *ctx);
void tables_end(struct db_tables *t, uint64_t changed, uint64_t index);
/* Those that entries after this one have changed. */
uint64_t tables_since(const struct db_tables *t, uint64_t index);
/* An index from 1 to applied, after which no entry up to applied has changed any. */
uint64_t tables_last_change(const struct db_tables *t, uint64_t applied);

/* For a state, if known; and from the rest of one. */
void tables_encode(const struct db_tables *t, uint8_t out[TABLES_BYTES]);
void tables_take(struct db_tables *t, const uint8_t *data, size_t len);

void tables_note_row(struct db_tables *t, uint64_t table, bool inserted, int64_t id,
                     uint64_t index);
void tables_note_truncation(struct db_tables *t, uint64_t table);
void tables_forget_ids(struct db_tables *t);
/* If entries after this one have inserted into it; else 0.  It may be too high if they have
 * inserted into hundreds of tables.  Any thread. */
int64_t tables_highest_id(const struct db_tables *t, uint64_t table, uint64_t index);

static inline void tables_raise(_Atomic uint64_t *version, uint64_t index)
{
    if (atomic_load_explicit(version, memory_order_relaxed) < index)
        atomic_store_explicit(version, index, memory_order_release);
}

static inline void tables_note_write(struct db_tables *t, uint64_t table, uint64_t index)
{
    tables_raise(&t->written_at[table % TABLES_SLOTS], index);
}

static inline void tables_note_other(struct db_tables *t, uint64_t index)
{
    tables_raise(&t->other_at, index);
}

struct tables_query {
    const struct db_tables *versions; /* NULL: they do not apply */
    uint64_t index;
};

/* The values are those of Description.Tables in the gRPC API. */
enum tables_verdict { TABLES_UNCHECKED, TABLES_UNCHANGED, TABLES_MAY_HAVE_CHANGED };

/* Has an entry after since->index changed the schema, or a table that the query reads? The query
 * may be NULL. The verdict holds for views that were opened before, and are not lost afterwards. */
enum tables_verdict tables_check(const struct tables_query *since,
                                 struct sqlite3_stmt *query);
/* Likewise, for all tables that have one of these bits. */
enum tables_verdict tables_check_bits(const struct tables_query *since, uint64_t bits);

/* Any thread. The lock table lists the rows that this entry has changed. */
void tables_note_listed(struct db_tables *t, uint64_t index);
enum tables_change { TABLES_SAME, TABLES_LISTED, TABLES_UNLISTED };
/* Any thread. What the entries after index have done to a table. It may err upwards. */
enum tables_change tables_change_since(const struct db_tables *t, uint64_t table,
                                       uint64_t index);

#endif
