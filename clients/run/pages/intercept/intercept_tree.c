/* SPDX-License-Identifier: MIT */
/*
 * The calls that concern the directory of --dir. Each takes the lock, so none happens during
 * a barrier. Nothing is refused that a disk would allow.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/intercept/intercept_calls.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/watch.h"

/* It needs no lock, so calls on other files never wait for a commit. */
bool intercept_tree_contains(const struct intercept *in, const struct place *place)
{
    char up[PATH_MAX] = ".";
    struct statx info;
    struct stat root;

    if (!in->barrier || place->is_nameless || stat(in->barrier->tree->path, &root))
        return false;
    for (size_t len = 1, last = 0; len + 4 < sizeof up; len += 3) {
        /* If that is unknown, the tree decides. */
        if (statx(place->directory, up, 0, STATX_INO, &info)) return true;
        if (info.stx_ino == root.st_ino &&
            makedev(info.stx_dev_major, info.stx_dev_minor) == root.st_dev)
            return true;
        if (info.stx_attributes & STATX_ATTR_MOUNT_ROOT || info.stx_ino == last)
            return false;
        last = info.stx_ino;
        memcpy(up + len, "/..", 4);
    }
    return true;
}

static bool intercept_is_above(const struct intercept *in, const struct place *place)
{
    char path[PATH_MAX];
    struct stat info;

    snprintf(path, sizeof path, "%s", in->barrier->tree->path);
    for (char *slash; S_ISDIR(place->info.st_mode) && (slash = strrchr(path, '/'));
         *slash = 0)
        if (!lstat(path, &info) && outside_is_same_file(&info, &place->info)) return true;
    return false;
}

/* Also brings the tree up to date. Unlock in either case. */
static bool intercept_enter(struct intercept *in, const struct trap *trap)
{
    struct why why;

    if (!intercept_lock(in, trap)) return false;
    /* Only a barrier needs to know of an error, or of an outside change to the path. */
    if (in->barrier->tree->root->expects_removal || watch_drain(in->barrier->tree, &why))
        barrier_refresh(in->barrier, &why);
    return true;
}

static int intercept_conclude(struct intercept *in, const struct tree_node *node,
                              enum verdict verdict, const struct why *why)
{
    char path[PATH_MAX];
    bool has_failed = verdict == VERDICT_REFUSE || verdict == VERDICT_DISPLACED;

    return intercept_respond(
        in, has_failed && node ? tree_absolute(in->barrier->tree, node, path) : NULL,
        verdict, why);
}

static struct tree_node *intercept_find_node(struct intercept *in,
                                             const struct place *place, bool creates)
{
    struct tree *tree = in->barrier->tree;
    struct tree_node *directory = tree_find_inode(tree, &place->directory_info);

    if (!directory || !directory->watch || !strcmp(place->name, ".")) return NULL;
    struct tree_node *node = tree_find(tree, directory, place->name);

    if (node || !creates) return node;
    /* It keeps what the call reveals until the file exists, or else is dropped. */
    node = tree_add(tree, directory, place->name);
    node->is_excluded =
        tree_excludes(tree, tree_relative(node, (char[PATH_MAX]){0}), true);
    tree_enqueue(tree, node, QUEUE_WRITTEN);
    return node;
}

static void intercept_note_usage(struct intercept *in, struct tree_node *node, int flags)
{
    struct tree_usage *usage = &node->usage;
    bool appends = (flags & (O_APPEND | O_TRUNC)) == O_APPEND;
    char path[PATH_MAX];

    if (!appends) usage->full_read_at_ms = 0;
    usage->only_appends = flags & O_APPEND &&
                          (usage->only_appends || (!node->is_open && !node->is_written &&
                                                   !usage->may_be_mapped));
    node->is_open = true;
    usage->is_catching_up = false;
    if (flags & O_DSYNC && !node->is_excluded && !in->has_warned_of_sync_flag) {
        in->has_warned_of_sync_flag = true;
        report("warning: the program opens %s with O_SYNC or O_DSYNC; such writes do not "
               "wait "
               "for the cluster, unlike fsync()",
               tree_absolute(in->barrier->tree, node, path));
    }
}

/* Otherwise a closed file that is being rewritten could be published empty. */
static void intercept_before_emptying(struct intercept *in, struct tree_node *node)
{
    struct barrier *b = in->barrier;
    struct why why;

    if (databases_displace(b, node))
        barrier_expect_restore(b);
    else if (node->queue == QUEUE_DUE && !node->is_excluded && !barrier_is_restoring(b) &&
             rules_hold("truncating-open"))
        intercept_report(in, NULL, barrier_run(b, &why), &why);
}

