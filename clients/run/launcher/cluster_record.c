/* SPDX-License-Identifier: MIT */
/*
 * Keeps the known cluster across restarts, in a file that exists only after a recovery. Its first
 * line is "1", the format's version, and the lineage. The others are the names of --nodes.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/known_cluster.h"
#include "clients/run/launcher/launcher.h"
#include "clients/run/pages/report.h"

#define RECORD_VERSION "1 "

static struct {
    pthread_mutex_t mutex;
    char path[PATH_MAX + 32]; /* empty if nothing is to be written */
    struct lineage saved;
    uint64_t reported_id;
    int error; /* of the last attempt to write it */
} record = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static bool cluster_record_write(struct lineage lineage)
{
    char text[LINEAGE_TEXT_BYTES], temporary[sizeof record.path + 8];

    lineage_format(text, lineage);
    snprintf(temporary, sizeof temporary, "%s.XXXXXX", record.path);
    int fd = mkostemp(temporary, O_CLOEXEC);

    if (fd < 0) return false;
    bool ok = !fchmod(fd, 0644) && dprintf(fd, RECORD_VERSION "%s\n", text) > 0;

    for (int i = 0; ok && i < config.n_nodes; i++)
        ok = dprintf(fd, "%s\n", config.nodes[i]) > 0;
    ok = ok && !fsync(fd) && !rename(temporary, record.path);
    int error = errno;

    close(fd);
    if (!ok) unlink(temporary);
    if (ok && (fd = open(dirname(temporary), O_RDONLY | O_CLOEXEC)) >= 0) {
        fsync(fd);
        close(fd);
    }
    errno = error;
    return ok;
}

void cluster_record_save(void)
{
    pthread_mutex_lock(&record.mutex);
    const struct lineage newest = known_cluster_get();

    if (*record.path && (newest.cluster_id != record.saved.cluster_id ||
                         newest.recoveries != record.saved.recoveries)) {
        record.error = cluster_record_write(newest) ? 0 : errno;
        if (!record.error) record.saved = newest;
    }
    pthread_mutex_unlock(&record.mutex);
}

void cluster_record_report(void)
{
    pthread_mutex_lock(&record.mutex);
    const uint64_t cluster_id = known_cluster_get().cluster_id;

    if (record.error && record.error != ENOENT && record.reported_id != cluster_id) {
        report("cannot write %s: %s; after a restart, this launcher could return to "
               "the cluster from before the recovery",
               record.path, strerror(record.error));
        record.reported_id = cluster_id;
    }
    pthread_mutex_unlock(&record.mutex);
}

/* Reads the remaining lines. If --nodes has none of those names, the operator has chosen another
 * cluster, such as production after a staging copy that was recovered from it. */
static bool cluster_record_applies(FILE *file)
{
    bool has_names = false, is_listed = false;
    char *name = NULL;

    for (size_t size = 0; !is_listed && getline(&name, &size, file) > 0;) {
        name[strcspn(name, "\n")] = 0;
        has_names = true;
        for (int i = 0; i < config.n_nodes; i++)
            is_listed |= !strcasecmp(name, config.nodes[i]);
    }
    free(name);
    return is_listed || !has_names;
}

static enum err cluster_record_load(const char *path, struct why *why)
{
    char line[LINEAGE_TEXT_BYTES + sizeof RECORD_VERSION] = "";
    FILE *file = fopen(path, "re");

    if (!file) return ERR_OK;
    (void)!fgets(line, sizeof line, file);
    const bool applies = cluster_record_applies(file);

    fclose(file);
    line[strcspn(line, "\n")] = 0;
    const struct lineage stored =
        lineage_parse(strncmp(line, RECORD_VERSION, strlen(RECORD_VERSION))
                          ? NULL
                          : line + strlen(RECORD_VERSION));

    if (!stored.cluster_id)
        return why_set(why, ERR_CORRUPT,
                       "%s is corrupt, or from a newer version; make sure that no node "
                       "from before a recovery is running, and remove it",
                       path);
    if (!applies) return ERR_OK;
    record.saved = stored;
    known_cluster_adopt(stored);
    return ERR_OK;
}

enum err cluster_record_open(const struct options *options, struct why *why)
{
    const struct pages_options *pages = &options->pages;
    const char *db = options->uses_pages ? (pages->n_paths ? pages->paths[0] : NULL)
                                         : config.text[CONFIG_DB];
    static char path[sizeof record.path];

    if (config.any_cluster) return ERR_OK;
    if (pages->directory.path)
        snprintf(path, sizeof path, "%s/cluster", pages->directory.state);
    else if (db)
        snprintf(path, sizeof path, "%s" CLUSTER_RECORD_SUFFIX, db);
    else
        return ERR_OK;
    if (cluster_record_load(path, why)) return why->code;
    if (pages->action == PAGES_RUN) memcpy(record.path, path, sizeof path);
    known_cluster_set_record(path);
    known_cluster_observe(cluster_record_save);
    return ERR_OK;
}
