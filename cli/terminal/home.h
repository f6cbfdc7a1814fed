/* SPDX-License-Identifier: MIT */
/*
 * home: "~" in the name of a file, as people are used to it from their shell.  Any thread.
 */
#ifndef CLI_TERMINAL_HOME_H
#define CLI_TERMINAL_HOME_H

#include <limits.h>

/* out, with $HOME in the place of the "~" of "~" or "~/..."; else path itself, also if there is
 * no $HOME, or the name would be too long for a file. */
const char *home_path(const char *path, char out[PATH_MAX]);

#endif
