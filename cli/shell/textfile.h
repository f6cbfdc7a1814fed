/* SPDX-License-Identifier: MIT */
/*
 * Reads a text file or pipe into memory for .import.
 */
#ifndef CLI_SHELL_TEXTFILE_H
#define CLI_SHELL_TEXTFILE_H

#include <stdio.h>

#include "core/base/buf.h"
#include "core/base/err.h"

/* Fill the empty buffer with the file's text, without a byte-order mark. UTF-16 is
 * converted to UTF-8. Returns ERR_INVALID for a known binary format. */
MUST_USE enum err textfile_read(struct buf *text, FILE *file, struct why *why);

#endif
