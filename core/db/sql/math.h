/* SPDX-License-Identifier: MIT */
/*
 * math: sin(), exp(), log() and their like, the same on every machine.
 */
#ifndef CORE_SQL_MATH_H
#define CORE_SQL_MATH_H

#include <sqlite3.h>

int math_register(sqlite3 *sqlite); /* SQLite's code */

#endif
