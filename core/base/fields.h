/* SPDX-License-Identifier: MIT */
/*
 * fields: JSON as a struct doc, and its members by name and type.  Any thread.
 * Every JSON configuration file is parsed here.
 *
 * Names match without regard to case; null is as good as absent.
 */
#ifndef CORE_ARCHIVE_FIELDS_H
#define CORE_ARCHIVE_FIELDS_H

#include "core/base/doc.h"

struct logger;

/* text must be an object.  ERR_INVALID says where it is no JSON, but not what stands there,
 * which may be a secret. */
MUST_USE enum err fields_parse(const struct doc **out, struct arena *a, const void *text,
                               size_t len, struct why *why);

enum { FIELDS_FILE_MAX = 1 << 20 };

/* How environment variables are expanded. Stored passwords and object names depend on
 * the difference between the last two. */
enum fields_variables {
    FIELDS_VERBATIM,
    FIELDS_NAMES, /* $NAME and ${NAME}; any other "$" is literal */
    FIELDS_SHELL  /* as Go's os.ExpandEnv: $$, $?, $1 and ${any text} count, too */
};

struct fields_format {
    enum fields_variables variables;
    bool any_type; /* otherwise the top level must be an object */
    /* Reject duplicate keys, and quote the input in errors: not for files with secrets. */
    bool strict;
    const char *syntax_error; /* precedes "line 1, column 2"; NULL = "invalid JSON in" */
};

/* Read a text file or pipe as a C string. A byte-order mark is removed, and UTF-16 is
 * converted. ERR_NOT_FOUND, ERR_TOO_BIG, ERR_INVALID if it is not text. errno is
 * preserved after a failed open or read. */
MUST_USE enum err fields_read_file(char **out, struct arena *a, const char *path,
                                   struct why *why);

/* Parse a configuration file, in the same encodings.
 * ERR_INVALID, ERR_TOO_BIG (after expansion), ERR_NOMEM. */
MUST_USE enum err fields_parse_config(const struct doc **out, struct arena *a,
                                      const char *text, size_t len,
                                      const struct fields_format *format,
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

/* The next member of d after the given one (NULL = from the start) whose key is not in the
 * space-separated list known. NULL at the end, or if d is not an object. */
const struct doc *fields_next_unknown(const struct doc *d, const struct doc *after,
                                      const char *known);
/* ERR_INVALID if such a member is a mistake for a key of known, or of elsewhere, which lists those
 * of the file's other objects: at most one edit separates them, ignoring case, "-" and "_". */
MUST_USE enum err fields_refuse_misspelt(const struct doc *d, const char *known,
                                         const char *elsewhere, struct why *why);
/* Log a warning for each such member. source names the file. */
void fields_warn_unknown(const struct doc *d, const char *known, const char *source,
                         struct logger *logger);
/* Log a warning for each of keys that holds a positive number below least_ns: its author
 * probably meant seconds. */
void fields_warn_nanoseconds(const struct doc *d, const char *keys, int64_t least_ns,
                             const char *source, struct logger *logger);

#endif
