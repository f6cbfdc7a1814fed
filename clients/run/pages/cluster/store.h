/* SPDX-License-Identifier: MIT */
/*
 * An application's rows in the cluster: its owner and its files [pages#storage].
 * The pages themselves are written by upload.c and read by replica.c.
 *
 * One owner, except where noted. Errors are those of batch.h.
 */
#ifndef CLIENTS_RUN_PAGES_STORE_H
#define CLIENTS_RUN_PAGES_STORE_H

#include "clients/run/common/catalog.h"
#include "clients/run/pages/commit/page_map.h"

/* A page's row ID is its file's ID in the upper bits, and a version in these. */
#define STORE_VERSION_BITS 48

/* Does the cluster's history of the application ?1 include a token ?2 at a serial ?3? */
#define STORE_INCLUDES_SQL                                                               \
    UNCOUNTED "SELECT EXISTS(SELECT 1 FROM _rqlite_apps WHERE name = ?1 AND token = ?2 " \
              "AND serial >= ?3) OR EXISTS(SELECT 1 FROM _rqlite_terms WHERE token = "   \
              "?2 AND app = ?1 AND serial >= ?3)"

/* The number of owners that an application has had, with the latest. */
#define STORE_COUNT_OWNERS_SQL                                                           \
    UNCOUNTED "SELECT count(*) + 1 FROM _rqlite_terms WHERE token > 0 AND app = ?"

enum { STORE_NAME_MAX = CATALOG_NAME_MAX, STORE_OWNERS_MAX = 200 };

/* The name of the one file that stands for a directory. No other can have it. */
#define STORE_DIRECTORY "/"

enum store_format { STORE_FILES = 1, STORE_WITH_DIRECTORY };

struct store_file {
    char name[STORE_NAME_MAX];
    int64_t id; /* 0 if the cluster has no such row */
    struct content content;
    int64_t mode;
    /* swept <= version <= staged. Version 0 has never been committed to. */
    int64_t version, staged, swept;
    bool importing;                /* a host has data for version 0 */
    char owners[STORE_OWNERS_MAX]; /* see ownership.h; may be empty */
    uint64_t origin; /* the first word of its first checksum; 0 if that is unknown */
};

struct store_app {
    bool exists;
    enum store_format format;
    int64_t token;      /* random, for each time that a launcher becomes the owner */
    int64_t serial;     /* counts writes to files and pages */
    int64_t beat;       /* counts those, renewals and releases */
    int64_t lease_ms;   /* 0 once it is released */
    int64_t idle_s;     /* since the last renewal, by one node's clock */
    int64_t renewed_at; /* in Unix seconds, by the voters' time */
    int64_t term_state; /* an enum term_state of succession.h */
    char host[STORE_NAME_MAX];
};

/* `now` is in Unix seconds, by the voters' time. */
static inline bool store_is_leased(const struct store_app *app, int64_t now)
{
    return app->lease_ms && (now - app->renewed_at) * 1000 <= app->lease_ms + 1000;
}

struct store {
    struct batch_source source;
    char name[STORE_NAME_MAX];
    struct store_app app;
    /* Those that the caller added, then any others that the cluster has. */
    struct store_file *files;
    size_t n_files, capacity;
    bool has_owners; /* the columns `owners` and `origin`, which version 1.1 lacks */
};

MUST_USE enum err store_add_file(struct store *store, const char *name, struct why *why);

/* How the cluster's rows name this launcher. */
void store_describe_host(char out[STORE_NAME_MAX]);
bool store_is_directory(const struct store_file *file);

/* Updates `app` and `files`. */
MUST_USE enum err store_read(struct store *store, struct why *why);
/* The same in steps, to read more in one snapshot. The batch starts with these statements. */
enum { STORE_READS = 2 };
void store_add_reads(const struct store *store, struct batch *batch);
void store_on_attempt(void *store);
enum err store_on_row(void *store, const struct batch_row *row, struct why *why);
/* An on_row() that stores the first column in an int64_t. */
enum err store_on_integer(void *out, const struct batch_row *row, struct why *why);
/* Also succeeds if the tables do not exist. */
MUST_USE enum err store_query(struct store *store, struct batch *batch, struct why *why);
MUST_USE enum err store_includes(const struct store *store, int64_t token, int64_t serial,
                                 bool *out, struct why *why);

/*
 * Becomes the owner, unless the application has changed since it was read: ERR_CONFLICT.
 * Creates the rows that are missing, with each file's `importing`. After a failure, only
 * a later read shows whether the token is the owner's. ERR_NO_SPACE: the cluster is full.
 */
MUST_USE enum err store_claim(const struct store *store, int64_t token, int64_t lease_ms,
                              struct why *why);
void store_add_claim(const struct store *store, struct batch *batch, int64_t token,
                     int64_t lease_ms);
/* Adds the columns of `has_owners`. The next read shows whether that succeeded. */
void store_add_owners(const struct store *store);

struct store_past {
    int64_t terms;         /* of the application's owners, with the latest */
    int64_t imported_rows; /* of the file; 0 if that is unknown */
};

/* Stores `imported_rows`. After a failure it stays unknown. */
void store_record_import(const struct store *store, size_t file, int64_t rows);
MUST_USE enum err store_read_past(const struct store *store, size_t file,
                                  struct store_past *out, struct why *why);

/* Any thread. It changes no row if the cluster has another owner or an earlier serial. */
void store_add_renewal(const struct store *store, struct batch *batch, int64_t token,
                       int64_t serial);
/* Deletes the application without its pages, if its token and serial are still those seen. */
MUST_USE enum err store_delete_rows(const struct store *store,
                                    const struct store_app *seen, struct why *why);
/* Drops the tables unless an application is left, or the cluster is full. */
void store_drop_unused(const struct store *store);

#endif
