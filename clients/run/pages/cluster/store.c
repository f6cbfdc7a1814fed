/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/cluster/store.h"

#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/run/common/array.h"

/* The columns of _rqlite_files. The last two may be missing. */
enum {
    COLUMN_ID,
    COLUMN_APP,
    COLUMN_NAME,
    COLUMN_PAGE_SIZE,
    COLUMN_PAGES,
    COLUMN_CHECKSUM_0,
    COLUMN_CHECKSUM_1,
    COLUMN_MODE,
    COLUMN_VERSION,
    COLUMN_STAGED,
    COLUMN_SWEPT,
    COLUMN_IMPORTING,
    COLUMN_OWNERS,
    COLUMN_ORIGIN
};

/* A write that must not happen stores NULL in a column that forbids it. */
static const char *const SCHEMA[] = {
    "CREATE TABLE IF NOT EXISTS _rqlite_apps(name TEXT NOT NULL PRIMARY KEY, format, "
    "token NOT NULL, serial DEFAULT 0, beat DEFAULT 0, lease_ms, host, renewed, "
    "imported_rows, standbys, reports) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS _rqlite_terms(token INTEGER PRIMARY KEY, app, serial)",
    "CREATE TABLE IF NOT EXISTS _rqlite_files(id INTEGER PRIMARY KEY CHECK(id < 32768), "
    "app, name, page_size, pages, checksum_0, checksum_1, mode, version DEFAULT 0, "
    "staged, swept, importing, owners, origin, UNIQUE(app, name))",
    "CREATE TABLE IF NOT EXISTS _rqlite_pages(id INTEGER PRIMARY KEY, page, data)",
    "CREATE INDEX IF NOT EXISTS _rqlite_pages_by_number ON _rqlite_pages(page)",
};

enum err store_add_file(struct store *store, const char *name, struct why *why)
{
    if (strlen(name) >= STORE_NAME_MAX)
        return why_set(why, ERR_TOO_BIG, "the name %s is too long", name);
    if (!array_reserve(&store->files, &store->capacity, store->n_files + 1,
                       sizeof *store->files))
        return why_set(why, ERR_NOMEM, "out of memory");
    store->files[store->n_files] = (struct store_file){0};
    memcpy(store->files[store->n_files++].name, name, strlen(name));
    return ERR_OK;
}

void store_describe_host(char out[STORE_NAME_MAX])
{
    char host[STORE_NAME_MAX / 2] = "";

    (void)gethostname(host, sizeof host - 1);
    snprintf(out, STORE_NAME_MAX, "%s, process %d", host, getpid());
}

bool store_is_directory(const struct store_file *file)
{
    return !strcmp(file->name, STORE_DIRECTORY);
}

void store_add_reads(const struct store *store, struct batch *batch)
{
    CHECK(batch->n_statements == 0);
    batch_add(
        batch,
        UNCOUNTED
        "SELECT format, token, serial, beat, lease_ms, unixepoch() - renewed, "
        "host, (SELECT serial ->> 'state' FROM _rqlite_terms WHERE token = -a.token), "
        "renewed FROM _rqlite_apps a WHERE name = ?",
        "t", store->name);
    batch_add(batch, UNCOUNTED "SELECT * FROM _rqlite_files WHERE app = ? ORDER BY id",
              "t", store->name);
}

void store_on_attempt(void *context)
{
    struct store *store = context;

    store->app = (struct store_app){0};
    for (struct store_file *file = store->files; file < store->files + store->n_files;
         file++)
        memset(&file->id, 0, sizeof *file - offsetof(struct store_file, id));
}

static enum err store_on_app(struct store *store, const struct batch_row *row,
                             struct why *why)
{
    if (batch_integer(row, 0) != STORE_FILES &&
        batch_integer(row, 0) != STORE_WITH_DIRECTORY)
        return why_set(why, ERR_UNSUPPORTED,
                       "%s is stored in format %" PRId64
                       ", which needs a later rqlite-run",
                       store->name, batch_integer(row, 0));
    store->app = (struct store_app){.exists = true,
                                    .format = (enum store_format)batch_integer(row, 0),
                                    .token = batch_integer(row, 1),
                                    .serial = batch_integer(row, 2),
                                    .beat = batch_integer(row, 3),
                                    .lease_ms = batch_integer(row, 4),
                                    .idle_s = batch_integer(row, 5),
                                    .term_state = batch_integer(row, 7),
                                    .renewed_at = batch_integer(row, 8)};
    batch_text(row, 6, store->app.host, sizeof store->app.host);
    return ERR_OK;
}

