/* SPDX-License-Identifier: MIT */
/*
 * Footprint: what a statement's result depends on, and what it changes (sqlite/footprint.c).
 *
 * A key is the hash of a b-tree and a prefix of its key columns. A lookup reads one key. A scan
 * reads the prefix that it stays within, and a range of the next column. A write changes every
 * prefix of its row. Each b-tree has one more key, which lookups read and a truncation writes.
 * A footprint may be imprecise, because COMMIT validates all results anyway.
 *
 * The header is also compiled with SQLite, so it does not include sqlite3.h.
 *
 * Thread: the one that runs the statement.
 */
#ifndef CORE_DB_SQL_FOOTPRINT_H
#define CORE_DB_SQL_FOOTPRINT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A mask has one bit for each column, and one for the existence of the row. Columns from
 * the 62nd on share a bit. A read FOR UPDATE reads the CLAIM bit of its key, and writes that of
 * each shorter prefix. So it conflicts with a wider one that includes it. */
#define FOOTPRINT_EXISTS (UINT64_C(1) << 63)
#define FOOTPRINT_CLAIM  (UINT64_C(1) << 62)
#define FOOTPRINT_ALL    (~FOOTPRINT_CLAIM)

/* In a statement with this comment, the planner prefers a lookup by key to any scan. */
#define FOOTPRINT_BY_KEY "/* rqlite: by key */"

enum { FOOTPRINT_MAX = 1 << 16, FOOTPRINT_CURSORS = 16, FOOTPRINT_RECENT = 16 };

struct footprint_range {
    uint64_t mask;     /* 0: it is empty */
    int64_t low, high; /* of the next key column */
};

struct footprint_access {
    uint64_t key;
    struct footprint_range range;
    bool reads, writes, for_update;
    bool is_scan; /* it reads a b-tree without a prefix */
};

enum { FOOTPRINT_TREES = 48 };

struct footprint_trees {
    uint32_t n, roots[FOOTPRINT_TREES]; /* a full set includes all */
    bool opaque; /* it has a virtual table, or one of SQLite's own */
};

struct footprint {                  /* all zeros: empty */
    struct footprint_access *items; /* owned, from malloc() */
    size_t n, capacity;
    bool unbounded;  /* items is incomplete: DDL, or over FOOTPRINT_MAX */
    bool for_update; /* the caller sets it for each statement; see sqlite/for_update.c */
    /* For READ COMMITTED: FOR UPDATE and UPDATE lock all columns, and the next two are kept. */
    bool whole_rows;
    struct footprint_trees used;       /* the caller empties it for each statement */
    struct footprint_trees undigested; /* they have rows that footprint_digest() omits */

    /* The rest belongs to sqlite/footprint.c. */
    const void *rewritten; /* the cursor whose next insert replaces its current row */
    const void *
        analyzed; /* the program, of a statement or a trigger, that the next three describe */
    uint64_t observed[FOOTPRINT_CURSORS], changed;
    uint64_t claimed; /* its cursors that read FOR UPDATE */
    bool claims;      /* the current opcode does */
    struct footprint_scan {
        const void *cursor; /* NULL: the slot is free */
        uint32_t item;
        uint8_t column;
        bool ascends;
    } scans[FOOTPRINT_CURSORS];
    uint32_t recent[FOOTPRINT_RECENT];
    size_t first_shared; /* a query does not rely on earlier items */
};

/* Append what this thread's statements do from now on. NULL stops that. */
void footprint_record(struct footprint *f);

/* Add a hash of each row that they store, delete or read FOR UPDATE to *sum; NULL stops that. It
 * omits virtual tables, and rows that triggers insert, whose rowids are not reserved. It is in
 * the log. */
void footprint_digest(uint64_t *sum);
bool footprint_uses_undigested(const struct footprint *f);

/* Visit the tables to which the b-trees belong. */
struct sqlite3;
void footprint_each_table(struct sqlite3 *db, const struct footprint_trees *trees,
                          void (*visit)(void *arg, const char *table), void *arg);

#endif
