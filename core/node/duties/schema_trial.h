/* SPDX-License-Identifier: MIT */
/*
 * Schema trial: lets the program with the next SQLite open this database's schema, so that no
 * cluster switches to a program that cannot serve it.
 *
 * Owner: the succession. Thread: node loop, except for the job, which runs on a reader.
 */
#ifndef CORE_NODE_DUTIES_SCHEMA_TRIAL_H
#define CORE_NODE_DUTIES_SCHEMA_TRIAL_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/node/replica/readers.h"
#include "core/node/startup/options.h"

enum { SCHEMA_TRIAL_REPORT_MAX = 1000 };

struct schema_trial_result {
    bool is_known, has_failed;
    uint64_t started_ms;
    uint64_t schema_hash;
    /* Why it failed; otherwise the indexes that the successor checks at its first start. */
    char report[SCHEMA_TRIAL_REPORT_MAX];
};

struct schema_trial {
    schema_opener *successor_opens;
    struct schema_trial_result result; /* of the latest trial that has ended */

    atomic_bool is_running; /* the job owns the rest */
    struct schema_trial_result next;
    struct reader_job job;
};

/* Updates t->result, and starts a trial unless one has started since since_ms. */
void schema_trial_renew(struct schema_trial *t, struct readers *readers, uint64_t now_ms,
                        uint64_t since_ms);

#endif
