/* SPDX-License-Identifier: MIT */
/* Checks before the command starts, and --import. */
#include <fcntl.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/catalog.h"
#include "clients/run/common/nodes.h"
#include "clients/run/forward/launch/launch.h"

enum { CHUNK_BYTES = 256 << 10 };

struct database_upload {
    Pb__Chunk chunk;
    size_t left;
};

static enum err database_check_mode(const char *path, const struct catalog *catalog,
                                    struct why *why)
{
    struct catalog_names apps = {0};

    if (!catalog->has_pages || catalog->has_tables) return ERR_OK;
    enum err e =
        catalog_list_apps(&(struct batch_source){0}, strrchr(path, '/') + 1, &apps, why);

    free(apps.list);
    if (e || apps.n == 0) return e;
    return why_set(
        why, ERR_EXISTS,
        "the cluster stores %s as pages; nothing was changed; add --pages and --app, or "
        "change modes with --export, --reset and --import",
        path);
}

static const ProtobufCMessage *database_next_chunk(void *context)
{
    struct database_upload *upload = context;
    ProtobufCBinaryData *data = &upload->chunk.data;

    data->data += data->len;
    data->len = upload->left < CHUNK_BYTES ? upload->left : CHUNK_BYTES;
    upload->left -= data->len;
    return data->len ? &upload->chunk.base : NULL;
}

static bool database_on_loaded(void *context, const void *message)
{
    const Pb__LoadResponse *response = message;

    (void)context;
    if (*response->warning) fprintf(stderr, "rqlite-run: %s\n", response->warning);
    return true;
}

static enum err database_upload(int fd, struct why *why)
{
    size_t size = (size_t)lseek(fd, 0, SEEK_END);
    void *data = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
    struct database_upload upload = {PB__CHUNK__INIT, size};
    struct call call = {.method = CHANNEL_METHOD("Load"),
                        .response_type = &pb__load_response__descriptor,
                        .context = &upload,
                        .next_request = database_next_chunk,
                        .on_response = database_on_loaded};

    if (data == MAP_FAILED) return why_errno(why, "cannot read the database");
    upload.chunk.data.data = data;
    upload.chunk.if_empty = true;
    call.request = database_next_chunk(&upload);
    bool loaded = nodes_call(&call);

    munmap(data, size);
    return loaded
               ? ERR_OK
               : why_set(why, ERR_IO, "import failed, and the file is still in place: %s",
                         call.outcome.why.text);
}

/* The key of a vector index. Other vector functions in a schema may be the application's. */
static void database_vector_key(sqlite3_context *context, int argc, sqlite3_value **argv)
{
    (void)argc, (void)argv;
    sqlite3_result_null(context);
}

/* Repeats the schema without the application, whose code the cluster does not have. */
static enum err database_check_schema(sqlite3 *db, struct why *why)
{
    static const char OBJECTS[] =
        "SELECT type, name, sql FROM sqlite_master WHERE sql GLOB 'CREATE *' AND name "
        "NOT GLOB 'sqlite_*' AND tbl_name NOT IN (SELECT name FROM pragma_table_list "
        "WHERE type = 'shadow') AND type IN ('table', 'index') ORDER BY type DESC";
    sqlite3_stmt *list = NULL;
    sqlite3 *scratch;
    enum err e = ERR_OK;

    if (sqlite3_open(":memory:", &scratch) ||
        sqlite3_create_function(scratch, "libsql_vector_idx", -1,
                                SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                                NULL, database_vector_key, NULL, NULL) ||
        sqlite3_prepare_v2(db, OBJECTS, -1, &list, NULL))
        e = why_set(why, ERR_IO, "cannot read the schema: %s; nothing was imported",
                    sqlite3_errmsg(db));
    while (!e && sqlite3_step(list) == SQLITE_ROW) {
        sqlite3_stmt *create;

        if (sqlite3_prepare_v2(scratch, (const char *)sqlite3_column_text(list, 2), -1,
                               &create, NULL) ||
            sqlite3_step(create) != SQLITE_DONE)
            e = why_set(why, ERR_INVALID,
                        "the %s %s cannot work without the application: %s; nothing was "
                        "imported; change or drop it, or use --pages",
                        sqlite3_column_text(list, 0), sqlite3_column_text(list, 1),
                        sqlite3_errmsg(scratch));
        sqlite3_finalize(create);
    }
    sqlite3_finalize(list);
    sqlite3_close(scratch);
    return e;
}

