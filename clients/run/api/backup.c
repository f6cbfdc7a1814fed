/* SPDX-License-Identifier: MIT */
/* Backups and serialization, which read a downloaded snapshot. */
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "clients/run/api/api.h"
#include "clients/run/common/nodes.h"

struct backup {
    sqlite3_backup *handle;
    sqlite3 *snapshot;
};

static bool backup_on_chunk(void *context, const void *message)
{
    const Pb__Chunk *chunk = message;

    return write(*(int *)context, chunk->data.data, chunk->data.len) ==
           (ssize_t)chunk->data.len;
}

static int backup_download(struct session *s, int fd)
{
    Pb__BackupRequest request = PB__BACKUP_REQUEST__INIT;
    struct call call = {.method = CHANNEL_METHOD("Backup"),
                        .request = &request.base,
                        .response_type = &pb__chunk__descriptor,
                        .context = &fd,
                        .on_response = backup_on_chunk};
    struct nodes_retry retry = {0};

    request.format = PB__BACKUP_REQUEST__FORMAT__SQLITE_DELETE;
    while (!nodes_call(&call)) {
        if (call.outcome.status == GRPC_CANCELLED) return session_status(s, SQLITE_FULL);
        if (!nodes_should_retry(&retry, &call) || ftruncate(fd, 0) ||
            lseek(fd, 0, SEEK_SET))
            return session_fail(s, SQLITE_IOERR, "backup failed: %s",
                                call.outcome.why.text);
    }
    return SQLITE_OK;
}

/* The caller closes *out in any case. */
static int backup_open_snapshot(struct session *s, const char *schema, sqlite3 **out)
{
    char path[PATH_MAX];

    API_ENTER(s);
    *out = NULL;
    if (schema && sqlite3_stricmp(schema, "main"))
        return session_refuse(s, "copying this database");
    if (s->transaction.wrote)
        return session_refuse(s, "copying the database inside a write transaction");
    int fd = spool_create_file(path, sizeof path);

    if (fd < 0) return session_status(s, SQLITE_CANTOPEN);
    int code = backup_download(s, fd);

    close(fd);
    if (!code)
        code = session_status(s, REAL(open_v2)(path, out, SQLITE_OPEN_READONLY, NULL));
    unlink(path);
    return code;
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
    if (!backup_open_snapshot(s, schema, &snapshot))
        image = REAL(serialize)(snapshot, "main", size, flags);
    REAL(close)(snapshot);
    return image;
}
