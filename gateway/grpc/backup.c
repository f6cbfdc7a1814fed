/* SPDX-License-Identifier: MIT */
/* Database.Backup: sends a backup, one chunk per turn of the event loop. */
#include "core/base/clock.h"
#include "core/base/readable.h"
#include "gateway/grpc/methods.h"

enum { CHUNK_BYTES = STREAM_PIECE - 16 /* with its framing, one piece */ };

struct download {
    struct request_backup backup; /* first */
    struct grpc_call *call;
    struct mail turn;
    uint64_t sent;
};

static struct readable grpc_backup_content(const struct request_backup *q)
{
    return (struct readable){q->fd, q->image};
}

static enum err grpc_backup_send(struct download *d, struct why *why)
{
    Rqlite__V1__Chunk chunk = RQLITE__V1__CHUNK__INIT;
    uint8_t data[CHUNK_BYTES];
    uint64_t left = d->backup.size - d->sent;
    size_t n = left < sizeof data ? (size_t)left : sizeof data;
    struct why cause = {0};
    struct buf out = {0};

    if (readable_read(grpc_backup_content(&d->backup), d->sent, data, n, &cause))
        return why_set(why, ERR_IO, "cannot read the backup's %s: %s",
                       d->backup.image ? "snapshot" : "scratch file", cause.text);
    d->sent += n;
    chunk.data = (ProtobufCBinaryData){n, data};
    grpc_frame_put(&out, &chunk.base);
    return grpc_send(d->call, &out) ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
}

static void grpc_backup_continue(void *download)
{
    struct download *d = download;

    gateway_post(d->call->x->thread, &d->turn);
}

static void grpc_backup_turn(struct mail *m, void *thread)
{
    struct download *d = LIST_ITEM(m, struct download, turn);
    struct grpc_call *c = d->call;
    struct why why = {.code = grpc_is_cancelled(c) ? ERR_CANCELLED : ERR_OK};

    (void)thread;
    if (!why.code && d->sent < d->backup.size && !grpc_backup_send(d, &why)) {
        if (http_stream_room(c->stream, grpc_backup_continue, d)) grpc_backup_continue(d);
        return;
    }
    readable_close(grpc_backup_content(&d->backup));
    grpc_end(c, grpc_status_of(why.code, why.text, false));
    http_release(c->x);
}

bool grpc_backup_is_ready(struct grpc_call *c)
{
    struct request_backup *q = c->state;
    struct why *why = &q->base.why;

    if (!why->code) {
        if (!grpc_is_cancelled(c) &&
            (q->image ||
             !holds_leave_room(&c->x->file, c->x->thread->gateway->options.scratch_dir,
                               q->size, why)))
            return true;
        readable_close(grpc_backup_content(q));
    }
    if (why->code) grpc_fail(c, why);
    return false;
}

static void grpc_backup_done(struct grpc_call *c)
{
    if (!grpc_backup_is_ready(c)) return;
    atomic_store(&c->x->thread->gateway->last_backup_ns, clock_wall_ns(clock_real()));
    c->busy = true;
    http_hold(c->x);
    grpc_backup_continue(c->state);
}

bool grpc_table_list(struct grpc_call *c, const char *const **out, char **names, size_t n)
{
    const char **list = n > 0 ? grpc_alloc(c, (n + 1) * sizeof *list) : NULL;

    for (size_t i = 0; list && i < n; i++) list[i] = names[i];
    *out = list;
    return list || n == 0;
}

void grpc_backup(struct grpc_call *c)
{
    static const enum db_backup_format formats[] = {DB_BACKUP_WAL, DB_BACKUP_DELETE,
                                                    DB_BACKUP_VACUUM, DB_BACKUP_SQL};
    const Rqlite__V1__BackupRequest *in = c->message;
    struct download *d = grpc_request_new(c, REQUEST_BACKUP, sizeof *d);
    struct why why;

    if (!d || !grpc_table_list(c, &d->backup.tables, in->tables, in->n_tables)) return;
    if ((unsigned)in->format >= sizeof formats / sizeof *formats) {
        grpc_end(c, GRPC_STATUS(INVALID_ARGUMENT, REJECTED, "unknown backup format"));
    } else if (in->n_tables > 0 && formats[in->format] != DB_BACKUP_SQL) {
        grpc_end(c,
                 GRPC_STATUS(INVALID_ARGUMENT, REJECTED, "tables requires format SQL"));
    } else if (http_hold_file(c->x, HOLD_BACKUP, &why)) {
        grpc_fail(c, &why);
    } else {
        d->call = c;
        d->turn.deliver = grpc_backup_turn;
        d->backup.format = formats[in->format];
        d->backup.fd = -1;
        d->backup.streams = true;
        d->backup.base.no_leader = in->local;
        grpc_submit(c, &d->backup.base, grpc_backup_done);
    }
}
