/* SPDX-License-Identifier: MIT */
/*
 * sums: is what is read what was written?
 */
#ifndef CORE_VFS_SUMS_H
#define CORE_VFS_SUMS_H

#include <pthread.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/db/vfs/pages.h"

struct db_sums; /* of one file that has, or had, the database's name, and of its WAL */
struct db_sums_home {
    pthread_mutex_t lock;
    struct db_sums *now; /* owned reference; NULL: nobody looks */
    void (*damaged)(void *arg, const char *what); /* as in db_options */
    void *arg;
};
void sums_init(struct db_sums_home *h, void (*damaged)(void *arg, const char *what),
               void *arg);
void sums_fini(struct db_sums_home *h);
struct db_sums *sums_ref(struct db_sums_home *h); /* or NULL */
void sums_unref(struct db_sums *s);               /* NULL is allowed */
/* For a file that is being made; NULL when out of memory. */
struct db_sums *sums_new(struct db_sums_home *h);
/* Others may have written to the main file: what it has is not known any more. */
void sums_forget(struct db_sums_home *h);
/* Which has the database's name now.  Takes s. */
void sums_use(struct db_sums_home *h, struct db_sums *s);
/* done false: it may have been, or not. */
void sums_written(struct db_sums *s, bool wal, const void *data, size_t len, uint64_t at,
                  bool done);
void sums_truncated(struct db_sums *s, bool wal, uint64_t size);
/* What a read gave: rc, or SQLITE_IOERR_DATA if that is not what was written. */
int sums_read(struct db_sums *s, bool wal, const void *data, size_t len, uint64_t at,
              int rc);
/* Is the wal-index sound, and the main file as long as it was?  SQLITE_OK, or SQLITE_IOERR_DATA.
 * It is looked at every few milliseconds, or now; but not while the write connection writes. */
int sums_look_at_index(struct db_sums *s, sqlite3_file *main, bool now);
/* xShmLock() of the write connection, which lock does: also that, and it notes what is left. */
int sums_lock_index(struct db_sums *s, sqlite3_file *main, int slot, int n, int how,
                    int (*lock)(sqlite3_file *, int, int, int));
/* That connection is closed. */
void sums_leave_index(struct db_sums *s);
/* The main file is that image: what is read from it later has to be so. */
void sums_know(struct db_sums_home *h, const struct db_pages *from);

#endif
