/* SPDX-License-Identifier: MIT */
/*
 * Finds TEMP objects and attached databases that statements create and do not remove.
 * In doubt, an object counts as left over.
 */
#ifndef CLI_TEXT_LEFTOVER_H
#define CLI_TEXT_LEFTOVER_H

#include <stdbool.h>
#include <stdio.h>

#include "cli/text/transaction.h"

bool leftover_temp(const struct transaction *t);
bool leftover_attached(const struct transaction *t);

/* Either kind, in a SQL file, which is rewound. */
bool leftover_in(FILE *f);

#endif
