/* SPDX-License-Identifier: MIT */
/* Makes the pinned SQLite pose as a later pin, whose frozen predecessor is this tree again. */
#include <string.h>

#include "core/db/engine/schema_copy.h"
#include "core/server/program.h"

const char *later_pin_version(void) __asm__("__wrap_sqlite3_libversion");
int later_pin_number(void) __asm__("__wrap_sqlite3_libversion_number");
int frozen_main_3_53_4(int argc, char **argv, const struct program_caller *caller);
__typeof__(schema_copy_open) later_pin_open __asm__("__wrap_schema_copy_open");
__typeof__(schema_copy_open) later_pin_open_really __asm__("__real_schema_copy_open");

static bool is_predecessor;

const char *later_pin_version(void)
{
    return is_predecessor ? "3.53.4" : "3.999.0";
}

int later_pin_number(void)
{
    return is_predecessor ? 3053004 : 3999000;
}

enum err later_pin_open(const char *copy, size_t len, struct buf *indexes,
                        struct why *why)
{
    static const char refused[] = "new_keyword";

    return memmem(copy, len, refused, strlen(refused))
               ? why_set(why, ERR_SQL, "near \"%s\": syntax error", refused)
               : later_pin_open_really(copy, len, indexes, why);
}

int frozen_main_3_53_4(int argc, char **argv, const struct program_caller *caller)
{
    is_predecessor = true;
    return program_main(argc, argv, caller);
}
