/* SPDX-License-Identifier: MIT */
/* What a CREATE INDEX statement shows about its index. Pure. */
#ifndef CORE_DB_ENGINE_INDEX_SQL_H
#define CORE_DB_ENGINE_INDEX_SQL_H

#include <stdbool.h>

enum { INDEX_SQL_STABLE_SINCE = 3053004 };

/* Whether every pin from that one to ours computes the same entries, if the index uses no virtual
 * column. That holds for columns, literals, comparisons, IS, IN, lower() and upper(), and for
 * AND, OR and NOT in the condition. index_sql_tests_value() names the one exception. */
bool index_sql_is_stable(const char *sql);

/* Whether its key or condition may name one of these columns, which are quoted and separated by
 * spaces. True when out of memory. */
bool index_sql_may_use(const char *sql, const char *columns);

/* The text after WHERE; NULL if the index is not partial. */
const char *index_sql_condition(const char *sql);

/* Whether a stable condition may test a value that is no comparison, as `NOT deleted` does.
 * The text 'inf' is true since 3.55.0. */
bool index_sql_tests_value(const char *condition);

#endif
