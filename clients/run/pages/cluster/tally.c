/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/tally.h"

#include <fts.h>
#include <glob.h>
#include <stdio.h>
#include <sys/stat.h>

#include "clients/run/common/array.h"
#include "clients/run/pages/cluster/lease.h"

/* The column `set_aside` has a JSON array. The first host that reports a file adds it. */
#define TALLY_IS_RECENT "unixepoch() - (value ->> 'seen') < 86400"

enum {
    COUNT_MS = 5000,
    IDLE_FACTOR = 100,
    RENEW_MS = 3600000,
    START_PATIENCE_MS = 500,
    PATIENCE_MS = 2000
};

static void tally_clear(void *tally)
{
    ((struct tally *)tally)->n = 0;
}

static enum err tally_on_row(void *context, const struct batch_row *row, struct why *why)
{
    struct tally *tally = context;

    if (!array_reserve(&tally->list, &tally->capacity, tally->n + 1, sizeof *tally->list))
        return why_set(why, ERR_NOMEM, "out of memory");
    struct tally_host *host = &tally->list[tally->n++];

    batch_text(row, 0, host->host, sizeof host->host);
    batch_text(row, 1, host->path, sizeof host->path);
    host->files = batch_integer(row, 2);
    host->bytes = batch_integer(row, 3);
    return ERR_OK;
}

enum err tally_read(const struct batch_source *source, const char *application,
                    struct tally *out, struct why *why)
{
    struct batch batch = {source, tally_clear, tally_on_row, .context = out};

    batch_add(
        &batch,
        UNCOUNTED
        "SELECT value ->> 'host', value ->> 'path', value ->> 'files', value ->> 'bytes' "
        "FROM _rqlite_apps a, json_each(a.set_aside) WHERE a.name = ? AND "
        "value ->> 'files' AND " TALLY_IS_RECENT " ORDER BY 1, 2",
        "t", application);
    const enum err e = batch_query_once(&batch, why);

    return e == ERR_SQL ? ERR_OK : e; /* the column is missing */
}

/* Adds the files at or below the paths that start with `base`, and go on as `pattern`. */
static void tally_count(struct tally_host *own, const char *base, const char *pattern)
{
    char escaped[2 * PATH_MAX + 32], *at = escaped;
    glob_t found;

    for (; *base && at < escaped + 2 * (size_t)PATH_MAX; *at++ = *base++)
        if (strchr("*?[\\", *base)) *at++ = '\\';
    snprintf(at, (size_t)(escaped + sizeof escaped - at), "%s", pattern);
    if (glob(escaped, GLOB_NOSORT, NULL, &found)) return;
    FTS *walk = fts_open(found.gl_pathv, FTS_PHYSICAL | FTS_NOCHDIR, NULL);

    for (const FTSENT *file; walk && (file = fts_read(walk));)
        if (file->fts_info == FTS_F || file->fts_info == FTS_SL) {
            own->files++;
            own->bytes += file->fts_statp->st_size;
        }
    if (walk) fts_close(walk);
    globfree(&found);
}

static enum err tally_write(struct batch *batch, const char *application,
                            const struct tally_host *own)
{
    struct why why;

    batch_add(
        batch,
        UNCOUNTED
        "UPDATE _rqlite_apps SET set_aside = json_insert((SELECT "
        "json_group_array(json(value)) FROM json_each(set_aside) WHERE (value ->> "
        "'host', "
        "value ->> 'path') <> (?2, ?3) AND " TALLY_IS_RECENT
        "), '$[#]', json_object('host', ?2, "
        "'path', ?3, 'files', ?4, 'bytes', ?5, 'seen', unixepoch())) WHERE name = ?1",
        "tttii", application, own->host, own->path, own->files, own->bytes);
    return batch_execute(batch, &why);
}

static bool tally_is_late(void *deadline_ms)
{
    return lease_now_ms() > *(uint64_t *)deadline_ms;
}

/* A host with nothing writes only to withdraw an earlier report. */
static enum err tally_report(const char *application, const struct tally_host *own,
                             uint64_t patience_ms)
{
    uint64_t deadline_ms = lease_now_ms() + patience_ms;
    struct batch_source source = {.is_cancelled = tally_is_late, .context = &deadline_ms};
    struct batch batch = {.source = &source};
    struct tally listed = {0};
    struct why why;
    enum err e = own->files ? ERR_OK : tally_read(&source, application, &listed, &why);
    bool writes = own->files;

    for (size_t i = 0; i < listed.n; i++)
        writes |= !strcmp(listed.list[i].host, own->host) &&
                  !strcmp(listed.list[i].path, own->path);
    free(listed.list);
    if (writes && (e = tally_write(&batch, application, own)) == ERR_SQL) {
        batch_add(&batch, "ALTER TABLE _rqlite_apps ADD COLUMN set_aside", "");
        e = tally_write(&batch, application, own);
    }
    batch_fini(&batch);
    return e;
}

void tally_update(struct tally_reporter *reporter, const struct pages_options *options,
                  const char *application, bool at_once)
{
    const uint64_t now_ms = lease_now_ms();

    if (!reporter->count_at_ms) reporter->count_at_ms = now_ms + COUNT_MS;
    if (!at_once && now_ms < reporter->count_at_ms) return;
    const struct directory_options *directory = &options->directory;
    struct tally_host own = {.files = 0};

    if (directory->state) tally_count(&own, directory->state, "/set-aside-*");
    for (size_t i = 0; i < options->n_paths; i++)
        tally_count(&own, options->paths[i], ".set-aside-*");
    reporter->count_at_ms = now_ms + COUNT_MS + IDLE_FACTOR * (lease_now_ms() - now_ms);
    /* A start does not wait for the cluster without a reason. */
    if (own.files == reporter->files && own.bytes == reporter->bytes &&
        (at_once || now_ms < reporter->report_at_ms))
        return;
    store_describe_host(own.host);
    own.host[strcspn(own.host, ",")] = 0;
    snprintf(own.path, sizeof own.path, "%s",
             directory->path ? directory->path : *options->paths);
    if (!tally_report(application, &own, at_once ? START_PATIENCE_MS : PATIENCE_MS) ||
        (!own.files && !reporter->files))
        *reporter = (struct tally_reporter){own.files, own.bytes, reporter->count_at_ms,
                                            now_ms + RENEW_MS};
}
