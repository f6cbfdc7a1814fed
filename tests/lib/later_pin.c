/* SPDX-License-Identifier: MIT */
/* Makes the pinned SQLite pose as a later pin, whose frozen predecessor is this tree again. */
#include "core/server/program.h"

const char *later_pin_version(void) __asm__("__wrap_sqlite3_libversion");
int later_pin_number(void) __asm__("__wrap_sqlite3_libversion_number");
int frozen_main_3_53_4(int argc, char **argv, const struct program_caller *caller);

static bool is_predecessor;

const char *later_pin_version(void)
{
    return is_predecessor ? "3.53.4" : "3.999.0";
}

int later_pin_number(void)
{
    return is_predecessor ? 3053004 : 3999000;
}

int frozen_main_3_53_4(int argc, char **argv, const struct program_caller *caller)
{
    is_predecessor = true;
    return program_main(argc, argv, caller);
}
