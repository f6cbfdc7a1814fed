/* SPDX-License-Identifier: MIT */
/*
 * transfer: databases to and from other nodes, on the leader's side.
 *
 *     load      chunks -> spool -> serve_load()
 *     backup    router_submit() -> spool -> chunks
 *
 * One piece is in memory at a time, and the spool's thread touches the file.  A transfer
 * has its call until that is over, also when the caller is gone.  There are only so many
 * (holds.h), and each has to go on at some pace.
 */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/base/readable.h"
#include "core/cluster/router/kinds.h"
#include "core/cluster/router/permit.h"
#include "core/cluster/router/serve.h"
#include "core/cluster/router/spool.h"

#define TOO_LITTLE "nothing more came of the file, or too little"

struct transfer {
    struct list link; /* router->transfers */
    struct router *router;
    struct net_call *call;
    int fd;                     /* owned; -1 */
    struct virtual_file *image; /* owned; a backup may have it instead of fd */
    uint64_t offset;
    uint64_t size;     /* load: as its caller says; 0 = not known */
    struct share disk; /* load: covers the file */
    struct hold hold;
    uint8_t *piece; /* owned */
    struct spool_job job;
    bool busy; /* the job or the backup is under way */
    bool gone;
    bool ended; /* load: the last chunk is here */
    bool loads;
    bool full; /* backup: piece waits for the wire */
    bool script, if_empty;
    struct script_options options;
    uint64_t life_ms; /* when it last made progress; before a backup is there, when the
                         caller was told so */
    uint64_t life_at; /* load: so much had come then */
    struct request_backup backup;
    struct mail mail;
};

static struct transfer *transfer_new(struct router *router, struct net_call *c,
                                     enum hold_kind kind,
                                     const struct net_call_events *events)
{
    struct transfer *t;
    struct hold hold;

    if (!permit_hold(router, c, kind, &hold)) return NULL;
    t = calloc(1, sizeof *t);
    if (t == NULL) {
        holds_give(&hold);
        net_call_refuse(c, ERR_NOMEM, "out of memory");
        return NULL;
    }
    t->router = router;
    t->call = c;
    t->hold = hold;
    t->fd = -1;
    t->life_ms = router_now_ms(router);
    list_push_back(&router->transfers, &t->link);
    net_call_listen(c, events, t);
    return t;
}

static void transfer_free(struct transfer *t)
{
    list_remove(&t->link);
    readable_close((struct readable){t->fd, t->image});
    budget_share_end(&t->disk);
    holds_give(&t->hold);
    free(t->piece);
    free(t);
}

static void transfer_end_with(struct transfer *t, enum err code, const char *text)
{
    struct net_call *c = t->call;
    struct why why = {0};

    if (text) why_set(&why, code, "%s", text); /* it may be part of t */
    transfer_free(t);
    net_call_end(c, code, text ? why.text : NULL);
}

static void transfer_on_gone(struct net_call *c)
{
    struct transfer *t = net_call_user(c);

    t->gone = true;
    atomic_store(&t->backup.base.cancelled, true);
    if (!t->busy) transfer_end_with(t, ERR_CANCELLED, NULL);
}

/* False: t is gone. */
static bool transfer_submit(struct transfer *t, size_t len, bool write,
                            void (*done)(struct spool_job *j))
{
    struct spool_job *j = &t->job;
    struct why why = {0};

    j->write = write;
    j->fd = t->fd;
    j->file = t->image;
    j->offset = t->offset;
    j->data = t->piece;
    j->len = len;
    j->done = done;
    t->busy = true;
    if (spool_submit(t->router, j, &why) == ERR_OK) return true;
    transfer_end_with(t, why.code, why.text);
    return false;
}

/* The job is back.  False: and t is gone. */
static bool transfer_job_is_back(struct transfer *t)
{
    t->busy = false;
    if (!t->gone && t->job.why.code == ERR_OK) return true;
    transfer_end_with(t, t->gone ? ERR_CANCELLED : t->job.why.code, t->job.why.text);
    return false;
}