static enum err store_on_file(struct store *store, const struct batch_row *row,
                              struct why *why)
{
    struct store_file file = {
        .id = batch_integer(row, COLUMN_ID),
        .content = {(uint32_t)batch_integer(row, COLUMN_PAGE_SIZE),
                    (uint32_t)batch_integer(row, COLUMN_PAGES),
                    {{(uint64_t)batch_integer(row, COLUMN_CHECKSUM_0),
                      (uint64_t)batch_integer(row, COLUMN_CHECKSUM_1)}}},
        .mode = batch_integer(row, COLUMN_MODE) & 0777,
        .version = batch_integer(row, COLUMN_VERSION),
        .staged = batch_integer(row, COLUMN_STAGED),
        .swept = batch_integer(row, COLUMN_SWEPT),
        .importing = batch_integer(row, COLUMN_IMPORTING),
        .origin = (uint64_t)batch_integer(row, COLUMN_ORIGIN)};
    size_t i = 0;

    batch_text(row, COLUMN_NAME, file.name, sizeof file.name);
    batch_text(row, COLUMN_OWNERS, file.owners, sizeof file.owners);
    store->has_owners = row->n_values > COLUMN_ORIGIN;
    if (file.content.page_size > PAGE_SIZE_MAX ||
        (file.content.pages && !file.content.page_size))
        return why_set(why, ERR_CORRUPT, "the cluster's row for %s is corrupt",
                       file.name);
    while (i < store->n_files && strcmp(store->files[i].name, file.name) != 0) i++;
    if (i == store->n_files && store_add_file(store, file.name, why)) return why->code;
    store->files[i] = file;
    return ERR_OK;
}

enum err store_on_row(void *store, const struct batch_row *row, struct why *why)
{
    return row->statement == 0 ? store_on_app(store, row, why)
                               : store_on_file(store, row, why);
}

enum err store_query(struct store *store, struct batch *batch, struct why *why)
{
    struct catalog catalog = {0};
    enum err e = batch_query(batch, why);

    if (e != ERR_SQL) return e;
    if (catalog_read(&store->source, &catalog, why)) return why->code;
    /* It is worth a retry: the first application may have created them just now. */
    return catalog.has_pages ? why->code = ERR_UNREACHABLE : ERR_OK;
}

enum err store_read(struct store *store, struct why *why)
{
    struct batch batch = {&store->source, store_on_attempt, store_on_row,
                          .context = store};
    enum err e = ERR_UNREACHABLE;

    for (int attempt = 0; attempt < 2 && e == ERR_UNREACHABLE; attempt++) {
        store_add_reads(store, &batch);
        e = store_query(store, &batch, why);
    }
    batch_fini(&batch);
    return e;
}

static enum err store_on_included(void *context, const struct batch_row *row,
                                  struct why *why)
{
    (void)why;
    *(bool *)context = batch_integer(row, 0);
    return ERR_OK;
}

enum err store_includes(const struct store *store, int64_t token, int64_t serial,
                        bool *out, struct why *why)
{
    struct batch batch = {&store->source, .on_row = store_on_included, .context = out};

    batch_add(&batch, STORE_INCLUDES_SQL, "tii", store->name, token, serial);
    return batch_query_once(&batch, why);
}

void store_add_claim(const struct store *store, struct batch *batch, int64_t token,
                     int64_t lease_ms)
{
    const struct store_app *seen = &store->app;
    char owner[STORE_NAME_MAX];
    enum store_format format = STORE_FILES;

    for (size_t i = 0; i < store->n_files; i++)
        if (store_is_directory(&store->files[i])) format = STORE_WITH_DIRECTORY;
    store_describe_host(owner);
    for (size_t i = 0; !seen->exists && i < sizeof SCHEMA / sizeof *SCHEMA; i++)
        batch_add(batch, SCHEMA[i], "");
    batch_add(batch,
              UNCOUNTED
              "INSERT OR IGNORE INTO _rqlite_apps(name, format, token) VALUES(?, ?, 0)",
              "ti", store->name, (int64_t)format);
    batch_add(batch,
              UNCOUNTED
              "UPDATE _rqlite_apps SET token = CASE WHEN (token, serial, beat) = "
              "(?2, ?3, ?4) THEN ?5 END, beat = beat + 1, lease_ms = ?6, host = ?7, "
              "renewed = unixepoch() WHERE name = ?1",
              "tiiiiit", store->name, seen->token, seen->serial, seen->beat, token,
              lease_ms, owner);
    if (seen->exists)
        batch_add(batch, UNCOUNTED "REPLACE INTO _rqlite_terms VALUES(?, ?, ?)", "iti",
                  seen->token, store->name, seen->serial);
    /* A new file may get the ID of one whose removal was interrupted (reset.h). */
    batch_add(batch,
              UNCOUNTED
              "DELETE FROM _rqlite_pages WHERE id > (SELECT (ifnull(max(id), 0) << ?1) + "
              "((1 << ?1) - 1) FROM _rqlite_files)",
              "i", (int64_t)STORE_VERSION_BITS);
    for (const struct store_file *file = store->files;
         file < store->files + store->n_files; file++)
        batch_add(batch,
                  UNCOUNTED
                  "INSERT INTO _rqlite_files(app, name, importing) VALUES(?, ?, ?3) "
                  "ON CONFLICT DO UPDATE SET importing = ?3",
                  "tti", store->name, file->name, (int64_t)file->importing);
}

