/* SPDX-License-Identifier: MIT */
/* Replaces core/db/engine/variant.c and db_sqlite_name(), so that a node with the system's
 * SQLite poses as a production build with an older pin (tests/e2e/upgrades/test_upgrades.py). */
#include <stdio.h>

#include "core/db/engine/db.h"
#include "core/db/engine/variant.h"

void older_pin_name(char *out, size_t size) __asm__("__wrap_db_sqlite_name");

void older_pin_name(char *out, size_t size)
{
    snprintf(out, size, "%s", db_sqlite_version());
}

bool variant_is_evaluation(const char *engine)
{
    (void)engine;
    return false;
}

enum err variant_check(const char *engine, const char *what, struct why *why)
{
    (void)engine, (void)what, (void)why;
    return ERR_OK;
}
