/* SPDX-License-Identifier: MIT */
/*
 * rows: reads a table by key, which is its rowid or, WITHOUT ROWID, its primary key. The schema,
 * the sequences and the header's user fields are read as tables whose key is a name.
 *
 * Functions return SQLite result codes. Thread: that of the connection.
 */
#ifndef CORE_DB_TAIL_ROWS_H
#define CORE_DB_TAIL_ROWS_H

#include <sqlite3.h>

#include "core/base/buf.h"

#define ROWS_SCHEMA    "sqlite_schema"
#define ROWS_SEQUENCES "sqlite_sequence"
#define ROWS_HEADER    "sqlite_header"

/* Lists each table's name, and a text that changes with its definition. */
extern const char ROWS_LIST[];

struct rows { /* zeroed, the table is missing */
    char *definition;
    enum { ROWS_BY_ROWID, ROWS_BY_NAME, ROWS_BY_PRIMARY_KEY } order;
    struct buf key_columns; /* an int for each column of the primary key */
    struct buf generated; /* a byte for each column: does its default call a function? */
    uint64_t child_keys;  /* the grade_column_bit() of each column in a foreign key */
    bool is_layout;       /* it holds the nodes of a full-text or spatial index */
    int n_keys;
    sqlite3_stmt *scan, *find; /* both return the key, and then the stored columns */
};

/* rows_close() is safe after a failure, and zeroes *r. */
int rows_open(struct rows *r, sqlite3 *db, const char *name, const char *definition);
void rows_close(struct rows *r);

/* Do both tables exist, with the same key and number of columns? */
bool rows_are_comparable(const struct rows *a, const struct rows *b);

/* An encoded key is a sequence of values, each after its type and length. */
enum { ROWS_KEY_PREFIX_BYTES = 1 + sizeof(int) };
void rows_append_rowid(struct buf *key, int64_t rowid);
void rows_append_value(struct buf *key, sqlite3_value *value);
void rows_read_key(const struct rows *r, sqlite3_stmt *row, struct buf *key);

/* SQLITE_ROW with the row in r->find, or SQLITE_DONE. Keys match exactly, whatever their collation.
 * The caller resets r->find. */
int rows_find(const struct rows *r, const uint8_t *key, size_t len);

#endif
