/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/download.h"

#include <limits.h>
#include <unistd.h>

#include "clients/run/common/nodes.h"

static bool download_on_chunk(void *context, const void *message)
{
    const Pb__Chunk *chunk = message;

    return write(*(int *)context, chunk->data.data, chunk->data.len) ==
           (ssize_t)chunk->data.len;
}

static int download_fetch(struct session *s, int fd)
{
    Pb__BackupRequest request = PB__BACKUP_REQUEST__INIT;
    struct call call = {.method = CHANNEL_METHOD("Backup"),
                        .request = &request.base,
                        .response_type = &pb__chunk__descriptor,
                        .context = &fd,
                        .on_response = download_on_chunk};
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

int download_open(struct session *s, const char *schema, sqlite3 **out)
{
    char path[PATH_MAX];

    *out = NULL;
    if (schema && sqlite3_stricmp(schema, "main"))
        return session_refuse(s, "copying this database");
    if (tx_has_written(&s->tx))
        return session_refuse(s, "copying the database inside a write transaction");
    int fd = spool_create_file(path, sizeof path);

    if (fd < 0) return session_status(s, SQLITE_CANTOPEN);
    int code = download_fetch(s, fd);

    close(fd);
    if (!code)
        code = session_status(
            s, REAL(open_v2)(path, out, SQLITE_OPEN_READONLY | SQLITE_OPEN_URI, NULL));
    unlink(path);
    return code;
}

int download_vacuum_into(struct statement *t)
{
    struct session *s = t->session;
    sqlite3_stmt *vacuum = NULL;
    sqlite3 *copy;

    if (tx_is_open(&s->tx))
        return session_fail(s, SQLITE_ERROR, "cannot VACUUM from within a transaction");
    if (!download_open(s, NULL, &copy)) {
        int code = REAL(prepare_v2)(copy, sqlite3_sql(t->handle), -1, &vacuum, NULL);

        for (int i = 0; !code && i < t->n_parameters; i++)
            code = value_bind(vacuum, i + 1, t->parameters[i]);
        REAL(progress_handler)(copy, 1000, session_is_cancelled, s);
        if (code || REAL(step)(vacuum) != SQLITE_DONE)
            session_fail(s, REAL(extended_errcode)(copy), "%s", REAL(errmsg)(copy));
    }
    REAL(finalize)(vacuum);
    REAL(close)(copy);
    return s->code;
}
