/* SPDX-License-Identifier: MIT */
/* Which of the replicated files a path or descriptor of the program names. Any thread. */
#ifndef CLIENTS_RUN_PAGES_TARGET_H
#define CLIENTS_RUN_PAGES_TARGET_H

#include "clients/run/pages/commit/commit.h"
#include "clients/run/pages/hook/place.h"

struct target {
    enum {
        TARGET_UNRELATED,
        TARGET_FILE,
        TARGET_ALIAS,   /* a hard link, which would have a WAL or journal of its own */
        TARGET_DELETED, /* a descriptor of what used to be the file */
        TARGET_PARENT   /* a directory above the file */
    } relation;
    size_t file;
    enum file_kind kind; /* never FILE_SHM */
};

/* A directory entry, which need not exist. */
struct target target_of_name(const struct commit_group *group, const struct place *place);
/* The same, or another name of a database. */
struct target target_of_place(const struct commit_group *group,
                              const struct place *place);
/* The same as by name, or a directory that contains a database. */
struct target target_of_tree(const struct commit_group *group, const struct place *place);
/* What /proc shows for a descriptor. */
struct target target_of_link_text(const struct commit_group *group, const char *text);
/* A file that has one of their paths, or had it at the last check. Needs the group's lock. */
struct target target_of_inode(const struct commit_group *group, const struct stat *info);

#endif