static int intercept_open(struct intercept *in, const struct trap *trap,
                          const struct place *place)
{
    int flags = trap->flags;
    struct tree_node *node = intercept_find_node(in, place, flags & O_CREAT);
    enum databases_role role = ROLE_PLAIN;
    char path[PATH_MAX];
    struct why why;

    if (!node || (node->type && (!S_ISREG(node->type) || flags & O_EXCL)))
        return CONTINUE;
    if (flags & O_TRUNC && place->info.st_size > 0) intercept_before_emptying(in, node);
    if ((flags & (O_ACCMODE | O_EXCL | O_TRUNC | O_APPEND)) == O_RDWR) {
        enum verdict verdict =
            databases_open(in->barrier, node, flags & O_NOFOLLOW, &role, &why);

        if (verdict != VERDICT_PASS) return intercept_conclude(in, node, verdict, &why);
    }
    if (!databases_wake(in->barrier, node)) {
        intercept_note_usage(in, node, flags);
        if ((flags & O_ACCMODE) == O_RDWR &&
            !(node->entry && node->entry->data.type == ENTRY_DATABASE)) {
            node->usage.may_be_mapped = true;
            if (!node->queue) tree_enqueue(in->barrier->tree, node, QUEUE_WRITTEN);
        }
    }
    if (lease_is_lost(in->lease)) return NO_RESPONSE;
    if (role == ROLE_PLAIN) return CONTINUE;
    in->unused.has_used_any = true;
    return intercept_give(in, trap, place_path(place, path), flags, role == ROLE_LOG);
}

static int intercept_unlink(struct intercept *in, const struct trap *trap,
                            const struct place *place)
{
    struct barrier *b = in->barrier;
    struct tree_node *node = intercept_find_node(in, place, false);
    enum verdict verdict = VERDICT_PASS;
    struct why why;

    if (!node || !node->type ||
        S_ISDIR(node->type) != (trap->type == TRAP_REMOVE_DIRECTORY))
        return CONTINUE;
    if (!node->database && databases_wake(b, node))
        verdict = databases_observe(
            b, node, &(struct file_op){OP_UNLINK, .kind = databases_kind(b, node)}, &why);
    else if (S_ISREG(node->type) && databases_displace(b, node))
        barrier_expect_restore(b);
    node->expects_removal = verdict == VERDICT_PASS;
    return intercept_conclude(in, node, verdict, &why);
}

/* A place does not keep the slash that requires a new name to be a directory's. */
static bool intercept_target_has_slash(const struct trap *trap)
{
    char path[PATH_MAX];

    return trap_read_path(trap, 1, path) && *path && path[strlen(path) - 1] == '/';
}

/* The launcher renames, so that no barrier sees one name changed and not yet the other. */
static int intercept_rename(struct intercept *in, const struct trap *trap,
                            const struct place places[2], bool concerns_root)
{
    struct barrier *b = in->barrier;
    struct tree_node *nodes[2] = {intercept_find_node(in, &places[0], false),
                                  intercept_find_node(in, &places[1], false)};
    bool has_database[2] = {false, false};
    struct why why;

    if (!places[0].exists || outside_is_same_file(&places[0].info, &places[1].info))
        return CONTINUE;
    if (!places[1].exists && !S_ISDIR(places[0].info.st_mode) &&
        intercept_target_has_slash(trap))
        return ENOTDIR;
    bool moved = intercept_move(trap, &places[0], &places[1], (unsigned)trap->flags);

    /* The kernel may give the caller a permission that the launcher lacks. */
    if (!moved && errno != EACCES && errno != EPERM) return errno;
    for (int i = 0; i < 2; i++) {
        if (!nodes[i]) continue;
        nodes[i]->expects_removal = true;
        if (moved) has_database[i] = databases_displace(b, nodes[i]);
    }
    if (!moved) return CONTINUE;
    if (has_database[0] && !has_database[1]) barrier_expect_restore(b);
    if (concerns_root) barrier_expect_move(b);
    barrier_refresh(b, &why);
    for (int i = 0; i < 2; i++)
        if (nodes[i] && nodes[i]->type) nodes[i]->expects_removal = false;
    return RETURN_ZERO;
}

static int intercept_remove_root(struct intercept *in, const struct trap *trap,
                                 const struct place *place)
{
    mode_t umask;
    bool removed = trap_act_as_caller(trap, &umask) &&
                   !unlinkat(place->directory, place->name, AT_REMOVEDIR);

    trap_end_acting();
    if (removed) barrier_expect_move(in->barrier);
    return removed ? RETURN_ZERO : CONTINUE;
}

