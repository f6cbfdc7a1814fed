/* SPDX-License-Identifier: MIT */
/*
 * Decides about a standby's nodes that belong to no entry: each is reused, deleted or set
 * aside. Errors are those of disk.h.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_STRAY_H
#define CLIENTS_RUN_PAGES_TREE_STRAY_H

#include "clients/run/pages/tree/mirror.h"

/* Has SQLite finish what a crash left of a database. ERR_BUSY, ERR_CORRUPT: it cannot. */
typedef enum err (*stray_recover)(const char *path, struct why *why);

/* For a cold mirror with all entries. Scans the directory and recovers its databases. */
MUST_USE enum err stray_survey(struct mirror *m, int64_t version, stray_recover recover,
                               struct why *why);
/* After the survey: the first file, or database, whose content the cluster never had, or NULL. */
MUST_USE enum err stray_find_unknown(struct mirror *m, bool only_databases,
                                     struct tree_node **out, struct why *why);

struct stray_sizes {
    uint64_t database_bytes, file_bytes;
    uint64_t n_files; /* that are neither databases nor empty */
    bool has_log;     /* some database has a WAL or a journal */
};
typedef void (*stray_on_database)(void *context, int fd, uint64_t bytes);

/* The sizes of the directory's databases and other files. on_database may be NULL. */
struct stray_sizes stray_measure(const struct mirror *m, stray_on_database on_database,
                                 void *context);

/* Is it one that stays where it is, unless it is in an entry's way? */
bool stray_is_left_alone(const struct tree_node *node);
/* The node may be bound to `preferred`, an entry without a node, in its present place.
 * Otherwise its name is free afterwards. */
MUST_USE enum err stray_judge(struct mirror *m, struct tree_node *node,
                              struct entry *preferred, struct why *why);

#endif
