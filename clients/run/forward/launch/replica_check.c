/* SPDX-License-Identifier: MIT */
/* Checks the file of --replica before the command starts. */
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/common/batch.h"
#include "clients/run/common/nodes.h"
#include "clients/run/forward/launch/launch.h"
#include "core/base/clock.h"
#include "core/base/freshness_file.h"

#define REMEDY "name the db.sqlite of a node that runs with -on-disk and -read-lease"

enum { POLL_MS = 10 };

static enum err replica_check_access(const char *database, const char *suffix,
                                     struct why *why)
{
    char path[PATH_MAX + 8];

    snprintf(path, sizeof path, "%s%s", database, suffix);
    if (!access(path, R_OK)) return ERR_OK;
    if (errno != ENOENT) return why_errno(why, "cannot read %s", path);
    return why_set(why, ERR_NOT_FOUND, "%s does not exist; " REMEDY, path);
}

/* A node gets its first lease shortly after it is ready. */
static enum err replica_check_lease(const struct freshness *page, const char *path,
                                    uint64_t cluster, struct why *why)
{
    uint64_t deadline_ms = clock_real_ms() + config.timeout_ms, index;

    for (;; poll(NULL, 0, POLL_MS)) {
        uint64_t theirs = page->cluster;

        if (theirs && theirs != cluster)
            return why_set(why, ERR_INVALID, "%s belongs to another cluster than --nodes",
                           path);
        if (theirs &&
            freshness_read_index(page, clock_boot_ns(clock_real()) / 1000000, &index))
            return ERR_OK;
        if (clock_real_ms() >= deadline_ms)
            return why_set(why, ERR_STALE,
                           "the node of %s has no read lease; check that it runs and "
                           "reaches the leader",
                           path);
    }
}

static enum err replica_check_on_folding(void *unused, const struct batch_row *row,
                                         struct why *why)
{
    (void)unused, (void)row;
    return why_set(why, ERR_UNSUPPORTED,
                   "an extension of the server replaces LIKE, lower(), upper() or "
                   "NOCASE, so local queries would give other results");
}

/* Extensions such as ICU also change the content of indexes. */
static enum err replica_check_case_folding(struct why *why)
{
    struct batch batch = {&(struct batch_source){0}, .on_row = replica_check_on_folding};

    batch_add(&batch,
              UNCOUNTED "SELECT 1 WHERE ?1 LIKE ?2 OR lower(?1) = ?2 OR upper(?2) = ?1 "
                        "OR ?1 = ?2 COLLATE NOCASE",
              "tt", "\u00c4", "\u00e4");
    enum err e = batch_query(&batch, why);

    batch_fini(&batch);
    return e;
}

enum err replica_check(const char *path, struct why *why)
{
    const struct freshness *page = NULL;
    uint64_t cluster = 0;
    bool failed = nodes_identify(&cluster, &(struct nodes_retry){0}, why) ||
                  replica_check_access(path, "", why) ||
                  replica_check_access(path, FRESHNESS_FILE_SUFFIX, why) ||
                  freshness_file_open(&page, path, why) ||
                  replica_check_lease(page, path, cluster, why) ||
                  replica_check_access(path, "-wal", why) ||
                  replica_check_access(path, "-shm", why) ||
                  replica_check_case_folding(why);

    freshness_file_close(page);
    return failed ? err_wrap(why, why->code, "--replica") : ERR_OK;
}
