/* SPDX-License-Identifier: MIT */
/* load_file: recognizes an uploaded file by its first n bytes, at most LOAD_HEAD. */
#ifndef GATEWAY_COMMON_LOAD_FILE_H
#define GATEWAY_COMMON_LOAD_FILE_H

#include <sys/types.h>

#include "gateway/http/http.h"

enum { LOAD_HEAD = 4096 };

bool load_is_sqlite(const char *head, ssize_t n);
/* True if it is neither a database nor SQL text; x is then answered. */
bool load_refuse_other(struct http_exchange *x, const char *head, ssize_t n);
/* Reserve the memory to load the body as SQL text. False: x is answered. */
bool load_afford_script(struct http_exchange *x);

#endif
