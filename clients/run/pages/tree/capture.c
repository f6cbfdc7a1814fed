/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/capture.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/param.h>
#include <unistd.h>

#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/acl.h"
#include "clients/run/pages/tree/adoption.h"
#include "clients/run/pages/tree/contents.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/names.h"

enum { LEASE_POLL_MS = 5, LEASE_PATIENCE_MS = 1000 };

/* Returns false if the node certainly has no ACL. */
static bool capture_check_attributes(struct barrier *b, const struct tree_node *node)
{
    char names[1024], path[PATH_MAX];
    const ssize_t len = acl_list_attributes(b->tree, node, names, sizeof names);
    bool may_have_acl = len < 0 && errno != ENOTSUP;

    for (const char *name = names; len > 0 && name < names + len;
         name += strlen(name) + 1) {
        const bool is_acl = !strncmp(name, "system.posix_acl_", 17);
        bool *has_warned = is_acl ? &b->has_warned_of_acls : &b->has_warned_of_attributes;

        may_have_acl |= is_acl;
        if (*has_warned ||
            (!strncmp(name, "security.", 9) && strcmp(name, "security.capability") != 0))
            continue;
        report("warning: extended attributes and ACLs are not replicated, such as %s of "
               "%s%s",
               name, tree_absolute(b->tree, node, path),
               is_acl ? "; other hosts get a mode that grants no more than the ACL" : "");
        *has_warned = true;
    }
    return may_have_acl;
}

static void capture_mode(struct barrier *b, const struct tree_node *node,
                         const struct stat *info)
{
    struct entry *entry = node->entry;

    entry->mode = names_mode(info);
    if (!entry->has_no_acl)
        entry->has_no_acl = S_ISLNK(node->type) || !capture_check_attributes(b, node);
    const bool has_acl = !entry->has_no_acl && acl_reduce(b->tree, node, info->st_uid,
                                                          info->st_gid, &entry->mode);

    entry->acl_mode = has_acl ? info->st_mode & 0777 : 0;
}

static enum err capture_failed(struct barrier *b, struct tree_node *node, struct why *why)
{
    char path[PATH_MAX];

    /* The events that explain it are still to come. */
    if (errno == ESTALE) {
        tree_mark_stale(b->tree, node);
        return ERR_OK;
    }
    if (errno == EAGAIN)
        return why_set(why, ERR_IO, "cannot read %s: a process holds a write lease on it",
                       tree_absolute(b->tree, node, path));
    return why_set(why, ERR_IO, "cannot read %s: %s; make it readable, or use --exclude",
                   tree_absolute(b->tree, node, path), strerror(errno));
}

/*
 * A write lease fails the open with EAGAIN, and its holder gets a signal. The kernel revokes the
 * lease after fs.lease-break-time. The background gives up early, because the holder may have to
 * make a trapped call first.
 */
static int capture_open(const struct barrier *b, const struct tree_node *node)
{
    const uint64_t slow_at_ms = clock_real_ms() + LEASE_PATIENCE_MS;
    char path[PATH_MAX];
    int fd;

    while ((fd = tree_open(b->tree, node, O_RDONLY)) < 0 && errno == EAGAIN) {
        const bool is_slow = clock_real_ms() >= slow_at_ms;

        if (is_slow && b->is_background) break;
        if (is_slow)
            report_warning(
                "warning: commits wait for %s, on which a process holds a write lease; "
                "use --exclude if the next owner does not need this file",
                tree_absolute(b->tree, node, path));
        poll(NULL, 0, LEASE_POLL_MS);
    }
    return fd;
}

static enum err capture_file(struct barrier *b, struct tree_node *node,
                             const struct stat *info, struct why *why)
{
    if (contents_is_current(b, node, info)) return ERR_OK;
    int fd = capture_open(b, node);

    /* An empty file needs no permission. tar creates some with mode 0, in place of links. */
    if (fd < 0 && errno == EACCES && info->st_size == 0)
        fd = tree_open(b->tree, node, O_PATH);
    if (fd < 0) return capture_failed(b, node, why);
    enum err e = adoption_check_use(b, node, fd, why);

    if (!e && !databases_wake(b, node)) {
        e = contents_capture(b, node, fd, why);
        if (!e && node->file->state != STATE_UNCHANGED)
            tree_enqueue_links(b->tree, node, QUEUE_OPEN);
    }
    close(fd);
    return e;
}

static bool capture_leads_out(const struct barrier *b, const struct tree_node *node,
                              const char *target)
{
    size_t len = strlen(b->tree->path);

    if (*target == '/')
        return strncmp(target, b->tree->path, len) != 0 || !strchr("/", target[len]);
    for (node = node->parent; node && !strncmp(target, "..", 2) && strchr("/", target[2]);
         node = node->parent)
        target += 2 + strspn(target + 2, "/");
    return !node;
}

