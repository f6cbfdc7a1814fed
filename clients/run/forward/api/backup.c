/* SPDX-License-Identifier: MIT */
/* Backups and serialization, which read a downloaded snapshot. */
#include <stdlib.h>

#include "clients/run/forward/api/api.h"
#include "clients/run/forward/session/download.h"

struct backup {
    sqlite3_backup *handle;
    sqlite3 *snapshot;
};

static int backup_open_snapshot(struct session *s, const char *schema, sqlite3 **out)
{
    API_ENTER(s);
    return download_open(s, schema, out);
}

/* The error belongs to the destination, and SQLite offers no way to set one. Its message
 * for an unknown source quotes the name, so ours is passed as that name. */
static void backup_report(struct session *source, sqlite3 *to)
{
    char text[512];

    sqlite3_snprintf(sizeof text, text, "snapshot: %s", session_message(source));
    REAL(backup_init)(to, "main", source->db, text);
}

static sqlite3_backup *backup_start(struct session *source, const char *schema,
                                    sqlite3 *to, const char *to_schema)
{
    struct backup *b = calloc(1, sizeof *b);

    if (!b) return NULL;
    if (backup_open_snapshot(source, schema, &b->snapshot))
        backup_report(source, to);
    else
        b->handle = REAL(backup_init)(to, to_schema, b->snapshot, "main");
    if (b->handle && api_register(&b->handle, b)) return b->handle;
    REAL(backup_finish)(b->handle);
    REAL(close)(b->snapshot);
    free(b);
    return NULL;
}

sqlite3_backup *sqlite3_backup_init(sqlite3 *to, const char *to_schema, sqlite3 *from,
                                    const char *from_schema)
{
    struct session *source = api_find(from), *target = api_find(to);

    if (target) {
        API_ENTER(target);
        session_refuse(target,
                       "restoring through the backup API (use --import or /db/load)");
        return NULL;
    }
    if (source && !session_is_attached(source, from_schema))
        return backup_start(source, from_schema, to, to_schema);
    return REAL(backup_init)(to, to_schema, from, from_schema);
}

int sqlite3_backup_finish(sqlite3_backup *handle)
{
    struct backup *b = api_find(handle);

    if (!b) return REAL(backup_finish)(handle);
    api_unregister(handle);
    int code = REAL(backup_finish)(handle);

    REAL(close)(b->snapshot);
    free(b);
    return code;
}

unsigned char *sqlite3_serialize(sqlite3 *db, const char *schema, sqlite3_int64 *size,
                                 unsigned flags)
{
    struct session *s = API_SESSION(db);
    unsigned char *image = NULL;
    sqlite3 *snapshot;

    if (!s) return REAL(serialize)(db, schema, size, flags);
    API_ENTER(s);
    if (session_is_attached(s, schema)) return REAL(serialize)(db, schema, size, flags);
    if (size) *size = -1;
    if (!download_open(s, schema, &snapshot))
        image = REAL(serialize)(snapshot, "main", size, flags);
    REAL(close)(snapshot);
    return image;
}