static int intercept_truncate(struct intercept *in, const struct trap *trap,
                              struct tree_node *node)
{
    struct barrier *b = in->barrier;
    struct file_op op = {OP_TRUNCATE, databases_kind(b, node),
                         .offset = (uint64_t)trap->offset};
    struct why why;

    if (databases_wake(b, node))
        return intercept_conclude(in, node, databases_observe(b, node, &op, &why), &why);
    if (op.offset == 0 && databases_displace(b, node)) barrier_expect_restore(b);
    node->usage.full_read_at_ms = 0;
    node->expects_truncation = trap->fd < 0; /* no close will follow */
    return CONTINUE;
}

static int intercept_locked_at(struct intercept *in, const struct trap *trap,
                               const struct place places[2], bool concerns_root)
{
    struct tree_node *node;

    if (concerns_root && trap->type == TRAP_REMOVE_DIRECTORY)
        return intercept_remove_root(in, trap, places);
    if (trap->type == TRAP_OPEN) return intercept_open(in, trap, places);
    if (trap->type == TRAP_RENAME)
        return intercept_rename(in, trap, places, concerns_root);
    if (trap->type != TRAP_TRUNCATE) return intercept_unlink(in, trap, places);
    node = intercept_find_node(in, places, false);
    return node && S_ISREG(node->type) ? intercept_truncate(in, trap, node) : CONTINUE;
}

int intercept_tree_at(struct intercept *in, const struct trap *trap,
                      const struct place places[2])
{
    bool is_rename = trap->type == TRAP_RENAME, is_inside = false, concerns_root = false;

    if (trap->type == TRAP_SYMLINK) return UNRELATED;
    for (int i = 0; i <= is_rename; i++) {
        is_inside |= intercept_tree_contains(in, &places[i]);
        concerns_root |= (is_rename || trap->type == TRAP_REMOVE_DIRECTORY) &&
                         intercept_is_above(in, &places[i]);
    }
    if (!is_inside && !concerns_root) return UNRELATED;
    int response = intercept_enter(in, trap)
                       ? intercept_locked_at(in, trap, places, concerns_root)
                       : NO_RESPONSE;

    intercept_unlock(in);
    return response;
}

/* Of several names of a file, the one that a tracker follows. */
static struct tree_node *intercept_node_of(struct intercept *in, const struct stat *info)
{
    struct tree_node *first = tree_find_inode(in->barrier->tree, info), *node = first;

    while (node && !databases_wake(in->barrier, node))
        if ((node = node->next_link) == first) break;
    return node;
}

/* Each name of a database may have a tracker. SQLite's logs belong to the name that it opened. */
static struct tree_node *intercept_node_of_descriptor(struct intercept *in,
                                                      const struct trap *trap,
                                                      const struct stat *info)
{
    struct tree_node *first = intercept_node_of(in, info), *node = first;
    char link[TRAP_LINK_MAX], opened[PATH_MAX], path[PATH_MAX];

    if (!first || first->next_link == first) return first;
    trap_fd_link(trap, link);
    ssize_t len = readlink(link, opened, sizeof opened - 1);

    opened[len > 0 ? len : 0] = 0;
    while (strcmp(opened, tree_absolute(in->barrier->tree, node, path)) != 0)
        if ((node = node->next_link) == first) break;
    return node;
}

static int intercept_write(struct intercept *in, const struct trap *trap,
                           struct tree_node *node)
{
    struct intercept_write write;
    struct why why;
    int response = intercept_read_write(trap, databases_kind(in->barrier, node), &write);

    if (response != RETURN_ZERO) return response;
    if (!trap_is_waiting(trap)) return NO_RESPONSE;
    return intercept_conclude(
        in, node, databases_observe(in->barrier, node, &write.op, &why), &why);
}

static int intercept_locked_descriptor(struct intercept *in, const struct trap *trap,
                                       struct tree_node *node)
{
    struct file_op op = {OP_ALLOCATE, .kind = FILE_DB};
    char path[PATH_MAX];
    struct why why;

    if (trap->fd % 2 && !node->is_excluded &&
        databases_kind(in->barrier, node) == FILE_DB && !node->is_reported) {
        node->is_reported = true;
        report_warning(
            "warning: syncs of %s through descriptor %d do not wait for the cluster, "
            "because that number is reserved for SQLite's logs",
            tree_absolute(in->barrier->tree, node, path), trap->fd);
    }
    if (trap->type == TRAP_WRITE) return intercept_write(in, trap, node);
    if (trap->type == TRAP_TRUNCATE) return intercept_truncate(in, trap, node);
    if (!node->database || trap->flags & ~FALLOC_FL_KEEP_SIZE) return CONTINUE;
    return intercept_conclude(in, node, databases_observe(in->barrier, node, &op, &why),
                              &why);
}

