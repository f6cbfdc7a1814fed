/* SPDX-License-Identifier: MIT */
/*
 * What the front end must know about a statement, derived from its text alone.
 * Pure; any thread. After each call that takes an arena, check arena_failed().
 */
#ifndef GATEWAY_HRANA_STATEMENT_H
#define GATEWAY_HRANA_STATEMENT_H

#include "gateway/hrana/alter_column.h"
#include "proto/command.pb-c.h"

enum hrana_verb {
    HRANA_OTHER,
    HRANA_DROP, /* of a table */
    HRANA_SELECT,
    HRANA_INSERT,
    HRANA_UPDATE, /* or DELETE */
    HRANA_EXPLAIN,
    HRANA_PRAGMA,
    HRANA_KEYS_ON, /* PRAGMA foreign_keys = ... */
    HRANA_KEYS_OFF,
    HRANA_SAVEPOINT,
    HRANA_RELEASE,
    HRANA_ROLLBACK_TO,
    HRANA_BEGIN,
    HRANA_COMMIT,
    HRANA_ROLLBACK
};

struct hrana_error {
    const char *code; /* NULL: no error */
    const char *message;
    const char *extended_code; /* may be NULL */
};

struct hrana_statement {
    Rqlite__Statement message; /* with positional parameters only */
    struct hrana_error error;  /* why it cannot run */
    enum hrana_verb verb;
    const char **names; /* of its parameters; NULL for "?" */
    size_t n_names;
    struct alter_column *alter_column; /* NULL for other statements */
    uint64_t savepoint;                /* hash of the name */
    bool reads_rowid;                  /* mentions last_insert_rowid */
    /* Positions in the text: top-level keywords or NULL, and the end of the last token. */
    const char *verb_at, *values_at, *returning_at, *limit_at, *end;
};

/* Advance *sql to the next statement of a script. Returns its length; 0 if none is left. */
size_t statement_next(const char **sql, const char *end);

/* Copy and analyze a text that should hold exactly one statement. */
void statement_parse(struct hrana_statement *s, const char *sql, size_t len,
                     struct arena *arena);

/* Match the arguments, which are either all named or all positional, to its parameters. */
void statement_bind(struct hrana_statement *s, Rqlite__Parameter **args, size_t n,
                    bool named, struct arena *arena);

/* Replace it with a read that has the same columns, or with its EXPLAIN if it has none. */
void statement_describe(struct hrana_statement *s, struct arena *arena);
bool statement_has_columns(const struct hrana_statement *s);

/* Streams share SQLite connections, so last_insert_rowid() is replaced with the stream's
 * value, between these two markers. */
#define HRANA_ROWID_OPEN  "(/*rowid*/"
#define HRANA_ROWID_CLOSE "+0)"
void statement_set_rowid(struct hrana_statement *s, int64_t rowid, struct arena *arena);

#endif
