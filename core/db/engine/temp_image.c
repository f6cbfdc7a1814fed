/* SPDX-License-Identifier: MIT */
#include "core/db/engine/temp_image.h"

#include "core/db/engine/internal.h"

static int temp_image_copy(sqlite3 *to, sqlite3 *from)
{
    sqlite3_backup *backup = sqlite3_backup_init(to, "temp", from, "main");

    if (!backup) return sqlite3_errcode(to);
    (void)sqlite3_backup_step(backup, -1);
    return sqlite3_backup_finish(backup);
}

int temp_image_load(struct db *d, const void *image, size_t len)
{
    uint64_t temp_most = d->room.temp_most;
    sqlite3 *source = NULL;
    int rc = sqlite3_open(":memory:", &source);

    if (rc == SQLITE_OK)
        rc = sqlite3_deserialize(source, "main", (unsigned char *)image,
                                 (sqlite3_int64)len, (sqlite3_int64)len,
                                 SQLITE_DESERIALIZE_READONLY);
    stmt_cache_clear(&d->w->cache); /* their names may now resolve to TEMP objects */
    d->room.temp_most = UINT64_MAX;
    if (rc == SQLITE_OK) rc = temp_image_copy(d->w->sqlite, source);
    d->room.temp_most = temp_most;
    sqlite3_close(source);
    schema_changed(&d->schema);
    return rc == SQLITE_OK ? dbconn_exec(d->w, "SELECT 1 FROM temp.sqlite_schema") : rc;
}

bool temp_image_misfits(int rc)
{
    return rc == SQLITE_ERROR || (rc & 0xff) == SQLITE_CORRUPT;
}

struct blob *temp_image_save(struct db *d, uint64_t max_bytes)
{
    sqlite3_int64 len = -1;
    unsigned char *pages = NULL;

    d->w->internal = true;
    (void)sqlite3_serialize(d->w->sqlite, "temp", &len, SQLITE_SERIALIZE_NOCOPY);
    if (len > 0 && (uint64_t)len <= max_bytes)
        pages = sqlite3_serialize(d->w->sqlite, "temp", &len, 0);
    d->w->internal = false;

    struct blob *image = pages ? blob_copy(pages, (size_t)len) : NULL;
    sqlite3_free(pages);
    return image;
}

int temp_image_list(struct db *d, temp_visitor *visit, void *arg)
{
    static const char sql[] =
        "SELECT name, type, coalesce((SELECT v.name FROM temp.sqlite_schema v"
        "  WHERE v.type = 'table' AND v.rootpage = 0 AND instr(o.name, v.name || '_') = "
        "1),"
        "  tbl_name),"
        " iif(type = 'table' AND rootpage, format('SELECT * FROM temp.\"%w\"', name), "
        "NULL)"
        " FROM temp.sqlite_schema o WHERE sql NOT NULL";
    sqlite3_stmt *s = NULL;

    d->w->internal = true;
    int rc = sqlite3_prepare_v2(d->w->sqlite, sql, -1, &s, NULL);

    while (rc == SQLITE_OK && (rc = sqlite3_step(s)) == SQLITE_ROW) {
        const struct temp_object o = {(const char *)sqlite3_column_text(s, 0),
                                      (const char *)sqlite3_column_text(s, 1),
                                      (const char *)sqlite3_column_text(s, 2),
                                      (const char *)sqlite3_column_text(s, 3)};

        rc = o.name && o.type && o.owner ? SQLITE_OK : SQLITE_NOMEM;
        if (rc == SQLITE_OK) visit(arg, &o);
    }
    sqlite3_finalize(s);
    d->w->internal = false;
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}
