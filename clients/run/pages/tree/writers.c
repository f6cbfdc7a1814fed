/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/writers.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/mappings.h"
#include "clients/run/pages/tree/tree.h"

void writers_forget(struct writers *w)
{
    free(w->inodes);
    *w = (struct writers){0};
}

static int writers_compare(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint64_t));
}

/* Devices are ignored: /proc shows other ones than stat() on some file systems. */
static void writers_add(struct writers *w, uint64_t inode)
{
    tree_check_memory(array_reserve(&w->inodes, &w->capacity, w->n + 1, sizeof inode));
    w->inodes[w->n++] = inode;
}

static void writers_on_mapping(void *context, const struct mapping *mapping)
{
    struct stat info;

    if (!mapping->is_writable) return;
    writers_add(context, mapping->inode);
    if (!lstat(mapping->path, &info)) writers_add(context, info.st_ino);
}

static void writers_scan_descriptors(struct writers *w, int fd)
{
    DIR *listing = fd < 0 ? NULL : fdopendir(fd);
    struct stat info;

    if (!listing) return;
    /* The permissions of a link there are the descriptor's access mode. */
    for (const struct dirent *link; (link = readdir(listing));)
        if (!fstatat(fd, link->d_name, &info, AT_SYMLINK_NOFOLLOW) &&
            S_ISLNK(info.st_mode) && info.st_mode & S_IWUSR &&
            !fstatat(fd, link->d_name, &info, 0) && S_ISREG(info.st_mode))
            writers_add(w, info.st_ino);
    closedir(listing);
}

/* A process that the launcher may not inspect cannot be the program. */
static void writers_scan(struct writers *w, bool with_descriptors)
{
    DIR *processes = opendir("/proc");
    char path[NAME_MAX + 8];

    w->scanned = with_descriptors ? SCANNED_DESCRIPTORS : SCANNED_MAPPINGS;
    if (!processes) return;
    for (const struct dirent *process; (process = readdir(processes));) {
        if (process->d_name[0] < '1' || process->d_name[0] > '9') continue;
        /* A process maps a file before it closes it. */
        snprintf(path, sizeof path, "%s/fd", process->d_name);
        if (with_descriptors)
            writers_scan_descriptors(
                w, openat(dirfd(processes), path, O_RDONLY | O_CLOEXEC));
        snprintf(path, sizeof path, "%s/maps", process->d_name);
        mappings_each_shared(openat(dirfd(processes), path, O_RDONLY | O_CLOEXEC),
                             writers_on_mapping, w);
    }
    closedir(processes);
    if (w->n) qsort(w->inodes, w->n, sizeof *w->inodes, writers_compare);
}

/* Returns 0 if the kernel grants a read lease, EAGAIN if the file has a writer, or another error. */
static int writers_try_lease(int fd)
{
    /* A process that opens the file meanwhile raises a signal, and SIGIO would be fatal. */
    if (fcntl(fd, F_SETSIG, SIGURG) || fcntl(fd, F_SETLEASE, F_RDLCK)) return errno;
    (void)fcntl(fd, F_SETLEASE, F_UNLCK);
    return 0;
}

/* A lease needs the file's owner or CAP_LEASE, which root lacks in most containers. */
static int writers_try_lease_as_owner(int fd, uid_t owner)
{
    const int previous = setfsuid(owner), result = writers_try_lease(fd);

    setfsuid((uid_t)previous);
    return result;
}

/* On overlayfs, a mapping holds the file of the layer below. */
bool writers_may_be_hidden(int fd)
{
    struct statfs system;

    return !fstatfs(fd, &system) && system.f_type == OVERLAYFS_SUPER_MAGIC;
}

bool writers_exist(struct writers *w, int fd, bool may_be_mapped)
{
    int result = rules_hold("lease") ? writers_try_lease(fd) : ENOLCK;
    struct stat info;

    if (result == EAGAIN || fstat(fd, &info)) return true;
    if (result == EACCES && geteuid() == 0)
        result = writers_try_lease_as_owner(fd, info.st_uid);
    if (result == EAGAIN) return true;
    if (!result && !(may_be_mapped && writers_may_be_hidden(fd))) return false;
    const uint64_t inode = info.st_ino;

    if (w->scanned < (result ? SCANNED_DESCRIPTORS : SCANNED_MAPPINGS))
        writers_scan(w, result);
    return w->n && bsearch(&inode, w->inodes, w->n, sizeof inode, writers_compare);
}
