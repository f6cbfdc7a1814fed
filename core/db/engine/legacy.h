/* SPDX-License-Identifier: MIT */
/*
 * Legacy entries: writes logged with data directory format 1.
 *
 * They name no state machine version and were acknowledged under SQLite 3.40.1. While they
 * are applied, the write connection imitates that version where this is cheap: the set of
 * functions, sqlite_version(), and 15 digits for a REAL as text. Other results can still
 * differ; core/node/startup/upgrade.h warns about that, and content_check.h finds replicas
 * that diverged.
 *
 * Thread: the apply thread.
 */
#ifndef CORE_DB_ENGINE_LEGACY_H
#define CORE_DB_ENGINE_LEGACY_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

struct db;
struct db_conn;

struct db_legacy {
    bool enabled;      /* db_options.imitate_legacy */
    bool active;       /* the write connection imitates */
    uint64_t provided; /* bit set: newer functions that an extension defines */
};

/* Call before an entry. A change of mode commits and reopens the write connection. */
MUST_USE enum err legacy_select(struct db *d, bool legacy_entry, struct why *why);

/* Configure a new write connection, after its extensions. Returns an SQLite result code. */
int legacy_configure(struct db_conn *c);

#endif
