/* SPDX-License-Identifier: MIT */
#include "clients/run/common/catalog.h"

#include <unistd.h>

#include "clients/run/common/array.h"

#define PAGES_TABLES "'_rqlite_apps', '_rqlite_terms', '_rqlite_files', '_rqlite_pages'"

static enum err catalog_on_tables(void *context, const struct batch_row *row,
                                  struct why *why)
{
    (void)why;
    *(struct catalog *)context =
        (struct catalog){batch_integer(row, 0), batch_integer(row, 1)};
    return ERR_OK;
}

static enum err catalog_query(const struct batch_source *source, bool reports_wait,
                              struct catalog *out, struct why *why)
{
    struct batch batch = {source, .on_row = catalog_on_tables, .context = out,
                          .reports_wait = reports_wait};

    batch_add(&batch,
              UNCOUNTED "SELECT max(tbl_name IN (" PAGES_TABLES
                        ")), max(tbl_name NOT IN (" PAGES_TABLES
                        ")) FROM sqlite_master WHERE name NOT GLOB 'sqlite_*'",
              "");
    return batch_query_once(&batch, why);
}

enum err catalog_read(const struct batch_source *source, struct catalog *out,
                      struct why *why)
{
    return catalog_query(source, false, out, why);
}

enum err catalog_probe(const struct batch_source *source, struct catalog *out,
                       struct why *why)
{
    struct why cause;

    return catalog_query(source, isatty(STDERR_FILENO), out, &cause)
               ? why_set(why, cause.code,
                         "cannot use the cluster: %s; check --nodes, --user and the TLS "
                         "options",
                         cause.text)
               : ERR_OK;
}

static void catalog_clear_names(void *names)
{
    ((struct catalog_names *)names)->n = 0;
}

static enum err catalog_on_name(void *context, const struct batch_row *row,
                                struct why *why)
{
    struct catalog_names *names = context;

    if (!array_reserve(&names->list, &names->capacity, names->n + 1, sizeof *names->list))
        return why_set(why, ERR_NOMEM, "out of memory");
    batch_text(row, 0, names->list[names->n++], CATALOG_NAME_MAX);
    return ERR_OK;
}

enum err catalog_list_apps(const struct batch_source *source, const char *file,
                           struct catalog_names *out, struct why *why)
{
    struct batch batch = {source, catalog_clear_names, catalog_on_name, .context = out};

    batch_add(&batch,
              UNCOUNTED
              "SELECT DISTINCT app FROM _rqlite_files WHERE ?1 IN ('', name) ORDER BY 1",
              "t", file ? file : "");
    return batch_query_once(&batch, why);
}

static enum err catalog_on_file(void *found, const struct batch_row *row, struct why *why)
{
    (void)why;
    *(bool *)found = batch_integer(row, 0);
    return ERR_OK;
}

enum err catalog_has_file(const struct batch_source *source, const char *path, bool *out,
                          struct why *why)
{
    struct batch batch = {source, .on_row = catalog_on_file, .context = out};

    batch_add(&batch,
              UNCOUNTED "SELECT count(*) FROM _rqlite_files WHERE version > 0 AND "
                        "substr(?, -1 - length(name)) = '/' || name",
              "t", path);
    return batch_query_once(&batch, why);
}
