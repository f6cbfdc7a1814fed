/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/monitor/host_checks.h"

#include <fts.h>
#include <glob.h>
#include <inttypes.h>
#include <libgen.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "clients/run/pages/monitor/monitor.h"
#include "clients/run/pages/monitor/problem.h"
#include "clients/run/pages/tree/quota.h"

/* A disk is full with less than this, or with less than a hundredth if it is small. */
enum { FULL_BYTES = 1 << 20, FULL_DIVISOR = 100 };
/* ext4 counts up to this much as free, but keeps it even from root. */
enum { INTERNAL_RESERVE_BYTES = 16 << 20 };

static atomic_bool is_disk_full;

/* Why the directory's file system takes no writes, or NULL. */
static const char *host_disk_fault(const char *directory)
{
    struct statvfs disk;
    struct stat info;

    if (statvfs(directory, &disk) || !disk.f_blocks) return NULL;
    if (disk.f_flag & ST_RDONLY) return "is read-only";
    if (disk.f_files && !disk.f_ffree) return "has no free inodes";
    const uint64_t unit = disk.f_frsize;
    const uint64_t least = MIN(FULL_BYTES, disk.f_blocks * unit / FULL_DIVISOR);

    if (disk.f_bavail * unit >= least) return NULL;
    /* Root may use the reserved blocks. The program is root only if its directory is root's. */
    const bool is_root = geteuid() == 0 && !stat(directory, &info) && info.st_uid == 0;

    return is_root && disk.f_bfree * unit >= least + INTERNAL_RESERVE_BYTES ? NULL
                                                                            : "is full";
}

void host_check_disks(const struct pages_options *options)
{
    const char *path = options->directory.path;
    const char *fault = path ? host_disk_fault(path) : NULL;

    for (size_t i = 0; !fault && i < options->n_paths; i++) {
        char copy[PATH_MAX];

        snprintf(copy, sizeof copy, "%s", path = options->paths[i]);
        fault = host_disk_fault(dirname(copy));
    }
    const bool is_owner = monitor_read().is_running;

    is_disk_full = fault;
    if (!fault || !is_owner) problem_clear(PROBLEM_OWNER_DISK_FULL);
    if (!fault || is_owner) problem_clear(PROBLEM_STANDBY_DISK_FULL);
    if (fault)
        problem_raise(is_owner ? PROBLEM_OWNER_DISK_FULL : PROBLEM_STANDBY_DISK_FULL,
                      "the disk of %s %s, so %s", path, fault,
                      is_owner ? "the program cannot write"
                               : "this standby is not ready");
}

bool host_disk_is_full(void)
{
    return is_disk_full;
}

struct host_tally {
    uint64_t files, bytes;
    char first[PATH_MAX];
};

/* Adds the files at or below the paths that start with `base`, and go on as `pattern`. */
static void host_count(struct host_tally *tally, const char *base, const char *pattern)
{
    char escaped[2 * PATH_MAX + 32], *at = escaped;
    glob_t found;

    for (; *base && at < escaped + 2 * (size_t)PATH_MAX; *at++ = *base++)
        if (strchr("*?[\\", *base)) *at++ = '\\';
    snprintf(at, (size_t)(escaped + sizeof escaped - at), "%s", pattern);
    if (glob(escaped, 0, NULL, &found)) return;
    FTS *walk = fts_open(found.gl_pathv, FTS_PHYSICAL | FTS_NOCHDIR, NULL);

    for (const FTSENT *file; walk && (file = fts_read(walk));) {
        if (file->fts_info != FTS_F && file->fts_info != FTS_SL) continue;
        if (!tally->files++)
            snprintf(tally->first, sizeof tally->first, "%s", file->fts_path);
        tally->bytes += (uint64_t)file->fts_statp->st_size;
    }
    if (walk) fts_close(walk);
    globfree(&found);
}

void host_check_set_aside(const struct pages_options *options)
{
    struct host_tally tally = {0};

    if (options->directory.state)
        host_count(&tally, options->directory.state, "/set-aside-*");
    for (size_t i = 0; i < options->n_paths; i++)
        host_count(&tally, options->paths[i], ".set-aside-*");
    if (!tally.files)
        problem_clear(PROBLEM_FILES_SET_ASIDE);
    else
        problem_raise(PROBLEM_FILES_SET_ASIDE,
                      "%" PRIu64 " %s of %" PRIu64 " bytes %s %s", tally.files,
                      tally.files == 1 ? "file" : "files", tally.bytes,
                      tally.files == 1 ? "was set aside as" : "were set aside, such as",
                      tally.first);
}

void host_check_size(const struct barrier *barrier)
{
    enum { STEPS = 20, WARNING_STEP = 16, ENDING_STEP = 15 }; /* of the limit */
    static uint64_t described_step, excess_at_ms;
    const uint64_t bytes = barrier->entries->file_bytes,
                   limit = barrier->options.max_bytes;
    const uint64_t step = bytes / (limit / STEPS + 1);
    struct why text;

    monitor_directory(bytes, limit);
    if (barrier->excess.at_ms > excess_at_ms) {
        excess_at_ms = barrier->excess.at_ms;
        problem_raise(PROBLEM_NOT_REPLICATING, "%s", barrier->excess.why.text);
    }
    if (step < ENDING_STEP) problem_clear(PROBLEM_NEAR_SIZE_LIMIT);
    if (step < WARNING_STEP ||
        (step == described_step && problem_is_active(PROBLEM_NEAR_SIZE_LIMIT)))
        return;
    described_step = step;
    quota_describe_stored(barrier, &text);
    problem_raise(PROBLEM_NEAR_SIZE_LIMIT, "%s", text.text);
}

static const char *host_find_created(const struct application *app, char path[PATH_MAX])
{
    for (size_t i = 0; i < app->n_files; i++)
        if (app->locals[i].has_reported_intruder) return app->locals[i].path;
    if (!app->directory) return NULL;
    const struct tree *tree = &app->directory->tree;

    for (const struct tree_node *node = TAILQ_FIRST(&tree->queues[QUEUE_HELD]); node;
         node = TAILQ_NEXT(node, queued))
        if (node->is_reported && S_ISREG(node->type))
            return tree_absolute(tree, node, path);
    return NULL;
}

void host_check_standby(const struct application *app)
{
    char buffer[PATH_MAX];
    const char *path = host_find_created(app, buffer);

    if (path)
        problem_raise(PROBLEM_WRITTEN_ON_STANDBY,
                      "a command on this standby has written %s, which is not replicated",
                      path);
    else
        problem_clear(PROBLEM_WRITTEN_ON_STANDBY);
}