static enum err database_copy_permissions(const char *from, const char *to,
                                          struct why *why)
{
    struct stat original;
    int fd = open(to, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
    enum err e = ERR_OK;

    if (fd < 0) return why_errno(why, "cannot open %s", to);
    /* If the owner cannot be kept, the placeholder stays readable for all. */
    if (stat(from, &original) || (!fchown(fd, original.st_uid, original.st_gid) &&
                                  fchmod(fd, original.st_mode & 0777)))
        e = why_errno(why, "imported %s, but cannot keep its permissions", to);
    close(fd);
    return e;
}

static enum err database_import(const char *path, struct why *why)
{
    /* Excludes other programs, and leaves all committed data in the main file. */
    static const char LOCK[] = "PRAGMA locking_mode=EXCLUSIVE; BEGIN EXCLUSIVE; COMMIT; "
                               "PRAGMA wal_checkpoint(TRUNCATE)";
    char kept[PATH_MAX + 16];
    sqlite3 *db;
    enum err e;

    snprintf(kept, sizeof kept, "%s.imported", path);
    if (!access(kept, F_OK))
        return why_set(why, ERR_EXISTS, "%s exists; nothing was imported; move it away",
                       kept);
    int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) return why_errno(why, "cannot open %s", path);
    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) ||
        sqlite3_exec(db, LOCK, NULL, NULL, NULL))
        e = why_set(
            why, ERR_BUSY,
            "cannot lock %s: %s; nothing was imported; stop the programs that use it",
            path, sqlite3_errmsg(db));
    else if (!(e = database_check_schema(db, why)))
        e = database_upload(fd, why);
    sqlite3_close(db);
    close(fd);
    if (e) return e;
    if (rename(path, kept))
        return why_errno(why, "imported %s, but cannot move it away", path);
    fprintf(stderr, "rqlite-run: imported %s; the original is now %s\n", path, kept);
    e = placeholder_create(path, why);
    return e ? e : database_copy_permissions(kept, path, why);
}

enum err database_prepare(const char *path, bool import, bool *has_tables,
                          struct why *why)
{
    enum placeholder_state state = placeholder_inspect(path);
    struct catalog catalog = {0};

    if (state == PLACEHOLDER_OTHER)
        return why_set(
            why, ERR_EXISTS,
            "%s is unreadable or not a database; it was not changed; check --db", path);
    if (state == PLACEHOLDER_DATABASE && !import)
        return why_set(
            why, ERR_EXISTS,
            "%s is a local database; it was not changed; add --import to load "
            "it into the cluster, or move it away; --pages replicates it in place",
            path);
    if (catalog_probe(&(struct batch_source){0}, &catalog, why) ||
        database_check_mode(path, &catalog, why))
        return why->code;
    const bool has_schema = *has_tables = catalog.has_tables;

    if (state == PLACEHOLDER_DATABASE && (has_schema || catalog.has_pages))
        return why_set(why, ERR_EXISTS,
                       "the cluster is not empty; nothing was imported; to use the "
                       "cluster's data, move %s away",
                       path);
    if (state == PLACEHOLDER_DATABASE) return database_import(path, why);
    if (import && !(has_schema && state == PLACEHOLDER_PRESENT))
        return why_set(why, ERR_NOT_FOUND, "there is no database to import at %s", path);
    /* Installers take a missing file to mean that they must create the schema. */
    return has_schema && state != PLACEHOLDER_PRESENT ? placeholder_create(path, why)
                                                      : ERR_OK;
}
