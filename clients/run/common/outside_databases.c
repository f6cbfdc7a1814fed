/* SPDX-License-Identifier: MIT */
#include "clients/run/common/outside_databases.h"

#include <fnmatch.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "clients/run/common/array.h"
#include "clients/run/common/placeholder.h"
#include "core/base/clock.h"

enum { FILES_MAX = 32, PAGE_BYTES_MIN = 512 };

struct outside_stamp { /* zero for a missing or empty file */
    int64_t bytes, mtime_ns;
};

struct outside_file {
    char *path; /* NULL if the slot is free */
    bool is_sqlite;
    struct outside_stamp database, wal; /* when it was noted */
    uint64_t noted;                     /* orders the latest opens */
    uint64_t found_at_ms;               /* 0 until it is found changed */
};

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static struct outside_file files[FILES_MAX];
static uint64_t n_noted;
static char **patterns;
static size_t n_patterns, patterns_capacity;

enum err outside_databases_exclude(const char *pattern, struct why *why)
{
    char resolved[PATH_MAX];

    if (!array_reserve(&patterns, &patterns_capacity, n_patterns + 1, sizeof *patterns) ||
        !(patterns[n_patterns] =
              strdup(placeholder_resolve(pattern, resolved) ? resolved : pattern)))
        return why_set(why, ERR_NOMEM, "out of memory");
    n_patterns++;
    return ERR_OK;
}

bool outside_databases_is_excluded(const char *path)
{
    for (size_t i = 0; i < n_patterns; i++)
        if (!fnmatch(patterns[i], path, FNM_PATHNAME | FNM_LEADING_DIR)) return true;
    return false;
}

static struct outside_stamp outside_databases_stamp(const char *path, const char *suffix)
{
    char name[PATH_MAX + 8];
    struct stat info;

    snprintf(name, sizeof name, "%s%s", path, suffix);
    if (stat(name, &info) || !S_ISREG(info.st_mode) || !info.st_size)
        return (struct outside_stamp){0};
    return (struct outside_stamp){info.st_size, info.st_mtim.tv_sec * 1000000000 +
                                                    info.st_mtim.tv_nsec};
}

static bool outside_databases_differs(struct outside_stamp now,
                                      struct outside_stamp before)
{
    return now.bytes && (now.bytes != before.bytes || now.mtime_ns != before.mtime_ns);
}

static bool outside_databases_is_written(const struct outside_file *file)
{
    const struct outside_stamp now = outside_databases_stamp(file->path, "");

    return now.bytes && now.bytes % PAGE_BYTES_MIN == 0 &&
           (outside_databases_differs(now, file->database) ||
            outside_databases_differs(outside_databases_stamp(file->path, "-wal"),
                                      file->wal)) &&
           (file->is_sqlite || placeholder_inspect(file->path) == PLACEHOLDER_DATABASE);
}

static bool outside_databases_yields(const struct outside_file *a,
                                     const struct outside_file *b)
{
    return a->is_sqlite == b->is_sqlite ? a->noted < b->noted : b->is_sqlite;
}

/* Locked. The path's slot, or else one that may be reused. NULL if all files have changed. */
static struct outside_file *outside_databases_slot(const char *path)
{
    struct outside_file *oldest = NULL;

    for (struct outside_file *file = files; file < files + FILES_MAX; file++)
        if (!file->path || !strcmp(file->path, path)) return file;
    for (struct outside_file *file = files; file < files + FILES_MAX; file++)
        if ((!oldest || outside_databases_yields(file, oldest)) &&
            !outside_databases_is_written(file))
            oldest = file;
    return oldest;
}

static void outside_databases_add(const char *path, bool is_sqlite, int64_t since_ns)
{
    if (outside_databases_is_excluded(path)) return;
    pthread_mutex_lock(&mutex);
    struct outside_file *file = outside_databases_slot(path);
    char *copy = file && !(file->path && !strcmp(file->path, path)) ? strdup(path) : NULL;

    if (copy) {
        free(file->path);
        *file = (struct outside_file){.path = copy,
                                      .database = outside_databases_stamp(path, ""),
                                      .wal = outside_databases_stamp(path, "-wal")};
        if (file->database.mtime_ns >= since_ns) file->database.bytes = 0;
        if (file->wal.mtime_ns >= since_ns) file->wal.bytes = 0;
    }
    if (file) {
        file->is_sqlite |= is_sqlite;
        file->noted = ++n_noted;
    }
    pthread_mutex_unlock(&mutex);
}

void outside_databases_note(const char *path, bool is_sqlite)
{
    outside_databases_add(path, is_sqlite, INT64_MAX);
}

void outside_databases_note_late(const char *path, int64_t since_ns)
{
    outside_databases_add(path, true, since_ns);
}

bool outside_databases_find_written(char path[PATH_MAX], uint64_t *age_ms)
{
    struct outside_file *file = files;

    pthread_mutex_lock(&mutex);
    while (file < files + FILES_MAX &&
           !(file->path && outside_databases_is_written(file)))
        file++;
    const bool is_found = file < files + FILES_MAX;

    if (is_found) {
        if (!file->found_at_ms) file->found_at_ms = clock_real_ms();
        *age_ms = clock_real_ms() - file->found_at_ms;
        snprintf(path, PATH_MAX, "%s", file->path);
    }
    pthread_mutex_unlock(&mutex);
    return is_found;
}

void outside_databases_clear(void)
{
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < FILES_MAX; i++) free(files[i].path);
    memset(files, 0, sizeof files);
    pthread_mutex_unlock(&mutex);
}

enum err outside_databases_refuse(const char *written, const char *flag,
                                  const char *replicated, struct why *why)
{
    return why_set(why, ERR_INVALID,
                   "the program writes %s, which is not replicated, and %s %s has no "
                   "database; that file is kept; correct %s, or --exclude a cache by its "
                   "absolute path; see "
                   "docs/rqlite-run/troubleshooting.md",
                   written, flag, replicated, flag);
}
