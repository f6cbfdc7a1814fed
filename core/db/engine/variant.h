/* SPDX-License-Identifier: MIT */
/*
 * Which SQLite may apply which log. Engines are named as by db_sqlite_name().
 *
 * A log entry runs only on the pin that logged it: another SQLite can give it another
 * outcome [sqlite#another-pin]. Versions up to VARIANT_FIRST_PIN count as that pin, because
 * the releases that had them could share a log.
 *
 * Only the pinned SQLite is patched (deploy/build/build-sqlite). Any other build is an
 * evaluation build, which would replay a production log to different data.
 */
#ifndef CORE_DB_ENGINE_VARIANT_H
#define CORE_DB_ENGINE_VARIANT_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

#define VARIANT_FIRST_PIN "3.53.4"
enum { VARIANT_NAME_MAX = 32 };

bool variant_is_evaluation(const char *engine);
/* False if either is an evaluation build, which has no pin. */
bool variant_pins_differ(const char *one, const char *other);
/* Whether the engine has another pin than this build. */
bool variant_is_foreign(const char *engine);
/* The engine that logged an entry, by its meter (verdict_table.h). Returns false if the
 * entry has none, or comes from an evaluation build. */
bool variant_of_meter(char out[VARIANT_NAME_MAX], uint32_t meter);

/* Each check returns ERR_UNSUPPORTED with the remedy. what names the data in the message. */

/* May this build open the engine's snapshots? */
MUST_USE enum err variant_check(const char *engine, const char *what, struct why *why);
/* If so, may it also apply the engine's writes? remedy says what that engine's release must do. */
MUST_USE enum err variant_check_log(const char *engine, const char *what,
                                    const char *remedy, struct why *why);
/* The same for one entry. */
MUST_USE enum err variant_check_meter(uint32_t meter, struct why *why);

#endif
