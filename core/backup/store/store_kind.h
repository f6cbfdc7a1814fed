/* SPDX-License-Identifier: MIT */
/* store_kind: what each kind of store does for store.c, which checks names, reads back and
 * compares. */
#ifndef CORE_ARCHIVE_STORE_KIND_H
#define CORE_ARCHIVE_STORE_KIND_H

#include "core/backup/store/encryption.h"
#include "core/backup/store/store.h"

enum { STORE_PIECE_BYTES = 256 << 10 };

struct store_kind { /* each as in store.h */
    enum err (*open)(struct store *s, struct why *why);
    void (*close)(struct store *s); /* also after open() has failed */
    void (*where)(const struct store *s, const char *name, char out[STORE_WHERE_MAX]);
    /* ERR_EXISTS whatever the bytes are. */
    enum err (*put)(struct store *s, const struct store_put *p, struct why *why);
    enum err (*get)(struct store *s, const char *name, const struct store_sink *sink,
                    struct why *why);
    enum err (*id)(struct store *s, const char *name, char id[STORE_ID_MAX + 1],
                   struct why *why);
    enum err (*version)(struct store *s, const char *name, char out[STORE_VERSION_MAX],
                        struct why *why);
    enum err (*list_page)(struct store *s, const char *prefix,
                          struct store_cursor *cursor, const struct store_lister *lister,
                          struct why *why);
    enum err (*remove)(struct store *s, const char *name, struct why *why);
};

struct store {
    const struct store_kind *kind;
    const struct store_options *o;
    const atomic_bool *stop;      /* may be NULL */
    uint64_t until_ns;            /* 0 = no end */
    uint64_t timeout_ns;          /* from which until_ns was computed */
    uint32_t silence_ms;          /* store_set_silence() */
    unsigned rejected_conditions; /* successive puts that worked only without theirs */
    enum encryption_fault fault;  /* of the latest encryption_get() */
    void *own;                    /* the kind's */
};

extern const struct store_kind store_directory, store_gcs, store_s3;

/* ERR_CANCELLED, ERR_TIMEOUT. */
MUST_USE enum err store_go_on(const struct store *s, struct why *why);

/* Does a listed name belong in the result?  Some stores ignore a request's start. */
bool store_is_in_range(const char *name, const char *prefix, const char *after);

/* "2026-12-17T14:32:00.123Z", as listings have it; 0 if it is something else. */
uint64_t store_parse_time(const char *text);

/* len bytes of what is to be put, from at. */
MUST_USE enum err store_read(const struct store_put *p, uint64_t at, void *out,
                             size_t len, struct why *why);

#endif
