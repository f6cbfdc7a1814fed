/* SPDX-License-Identifier: MIT */
/* Makes names safe to print on a terminal or in a log. Any thread. */
#ifndef CLIENTS_RUN_COMMON_ESCAPE_H
#define CLIENTS_RUN_COMMON_ESCAPE_H

#include <stddef.h>

/* Replaces each control character with \xNN. Text that does not fit is cut. Returns `out`. */
const char *escape_text(char *out, size_t size, const char *text);

#endif
