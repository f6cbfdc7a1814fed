/* SPDX-License-Identifier: MIT */
/*
 * Publishes the commits of an application's databases: it compares their pages and hands
 * the differences to a sink. Files that commit together are published together.
 *
 * One thread at a time. No function returns VERDICT_COMMIT.
 */
#ifndef CLIENTS_RUN_PAGES_COMMIT_COMMIT_H
#define CLIENTS_RUN_PAGES_COMMIT_COMMIT_H

#include <sys/queue.h>

#include "clients/run/pages/commit/tracker.h"

/* A publication is begin(), pages and files in any order, and end(). It may stop early. */
struct commit_sink {
    void (*begin)(void *context);
    /* As page_callback. */
    enum err (*add_page)(void *context, size_t file, const struct page_view *view,
                         uint32_t page, const uint8_t *data, struct why *why);
    /* The same for any bytes, which may be none. */
    enum err (*add_row)(void *context, size_t file, uint64_t page, const uint8_t *data,
                        size_t len, struct why *why);
    void (*add_file)(void *context, size_t file, const struct content *content,
                     mode_t mode);
    /* Makes all of it visible at once. It may be nothing. ERR_CANCELLED has the publication
     * repeated, and ERR_STALE means VERDICT_DISPLACED. */
    enum err (*end)(void *context, struct why *why);
    void *context;
};

struct commit_file {
    struct tracker tracker;
    size_t id; /* the sink's number for it */
    LIST_ENTRY(commit_file) sibling;
    unsigned polls_unpublished;
    /* The current publication. */
    bool selected;
    struct commit_file *next_selected;
    struct page_view view;
    struct commit_original *original; /* owned; the view's index if it undoes a journal */
};

struct commit_group {
    struct commit_file *files; /* those of --db, which never change */
    size_t n_files;
    LIST_HEAD(, commit_file) added; /* any others */
    struct commit_file *selected;
    struct commit_sink sink;
};

/* If the sink fails, these return VERDICT_REFUSE with its error. */
enum verdict commit_observe(struct commit_group *group, struct commit_file *file,
                            const struct file_op *op, struct why *why);
/* The program removes a file of this name, without its directory. */
enum verdict commit_unlink_super_journal(struct commit_group *group, const char *name,
                                         struct why *why);
/* May another database replace the file? If so, rename it, and call commit_replace() while
 * fd is still open. If that fails, undo the rename. */
enum verdict commit_check_replacement(struct commit_file *file, int fd, struct why *why);
enum verdict commit_replace(struct commit_group *group, struct commit_file *file,
                            struct why *why);
/* The program syncs the database. That is a commit point only if it has no log. `is_observed`:
 * the writes of that descriptor have gone through commit_observe(). */
enum verdict commit_sync(struct commit_group *group, struct commit_file *file,
                         bool is_observed, struct why *why);
/* A publication without a database, for a sink that adds files of its own. */
enum verdict commit_flush(struct commit_group *group, struct why *why);
/* Publishes the files that the maps lack. Call before the program starts. */
enum verdict commit_import(struct commit_group *group, struct why *why);

enum commit_outside { OUTSIDE_NOTHING, OUTSIDE_PUBLISHED, OUTSIDE_WAITING };

/* Publishes what outside processes wrote. Call a few times a second. */
enum verdict commit_poll(struct commit_group *group, struct commit_file *file,
                         enum commit_outside *out, struct why *why);

#endif
