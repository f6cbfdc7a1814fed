/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/copies/first_start.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A file that is this much smaller than the cluster's copy needs no closer look. */
enum { SIMILAR_BYTES = 16 << 20 };
/* The first run of the program, and an --import before it. */
enum { NEW_TERMS = 2 };

static bool first_start_add_rows(sqlite3 *db, const unsigned char *table, int64_t *total)
{
    char *sql = sqlite3_mprintf("SELECT count(*) FROM \"%w\"", table);
    sqlite3_stmt *count = NULL;
    bool ok = sql && !sqlite3_prepare_v2(db, sql, -1, &count, NULL) &&
              sqlite3_step(count) == SQLITE_ROW;

    if (ok) *total += sqlite3_column_int64(count, 0);
    sqlite3_finalize(count);
    sqlite3_free(sql);
    return ok;
}

/* The number of rows in its tables, or -1 if SQLite cannot read the file. */
static int64_t first_start_count(const char *path)
{
    sqlite3 *db;
    sqlite3_stmt *tables = NULL;
    int64_t total = 0;
    int code = SQLITE_ERROR;

    /* A read-only connection would leave a WAL behind. */
    if (!sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) &&
        !sqlite3_prepare_v2(
            db, "SELECT name FROM sqlite_master WHERE type = 'table' AND rootpage > 0",
            -1, &tables, NULL))
        while ((code = sqlite3_step(tables)) == SQLITE_ROW &&
               first_start_add_rows(db, sqlite3_column_text(tables, 0), &total))
            continue;
    sqlite3_finalize(tables);
    sqlite3_close(db);
    return code == SQLITE_DONE ? total : -1;
}

static enum err first_start_count_stored(const struct application *app, size_t file,
                                         int64_t *out, struct why *why)
{
    struct store store = {.source = app->store.source};
    struct replica replica = {0};
    char path[PATH_MAX + 32];

    memcpy(store.name, app->store.name, sizeof store.name);
    snprintf(path, sizeof path, "%s-compared", app->locals[file].standby_path);
    unlink(path);
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

    if (fd < 0) return why_errno(why, "cannot create %s", path);
    enum err e = store_add_file(&store, app->store.files[file].name, why);

    replica_start(&replica, fd, (struct position){0});
    while (!e && replica.state == REPLICA_BEHIND)
        e = replica_fetch(&store, &replica, 1, NULL, why);
    if (!e && replica.state == REPLICA_DIVERGED)
        e = why_set(why, ERR_UNREACHABLE, "the cluster was restored or reset meanwhile");
    close(fd);
    if (!e) *out = first_start_count(path);
    unlink(path);
    page_map_clear(&replica.map);
    free(store.files);
    return e;
}

void first_start_measure(struct application *app)
{
    for (size_t i = 0; i < app->n_files; i++) {
        struct local *local = &app->locals[i];
        struct stat info;
        bool is_small = app->store.files[i].importing && !stat(local->path, &info) &&
                        info.st_size <= SIMILAR_BYTES;

        local->imported_rows = is_small ? first_start_count(local->path) : 0;
    }
}

void first_start_record(const struct application *app, size_t file)
{
    if (app->locals[file].imported_rows > 0)
        store_record_import(&app->store, file, app->locals[file].imported_rows);
}

enum err first_start_check(struct application *app, size_t file, struct why *why)
{
    struct local *local = &app->locals[file];
    struct content stored = app->store.files[file].content;
    int64_t stored_bytes = (int64_t)stored.pages * stored.page_size, stored_count = -1;
    struct stat info;

    if (local->latest.version || app->last_token || !app->store.files[file].origin ||
        !local_has_data(local->path) || local_recover(local->path, why) == ERR_CORRUPT ||
        !local_check_known(local, replica_position_of(&app->store, file)) ||
        stat(local->path, &info) || info.st_size + SIMILAR_BYTES < stored_bytes ||
        local_is_origin(local, &app->store.files[file]))
        return ERR_OK;
    bool was_used = stored.checksum.words[0] != app->store.files[file].origin;
    struct store_past past;

    if (store_read_past(&app->store, file, &past, why)) return why->code;
    if (was_used && past.terms > NEW_TERMS) return ERR_OK;
    int64_t count = first_start_count(local->path);

    if (count >= 0 && first_start_count_stored(app, file, &stored_count, why))
        return why->code;
    int64_t here = stored_count >= 0 ? count : info.st_size;
    int64_t there = stored_count >= 0 ? stored_count : stored_bytes;

    /* The application may have deleted rows that an older copy, or another installation, has. */
    if (there < past.imported_rows && stored_count >= 0) there = past.imported_rows;
    if (here <= there || (was_used && here < 2 * there)) return ERR_OK;
    return why_set(
        why, ERR_EXISTS,
        "the cluster already has %s, but %s holds more and was never replicated; "
        "nothing was changed; to use the cluster's copy, move the file away; to "
        "import it, stop the other hosts and use --reset first" REPORT_RESET_KEEPS,
        app->store.files[file].name, local->path);
}
