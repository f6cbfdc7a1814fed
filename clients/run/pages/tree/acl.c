/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/acl.h"

#include <fcntl.h>
#include <grp.h>
#include <linux/posix_acl.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "core/base/bytes.h"

/* A version, and then entries: a tag, permissions and an ID (linux/posix_acl_xattr.h). */
enum { HEADER_BYTES = 4, ENTRY_BYTES = 8 };
enum { LOOKUP_BYTES = 16384 };

/* Lists the attributes if `name` is NULL. */
static ssize_t acl_read(const struct tree *tree, const struct tree_node *node,
                        const char *name, void *out, size_t size)
{
    char path[PATH_MAX];

    if (strlen(tree_absolute(tree, node, path)) < PATH_MAX - NAME_MAX - 2)
        return name ? lgetxattr(path, name, out, size) : llistxattr(path, out, size);
    const int fd = tree_open(tree, node, O_PATH);

    if (fd < 0) return -1;
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    const ssize_t len =
        name ? getxattr(path, name, out, size) : listxattr(path, out, size);

    close(fd);
    return len;
}

ssize_t acl_list_attributes(const struct tree *tree, const struct tree_node *node,
                            char *names, size_t size)
{
    return acl_read(tree, node, NULL, names, size);
}

bool acl_is_member(uid_t uid, gid_t gid, bool if_unknown)
{
    char user_text[LOOKUP_BYTES], group_text[LOOKUP_BYTES];
    struct passwd user, *has_user = NULL;
    struct group group, *has_group = NULL;

    getpwuid_r(uid, &user, user_text, sizeof user_text, &has_user);
    if (!has_user) return false;
    if (user.pw_gid == gid) return true;
    if (getgrgid_r(gid, &group, group_text, sizeof group_text, &has_group))
        return if_unknown;
    for (char **name = has_group ? group.gr_mem : NULL; name && *name; name++)
        if (!strcmp(*name, user.pw_name)) return true;
    return false;
}

bool acl_reduce(const struct tree *tree, const struct tree_node *node, uid_t owner,
                gid_t owning_group, mode_t *mode)
{
    uint8_t acl[XATTR_SIZE_MAX];
    const ssize_t len = acl_read(tree, node, "system.posix_acl_access", acl, sizeof acl);
    const mode_t mask = *mode >> 3 & 7;
    mode_t group = mask, others = *mode & 7;

    for (ssize_t at = HEADER_BYTES; at + ENTRY_BYTES <= len; at += ENTRY_BYTES) {
        const uint32_t tag = get_le32(acl + at) & 0xffff;
        const mode_t granted = get_le32(acl + at) >> 16 & mask;
        const uid_t user = get_le32(acl + at + 4);
        /* Without the ACL, a named user counts as a member of the group, or as any other. */
        const bool is_named_user = tag == ACL_USER && user != owner;

        if (tag == ACL_GROUP_OBJ || (is_named_user && group & ~granted &&
                                     acl_is_member(user, owning_group, true)))
            group &= granted;
        if (is_named_user || tag == ACL_GROUP) others &= granted;
    }
    *mode = (*mode & ~(mode_t)077) | group << 3 | others;
    return len > 0;
}
