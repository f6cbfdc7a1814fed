/* SPDX-License-Identifier: MIT */
/*
 * fields: JSON as a struct doc, and its members by name and type.  Pure; any thread.
 *
 * Names match without regard to case; null is as good as absent.
 */
#ifndef CORE_ARCHIVE_FIELDS_H
#define CORE_ARCHIVE_FIELDS_H

#include "core/base/doc.h"

/* text must be an object.  ERR_INVALID says where it is no JSON, but not what stands there,
 * which may be a secret. */
MUST_USE enum err fields_parse(const struct doc **out, struct arena *a, const void *text,
                               size_t len, struct why *why);
/* The text of a small file, with a zero byte behind it.  ERR_NOT_FOUND. */
MUST_USE enum err fields_read_file(char **out, struct arena *a, const char *path,
                                   struct why *why);

/* NULL if d is NULL, no object, or has none. */
const struct doc *fields_get(const struct doc *d, const char *key);
/* "" if it is absent or no text. */
const char *fields_text_of(const struct doc *d, const char *key);

/* Each leaves *out alone if there is no such member.  ERR_INVALID: it has another type. */
MUST_USE enum err fields_text(const char **out, const struct doc *d, const char *key,
                              struct why *why);
MUST_USE enum err fields_bool(bool *out, const struct doc *d, const char *key,
                              struct why *why);
MUST_USE enum err fields_count(uint64_t *out, const struct doc *d, const char *key,
                               struct why *why);
/* "5m", or a number of nanoseconds. */
MUST_USE enum err fields_duration(int64_t *ns, const struct doc *d, const char *key,
                                  struct why *why);

#endif