/* --- load ------------------------------------------------------------------------- */

static void transfer_all_here(struct transfer *t)
{
    struct router *router = t->router;
    struct net_call *c = t->call;
    struct request_load load = {.script = t->script,
                                .if_empty = t->if_empty,
                                .fd = t->fd,
                                .size = t->offset,
                                .options = t->options};
    struct share disk = t->disk;
    struct hold hold = t->hold;

    if (!permit_still_holds(router, c, request_kinds[REQUEST_LOAD].needs)) {
        transfer_free(t);
        permit_refuse(c);
        return;
    }
    t->fd = -1;
    t->disk = (struct share){0};
    t->hold = (struct hold){0};
    transfer_free(t);
    serve_load(router, c, &load, &disk, hold);
}

/* So much has come in all.  A byte now and then is no progress. */
static void transfer_has_come(struct transfer *t, uint64_t bytes)
{
    if (bytes < t->life_at + HOLDS_PACE) return;
    t->life_at = bytes;
    t->life_ms = router_now_ms(t->router);
}

static bool transfer_is_late(const struct transfer *t)
{
    return router_now_ms(t->router) - t->life_ms >= t->router->o.stall_ms;
}

static void transfer_piece_written(struct spool_job *j)
{
    struct transfer *t = LIST_ITEM(j, struct transfer, job);

    if (!transfer_job_is_back(t)) return;
    t->offset += j->len;
    transfer_has_come(t, t->offset);
    if (t->ended)
        transfer_all_here(t);
    else if (transfer_is_late(t)) /* who is always busy is not seen by the tick */
        transfer_end_with(t, ERR_TIMEOUT, TOO_LITTLE);
    else
        net_call_resume(t->call);
}

static void transfer_load_message(struct net_call *c, const ProtobufCMessage *message)
{
    const Rqlite__Chunk *m = (const void *)message;
    struct transfer *t = net_call_user(c);
    const struct router *router = t->router;
    uint8_t *piece;

    t->script = t->script || m->script;
    t->if_empty = t->if_empty || m->if_empty;
    if (m->script)
        t->options = (struct script_options){.transaction = m->transaction,
                                             .max_steps = m->max_steps,
                                             .conn_settings = m->conn_settings};
    if (m->size > 0) t->size = m->size;
    if (m->data.len == 0) return;
    if (router->o.load_bytes > 0 && t->offset + m->data.len > router->o.load_bytes) {
        transfer_end_with(t, ERR_TOO_BIG,
                          "the file is larger than -http-max-load-bytes allows");
        return;
    }
    if (t->offset + m->data.len > t->disk.held &&
        !budget_share_grow(&t->disk, t->offset + m->data.len, true)) {
        transfer_end_with(t, ERR_BUSY, "too many large files are being uploaded");
        return;
    }
    piece = realloc(t->piece, m->data.len);
    if (piece == NULL) {
        transfer_end_with(t, ERR_NOMEM, "out of memory");
        return;
    }
    t->piece = piece;
    memcpy(piece, m->data.data, m->data.len);
    t->job.room = io_room_wanted(t->offset, m->data.len, t->size);
    net_call_pause(c); /* the next one when this is in the file */
    (void)transfer_submit(t, m->data.len, true, transfer_piece_written);
}

static void transfer_load_end(struct net_call *c)
{
    struct transfer *t = net_call_user(c);

    t->ended = true;
    if (!t->busy) transfer_all_here(t);
}

static void transfer_load_part(struct net_call *c)
{
    struct transfer *t = net_call_user(c);
    size_t len;

    (void)net_call_bytes(c, &len);
    transfer_has_come(t, t->offset + len);
}

static const struct net_call_events load_events = {.on_message = transfer_load_message,
                                                   .on_part = transfer_load_part,
                                                   .on_end = transfer_load_end,
                                                   .on_gone = transfer_on_gone};

