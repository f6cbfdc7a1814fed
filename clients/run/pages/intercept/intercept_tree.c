/* SPDX-License-Identifier: MIT */
/*
 * The calls that concern the directory of --dir. Each takes the lock, so none happens during
 * a barrier. Nothing is refused that a disk would allow.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "clients/run/pages/commit/outside.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/intercept/intercept_calls.h"
#include "clients/run/pages/tree/calls.h"
#include "clients/run/pages/tree/databases.h"
#include "clients/run/pages/tree/mappings.h"

/* It needs no lock, so calls on other files never wait for a commit. */
bool intercept_tree_contains(const struct intercept *in, const struct place *place)
{
    char up[PATH_MAX] = ".";
    struct statx info;
    struct stat root;

    if (!in->barrier || place->is_nameless || stat(in->barrier->tree->path, &root))
        return false;
    struct stat here = {0};

    for (size_t len = 1; len + 4 < sizeof up; len += 3) {
        const struct stat below = here;

        /* If that is unknown, the tree decides. */
        if (statx(place->directory, up, 0, STATX_INO, &info)) return true;
        here = (struct stat){.st_dev = makedev(info.stx_dev_major, info.stx_dev_minor),
                             .st_ino = info.stx_ino};
        if (outside_is_same_file(&here, &root)) return true;
        if (info.stx_attributes & STATX_ATTR_MOUNT_ROOT ||
            outside_is_same_file(&here, &below))
            return false;
        memcpy(up + len, "/..", 4);
    }
    return true;
}

/* It runs without the lock, so a lease could fail another thread's open. */
bool intercept_tree_may_be_database(const struct place *place, int log_flags)
{
    enum { PAGE_BYTES_MIN = 512 };

    if (!S_ISREG(place->info.st_mode)) return false;
    int fd = openat(place->directory, place->name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0) return true;
    const bool may_be =
        format_db_size(format_reader(&fd), 0, 0).has_header ||
        ((log_flags & O_ACCMODE) == O_RDWR && place->info.st_size % PAGE_BYTES_MIN == 0 &&
         writers_in_program(fd));

    close(fd);
    return may_be;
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
    if (!intercept_lock(in, trap)) return false;
    calls_enter(in->barrier);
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
    return calls_find(in->barrier, &place->directory_info, place->name, creates);
}

/* May a file that the call does not name in the directory have a name there? */
static bool intercept_may_be_linked(const struct trap *trap, const struct place *place)
{
    return (trap->type == TRAP_OPEN || trap->type == TRAP_TRUNCATE) &&
           S_ISREG(place->info.st_mode) && place->info.st_nlink > !place->is_nameless;
}

static int intercept_open(struct intercept *in, const struct trap *trap,
                          const struct place *place, struct tree_node *node)
{
    const int flags = trap->flags;
    enum connections_role role;
    struct why why;

    if (node->type && (!S_ISREG(node->type) || flags & O_EXCL)) return CONTINUE;
    if (flags & O_TRUNC && place->info.st_size > 0)
        intercept_report(in, NULL, calls_empty(in->barrier, node, &why), &why);
    const enum verdict verdict = calls_open(in->barrier, node, flags, &role, &why);

    if (verdict != VERDICT_PASS) return intercept_conclude(in, node, verdict, &why);
    if (lease_is_lost(in->lease)) return NO_RESPONSE;
    if (role == ROLE_PLAIN && !intercept_synced_applies(in, node, flags)) return CONTINUE;
    /* A lock file may be opened like a new database, but SQLite adds O_NOFOLLOW. */
    if (role == ROLE_LOG || (role != ROLE_PLAIN && flags & O_NOFOLLOW) ||
        (node->entry && node->entry->data.type == ENTRY_DATABASE))
        in->unused.has_used_any = true;
    return intercept_give(in, trap, place, NULL, role == ROLE_LOG);
}

static int intercept_unlink(struct intercept *in, const struct trap *trap,
                            const struct place *place, struct tree_node *node)
{
    struct why why;

    if (!node->type || S_ISDIR(node->type) != (trap->type == TRAP_REMOVE_DIRECTORY))
        return CONTINUE;
    if (place->exists && calls_removal_needs_result(node)) {
        if (!flight_start(&in->flight, trap, place)) return errno;
        calls_begin_rename(in->barrier, (struct tree_node *[]){node, NULL}, false);
        return NO_RESPONSE;
    }
    return intercept_conclude(in, node, calls_unlink(in->barrier, node, &why), &why);
}

/* A rename, or the removal of the root. The lock's next holder waits for its end. */
static int intercept_rename(struct intercept *in, const struct trap *trap,
                            const struct place places[2], bool concerns_root)
{
    struct tree_node *nodes[2] = {NULL, NULL};

    if (trap->type == TRAP_RENAME) {
        if (!places[0].exists || outside_is_same_file(&places[0].info, &places[1].info))
            return CONTINUE;
        for (int i = 0; i < 2; i++) nodes[i] = intercept_find_node(in, &places[i], false);
    }
    if (!flight_start(&in->flight, trap, places)) return errno;
    calls_begin_rename(in->barrier, nodes, concerns_root);
    return NO_RESPONSE;
}

