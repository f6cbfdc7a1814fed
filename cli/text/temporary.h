/* SPDX-License-Identifier: MIT */
/*
 * temporary: what statements leave behind that is TEMP or attached.  Pure.
 *
 * In doubt a thing stays in the list, and a statement needs it.  Only a DROP that surely means
 * it takes it out: another may mean a table of the same name that lasts.
 */
#ifndef CLI_TEXT_TEMPORARY_H
#define CLI_TEXT_TEMPORARY_H

#include <stdbool.h>
#include <stddef.h>

#include "cli/text/sqltext.h"

struct temporary;

struct temporaries {          /* all zero: there are none */
    struct temporary *things; /* owned */
    size_t n;
    bool unknown; /* there may be others: every statement needs them */
};

void temporary_clear(struct temporaries *all);

/* These were carried out in one request, each without an error. */
void temporary_follow(struct temporaries *all, char *const *statements, size_t n);

/* Does the statement drop or detach one, and nothing else?  Then that is taken out. */
bool temporary_drop(struct temporaries *all, const char *sql);

/* May the statement mean something else without them? */
bool temporary_is_needed(const struct temporaries *all, const char *sql);

#endif
