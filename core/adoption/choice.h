/* SPDX-License-Identifier: MIT */
/* choice: is rqlite's database file adopted, the replay of its log, or neither? The terms and the
 * reasons are in [adoption#the-choice-of-the-source]. Pure. */
#ifndef CORE_ADOPTION_CHOICE_H
#define CORE_ADOPTION_CHOICE_H

#include <stdbool.h>

/* A fact that has not been established is false. */
enum choice_fact {
    CHOICE_FORCED_LOG = 1 << 0, /* -adopt-from=log */
    CHOICE_SERVED = 1 << 1,     /* clients read this file's values */
    CHOICE_INTACT = 1 << 2, /* the main file is the snapshot, and its WAL is not older */
    CHOICE_PLAUSIBLE = 1 << 3, /* the file is sound, and differs only as GRADE_EXPECTED */
    CHOICE_DIVERGED = 1 << 4,  /* no commit of the replay equals the file */
    CHOICE_CONVERGES = 1 << 5, /* the rest is valid, and its result equals the replay */
    CHOICE_COMPLETE = 1 << 6, /* the rest is valid, and changes at most volatile values */
    CHOICE_V7_OPEN = 1 << 7,  /* the replay of an on-disk v7 ends inside a transaction */
    CHOICE_DOUBT_OPEN =
        1 << 8, /* the file does not show the result of release-dependent SQL */
    CHOICE_DOUBT_DIFFERS = 1 << 9, /* it may show another result than the replay */
    CHOICE_MISSED_ROW =
        1 << 10, /* the rest may restore rows that were deleted by a random value */
    CHOICE_ALL_FACTS = (1 << 11) - 1
};

enum choice_source {
    CHOICE_REPLAY,
    CHOICE_FILE,
    CHOICE_REFUSE_DOUBT,
    CHOICE_REFUSE_CONFLICT
};

struct choice {
    unsigned row; /* of the table, from 1 */
    enum choice_source source;
};

struct choice choice_decide(unsigned facts);

/* Could further facts about the rest select the file? Establishing them takes a copy of it. */
bool choice_needs_rest(unsigned facts);

#endif