/* `place` is NULL for a descriptor. */
static int intercept_resize(struct intercept *in, const struct trap *trap,
                            struct tree_node *node, const struct place *place)
{
    /* The tracker itself truncates a database that is idle. */
    const int refusal = trap->type == TRAP_TRUNCATE && node->database
                            ? intercept_check_truncate(trap, place)
                            : RETURN_ZERO;

    if (refusal) return refusal;
    struct why why;
    const enum verdict verdict =
        trap->type == TRAP_TRUNCATE
            ? calls_truncate(in->barrier, node, (uint64_t)trap->offset, &why)
            : calls_allocate(in->barrier, node, trap->flags, &why);

    return intercept_conclude(in, node, verdict, &why);
}

/* The directory's events do not report what is done through a name elsewhere. */
static int intercept_linked(struct intercept *in, const struct trap *trap,
                            const struct place *place)
{
    struct tree_node *node = tree_find_inode(in->barrier->tree, &place->info);
    const int flags = trap->type == TRAP_OPEN ? trap->flags : O_WRONLY;

    if (!node) return UNRELATED;
    calls_add_linked_writer(in->barrier, node, flags);
    return intercept_synced_applies(in, node, flags) && !place->is_nameless
               ? intercept_give(in, trap, place, NULL, false)
               : UNRELATED;
}

