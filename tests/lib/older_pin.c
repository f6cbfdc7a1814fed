/* SPDX-License-Identifier: MIT */
/* Makes a node with the system's SQLite pose as a production build of the release without a
 * pin (tests/e2e/upgrades/test_upgrades.py). */
#include <stdio.h>

#include "core/db/engine/db.h"
#include "core/db/engine/variant.h"

void older_pin_name(char *out, size_t size) __asm__("__wrap_db_sqlite_name");
enum err older_pin_check(const char *engine, const char *what,
                         struct why *why) __asm__("__wrap_variant_check");

void older_pin_name(char *out, size_t size)
{
    snprintf(out, size, "%s", db_sqlite_version());
}

enum err older_pin_check(const char *engine, const char *what, struct why *why)
{
    (void)engine, (void)what, (void)why;
    return ERR_OK;
}
