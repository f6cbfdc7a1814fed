/* SPDX-License-Identifier: MIT */
/*
 * POSIX ACLs are not replicated. With one, the group bits of a mode are the ACL's mask, and its
 * entries may deny what the other bits grant. Any thread.
 */
#ifndef CLIENTS_RUN_PAGES_TREE_ACL_H
#define CLIENTS_RUN_PAGES_TREE_ACL_H

#include <sys/types.h>

#include "clients/run/pages/tree/tree.h"

/* As llistxattr(). */
ssize_t acl_list_attributes(const struct tree *tree, const struct tree_node *node,
                            char *names, size_t size);
/* By this host's accounts. Returns `if_unknown` if the group's members cannot be listed. */
bool acl_is_member(uid_t uid, gid_t gid, bool if_unknown);
/* Reduces *mode until it grants no user more than the node would with that mode and its ACL.
 * Returns false if it has no ACL. */
bool acl_reduce(const struct tree *tree, const struct tree_node *node, uid_t owner,
                gid_t owning_group, mode_t *mode);

#endif
