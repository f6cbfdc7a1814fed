/* SPDX-License-Identifier: MIT */
/*
 * replay: from an incremental backup to a SQLite file, as the database was at some moment: the
 * newest image before it, and the entries since, applied as a node applies them.
 *
 * Any thread, which waits.
 */
#ifndef CORE_HISTORY_REPLAY_H
#define CORE_HISTORY_REPLAY_H

#include "core/backup/incremental/images.h"

struct logger;

/* Of the work directory. It exists from the start of a restore to its end, so one that is
 * left shows that a restore was killed. */
#define REPLAY_WORK_SUFFIX ".work"

struct replay_options {
    struct images_source from;
    struct catalog *listed; /* from kinds_check(), and consumed; may be NULL or empty */
    struct link_until until;
    bool
        until_is_kept; /* in a file, where it may have been left from an earlier restore */
    const char
        *path; /* of the result, which replaces what is there; <path>.work is used */
    const char *const *extensions; /* as struct db_options, with the next two */
    size_t n_extensions;
    uint64_t extensions_id;
    bool
        has_predecessor; /* a frozen program can restore the chains of an earlier SQLite */
    bool sync;           /* the result is to be durable */
    const atomic_bool *stop; /* may be NULL, as the next */
    struct logger *logger;
};

struct replay_result {
    uint64_t history, index;
    uint64_t write_ns; /* when the last write in it was made */
    uint64_t entries;  /* that were applied */
    uint64_t bytes;    /* downloaded; also after an error */
    bool ambiguous; /* the error is that the operator must choose a history or a point */
    bool
        is_earlier; /* the error is that the chain, which history names, needs that program */
    bool compared; /* its effect hash; false: the cluster had none */
};

/* An error leaves nothing behind, and path as it was.  Those of catalog_plan() and of stores;
 * ERR_CORRUPT: the entries come to another hash than they did in the cluster. */
MUST_USE enum err replay_restore(struct replay_result *out,
                                 const struct replay_options *o, struct why *why);

/* "history ... up to entry 17, whose last write was at ..." */
enum { REPLAY_TEXT_MAX = 200 };
void replay_describe(char out[REPLAY_TEXT_MAX], const struct replay_result *r);

#endif