/* Before a database travels here in vain. */
static bool transfer_leads(struct router *router, struct net_call *c)
{
    if (atomic_load(&router->stopping))
        net_call_refuse(c, ERR_CLOSED, "the node is shutting down");
    else if (!state_is_leader(node_state(router->node)))
        net_call_refuse(c, ERR_NOT_LEADER, "not leader");
    else
        return true;
    return false;
}

static void transfer_begin_load(struct net_call *c, const ProtobufCMessage *message,
                                uint32_t granted)
{
    struct router *router = net_call_service_arg(c);
    struct why why = {0};
    struct transfer *t;

    (void)message;
    (void)granted;
    if (!transfer_leads(router, c)) return;
    t = transfer_new(router, c, HOLD_LOAD, &load_events);
    if (t == NULL) return;
    t->disk.budget = &router->files;
    if (spool_file(router, &t->fd, &why) != ERR_OK) {
        transfer_end_with(t, why.code, why.text);
        return;
    }
    t->loads = true;
    router_tick(router);
    net_call_resume(c);
}

void transfer_on_load(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    metrics_add(router->o.metrics, METRIC_cluster_num_load_req, 1);
    permit_then(router, c, request_kinds[REQUEST_LOAD].needs, transfer_begin_load);
}

/* --- backup ----------------------------------------------------------------------- */

static void transfer_read_on(struct transfer *t);

static void transfer_send_piece(struct transfer *t)
{
    Rqlite__Chunk m = RQLITE__CHUNK__INIT;
    enum err e;

    m.data.data = t->piece;
    m.data.len = t->job.len;
    if (t->offset == 0) m.size = t->backup.size;
    e = net_call_send(t->call, &m.base);
    if (e == ERR_BUSY || e == ERR_CANCELLED) return; /* an event follows */
    if (e) {
        transfer_end_with(t, e, "the backup cannot be sent");
        return;
    }
    t->full = false;
    t->life_ms = router_now_ms(t->router);
    t->offset += t->job.len;
    transfer_read_on(t);
}

static void transfer_piece_read(struct spool_job *j)
{
    struct transfer *t = LIST_ITEM(j, struct transfer, job);

    if (!transfer_job_is_back(t)) return;
    t->full = true;
    transfer_send_piece(t);
}

static void transfer_read_on(struct transfer *t)
{
    uint64_t left = t->backup.size - t->offset;

    if (left == 0)
        transfer_end_with(t, ERR_OK, NULL);
    else if (net_call_writable(t->call))
        (void)transfer_submit(t,
                              left < SPOOL_PIECE_BYTES ? (size_t)left : SPOOL_PIECE_BYTES,
                              false, transfer_piece_read);
}

static void transfer_backup_writable(struct net_call *c)
{
    struct transfer *t = net_call_user(c);

    if (t->busy || (t->fd < 0 && !t->image)) return;
    if (t->full)
        transfer_send_piece(t);
    else
        transfer_read_on(t);
}

static const struct net_call_events backup_events = {
    .on_writable = transfer_backup_writable, .on_gone = transfer_on_gone};

static void transfer_deliver_backup(struct mail *m, void *node)
{
    struct transfer *t = LIST_ITEM(m, struct transfer, mail);
    struct net_call *c = t->call;
    struct why why = t->backup.base.why;

    (void)node;
    t->busy = false;
    t->fd = t->backup.fd;
    t->image = t->backup.image;
    t->life_ms = router_now_ms(t->router);
    if (!why.code && !t->image)
        why.code = holds_leave_room(&t->hold, node_scratch_dir(t->router->node),
                                    t->backup.size, &why);
    if (t->gone) {
        transfer_end_with(t, ERR_CANCELLED, NULL);
    } else if (why.code) { /* a backup has no effect */
        transfer_free(t);
        net_call_refuse(c, why.code, why.text);
    } else if ((t->piece = malloc(SPOOL_PIECE_BYTES)) == NULL) {
        transfer_end_with(t, ERR_NOMEM, "out of memory");
    } else {
        transfer_read_on(t);
    }
}

