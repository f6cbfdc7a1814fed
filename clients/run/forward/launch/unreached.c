/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/launch/unreached.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/child.h"
#include "clients/run/common/outside_databases.h"
#include "clients/run/common/placeholder.h"
#include "core/base/clock.h"

enum {
    PAUSE_MAX_MS = 2000,
    PAUSE_DIVISOR = 8, /* of the command's age */
    PAGE_BYTES_MIN = 512,
    SEARCH_DEPTH = 4,
    SEARCH_ENTRIES = 50000
};

/* What this process and its ended descendants have written. UINT64_MAX if that is unknown. */
static uint64_t unreached_written_bytes(void)
{
    FILE *counts = fopen("/proc/self/io", "re");
    uint64_t bytes = UINT64_MAX;
    char line[64];

    if (!counts) return bytes;
    while (fgets(line, sizeof line, counts))
        if (!strncmp(line, "wchar:", 6)) bytes = strtoull(line + 6, NULL, 10);
    fclose(counts);
    return bytes;
}

void unreached_start(struct unreached *u, char **command, const char *path)
{
    *u = (struct unreached){command, path, child_start_time_ns(), clock_real_ms(),
                            .written_bytes = unreached_written_bytes()};
}

/* Resolves the name, and returns true if it is a database other than --db. */
static bool unreached_is_database(const struct unreached *u, const char *name,
                                  char path[PATH_MAX])
{
    struct stat info;

    return !stat(name, &info) && S_ISREG(info.st_mode) &&
           info.st_size % PAGE_BYTES_MIN == 0 && realpath(name, path) &&
           strcmp(path, u->path) != 0 &&
           placeholder_inspect(path) == PLACEHOLDER_DATABASE;
}

static void unreached_poll_process(const struct unreached *u, pid_t process)
{
    char link[NAME_MAX + 32], path[PATH_MAX];
    struct stat info;

    snprintf(link, sizeof link, "/proc/%d/fd", process);
    DIR *listing = opendir(link);

    if (!listing) return;
    for (const struct dirent *entry; (entry = readdir(listing));) {
        snprintf(link, sizeof link, "/proc/%d/fd/%s", process, entry->d_name);
        /* The link's permissions are the descriptor's access mode. */
        if (!lstat(link, &info) && info.st_mode & S_IRUSR && info.st_mode & S_IWUSR &&
            unreached_is_database(u, link, path))
            outside_databases_note_late(path, u->started_ns);
    }
    closedir(listing);
}

void unreached_poll(struct unreached *u)
{
    const uint64_t now_ms = clock_real_ms();
    pid_t *processes;

    if (now_ms < u->next_ms) return;
    for (size_t n = child_list_descendants(&processes); n > 0; n--)
        unreached_poll_process(u, processes[n - 1]);
    free(processes);
    u->next_ms = now_ms + MIN((now_ms - u->started_ms) / PAUSE_DIVISOR, PAUSE_MAX_MS);
}

/* The command has ended, so a database that still has a writer or a lock is another program's. */
static bool unreached_is_in_use(const char *path)
{
    struct flock lock = {.l_type = F_WRLCK};
    const int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);

    if (fd < 0) return true;
    const bool is_in_use = (!fcntl(fd, F_GETLK, &lock) && lock.l_type != F_UNLCK) ||
                           (fcntl(fd, F_SETLEASE, F_RDLCK) && errno == EAGAIN);

    close(fd);
    return is_in_use;
}

/* The name may be that of a database's WAL, and then loses its suffix. */
static void unreached_examine(const struct unreached *u, char *name)
{
    char path[PATH_MAX], *suffix = strrchr(name, '-');

    if (suffix && !strcmp(suffix, "-wal")) *suffix = 0;
    if (unreached_is_database(u, name, path) && !unreached_is_in_use(path))
        outside_databases_note_late(path, u->started_ns);
}

/* A path may be part of a flag, a URL or a shell command. */
static void unreached_search_words(const struct unreached *u, char **texts)
{
    static const char SEPARATORS[] = " \t\n=:?;,'\"";
    char word[PATH_MAX];

    for (; *texts; texts++)
        for (const char *at = *texts; *at; at += strspn(at, SEPARATORS)) {
            const size_t len = strcspn(at, SEPARATORS);

            snprintf(word, sizeof word, "%.*s", (int)len, at);
            unreached_examine(u, word);
            at += len;
        }
}

/* Examines the changed files that lie exactly `depth` levels of directories below. */
static void unreached_search_below(struct unreached *u, const char *directory, int depth)
{
    DIR *listing = opendir(directory);
    char path[PATH_MAX];
    struct stat info;

    if (!listing) return;
    for (const struct dirent *entry;
         u->entries_left-- > 0 && (entry = readdir(listing));) {
        if (!strcmp(entry->d_name, ".") || !strcmp(entry->d_name, "..") ||
            (entry->d_type != DT_UNKNOWN && entry->d_type != (depth ? DT_DIR : DT_REG)))
            continue;
        snprintf(path, sizeof path, "%s/%s", directory, entry->d_name);
        if (depth)
            unreached_search_below(u, path, depth - 1);
        else if (!lstat(path, &info) &&
                 info.st_mtim.tv_sec * 1000000000 + info.st_mtim.tv_nsec >= u->started_ns)
            unreached_examine(u, path);
    }
    closedir(listing);
}

void unreached_search(struct unreached *u)
{
    const char *beside = dirname(strdupa(u->path));

    if (u->written_bytes != UINT64_MAX &&
        unreached_written_bytes() - u->written_bytes < PAGE_BYTES_MIN)
        return;
    unreached_search_words(u, u->command);
    unreached_search_words(u, environ);
    u->entries_left = SEARCH_ENTRIES;
    for (int depth = 0; depth < SEARCH_DEPTH; depth++) {
        unreached_search_below(u, ".", depth);
        unreached_search_below(u, beside, depth);
    }
}