enum err store_claim(const struct store *store, int64_t token, int64_t lease_ms,
                     struct why *why)
{
    struct batch batch = {.source = &store->source, .stops_when_full = true};

    store_add_claim(store, &batch, token, lease_ms);
    return batch_execute_once(&batch, why);
}

void store_add_owners(const struct store *store)
{
    struct batch batch = {.source = &store->source, .stops_when_full = true};
    struct why why;

    batch_add(&batch, "ALTER TABLE _rqlite_files ADD COLUMN owners", "");
    batch_add(&batch, "ALTER TABLE _rqlite_files ADD COLUMN origin", "");
    if (batch_execute_once(&batch, &why)) return; /* another application may be first */
}

void store_record_import(const struct store *store, size_t file, int64_t rows)
{
    struct why why;
    enum err e = ERR_SQL;

    /* A table of version 1.2 lacks the column. */
    for (int attempt = 0; attempt < 2 && e == ERR_SQL; attempt++) {
        struct batch batch = {.source = &store->source, .stops_when_full = true};

        if (attempt > 0)
            batch_add(&batch, "ALTER TABLE _rqlite_apps ADD COLUMN imported_rows", "");
        batch_add(&batch,
                  UNCOUNTED "UPDATE _rqlite_apps SET imported_rows = json_set(ifnull("
                            "imported_rows, '{}'), '$.' || ?, ?) WHERE name = ?",
                  "iit", store->files[file].id, rows, store->name);
        e = batch_execute_once(&batch, &why);
    }
}

enum err store_on_integer(void *out, const struct batch_row *row, struct why *why)
{
    (void)why;
    *(int64_t *)out = batch_integer(row, 0);
    return ERR_OK;
}

enum err store_read_past(const struct store *store, size_t file, struct store_past *out,
                         struct why *why)
{
    struct batch terms = {&store->source, .on_row = store_on_integer,
                          .context = &out->terms};
    struct batch rows = {&store->source, .on_row = store_on_integer,
                         .context = &out->imported_rows};

    *out = (struct store_past){0};
    batch_add(&terms, STORE_COUNT_OWNERS_SQL, "t", store->name);
    if (batch_query_once(&terms, why)) return why->code;
    batch_add(&rows,
              UNCOUNTED
              "SELECT imported_rows ->> ('$.' || ?) FROM _rqlite_apps WHERE name = ?",
              "it", store->files[file].id, store->name);
    enum err e = batch_query_once(&rows, why);

    return e == ERR_SQL ? ERR_OK : e; /* the column is missing */
}

void store_add_renewal(const struct store *store, struct batch *batch, int64_t token,
                       int64_t serial)
{
    batch_add(batch,
              UNCOUNTED
              "UPDATE _rqlite_apps SET beat = beat + 1, renewed = unixepoch() WHERE "
              "name = ? AND token = ? AND serial >= ? AND lease_ms > 0",
              "tii", store->name, token, serial);
}

enum err store_delete_rows(const struct store *store, const struct store_app *seen,
                           struct why *why)
{
    struct batch batch = {.source = &store->source};

    batch_add(&batch,
              "DELETE FROM _rqlite_apps WHERE name = ? AND token = ? AND serial = ?",
              "tii", store->name, seen->token, seen->serial);
    batch_add(&batch,
              "DELETE FROM _rqlite_files WHERE app = ? AND app NOT IN (SELECT name FROM "
              "_rqlite_apps)",
              "t", store->name);
    batch_add(&batch,
              "DELETE FROM _rqlite_terms WHERE app = ? AND app NOT IN (SELECT name FROM "
              "_rqlite_apps)",
              "t", store->name);
    return batch_execute_once(&batch, why);
}

void store_drop_unused(const struct store *store)
{
    /* The first fails if any application is left. */
    static const char *const DROP[] = {
        "INSERT INTO _rqlite_apps(name) SELECT NULL FROM _rqlite_apps",
        "DROP TABLE _rqlite_apps", "DROP TABLE _rqlite_terms", "DROP TABLE _rqlite_files",
        "DROP TABLE _rqlite_pages"};
    struct batch batch = {.source = &store->source, .stops_when_full = true};
    struct why why;

    for (size_t i = 0; i < sizeof DROP / sizeof *DROP; i++)
        batch_add(&batch, DROP[i], "");
    if (batch_execute_once(&batch, &why)) return;
}
