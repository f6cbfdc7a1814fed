/* SPDX-License-Identifier: MIT */
/*
 * Rows that are written once and then read once. Beyond 1 MiB they go to an unnamed file,
 * so the application can write while it iterates a result of any size. Starts zeroed.
 */
#ifndef CLIENTS_RUN_FORWARD_SESSION_SPOOL_H
#define CLIENTS_RUN_FORWARD_SESSION_SPOOL_H

#include "clients/run/forward/session/value.h"

struct spool {
    int width, column;
    int error;                   /* SQLite code; sticky */
    uint64_t bytes, limit_bytes; /* beyond a non-zero limit: SQLITE_TOOBIG */
    struct buf block;            /* whole rows */
    size_t at;
    bool has_file, reading;
    int fd;
    int64_t written, read;
};

void spool_append(struct spool *spool, struct value v);
/* Step a real statement to its end and reset it. Returns its error code. */
int spool_fill(struct spool *spool, sqlite3_stmt *statement);
/* Is there another row? If so, take all its values, which last until the next call. */
bool spool_next_row(struct spool *spool);
static inline struct value spool_take(struct spool *spool)
{
    return value_decode(&spool->block, &spool->at);
}
/* The first value, or 0 if there is none. Clears the spool. */
int64_t spool_take_integer(struct spool *spool);
/* Of all rows, including those already taken. False if they cannot be read. */
bool spool_digest(const struct spool *spool, uint64_t *out);
/* Frees everything, and keeps the limit. */
void spool_clear(struct spool *spool);
/* The same, but a small block stays allocated for the next rows. */
void spool_recycle(struct spool *spool);

/* Occupy the descriptors 0 to 2 that are closed, as SQLite does. Output that is meant for
 * them must not reach our files. */
void spool_reserve_standard_descriptors(void);
/* Create a private file in TMPDIR, which the caller unlinks. Returns -1 on failure. */
int spool_create_file(char *path, size_t cap);

#endif
