/* SPDX-License-Identifier: MIT */
/*
 * A standby's changes to its directory, for mirror.c and stray.c. Each leaves the tree up
 * to date. ERR_CANCELLED: another process has interfered, and the step must be repeated.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_DISK_H
#define CLIENTS_RUN_PAGES_TREE_DISK_H

#include "clients/run/pages/tree/mirror.h"

/* Describes errno. */
enum err disk_failed(const struct mirror *m, const struct tree_node *node,
                     const char *verb, struct why *why);

/* The name must be free. Binds the new file, directory or link to the entry, unless that is
 * NULL, which creates a directory. */
MUST_USE enum err disk_create(struct mirror *m, struct tree_node *directory,
                              const char *name, struct entry *entry, enum entry_type type,
                              struct why *why);
/* An entry may have another node afterwards. */
MUST_USE enum err disk_move(struct mirror *m, struct tree_node *node,
                            struct tree_node *directory, const char *name,
                            struct why *why);
/* ERR_EXISTS: it is a directory, and not empty. */
MUST_USE enum err disk_remove(struct mirror *m, struct tree_node *node, struct why *why);
MUST_USE enum err disk_set_aside(struct mirror *m, struct tree_node *node,
                                 const char *reason, struct why *why);

/* Adds permissions for the node's owner. Returns true if it lacked some. */
bool disk_allow(const struct mirror *m, const struct tree_node *node, mode_t bits);
/* Has the node the entry's mode, owner and time, as far as this launcher can set them? */
bool disk_has_attributes(const struct mirror *m, const struct entry *entry,
                         const struct stat *info);
MUST_USE enum err disk_set_attributes(struct mirror *m, struct entry *entry,
                                      struct why *why);

/* Moves the entry's node to the staging directory, or creates an empty file there. */
MUST_USE enum err disk_stage(struct mirror *m, struct entry *entry, struct why *why);
/* The number that a node in the staging directory is named after, or 0. */
uint32_t disk_staged_number(const struct mirror *m, const struct tree_node *node);

#endif