static int intercept_locked_at(struct intercept *in, const struct trap *trap,
                               const struct place places[2], bool concerns_root)
{
    if (concerns_root || trap->type == TRAP_RENAME)
        return intercept_rename(in, trap, places, concerns_root);
    struct tree_node *node =
        places->is_nameless
            ? NULL
            : intercept_find_node(in, places,
                                  trap->type == TRAP_OPEN && trap->flags & O_CREAT);

    if (!node && intercept_may_be_linked(trap, places))
        return intercept_linked(in, trap, places);
    if (!node) return CONTINUE;
    if (trap->type == TRAP_OPEN) return intercept_open(in, trap, places, node);
    if (trap->type != TRAP_TRUNCATE) return intercept_unlink(in, trap, places, node);
    return S_ISREG(node->type) ? intercept_resize(in, trap, node, places) : CONTINUE;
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
    if (!is_inside && !concerns_root && !intercept_may_be_linked(trap, places))
        return UNRELATED;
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

static int intercept_observe(struct intercept *in, const struct trap *trap,
                             struct tree_node *node)
{
    struct intercept_write write;
    struct why why;
    int response =
        intercept_read_write(trap, connections_kind(in->barrier, node), &write);

    if (response != RETURN_ZERO) return response;
    if (!trap_is_waiting(trap)) return NO_RESPONSE;
    return intercept_conclude(
        in, node, connections_observe(in->barrier, node, &write.op, &why), &why);
}

/* fcntl() can take O_APPEND from a descriptor. */
static void intercept_check_appending(struct intercept *in, const struct trap *trap,
                                      struct tree_node *node)
{
    int64_t position;
    int flags;

    if (node->file && file_state_only_appends(node->file->state) &&
        trap_read_fd_state(trap, &position, &flags) && flags & O_ACCMODE &&
        file_state_event_of_open(flags, in->barrier->options.trusts_append) !=
            EVENT_OPEN_APPEND)
        calls_add_writer(in->barrier, node, flags);
}

static int intercept_write(struct intercept *in, const struct trap *trap,
                           struct tree_node *node)
{
    int64_t position;
    int flags;
    const bool is_observed = fd_range_contains(in->range, trap->fd);

    if (is_observed && databases_tracked(in->barrier, node) &&
        !(node->file && node->file->syncs_writes))
        return intercept_observe(in, trap, node);
    if (!trap_read_fd_state(trap, &position, &flags)) return intercept_unreadable(trap);
    const int response = is_observed && (flags & (O_ACCMODE | O_APPEND)) == O_RDWR
                             ? intercept_observe(in, trap, node)
                             : CONTINUE;

    if (response != CONTINUE ||
        !intercept_synced_applies(in, node, flags | intercept_synced_flag(trap)))
        return response;
    intercept_check_appending(in, trap, node);
    return intercept_synced_write(in, trap, node, position, flags);
}

/* The data of a copy in the kernel cannot be published first. After EINVAL, programs write it. */
static int intercept_bypass(struct intercept *in, const struct trap *trap,
                            struct tree_node *node)
{
    int64_t position;
    int flags;

    if (!trap_read_fd_state(trap, &position, &flags)) return intercept_unreadable(trap);
    if (trap->number != SYS_mmap && intercept_synced_applies(in, node, flags))
        return EINVAL;
    calls_add_writer(in->barrier, node, O_RDWR);
    return CONTINUE;
}

static int intercept_locked_descriptor(struct intercept *in, const struct trap *trap,
                                       struct tree_node *node)
{
    char path[PATH_MAX];

    if (trap->type == TRAP_DUPLICATE) return intercept_synced_duplicate(in, trap, node);
    if (trap->type == TRAP_BYPASS) return intercept_bypass(in, trap, node);
    if (trap->fd % 2 && fd_range_contains(in->range, trap->fd) && !node->is_excluded &&
        connections_kind(in->barrier, node) == FILE_DB && !node->is_reported) {
        node->is_reported = true;
        report_warning(
            "warning: syncs of %s through descriptor %d do not wait for the cluster, "
            "because that number is reserved for SQLite's logs",
            tree_absolute(in->barrier->tree, node, path), trap->fd);
    }
    return trap->type == TRAP_WRITE ? intercept_write(in, trap, node)
                                    : intercept_resize(in, trap, node, NULL);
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

/* Can a mapping of this descriptor change a file in the directory? It needs no lock. */
static bool intercept_may_store(const struct intercept *in, const struct trap *trap,
                                const struct stat *info)
{
    int64_t position;
    int flags;

    return S_ISREG(info->st_mode) && info->st_nlink > 0 &&
           !intercept_is_elsewhere(in, trap, info) &&
           (!trap_read_fd_state(trap, &position, &flags) ||
            (flags & O_ACCMODE) == O_RDWR);
}

int intercept_tree_mapping(struct intercept *in, const struct trap *trap)
{
    char link[TRAP_LINK_MAX];
    struct stat info;

    trap_fd_link(trap, link);
    const bool is_known = !stat(link, &info);

    if (is_known ? !intercept_may_store(in, trap, &info) : errno == ENOENT)
        return CONTINUE;
    const bool has_entered = intercept_enter(in, trap);
    const struct tree *tree = in->barrier->tree;
    struct tree_node *node =
        has_entered && is_known ? tree_find_inode(tree, &info) : NULL;

    /* A stale node may not have its inode yet. */
    if (has_entered && (node || !is_known || !TAILQ_EMPTY(&tree->stale)))
        calls_map(in->barrier, node);
    intercept_unlock(in);
    return has_entered ? CONTINUE : NO_RESPONSE;
}

struct intercept_msync {
    struct intercept *in;
    const struct trap *trap;
    bool concerns_directory;
};

static struct tree_node *intercept_node_of_mapping(struct intercept *in,
                                                   const struct mapping *mapping)
{
    struct stat info = {
        .st_dev = mapping->device, .st_ino = mapping->inode, .st_mode = S_IFREG};
    struct tree_node *node = intercept_node_of(in, &info);

    if (!node && !lstat(mapping->path, &info))
        return S_ISREG(info.st_mode) ? intercept_node_of(in, &info) : NULL;
    /* Its name is gone, and btrfs shows another device there. A mapped file has a writer. */
    for (enum tree_queue queue = QUEUE_OPEN; !node && queue <= QUEUE_DUE; queue++)
        for (node = TAILQ_FIRST(&in->barrier->tree->queues[queue]);
             node && node->inode.number != mapping->inode;)
            node = TAILQ_NEXT(node, queued);
    return node;
}

static void intercept_on_mapping(void *context, const struct mapping *mapping)
{
    struct intercept_msync *msync = context;
    const struct trap *trap = msync->trap;

    if (mapping->end <= trap->buffer || mapping->start >= trap->buffer + trap->count)
        return;
    struct tree_node *node = intercept_node_of_mapping(msync->in, mapping);

    if (!node || node->is_excluded) return;
    barrier_include(msync->in->barrier, node);
    msync->concerns_directory = true;
}

static int intercept_locked_sync(struct intercept *in, const struct trap *trap,
                                 const struct stat *info)
{
    struct barrier *b = in->barrier;
    struct intercept_msync msync = {in, trap, false};
    struct why why;

    if (trap->type == TRAP_SYNC) {
        struct tree_node *node = intercept_node_of_descriptor(in, trap, info);

        if (!node || node->is_excluded) return CONTINUE;
        intercept_check_appending(in, trap, node);
        const bool is_observed = fd_range_contains(in->range, trap->fd);

        return intercept_conclude(in, node, connections_sync(b, node, is_observed, &why),
                                  &why);
    }
    if (trap->type == TRAP_SYNC_ALL)
        barrier_include_open(b);
    else if (!mappings_each_shared(trap_open_proc(trap, "maps", O_RDONLY),
                                   intercept_on_mapping, &msync))
        return intercept_unreadable(trap);
    else if (!msync.concerns_directory)
        return UNRELATED;
    return intercept_conclude(in, NULL, barrier_run(b, &why), &why);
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
