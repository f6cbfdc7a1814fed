/* SPDX-License-Identifier: MIT */
/*
 * leftover: does a file of SQL that is sent whole leave something TEMP or attached?
 */
#ifndef CLI_TEXT_LEFTOVER_H
#define CLI_TEXT_LEFTOVER_H

#include <stdbool.h>
#include <stdio.h>

/* True, too, if there is too little memory to tell.  f is at its beginning, before and after. */
bool leftover_in(FILE *f);

#endif
