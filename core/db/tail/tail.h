/* SPDX-License-Identifier: MIT */
/*
 * tail: executes the end of rqlite's Raft log on a SQLite file, by rqlite's rules.
 *
 * It uses one plain connection, so transactions, TEMP tables and PRAGMAs last across requests. A
 * statement that failed in rqlite fails again, and that is no error. ERR_UNSUPPORTED means that the
 * result in rqlite cannot be known; the file is then of no use.
 *
 * Thread: one, after a db_open() has configured SQLite.
 */
#ifndef CORE_DB_TAIL_TAIL_H
#define CORE_DB_TAIL_TAIL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct logger;
struct tail;

/* The releases that a directory may be from. */
enum tail_release { TAIL_V7, TAIL_V8_OR_V9, TAIL_V10 };

/* What a replay depended on, although the directory does not reveal it. */
struct tail_risks {
    bool has_writes;   /* otherwise there is no risk */
    bool foreign_keys; /* the schema had some, so -fk mattered */
    bool rejections;   /* one of them rejected a write */
    bool real_digits;  /* v10.0.0 converted reals to other text than later releases */
};

struct tail_options {
    const char *path;
    enum tail_release release;
    bool foreign_keys;
    bool had_extensions; /* rqlite loaded some; only then are the following ones loaded */
    const char *const *extensions;
    size_t n_extensions;
    struct logger *logger;
    struct tail_risks *risks; /* zeroed by the caller; tail_execute() adds to it */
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
};

struct tail_request {
    const struct tail_statement *statements;
    size_t n_statements;
    bool unified; /* from /db/request */
    bool atomic, roll_back;
    int64_t timeout_ns; /* 0 = none */
    int64_t time_s;     /* of the leader; 0 = unknown */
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

/* --- checkpoint.c ---------------------------------------------------------------------- */

/* Moves the whole of <path>-wal, which has wal_bytes, into path. ERR_CORRUPT if SQLite would skip
 * a frame. */
MUST_USE enum err tail_checkpoint(const char *path, uint64_t wal_bytes, struct why *why);

/* Logs each table whose rows differ between o->path and old_path, and writes to neither. Warns of
 * o->risks that this does not rule out. old_path is NULL if there is no such file. */
void tail_compare(const struct tail_options *o, const char *old_path);

#endif
