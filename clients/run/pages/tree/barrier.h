/* SPDX-License-Identifier: MIT */
/*
 * Decides what the owner publishes of a directory, and when [directories#barriers].
 *
 * It is the sink of a commit group, in front of the real one. So every publication, also a
 * database's commit, includes the files that are due. It knows neither seccomp nor the
 * cluster. The caller holds the program's renames, removals and writable opens meanwhile.
 *
 * One thread at a time. ERR_STALE means that the directory was destroyed from outside, and
 * must be rebuilt. ERR_NO_SPACE: it is too large. After an error, the cluster is unchanged.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_BARRIER_H
#define CLIENTS_RUN_PAGES_TREE_BARRIER_H

#include "clients/run/pages/commit/commit.h"
#include "clients/run/pages/report.h"
#include "clients/run/pages/tree/entry.h"
#include "clients/run/pages/tree/writers.h"
#include "core/base/clock.h"

enum {
    BARRIER_TICK_MS = 20,
    BARRIER_OPEN_FILES_MS = 1500, /* how often open files are read in the background */
    BARRIER_SMALL_BYTES = 256 << 10,
    BARRIER_STEP_BYTES = 4 << 20
};

struct barrier_options {
    uint64_t max_bytes; /* of the files that are not databases */
    uint64_t lease_ms;
    const char *settings;  /* stored as the root's text */
    char *const *declared; /* the absolute paths of known databases */
    size_t n_declared;
    const struct clock *clock;
    uint64_t small_bytes; /* a file of up to this size never lags */
    uint64_t step_bytes;  /* how much of a growing file the background sends at a time */
    bool
        trusts_append; /* O_APPEND makes a log even with O_RDWR, so mappings are trapped */
};

/* The state of an entry before, or after, the current publication. */
struct barrier_change {
    struct entry *entry;
    struct entry_data data;
};

struct barrier_changes {
    struct barrier_change *list;
    size_t n, capacity;
};

struct barrier {
    struct barrier_options options;
    struct tree *tree;
    struct entries *entries;
    struct commit_group *group;
    struct commit_sink next;
    /* The directory's file in the next sink. Entries follow it in the group's numbering. */
    size_t row;
    bool is_importing; /* a database that is in use is then an error */

    uint32_t *free_numbers, last_number, trimmed_number;
    size_t n_free, free_capacity;
    uint64_t restore_since_ms, restore_until_ms, removals_until_ms, retry_at_ms;
    uint64_t open_files_at_ms; /* 0 while there are none */
    struct writers writers;
    /* Between calls_begin_rename() and calls_end_rename(). No barrier may run. */
    struct {
        struct tree_node *nodes[2];
        bool is_running, moves_root;
    } rename;
    /* From calls_begin_write() until calls_end_write(). */
    struct {
        struct tree_node *node;
        struct page_patch *patch; /* only during its own barrier */
        bool appends;
    } write;
    /* Changes that were published while the program had reached no barrier. */
    struct {
        uint64_t since_ms;
        unsigned n;
        bool is_over;
    } unsynced;
    /* The latest open file that was left out, because its growth does not fit. */
    struct {
        uint64_t at_ms; /* 0 if there was none */
        struct why why;
    } excess;
    bool is_catching_up, has_warned_of_attributes, has_warned_of_acls;

    /* The current publication. */
    struct barrier_changes commits, undo;
    const struct tree_node *adopted; /* a database that is still read as a file */
    bool is_background, reads_large_files, has_rows;
    struct progress progress;
    uint64_t done_bytes, total_bytes;
};

static inline uint64_t barrier_now_ms(const struct barrier *b)
{
    return clock_mono_ns(b->options.clock) / 1000000;
}

/* The members up to `row` are set, and the rest is zero. It becomes the group's sink. The
 * entries must be those of the cluster, and each has a node unless it is excluded. */
void barrier_init(struct barrier *b);
void barrier_fini(struct barrier *b);

/* Brings the tree up to date. An error only says that a barrier would fail now. */
enum err barrier_refresh(struct barrier *b, struct why *why);
/* The program is renaming the directory itself, or one above it. */
void barrier_expect_move(struct barrier *b);
/* It has begun what may be a restore. Only barriers publish until it is quiet for a
 * lease period, or for two periods at most. */
void barrier_expect_restore(struct barrier *b);
bool barrier_is_restoring(const struct barrier *b);

/* The program syncs a node. The next barrier publishes a file's content, however large it is. */
void barrier_include(struct barrier *b, struct tree_node *node);
/* The same for all files that are open. */
void barrier_include_open(struct barrier *b);
enum verdict barrier_run(struct barrier *b, struct why *why);
/* Call every BARRIER_TICK_MS, or at once while `is_catching_up`. */
enum verdict barrier_tick(struct barrier *b, struct why *why);

/* Warns of outside removals that are still withheld. */
void barrier_report_held(const struct barrier *b);

/* Blocks in the cluster that no entry needs: the rows in [from, to). */
struct barrier_excess {
    uint64_t from, to;
};

/* Returns some of them, for up to `capacity` ranges, and forgets those. */
size_t barrier_take_excess(struct barrier *b, struct barrier_excess *out,
                           size_t capacity);

#endif