static enum err capture_link(struct barrier *b, struct tree_node *node, struct why *why)
{
    char target[PATH_MAX], path[PATH_MAX];
    int fd = tree_open(b->tree, node, O_PATH);
    ssize_t len = fd < 0 ? -1 : readlinkat(fd, "", target, sizeof target - 1);

    if (fd >= 0) close(fd);
    if (len <= 0) return capture_failed(b, node, why);
    target[len] = 0;
    struct entry *entry = names_bind(b, node);

    if ((!entry->text || strcmp(entry->text, target) != 0) &&
        capture_leads_out(b, node, target))
        report("warning: the link %s leads out of the directory; its target %s is not "
               "replicated",
               tree_absolute(b->tree, node, path), target);
    entry_set_text(&entry->text, target);
    return ERR_OK;
}

static void capture_ignore(struct barrier *b, struct tree_node *node)
{
    char path[PATH_MAX];

    names_remove(b, node);
    if (node->is_excluded || node->is_reported) return;
    node->is_reported = true;
    report("warning: %s is not replicated, because it is %s",
           tree_absolute(b->tree, node, path),
           node->is_mount                               ? "a mount point"
           : S_ISSOCK(node->type)                       ? "a socket"
           : S_ISFIFO(node->type)                       ? "a FIFO"
           : S_ISCHR(node->type) || S_ISBLK(node->type) ? "a device"
                                                        : "reserved for a standby");
}

/* `rm -rf` from outside is a mistake more often than not, and must not reach the cluster. */
static enum err capture_check_removal(struct barrier *b, struct tree_node *top,
                                      struct why *why)
{
    bool has_entries = false, is_back = top->type;
    char path[PATH_MAX];

    for (struct tree_node *node = top; node; node = tree_next(top, node)) {
        if (!node->entry || node->removal != REMOVAL_OUTSIDE) continue;
        if (node->entry->data.type == ENTRY_DATABASE)
            return why_set(why, ERR_STALE, "a process outside rqlite-run has removed %s",
                           tree_absolute(b->tree, node, path));
        has_entries = true;
    }
    if (is_back || !has_entries) {
        top->removal = REMOVAL_NONE;
    } else {
        tree_enqueue(b->tree, top, QUEUE_HELD);
        b->removals_until_ms = barrier_now_ms(b) + b->options.lease_ms;
    }
    return ERR_OK;
}

static enum err capture_present(struct barrier *b, struct tree_node *node,
                                struct why *why)
{
    struct stat info;

    if (adoption_on_change(b, node, why)) return why->code;
    /* Whatever else fails, no two entries may have one name. */
    names_check_type(b, node);
    if (node->entry) names_bind(b, node);
    bool is_tracked = databases_wake(b, node);

    if (is_tracked && !node->entry) return ERR_OK;
    if (!tree_stat(b->tree, node, &info)) return capture_failed(b, node, why);
    if (S_ISDIR(node->type)) names_bind(b, node);
    if (S_ISLNK(node->type) && capture_link(b, node, why)) return why->code;
    if (S_ISREG(node->type) && !is_tracked && capture_file(b, node, &info, why))
        return why->code;
    if (node->file && !node->is_stale)
        node->file->required_bytes =
            MIN(node->file->required_bytes, (uint64_t)info.st_size);
    if (!node->entry) return ERR_OK;
    if (!node->parent) entry_set_text(&node->entry->text, b->options.settings);
    capture_mode(b, node, &info);
    node->entry->user = info.st_uid;
    node->entry->group = info.st_gid;
    return ERR_OK;
}

enum err capture_node(struct barrier *b, struct tree_node *node, struct why *why)
{
    enum err e = ERR_OK;

    if (!(S_ISDIR(node->type) && !names_ignores(b, node)))
        e = adoption_check_commit(b, node, why);
    if (!e && node->removal == REMOVAL_OUTSIDE && rules_hold("outside-removal"))
        e = capture_check_removal(b, node, why);
    if (!e && node->queue == QUEUE_HELD) return ERR_OK;
    if (!e && !node->type) {
        names_remove(b, node);
        if (!node->is_stale) tree_discard(b->tree, node);
    } else if (!e && names_ignores(b, node)) {
        capture_ignore(b, node);
    } else if (!e) {
        e = capture_present(b, node, why);
    }
    if (e) tree_enqueue(b->tree, node, QUEUE_DUE);
    return e;
}
