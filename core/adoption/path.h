/* SPDX-License-Identifier: MIT */
/* path: file names and directory listings for adoption. Blocks; any thread. */
#ifndef CORE_ADOPTION_PATH_H
#define CORE_ADOPTION_PATH_H

#include <dirent.h>
#include <limits.h>
#include <stdint.h>

#include "core/base/err.h"

/* A name that does not fit becomes "", which no call accepts. Returns out. */
char *path_format(char out[PATH_MAX], const char *format, ...) PRINTF_LIKE(2, 3);
/* The same, valid until the end of the enclosing block. */
#define PATH(...) path_format((char[PATH_MAX]){0}, __VA_ARGS__)

bool path_exists(const char *path);    /* a dangling link does */
uint64_t path_bytes(const char *path); /* 0 if it is missing */
bool path_ends_with(const char *name, const char *suffix);
/* Are both files identical from this offset on? False on an error. */
bool path_same_bytes(const char *a, const char *b, int64_t offset);
void path_remove_tree(const char *path);

struct path_list {
    struct dirent **entries; /* in name order, without . and .. */
    int n;
};
/* A missing directory is empty. path_list_fini() is safe after a failure. */
MUST_USE enum err path_list(struct path_list *out, const char *dir, struct why *why);
void path_list_fini(struct path_list *l);
bool path_has_entries(const char *dir); /* also true if it cannot be read */

#endif
