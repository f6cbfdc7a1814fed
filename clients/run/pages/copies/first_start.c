/* SPDX-License-Identifier: MIT */
#include "clients/run/pages/copies/first_start.h"

#include <fcntl.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "clients/run/pages/tree/stray.h"

/* A file that is this much smaller than the cluster's copy needs no closer look. */
enum { SIMILAR_BYTES = 16 << 20 };
/* The first run of the program, and an --import before it. */
enum { NEW_TERMS = 2 };
/* The logs and settings of two unused installations may differ by this much. */
enum { SIMILAR_FILE_BYTES = 64 << 10 };
/* A trial run may leave a few small files that the other installation lacks. */
enum { EXTRA_FILES = 2, EXTRA_FILE_BYTES = 8 << 10 };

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

/* The number of rows in its tables, or -1 if SQLite cannot read it. Closes the connection. */
static int64_t first_start_count_open(sqlite3 *db, bool is_open)
{
    sqlite3_stmt *tables = NULL;
    int64_t total = 0;
    int code = SQLITE_ERROR;

    if (is_open &&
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

static int64_t first_start_count(const char *path)
{
    sqlite3 *db;
    /* A read-only connection would leave a WAL behind. */
    bool is_open = !sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL);

    return first_start_count_open(db, is_open);
}

/* A database in memory, so that counting changes nothing in a directory. */
struct image {
    uint8_t *data;
    uint64_t bytes;
};

/* One that SQLite cannot read counts as empty. Frees the image. */
static int64_t first_start_count_image(struct image image)
{
    enum { VERSIONS_OFFSET = 18, HEADER_BYTES = 100 };
    sqlite3 *db = NULL;
    int64_t rows = 0;

    if (image.data && image.bytes >= HEADER_BYTES) {
        memset(image.data + VERSIONS_OFFSET, 1, 2); /* WAL mode needs a file */
        bool is_open =
            !sqlite3_open(":memory:", &db) &&
            !sqlite3_deserialize(db, "main", image.data, (int64_t)image.bytes,
                                 (int64_t)image.bytes, SQLITE_DESERIALIZE_READONLY);

        rows = first_start_count_open(db, is_open);
    }
    free(image.data);
    return rows > 0 ? rows : 0;
}

static void first_start_on_database(void *total, int fd, uint64_t bytes)
{
    struct image image = {malloc(bytes + 1), bytes};

    if (image.data && pread(fd, image.data, bytes, 0) != (ssize_t)bytes) image.bytes = 0;
    *(int64_t *)total += first_start_count_image(image);
}

static int64_t first_start_count_directory(const struct directory *d)
{
    int64_t total = 0;

    stray_measure(&d->mirror, first_start_on_database, &total);
    return total;
}

static enum err first_start_on_block(void *context, const struct batch_row *row,
                                     struct why *why)
{
    struct image *image = context;
    ProtobufCBinaryData data = batch_bytes(row, 1);
    uint8_t block[PAGE_SIZE_MAX];
    uint64_t size = data.len ? entry_decode_block(data.data, data.len, block) : 0;
    uint64_t end = (uint32_t)batch_integer(row, 0) * size;

    if (!size || end < size || end > 2 * (uint64_t)SIMILAR_BYTES) return ERR_OK;
    if (end > image->bytes) {
        uint8_t *grown = realloc(image->data, end);

        if (!grown) return why_set(why, ERR_NOMEM, "out of memory");
        memset(grown + image->bytes, 0, end - image->bytes);
        *image = (struct image){grown, end};
    }
    memcpy(image->data + end - size, block, size);
    return ERR_OK;
}

/* One statement reads each database, so that its pages are of one commit. */
static enum err first_start_count_entries(const struct directory *d,
                                          const struct store *store, int64_t *total,
                                          struct why *why)
{
    for (const struct entry *entry = NULL; (entry = entry_next(&d->entries, entry));) {
        if (entry->data.type != ENTRY_DATABASE) continue;
        struct image image = {};
        struct batch batch = {&store->source, .on_row = first_start_on_block,
                              .context = &image};

        batch_add(&batch,
                  UNCOUNTED "SELECT page, data FROM _rqlite_files f CROSS JOIN "
                            "_rqlite_pages p WHERE f.id = ?2 AND p.id > (f.id << ?1) AND "
                            "p.id <= (f.id << ?1) + f.version AND page >> 32 = ?3 "
                            "ORDER BY p.id",
                  "iii", (int64_t)STORE_VERSION_BITS, store->files[d->row].id,
                  (int64_t)entry->number);
        enum err e = batch_query_once(&batch, why);

        *total += first_start_count_image(image);
        if (e) return e;
    }
    return ERR_OK;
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
    if (!app->directory || !app->store.files[app->n_files].importing) return;
    struct stray_sizes sizes = stray_measure(&app->directory->mirror, NULL, NULL);

    app->directory->imported_rows =
        sizes.database_bytes <= SIMILAR_BYTES && !sizes.has_log
            ? first_start_count_directory(app->directory)
            : 0;
}

void first_start_record(const struct application *app, size_t file)
{
    int64_t rows = file < app->n_files ? app->locals[file].imported_rows
                                       : app->directory->imported_rows;

    if (rows > 0) store_record_import(&app->store, file, rows);
}

/* An application that has run for a while may have deleted rows, also those that every
 * installation begins with. So only twice its growth, or twice its most, is real data. */
static bool first_start_outgrows(int64_t rows, int64_t stored, int64_t imported)
{
    const int64_t least = stored < imported ? stored : imported;
    const int64_t most = stored < imported ? imported : stored;

    return rows > most && rows - least >= 2 * (most - least);
}

static bool first_start_has_more_files(struct stray_sizes here, uint64_t n_files,
                                       uint64_t bytes, uint64_t factor)
{
    return here.n_files > factor * n_files + EXTRA_FILES ||
           here.file_bytes >
               factor * bytes +
                   (here.n_files > n_files ? EXTRA_FILE_BYTES : SIMILAR_FILE_BYTES);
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

enum err first_start_compare_directory(struct directory *d, const struct store *store,
                                       bool *holds_more, struct why *why)
{
    const struct store_file *file = &store->files[d->row];
    const struct stray_sizes here = stray_measure(&d->mirror, NULL, NULL);
    const bool was_used = file->content.checksum.words[0] != file->origin;
    const int factor = was_used ? 2 : 1;
    uint64_t stored_bytes = 0, n_files = 0;
    bool has_file = false;
    struct store_past past;

    for (const struct entry *entry = NULL; (entry = entry_next(&d->entries, entry));) {
        has_file |= entry_is_file(entry);
        n_files += entry->data.type == ENTRY_FILE && entry->data.size > 0;
        if (entry->data.type == ENTRY_DATABASE) stored_bytes += entry->data.size;
    }
    *holds_more = has_file ? here.database_bytes > stored_bytes : directory_has_data(d);
    if (*holds_more || (!here.database_bytes && !here.file_bytes)) return ERR_OK;
    if (store_read_past(store, d->row, &past, why)) return why->code;
    *holds_more = first_start_has_more_files(here, n_files, d->entries.file_bytes,
                                             (uint64_t)factor);
    if (*holds_more || stored_bytes > SIMILAR_BYTES) return ERR_OK;
    int64_t rows = first_start_count_directory(d), stored_rows = 0;

    /* The application may have deleted rows that every installation begins with. */
    if (rows <= past.imported_rows) return ERR_OK;
    if (first_start_count_entries(d, store, &stored_rows, why)) return why->code;
    *holds_more =
        was_used && past.terms > NEW_TERMS
            ? first_start_outgrows(rows, stored_rows, past.imported_rows)
            : rows > stored_rows && (past.imported_rows || rows >= factor * stored_rows);
    return ERR_OK;
}
