/* SPDX-License-Identifier: MIT */
/*
 * Which SQLite may apply which log. Engines are named as by db_sqlite_name().
 *
 * Only the pinned SQLite is patched (deploy/build/build-sqlite). Any other build is an
 * evaluation build, which would replay a production log to different data.
 */
#ifndef CORE_DB_ENGINE_VARIANT_H
#define CORE_DB_ENGINE_VARIANT_H

#include <stdbool.h>

#include "core/base/err.h"

bool variant_is_evaluation(const char *engine);

/* May this build apply a log that the given engine wrote? If not, returns ERR_UNSUPPORTED
 * with the remedy. what names the log's container in the message. */
MUST_USE enum err variant_check(const char *engine, const char *what, struct why *why);

#endif