/* Returns UNRELATED, or a response if the descriptor cannot be examined. */
static int intercept_stat(const struct trap *trap, struct stat *out)
{
    char link[TRAP_LINK_MAX];

    trap_fd_link(trap, link);
    if (!stat(link, out)) return UNRELATED;
    return errno == ENOENT ? EBADF : intercept_unreadable(trap);
}

int intercept_tree_descriptor(struct intercept *in, const struct trap *trap)
{
    struct tree_node *node;
    struct stat info;

    /* What is written in other ways is found like an outside write. */
    if (trap->type == TRAP_DUPLICATE || trap->type == TRAP_BYPASS) return CONTINUE;
    int response = intercept_stat(trap, &info);

    if (response != UNRELATED || !S_ISREG(info.st_mode)) return response;
    if (!intercept_enter(in, trap))
        response = NO_RESPONSE;
    else if ((node = intercept_node_of_descriptor(in, trap, &info)))
        response = intercept_locked_descriptor(in, trap, node);
    intercept_unlock(in);
    return response;
}

/* It needs no lock. A path of another mount namespace says nothing. */
static bool intercept_is_elsewhere(const struct intercept *in, const struct trap *trap,
                                   const struct stat *info)
{
    char link[TRAP_LINK_MAX], text[PATH_MAX] = "";
    struct stat named;

    if (!S_ISREG(info->st_mode) && !S_ISDIR(info->st_mode)) return true;
    trap_fd_link(trap, link);
    return readlink(link, text, sizeof text - 1) > 0 &&
           !pages_is_inside(text, in->barrier->tree->path) &&
           (S_ISDIR(info->st_mode) || info->st_nlink == 1) && !lstat(text, &named) &&
           outside_is_same_file(&named, info) && !access(in->barrier->tree->path, F_OK);
}

/* Makes the files due that the process has mapped in the range of its msync(). */
static int intercept_include_mapped(struct intercept *in, const struct trap *trap)
{
    int fd = trap_open_proc(trap, "maps", O_RDONLY), response = UNRELATED;
    FILE *maps = fd < 0 ? NULL : fdopen(fd, "r");
    char *line = NULL, *at;
    size_t capacity = 0;

    if (!maps) return intercept_unreadable(trap);
    /* START-END PERMISSIONS OFFSET MAJOR:MINOR INODE PATH */
    while (getline(&line, &capacity, maps) > 0) {
        uint64_t start = strtoull(line, &at, 16), end = strtoull(at + 1, &at, 16);
        struct stat info;

        if (end <= trap->buffer || start >= trap->buffer + trap->count || at[4] != 's')
            continue;
        (void)strtoull(at + 5, &at, 16);
        unsigned major = (unsigned)strtoul(at, &at, 16),
                 minor = (unsigned)strtoul(at + 1, &at, 16);
        struct stat mapped = {.st_dev = makedev(major, minor),
                              .st_ino = strtoull(at, &at, 10)};

        at += strspn(at, " ");
        at[strcspn(at, "\n")] = 0;
        /* Some file systems show another device here than stat() does. */
        struct tree_node *node = intercept_node_of(in, &mapped);

        if (!node && !lstat(at, &info)) node = intercept_node_of(in, &info);
        if (!node || node->is_excluded) continue;
        barrier_include(in->barrier, node);
        response = CONTINUE;
    }
    free(line);
    fclose(maps);
    return response;
}

static int intercept_locked_sync(struct intercept *in, const struct trap *trap,
                                 const struct stat *info)
{
    struct barrier *b = in->barrier;
    struct why why;

    if (trap->type == TRAP_SYNC) {
        struct tree_node *node = intercept_node_of_descriptor(in, trap, info);

        return node && !node->is_excluded
                   ? intercept_conclude(in, node, databases_sync(b, node, &why), &why)
                   : CONTINUE;
    }
    if (trap->type == TRAP_SYNC_ALL) barrier_include_open(b);
    int response =
        trap->type == TRAP_SYNC_ALL ? CONTINUE : intercept_include_mapped(in, trap);

    return response == CONTINUE ? intercept_conclude(in, NULL, barrier_run(b, &why), &why)
                                : response;
}

int intercept_tree_sync(struct intercept *in, const struct trap *trap)
{
    struct stat info = {0};
    int response = trap->fd < 0 ? UNRELATED : intercept_stat(trap, &info);

    if (response != UNRELATED || !rules_hold("sync") ||
        (trap->type == TRAP_SYNC && intercept_is_elsewhere(in, trap, &info)))
        return response;
    response =
        intercept_enter(in, trap) ? intercept_locked_sync(in, trap, &info) : NO_RESPONSE;
    intercept_unlock(in);
    return response;
}