static void transfer_backup_done(struct request *c)
{
    struct transfer *t = LIST_ITEM(c, struct transfer, backup.base);

    router_post(t->router, &t->mail, transfer_deliver_backup);
}

static enum db_backup_format transfer_format_of(Rqlite__BackupRequest__Format f)
{
    switch (f) {
    case RQLITE__BACKUP_REQUEST__FORMAT__DELETE: return DB_BACKUP_DELETE;
    case RQLITE__BACKUP_REQUEST__FORMAT__VACUUM: return DB_BACKUP_VACUUM;
    case RQLITE__BACKUP_REQUEST__FORMAT__SQL: return DB_BACKUP_SQL;
    default: return DB_BACKUP_WAL;
    }
}

static void transfer_begin_backup(struct net_call *c, const ProtobufCMessage *message,
                                  uint32_t granted)
{
    const Rqlite__BackupRequest *q = (const void *)message;
    struct router *router = net_call_service_arg(c);
    const char **tables = NULL;
    struct transfer *t;

    (void)granted;
    if (!transfer_leads(router, c)) return;
    if (q->n_tables > 0) {
        tables = arena_calloc(net_call_arena(c), q->n_tables + 1, sizeof *tables);
        if (tables == NULL) {
            net_call_refuse(c, ERR_NOMEM, "out of memory");
            return;
        }
        for (size_t i = 0; i < q->n_tables; i++) tables[i] = q->tables[i];
    }
    t = transfer_new(router, c, HOLD_BACKUP, &backup_events);
    if (t == NULL) return;
    t->busy = true;
    t->backup.base.kind = REQUEST_BACKUP;
    t->backup.base.from_node = true;
    t->backup.base.done = transfer_backup_done;
    t->backup.format = transfer_format_of(q->format);
    t->backup.tables = tables;
    t->backup.fd = -1;
    t->backup.streams = true;
    router_tick(router);
    router_submit(router, &t->backup.base);
}

void transfer_on_backup(struct net_call *c, const ProtobufCMessage *message)
{
    struct router *router = net_call_service_arg(c);

    (void)message;
    metrics_add(router->o.metrics, METRIC_cluster_num_backup_req, 1);
    permit_then(router, c, request_kinds[REQUEST_BACKUP].needs, transfer_begin_backup);
}

/* --- while it lasts, and the end -------------------------------------------------- */

bool transfers_tick(struct router *router)
{
    static const Rqlite__Chunk nothing = RQLITE__CHUNK__INIT;
    uint64_t now = router_now_ms(router);

    for (struct list *l = router->transfers.next, *next; l != &router->transfers;
         l = next) {
        struct transfer *t = LIST_ITEM(l, struct transfer, link);

        next = l->next;
        if (t->loads) {
            if (!t->busy && transfer_is_late(t))
                transfer_end_with(t, ERR_TIMEOUT, TOO_LITTLE);
            continue;
        }
        if (t->fd >= 0 || t->image) {
            if (!t->busy && now - t->life_ms >= router_patience_ms(router, t->call))
                transfer_end_with(t, ERR_TIMEOUT, "the backup was not taken in time");
            continue;
        }
        /* A backup that is still being made. */
        if (t->gone || now - t->life_ms < ROUTER_LIFE_MS) continue;
        t->life_ms = now;
        if (net_call_writable(t->call)) (void)!net_call_send(t->call, &nothing.base);
    }
    return !list_empty(&router->transfers);
}

void transfers_free(struct router *router)
{
    while (!list_empty(&router->transfers))
        transfer_end_with(LIST_ITEM(router->transfers.next, struct transfer, link),
                          ERR_CLOSED, "the node is shutting down");
}
