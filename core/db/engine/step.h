/* SPDX-License-Identifier: MIT */
/*
 * step: a statement of a transaction of several requests runs twice: on a private database, for
 * its client, and at COMMIT on every node.  Here is what makes both come to the same as long as
 * the data allow it, and the digest that tells whether they did.
 *
 * Into that goes what the client hears, but for times, rows that tell of a node, and the words
 * of errors, which change with SQLite's version.  Those of a constraint tell of the data.  With
 * HOW_EFFECTS, so do the rows that it stores, deletes or reads FOR UPDATE.
 */
#ifndef CORE_DB_STEP_H
#define CORE_DB_STEP_H

#include "core/db/engine/db.h"
#include "core/db/sql/program.h"

struct db_prep;

struct db_stepper {
    /* The caller's. */
    const struct db_step *step;  /* how, time_ns and seed; and ids, without chooser */
    struct row_sink *to;         /* who hears it; may be NULL */
    struct program_ids *chooser; /* NULL: rows get the ids of step, then SQLite's */
    bool column_origins;         /* as in db_request; not part of the digest */

    /* Results. */
    uint64_t digest;
    uint64_t tables;  /* as in db_step, if the transaction has written nothing before */
    uint64_t guarded; /* as in db_step */
    bool reads;       /* it was one statement, and a read */
    bool unheard;     /* to has refused a row */
    bool voided;      /* it was undone, and counts as not run (call_table.h) */
    bool failed;
    int rc;         /* then SQLite's code, if it has one, */
    char said[200]; /* and how the words begin */

    struct row_sink sink;
    struct program_ids told; /* taken: some id of step was */
    size_t n_ids, n_pieces;
    uint64_t effects;
    struct db *d;
    uint64_t time_ns, seed;          /* the entry's */
    struct keystream_key random_key; /* likewise */
};

/* Around the statement, which is run as the returned request says, and told to s->sink. */
struct db_request step_begin(struct db_stepper *s, struct db *d,
                             const struct db_stmt *in);
void step_end(struct db_stepper *s);
/* This piece of it is run now. */
void step_see(struct db_stepper *s, struct db_prep *p);
/* As long as none of these changes, a read that has begun would give the same again. */
uint64_t step_tables_of(struct db_prep *p);
/* The tables that must be unchanged for a node-local read of `tables` to hold: all of them
 * if it reads the transaction's own writes, which may depend on any table. */
uint64_t step_guarded(const struct db *d, uint64_t tables);
/* Its digest is not the one that was told: why? */
enum db_verdict step_verdict(const struct db_stepper *s);

#endif
