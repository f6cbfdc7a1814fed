/* SPDX-License-Identifier: MIT */
/*
 * Follows one database through the changes to its files, and finds its commits
 * [pages#commit-points].
 *
 * The tracker sees each of the program's operations before it happens. The operation may
 * then not happen at all, if its process is killed. So every page that an operation or
 * its absence may have changed is touched in the map, and compared at the next commit.
 *
 * One thread at a time. It reads local files, and knows neither seccomp nor the cluster.
 */
#ifndef CLIENTS_RUN_PAGES_COMMIT_TRACKER_H
#define CLIENTS_RUN_PAGES_COMMIT_TRACKER_H

#include <limits.h>
#include <sys/stat.h>

#include "clients/run/pages/commit/page_map.h"
#include "clients/run/pages/commit/wal_index.h"

enum file_kind { FILE_DB, FILE_WAL, FILE_JOURNAL, FILE_SHM, FILE_KINDS };
extern const char *const file_suffixes[FILE_KINDS];

struct file_op {
    enum { OP_WRITE, OP_TRUNCATE, OP_ALLOCATE, OP_UNLINK } type;
    enum file_kind kind;
    uint64_t offset; /* for OP_TRUNCATE, the new size */
    size_t len;
    const uint8_t *data; /* NULL for the database, or if SQLite never writes so much */
};

enum verdict {
    VERDICT_PASS,
    VERDICT_DONE,      /* the tracker has performed the operation */
    VERDICT_COMMIT,    /* it may pass once the cluster has the database's new content */
    VERDICT_REFUSE,    /* it must fail; why says why */
    VERDICT_DISPLACED, /* the files no longer hold the replicated database; likewise */
};

#define TRACKER_STAYS                                                                    \
    "a replicated database cannot be deleted or moved away; to start with an empty "     \
    "one, use --reset; to restore a copy, rename it to this name in one step"

struct tracked_file {
    char path[PATH_MAX + 16]; /* constant */
    int fd;                   /* read-only; -1 while there is no such file */
    struct stat info;
};

struct tracker {
    struct tracked_file files[FILE_KINDS];
    struct page_map *map;
    struct wal_index wal;
    const struct file_op *pending; /* a write to the WAL that reads must already see */
    int read_error;
    /* Writes without a journal pass, and a sync is their commit point. */
    bool allows_bare_writes;

    /* The journal, at the start of the current operation. */
    bool journal_is_hot;
    struct journal_header journal;
    /* The program's transaction that is changing the database under a journal. */
    enum { UNDO_NONE, UNDO_WRITING, UNDO_REFUSED, UNDO_ROLLING_BACK } undo;
    uint32_t undo_nonce;

    /* For outside.c. */
    bool unpublished; /* the database may have changed without a commit that we saw */
    bool active, has_committed; /* what the program has done since the last poll */
    bool stamp_is_old;          /* because the program has written to the database file */
    struct stat stamp;
    struct wal_end wal_end;
    bool had_header;
    bool is_own_change; /* the program, not an outside process, caused `unpublished` */
};

/* The kind of log that has such a name, and its database's name. Otherwise FILE_DB. A
 * super-journal counts as FILE_SHM, since neither holds pages. */
enum file_kind tracker_split_name(const char *name, char database[NAME_MAX + 1]);
bool tracker_is_super_journal(const char *name);

/* The map must describe the file, which has no WAL or journal, or else be empty. */
void tracker_init(struct tracker *t, const char *path, struct page_map *map);
void tracker_fini(struct tracker *t);

/* After VERDICT_COMMIT, the operation must stay valid until tracker_finish(). */
enum verdict tracker_observe(struct tracker *t, const struct file_op *op,
                             struct why *why);
/* The database as it is committed, or about to be. */
struct page_view tracker_view(struct tracker *t);
/* Ends a commit. The caller has already updated the map if it was published. */
void tracker_finish(struct tracker *t, bool published);

/* Did a hot journal name a super-journal, when the files were last checked? */
bool tracker_super_journal(struct tracker *t, char out[SUPER_JOURNAL_NAME_MAX]);
struct db_size tracker_db_size(struct tracker *t);

#endif
