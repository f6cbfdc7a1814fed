/* SPDX-License-Identifier: MIT */
/*
 * Finds TEMP objects and attached databases that statements create and do not remove.
 * In doubt, an object counts as left over.
 */
#ifndef CLI_TEXT_LEFTOVER_H
#define CLI_TEXT_LEFTOVER_H

#include <stdbool.h>
#include <stdio.h>

#include "cli/text/sqltext.h"

bool leftover_temp(struct sqltext_list list);

/* Either kind, in a SQL file, which is rewound. */
bool leftover_in(FILE *f);

#endif
