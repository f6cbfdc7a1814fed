/* SPDX-License-Identifier: MIT */
/*
 * evidence: follows a replay commit by commit, to find the position of rqlite's database file in
 * the log, and the release-dependent SQL whose result it shows [adoption#facts]. Pure.
 */
#ifndef CORE_ADOPTION_EVIDENCE_H
#define CORE_ADOPTION_EVIDENCE_H

#include "core/db/tail/diff.h"

enum { EVIDENCE_DOUBTS_MAX = 320 }; /* more than the replay has texts */

struct evidence_doubt {
    char what[TAIL_DOUBT_BYTES];
    uint64_t index; /* of the last entry with it */
    bool is_feature;
    bool is_current; /* the next commit has it */
    bool is_open;    /* the file does not show a commit with it */
    bool is_proven;  /* a feature, and the file has a row that was written with it */
    bool has_effect; /* otherwise it is a feature that no write depended on */
};

struct evidence { /* zeroed at first */
    struct tail_position position;
    bool is_matched;   /* all rows were equal there, except in volatile values */
    bool is_plausible; /* and those differed only as GRADE_EXPECTED */
    bool read_clock, drew_random;
    struct evidence_rest {
        uint64_t write, partial_write, rejection; /* the last entry with one, or 0 */
        /* Since the rows were last equal: */
        bool uses_random;    /* as in struct tail_commit */
        bool has_missed_row; /* a miss in such a commit, or after it */
    } rest;                  /* after the position */
    struct evidence_doubt doubts[EVIDENCE_DOUBTS_MAX];
    size_t n_doubts;
};

/* The file is known to have reached this point. */
void evidence_move(struct evidence *e, struct tail_position to,
                   struct diff_counts counts);
void evidence_add_doubt(struct evidence *e, uint64_t index, const char *what,
                        bool is_feature);
void evidence_add_commit(struct evidence *e, const struct tail_commit *commit,
                         struct diff_counts counts);

/* A doubt whose result the file does not show, or NULL. */
const struct evidence_doubt *evidence_find_open(const struct evidence *e);
/* A doubt that may have caused a difference from the file, or NULL. */
const struct evidence_doubt *evidence_find_suspect(const struct evidence *e);

#endif
