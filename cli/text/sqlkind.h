/* SPDX-License-Identifier: MIT */
/* sqlkind: what a statement may do, as far as its text shows. Pure. */
#ifndef CLI_TEXT_SQLKIND_H
#define CLI_TEXT_SQLKIND_H

#include <stdbool.h>

/* Does it return more than the number of rows that it wrote? */
bool sqlkind_gives_rows(const char *sql);

/* May it change the database? A setting of the connection does not. */
bool sqlkind_may_write(const char *sql);

#endif
