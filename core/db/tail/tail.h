/* SPDX-License-Identifier: MIT */
/*
 * tail: executes the end of rqlite's Raft log on a SQLite file, by rqlite's rules.
 *
 * It uses one plain connection, so transactions, TEMP tables and PRAGMAs last across requests. A
 * statement that failed in rqlite fails again, and that is no error. SQL whose result depends on
 * rqlite's release is executed, and reported as a doubt. ERR_UNSUPPORTED means that an entry cannot
 * be executed as in rqlite; the file is then of no use.
 *
 * Thread: one, after a db_open() has configured SQLite.
 */
#ifndef CORE_DB_TAIL_TAIL_H
#define CORE_DB_TAIL_TAIL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/base/keystream.h"

struct diff;
struct logger;
struct sqlite3;
struct tail;

/* The releases that a directory may be from. */
enum tail_release { TAIL_V7, TAIL_V8_OR_V9, TAIL_V10 };

/* What a replay depended on, although the directory does not reveal it. */
struct tail_risks {
    bool foreign_keys;        /* the schema had some, so -fk mattered */
    bool rolled_back;         /* it ended inside a transaction that had written */
    char json_column[32];     /* one that older releases fill differently, or "" */
    char compound_table[100]; /* a CREATE TABLE AS from a compound view, or "" */
};

/* A point between two statements, at which another connection can resume. */
struct tail_position {
    uint64_t index; /* of the entry; 0 = before the first */
    size_t string, offset, used_parameters;
    bool as_query;  /* how that string runs, if offset > 0 */
    uint64_t drawn; /* bytes of the stream of the entry's seed */
    int64_t last_rowid;
    int foreign_keys;
};

/* What happened between two points outside a transaction. */
struct tail_commit {
    struct tail_position end;
    bool read_clock, drew_random; /* other than from a logged time or seed */
    bool has_rejection;           /* by a foreign key */
    bool is_partial;  /* a v10 transaction with a statement that does not prepare */
    bool has_miss;    /* an UPDATE or DELETE read a marked table, and changed no row */
    bool uses_random; /* a write may have read a draw, or put one in a plain column */
};

enum { TAIL_DIFFS = 2, TAIL_DOUBT_BYTES = 80 };

/* Each member may be NULL. */
struct tail_observer {
    struct diff
        *diffs[TAIL_DIFFS]; /* are told of all writes, and updated before on_commit */
    void (*on_commit)(void *arg, const struct tail_commit *commit);
    /* With is_feature, a release either fails the statement or has the same result. */
    void (*on_doubt)(void *arg, const char *what, bool is_feature);
    void *arg;
};

struct tail_options {
    const char *path;
    enum tail_release release;
    bool foreign_keys;
    const struct zone *zone; /* NULL: UTC */
    bool had_extensions; /* rqlite loaded some; only then are the following ones loaded */
    const char *const *extensions;
    size_t n_extensions;
    struct logger *logger;
    struct tail_risks *risks; /* zeroed by the caller; tail_execute() adds to it */
    struct tail_observer observer;
    struct keystream_key
        random_key; /* with the same key, a statement draws the same random values */
    struct tail_position start; /* in its entry, earlier statements are skipped */
    bool rolls_back_partial;    /* as later releases of v10 do */
};

struct tail_parameter {
    enum { TAIL_NULL, TAIL_INTEGER, TAIL_REAL, TAIL_TEXT, TAIL_BLOB } type;
    int64_t integer;
    double real;
    const void *data;
    size_t len;
    const char *name; /* "": by position */
};

struct tail_statement {
    const char *sql;
    const struct tail_parameter *parameters;
    size_t n_parameters;
    bool as_query;
    int64_t time_ns; /* what its SQL reads as the time; 0 = not logged */
};

struct tail_request {
    uint64_t index;
    const struct tail_statement *statements;
    size_t n_statements;
    bool unified; /* from /db/request */
    bool atomic, roll_back;
    bool is_recent;      /* v10.9 or later wrote it */
    const uint8_t *seed; /* KEYSTREAM_WHOLE_KEY_BYTES; NULL = not logged */
    int64_t timeout_ns;  /* 0 = none */
    int64_t time_s;      /* of the leader; 0 = unknown */
    uint32_t time_ms;
};

/* o is borrowed until tail_close(), which is safe after a failure. */
MUST_USE enum err tail_open(struct tail **out, const struct tail_options *o,
                            struct why *why);
MUST_USE enum err tail_execute(struct tail *t, const struct tail_request *r,
                               struct why *why);
/* Rolls back an open transaction, and leaves everything in the main file. */
MUST_USE enum err tail_finish(struct tail *t, struct why *why);
void tail_close(struct tail *t);

/* Returns a SQLite result code. */
int tail_load_extensions(struct sqlite3 *db, const struct tail_options *o);

/* --- checkpoint.c ---------------------------------------------------------------------- */

/* Moves the whole of <path>-wal, which has wal_bytes, into path. ERR_CORRUPT if SQLite would skip
 * a frame. */
MUST_USE enum err tail_checkpoint(const char *path, uint64_t wal_bytes, struct why *why);

/* A connection that does not write. With is_rqlites, it also changes no file beside the database,
 * and takes no lock. Returns a SQLite result code; the caller closes *db in any case. */
int tail_open_reader(struct sqlite3 **db, const struct tail_options *o, const char *path,
                     bool is_rqlites);

/* Translates a SQLite result code. ERR_CORRUPT unless this machine's disk or memory is the cause. */
MUST_USE enum err tail_explain(int rc, struct why *why);

/* Writes a database of rqlite's, with the commits in its WAL, to one new file. */
MUST_USE enum err tail_copy(const struct tail_options *o, const char *from,
                            const char *to, struct why *why);
MUST_USE enum err tail_check_integrity(const struct tail_options *o, const char *path,
                                       struct why *why);

#endif
