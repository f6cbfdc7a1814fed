/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/tree/writers.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "clients/run/common/array.h"
#include "clients/run/common/child.h"
#include "clients/run/pages/commit/rules.h"
#include "clients/run/pages/tree/mappings.h"
#include "clients/run/pages/tree/tree.h"

enum {
    TEXT_BYTES = 512,
    /* In /proc/PID/stat, counted from the state: its start, in clock ticks since the boot. */
    FIELD_START = 20
};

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

struct writers_scan {
    struct writers *found;
    bool with_descriptors, trusts_append;
    uint64_t log; /* unless 0, descriptors that only append to this inode are not added */
    bool has_appender; /* there is such a descriptor */
    int process;       /* its directory in /proc */
    pid_t id;
};

/* The permissions of a link in /proc/PID/fd or map_files are the file's access mode. */
static mode_t writers_access(int directory, const char *name)
{
    struct stat info;

    return !fstatat(directory, name, &info, AT_SYMLINK_NOFOLLOW) && S_ISLNK(info.st_mode)
               ? info.st_mode & (S_IRUSR | S_IWUSR)
               : 0;
}

static void writers_on_mapping(void *context, const struct mapping *mapping)
{
    const struct writers_scan *scan = context;
    struct stat info;
    char name[64];

    /* mprotect() can make it writable. */
    snprintf(name, sizeof name, "map_files/%" PRIx64 "-%" PRIx64, mapping->start,
             mapping->end);
    if (!mapping->is_writable && !(writers_access(scan->process, name) & S_IWUSR)) return;
    writers_add(scan->found, mapping->inode);
    if (!lstat(mapping->path, &info)) writers_add(scan->found, info.st_ino);
}

static bool writers_read_text(int process, const char *name, char out[TEXT_BYTES])
{
    const int fd = openat(process, name, O_RDONLY | O_CLOEXEC);
    const ssize_t len = fd < 0 ? -1 : read(fd, out, TEXT_BYTES - 1);

    if (fd >= 0) close(fd);
    out[len > 0 ? len : 0] = 0;
    return len > 0;
}

/* Returns 0 if the process has ended. */
static uint64_t writers_stat_field(int process, const char *stat_file, int field)
{
    char text[TEXT_BYTES];
    const char *at =
        writers_read_text(process, stat_file, text) ? strrchr(text, ')') : NULL;

    for (; at && field > 0; field--) at = strchr(at + 1, ' ');
    return at ? strtoull(at, NULL, 10) : 0;
}

static bool writers_appends(const struct writers_scan *scan, const char *descriptor)
{
    char name[NAME_MAX + 8], text[TEXT_BYTES];

    snprintf(name, sizeof name, "fdinfo/%s", descriptor);
    const char *field =
        writers_read_text(scan->process, name, text) ? strstr(text, "flags:") : NULL;
    const long flags = field ? strtol(field + strlen("flags:"), NULL, 8) : 0;

    /* The hook sees only the mappings of the launcher's descendants. */
    return flags & O_APPEND && ((flags & O_ACCMODE) == O_WRONLY ||
                                (scan->trusts_append && child_is_descendant(scan->id)));
}

static void writers_scan_descriptors(struct writers_scan *scan)
{
    const int fd = openat(scan->process, "fd", O_RDONLY | O_CLOEXEC);
    DIR *listing = fd < 0 ? NULL : fdopendir(fd);
    struct stat info;

    if (!listing) return;
    for (const struct dirent *link; (link = readdir(listing));) {
        if (!(writers_access(fd, link->d_name) & S_IWUSR) ||
            fstatat(fd, link->d_name, &info, 0) || !S_ISREG(info.st_mode))
            continue;
        if (info.st_ino == scan->log && writers_appends(scan, link->d_name))
            scan->has_appender = true;
        else
            writers_add(scan->found, info.st_ino);
    }
    closedir(listing);
}

/* The program is no older than the launcher, and the launcher may inspect it. */
static void writers_scan(struct writers_scan *scan)
{
    const uint64_t since =
        scan->log ? 0 : writers_stat_field(AT_FDCWD, "/proc/self/stat", FIELD_START);
    DIR *processes = opendir("/proc");
    struct writers *w = scan->found;

    w->scanned = scan->with_descriptors ? SCANNED_DESCRIPTORS : SCANNED_MAPPINGS;
    if (!processes) return;
    for (const struct dirent *process; (process = readdir(processes));) {
        if (process->d_name[0] < '1' || process->d_name[0] > '9' ||
            (scan->process =
                 openat(dirfd(processes), process->d_name, O_PATH | O_CLOEXEC)) < 0)
            continue;
        scan->id = (pid_t)strtol(process->d_name, NULL, 10);
        if (writers_stat_field(scan->process, "stat", FIELD_START) >= since) {
            /* A process maps a file before it closes it. */
            if (scan->with_descriptors) writers_scan_descriptors(scan);
            mappings_each_shared(openat(scan->process, "maps", O_RDONLY | O_CLOEXEC),
                                 writers_on_mapping, scan);
        }
        close(scan->process);
    }
    closedir(processes);
    if (w->n) qsort(w->inodes, w->n, sizeof *w->inodes, writers_compare);
}

static bool writers_has(const struct writers *w, uint64_t inode)
{
    return w->n && bsearch(&inode, w->inodes, w->n, sizeof inode, writers_compare);
}

bool writers_in_program(int fd)
{
    struct writers found = {0};
    struct stat info;

    if (fstat(fd, &info)) return true;
    writers_scan(&(struct writers_scan){&found, .with_descriptors = true});
    const bool has_writer = writers_has(&found, info.st_ino);

    writers_forget(&found);
    return has_writer;
}

bool writers_only_append(int fd, bool trusts_append)
{
    struct writers others = {0};
    struct stat info;

    if (fstat(fd, &info)) return false;
    struct writers_scan scan = {&others, true, trusts_append, .log = info.st_ino};

    writers_scan(&scan);
    const bool has_others = writers_has(&others, info.st_ino);

    writers_forget(&others);
    return scan.has_appender && !has_others;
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
    if (w->scanned < (result ? SCANNED_DESCRIPTORS : SCANNED_MAPPINGS))
        writers_scan(&(struct writers_scan){w, .with_descriptors = result});
    return writers_has(w, info.st_ino);
}
