/* SPDX-License-Identifier: MIT */
/* Makes the pinned SQLite pose as a later pin (tests/e2e/upgrades/test_another_pin.py). */

const char *later_pin_version(void) __asm__("__wrap_sqlite3_libversion");
int later_pin_number(void) __asm__("__wrap_sqlite3_libversion_number");

const char *later_pin_version(void)
{
    return "3.999.0";
}

int later_pin_number(void)
{
    return 3999000;
}
