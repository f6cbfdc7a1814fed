/* SPDX-License-Identifier: MIT */
/*
 * A call table travels behind a statement's parameters, as parameters with these names, which
 * no SQL can use. So it is forwarded, logged and limited like any other value.
 */
#ifndef CORE_DB_SQL_CALL_NAMES_H
#define CORE_DB_SQL_CALL_NAMES_H

#define CALL_FUNCTION   "(f" /* the name of a function */
#define CALL_INVOCATION "(i" /* a packed rqlite.v1.Invocation, followed by one of: */
#define CALL_RESULT     "(r"
#define CALL_ERROR      "(e"

#endif
