/* SPDX-License-Identifier: MIT */
/*
 * How a snapshot is received, and becomes the database: receive_go() has the steps, from
 * the first message to the end.  The newest one of this node itself can take the same way
 * once more.  The other end of the stream is in snapshot_send.c.
 */
#include "core/node/snapshotter/internal.h"

#include <inttypes.h>
#include <stdlib.h>

#include "core/base/crc32c.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/base/progress.h"
#include "core/node/repair/heal.h"
#include "core/net/rpc/server.h"
#include "core/node/startup/belong.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/pages.h"
#include "core/raft/transport/deflate.h"
#include "proto/raft.pb-c.h"

enum {
    PIECE_PAGES = 64,
    PIECE_PAGES_MAX = 1024 /* taken from others */
};

enum receive_step {
    RECEIVE_MESSAGE,
    RECEIVE_ANSWER,
    RECEIVE_COPIED,
    RECEIVE_COMMIT,
    RECEIVE_INSTALL,
    RECEIVE_REREAD,
    RECEIVE_AGAIN,
    RECEIVE_END
};

struct incoming {
    struct way way;
    struct net_call *call; /* NULL: it has been answered, or nobody sends anything */
    const Rqlite__SnapshotChunk *message; /* being written, while busy */
    struct snapshot_writer *writer;       /* owned; NULL until the header is here */
    struct snapshot_reader *reader;       /* owned; of what was received */
    struct snapshot_meta meta;
    uint64_t source;   /* as in heal_source_of() */
    uint32_t have;     /* pages that are here */
    uint8_t *inflated; /* owned */
    struct apply_copy copy;
    struct apply_restore restore;
    struct progress progress;
    uint64_t heard_ms, told_ms;
    bool answered; /* the header */
    bool busy, gone;
    bool complete; /* the stream */
    bool committed, restored;
    struct why why;
};

static struct logger *receive_logger(const struct incoming *x)
{
    return x->way.s->o.node->logger;
}

/* --- beginning and ending: the node thread ------------------------------------------ */

static void receive_free(struct incoming *x)
{
    if (x->writer) snapshot_suspend(x->writer);
    snapshot_reader_close(x->reader);
    snapshot_meta_fini(&x->meta);
    free(x->inflated);
    progress_end(&x->progress);
    x->way.s->receiving = NULL;
    x->way.s->installing = false;
    free(x);
}

void snapshots_free_receiving(struct snapshots *s)
{
    if (s->receiving == NULL) return;
    if (s->receiving->call)
        net_call_end(s->receiving->call, ERR_CLOSED, "store not open");
    receive_free(s->receiving);
}

/* What is here is kept for the next attempt, unless it is of no use. */
static void receive_over(struct incoming *x)
{
    struct snapshots *s = x->way.s;

    receive_free(x);
    if (!atomic_load(&s->hurry)) snapshots_send_wanted(s);
}

static void receive_refuse(struct incoming *x, enum err code, const char *text)
{
    logger_warn(receive_logger(x), "store", "snapshot from node %s: %s",
                net_call_peer(x->call)->hello.node_id, text);
    net_call_end(x->call, code, text);
    receive_over(x);
}

static void receive_leave(struct incoming *x)
{
    net_call_end(x->call, ERR_CANCELLED, NULL);
    receive_over(x);
}

static void receive_go(struct way *w);

static enum err receive_new(struct incoming **out, struct snapshots *s, struct why *why)
{
    struct incoming *x;

    if (s->receiving) return why_set(why, ERR_BUSY, "another snapshot is being received");
    snapshots_give_up_captured(s, "another state is to take its place");
    if (s->taking) return why_set(why, ERR_BUSY, "a snapshot is being taken here");
    if (s->folding) return why_set(why, ERR_BUSY, "snapshots are being reaped here");
    x = calloc(1, sizeof *x);
    if (x == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    x->way.s = s;
    x->way.go = receive_go;
    snapshot_meta_init(&x->meta);
    s->receiving = x;
    *out = x;
    return ERR_OK;
}

/* --- the stream: a message is written aside, then the next is taken ------------------- */

static enum err receive_header(struct incoming *x, const Rqlite__SnapshotHeader *h,
                               struct why *why)
{
    const struct snapshots_options *o = &x->way.s->o;
    uint64_t mine = atomic_load(o->cluster_id);
    enum err e = snapshot_meta_decode(&x->meta, h->meta.data, h->meta.len, why);

    if (e) return e;
    if (mine == 0 || x->meta.cluster_id != mine)
        return why_set(why, ERR_INVALID, "the snapshot is of another cluster");
    x->source = h->source;
    e = snapshot_begin_incoming(o->store, &x->writer, &x->meta, &x->have, why);
    if (e) return e;
    progress_begin(&x->progress, receive_logger(x), "receiving a snapshot",
                   (uint64_t)x->meta.pages * SNAPSHOT_PAGE);
    progress_add(&x->progress, (uint64_t)x->have * SNAPSHOT_PAGE);
    return ERR_OK;
}

/* The pages of m as they are. */
static enum err receive_inflate(struct incoming *x, const Rqlite__SnapshotChunk *m,
                                const uint8_t **out, struct why *why)
{
    size_t len = (size_t)m->pages * SNAPSHOT_PAGE;

    *out = m->data.data;
    if (!m->deflated)
        return m->data.len == len ? ERR_OK : why_set(why, ERR_INVALID, "no whole pages");
    if (x->inflated == NULL)
        x->inflated = malloc((size_t)PIECE_PAGES_MAX * SNAPSHOT_PAGE);
    if (x->inflated == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    if (!deflate_undo_pages(x->inflated, len, m->data.data, m->data.len))
        return why_set(why, ERR_CORRUPT, "a chunk cannot be decompressed");
    *out = x->inflated;
    return ERR_OK;
}

static enum err receive_piece(struct incoming *x, const Rqlite__SnapshotChunk *m,
                              struct why *why)
{
    const uint8_t *data;
    enum err e;

    if (x->writer == NULL) return why_set(why, ERR_INVALID, "data before the header");
    if (m->page != x->have + 1 || m->pages == 0 || m->pages > PIECE_PAGES_MAX ||
        m->pages > x->meta.pages - x->have)
        return why_set(why, ERR_INVALID, "data out of order");
    e = receive_inflate(x, m, &data, why);
    if (e) return e;
    if (crc32c(0, data, (size_t)m->pages * SNAPSHOT_PAGE) != m->crc32c)
        return why_set(why, ERR_CORRUPT, "a chunk does not match its checksum");
    e = snapshot_put(x->writer, m->page, m->pages, data, why);
    if (e) return e;
    x->have += m->pages;
    progress_add(&x->progress, (uint64_t)m->pages * SNAPSHOT_PAGE);
    return ERR_OK;
}

static enum err receive_message(struct incoming *x, struct why *why)
{
    const Rqlite__SnapshotChunk *m = x->message;

    if (m->kind_case == RQLITE__SNAPSHOT_CHUNK__KIND_HEADER && x->writer == NULL)
        return receive_header(x, m->header, why);
    if (m->kind_case == RQLITE__SNAPSHOT_CHUNK__KIND_DATA)
        return receive_piece(x, m, why);
    return why_set(why, ERR_INVALID, "unexpected message");
}

/* The header is answered by what is here already. */
static bool receive_answer(struct incoming *x)
{
    Rqlite__SnapshotReply reply = RQLITE__SNAPSHOT_REPLY__INIT;

    if (x->answered) return true;
    x->answered = true;
    if (x->have > 0)
        logger_info(receive_logger(x), "store",
                    "snapshot goes on after %" PRIu32 " pages that are here", x->have);
    reply.pages = x->have;
    reply.inflate = true;
    return net_call_send(x->call, &reply.base) == ERR_OK;
}

static bool receive_is_shunned(const struct incoming *x)
{
    return !x->answered &&
           raft_shuns_snapshot(x->way.s->o.raft, net_call_peer(x->call)->hello.node_id,
                               &x->meta.terms, x->meta.index, &x->meta.config);
}

static void receive_next(struct incoming *x)
{
    x->busy = false;
    x->heard_ms = snapshots_now_ms(x->way.s);
    if (x->gone)
        receive_leave(x);
    else if (x->why.code)
        receive_refuse(x, x->why.code, x->why.text);
    else if (receive_is_shunned(x))
        receive_refuse(
            x, ERR_CONFLICT,
            "it lacks writes that were acknowledged here, and no majority follows it");
    else if (!receive_answer(x))
        receive_refuse(x, ERR_BUSY, "cannot respond");
    else
        net_call_resume(x->call);
}

static void receive_on_message(struct net_call *c, const ProtobufCMessage *message)
{
    struct incoming *x = net_call_user(c);

    x->message = (const Rqlite__SnapshotChunk *)(const void *)message;
    x->busy = true;
    net_call_pause(c); /* it stays valid until the call is resumed */
    snapshots_way_aside(&x->way, RECEIVE_MESSAGE);
}

static void receive_accept(struct incoming *x)
{
    heal_will_copy(x->way.s->o.heal, x->meta.index, x->source);
    snapshots_way_aside(&x->way, RECEIVE_COMMIT);
}

/* Apply thread. */
static void receive_on_copy(struct apply_copy *c)
{
    (void)snapshots_way_home(&LIST_ITEM(c, struct incoming, copy)->way, RECEIVE_COPIED);
}

static void receive_copied(struct incoming *x)
{
    if (x->copy.why.code) {
        receive_refuse(x, x->copy.why.code, x->copy.why.text);
        return;
    }
    heal_copied(x->way.s->o.heal);
    receive_accept(x);
}

/* Once it is in the store, the next start knows nothing else.  So what may be the last copy of
 * writes is kept before that. */
static void receive_make_way(struct incoming *x)
{
    const struct snapshots_options *o = &x->way.s->o;
    enum heal_copy kind = heal_copy_before(o->heal, &x->meta.config);
    struct apply_job *job;

    if (kind == HEAL_COPY_NONE) {
        receive_accept(x);
    } else if (kind == HEAL_COPY_LATER) {
        receive_refuse(x, ERR_BUSY, "this node applies its own log first");
    } else if ((job = apply_job_new(0)) == NULL) {
        receive_refuse(x, ERR_NOMEM, "out of memory");
    } else {
        x->copy = (struct apply_copy){.dir = o->node->data_dir,
                                      .sure = kind == HEAL_COPY_SURE,
                                      .done = receive_on_copy};
        job->copy = &x->copy;
        member_pin(o->member, job);
    }
}

static void receive_on_end(struct net_call *c)
{
    struct incoming *x = net_call_user(c);

    if (x->writer == NULL || x->have != x->meta.pages) {
        receive_refuse(x, ERR_INVALID, "the stream ended too early");
        return;
    }
    x->complete = true;
    x->told_ms = snapshots_now_ms(x->way.s);
    receive_make_way(x);
}

static void receive_on_gone(struct net_call *c)
{
    struct incoming *x = net_call_user(c);

    x->gone = true;
    if (!x->complete && !x->busy) receive_leave(x); /* else what is under way goes on */
}

void snapshots_on_install(struct snapshots *s, struct net_call *c)
{
    static const struct net_call_events events = {.on_message = receive_on_message,
                                                  .on_end = receive_on_end,
                                                  .on_gone = receive_on_gone};
    struct why why = {0};
    struct incoming *x;
    enum err e = receive_new(&x, s, &why);

    if (e) {
        net_call_refuse(c, e, why.text);
        return;
    }
    x->call = c;
    x->heard_ms = snapshots_now_ms(s);
    net_call_listen(c, &events, x);
}

/* --- into the store: aside ----------------------------------------------------------- */

static void receive_commit(struct incoming *x)
{
    const struct node_options *node = x->way.s->o.node;
    struct snapshot_store *store = x->way.s->o.store;

    x->why.code = belong_announce(node->io, node->data_dir, x->meta.index, &x->why);
    if (x->why.code == ERR_OK && x->source)
        x->why.code =
            identity_save(node->io, node->data_dir, COPIED_FROM, x->source, &x->why);
    if (x->why.code)
        snapshot_abort(x->writer);
    else
        x->why.code = snapshot_commit(x->writer, &x->why);
    x->writer = NULL;
    if (x->why.code == ERR_OK) {
        x->committed = true;
        x->why.code = snapshot_reader_open(store, &x->reader, &x->why);
    }
    if (x->why.code == ERR_OK && snapshot_reader_meta(x->reader)->index != x->meta.index)
        (void)why_set(&x->why, ERR_STALE, "this node has a newer snapshot");
}

/* Nothing may be given up for one that turns out to be damaged. */
static enum err receive_read_through(struct incoming *x, struct why *why)
{
    uint32_t pages = snapshot_reader_meta(x->reader)->pages, n;
    uint8_t *piece = malloc((size_t)PIECE_PAGES * SNAPSHOT_PAGE);
    enum err e = piece ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");

    for (uint32_t at = 1; at <= pages && !e; at += n) {
        n = pages - at + 1 < PIECE_PAGES ? pages - at + 1 : PIECE_PAGES;
        e = snapshot_read(x->reader, at, n, piece, why);
    }
    free(piece);
    return e;
}

/* A file on disk that was the newest snapshot once is not to be taken for it by the next
 * start. */
static void receive_reread(struct incoming *x)
{
    struct snapshots *s = x->way.s;
    enum err e = snapshot_reader_open(s->o.store, &x->reader, &x->why);

    if (!e) {
        snapshot_meta_fini(&x->meta);
        e = snapshot_meta_copy(&x->meta, snapshot_reader_meta(x->reader));
    }
    if (!e) e = receive_read_through(x, &x->why);
    if (!e) e = snapshot_set_marker(s->o.store, x->meta.index, NULL, 0, &x->why);
    if (e == ERR_CORRUPT) atomic_store(&s->damaged, true);
    x->why.code = e == ERR_NOT_FOUND && x->reader == NULL ? ERR_OK : e;
}

/* --- into the database --------------------------------------------------------------- */

/* Apply thread.  The WAL may be as large as the snapshot now.  The first page is not quite the
 * snapshot's, since readers have to notice the change. So the marker comes with the next one. */
static void receive_restored(struct apply_restore *r, struct db *d)
{
    struct incoming *x = LIST_ITEM(r, struct incoming, restore);
    bool complete;

    x->restored = d != NULL;
    if (d) (void)!db_write_back(d, false, &complete, NULL);
    (void)snapshots_way_home(&x->way, RECEIVE_END);
}

static struct apply_job *receive_restore(struct incoming *x, struct apply_job *job)
{
    if (x->reader) x->restore.from = pages_of(x->reader);
    pages_state(&x->restore.state, &x->meta);
    x->restore.term = x->meta.term;
    x->restore.time_ns = x->meta.time_ns;
    x->restore.extra = x->meta.extra;
    x->restore.done = receive_restored;
    x->restore.trust = applier_trust(x->way.s->o.applier);
    job->restore = &x->restore;
    return job;
}

/* It is durable here, or cannot be: tell the sender. */
static void receive_reply(struct incoming *x)
{
    Rqlite__SnapshotReply reply = RQLITE__SNAPSHOT_REPLY__INIT;

    logger_info(receive_logger(x), "store",
                "received snapshot at index %" PRIu64 ", %" PRIu64 " bytes",
                x->meta.index, (uint64_t)x->meta.pages * SNAPSHOT_PAGE);
    reply.ok = true;
    reply.pages = x->meta.pages;
    net_call_reply(x->call, &reply.base);
    x->call = NULL;
}

static void receive_install(struct incoming *x)
{
    struct apply_job *job = x->why.code ? NULL : apply_job_new(0);
    struct snapshots *s = x->way.s;

    if (x->committed) {
        s->last_changed = x->meta.changed_index;
        s->need_whole = true; /* its pages need not be laid out as ours */
    }
    if (x->why.code == ERR_OK && job == NULL)
        (void)why_set(&x->why, ERR_NOMEM, "out of memory");
    if (x->why.code) {
        receive_refuse(x, x->why.code, x->why.text);
        return;
    }
    receive_reply(x);
    progress_end(&x->progress);
    s->installing = true;
    if (member_snapshot_installed(s->o.member, x->meta.index, x->meta.term,
                                  &x->meta.config, receive_restore(x, job),
                                  snapshots_now_ms(s)))
        s->need_whole = false; /* the database becomes this very one */
    else
        receive_over(x); /* we were past it already */
}

static void receive_again(struct incoming *x)
{
    struct apply_job *job = apply_job_new(0);
    struct snapshots *s = x->way.s;

    if (job == NULL) (void)why_set(&x->why, ERR_NOMEM, "out of memory");
    heal_reread(s->o.heal, &x->why, snapshots_now_ms(s));
    if (x->why.code) {
        apply_job_free(job);
        receive_over(x);
        return;
    }
    s->last_changed = x->meta.changed_index;
    s->need_whole = x->reader == NULL;
    member_restore(s->o.member, x->meta.index, receive_restore(x, job));
}

static void receive_end(struct incoming *x)
{
    struct snapshots *s = x->way.s;
    uint64_t now = snapshots_now_ms(s);

    if (!x->restored) s->need_whole = true;
    s->unmarked = x->restored && s->installing && s->o.node->on_disk;
    member_restored(s->o.member, x->meta.index, x->restored, now);
    if (x->restored) {
        heal_restored(s->o.heal, x->meta.index, now);
        if (x->meta.index > 0)
            logger_info(receive_logger(x), "store", "node restored from snapshot %s",
                        x->meta.id);
    }
    metrics_add(
        s->o.node->metrics,
        x->restored ? METRIC_store_num_restores : METRIC_store_num_restores_failed, 1);
    receive_over(x);
}

/* One that is received, or that was here and is read again. */
static void receive_go(struct way *w)
{
    struct incoming *x = LIST_ITEM(w, struct incoming, way);

    switch ((enum receive_step)w->step) {
    case RECEIVE_MESSAGE: /* aside */
        x->why.code = receive_message(x, &x->why);
        (void)snapshots_way_home(w, RECEIVE_ANSWER);
        break;
    case RECEIVE_ANSWER: /* node thread; then comes the next message, or receive_on_end() */
        receive_next(x);
        break;
    case RECEIVE_COPIED: /* node thread; seldom */ receive_copied(x); break;
    case RECEIVE_COMMIT: /* aside: syncing a large file must not hold up the node thread */
        receive_commit(x);
        (void)snapshots_way_home(w, RECEIVE_INSTALL);
        break;
    case RECEIVE_INSTALL: /* node thread */ receive_install(x); break;
    case RECEIVE_REREAD: /* aside; instead of all that */
        receive_reread(x);
        (void)snapshots_way_home(w, RECEIVE_AGAIN);
        break;
    case RECEIVE_AGAIN: /* node thread */ receive_again(x); break;
    case RECEIVE_END: /* node thread, once the apply thread has put it into the database */
        receive_end(x);
        break;
    }
}

enum err snapshots_reread(struct snapshots *s, struct why *why)
{
    struct incoming *x;
    enum err e = receive_new(&x, s, why);

    if (!e) snapshots_way_aside(&x->way, RECEIVE_REREAD);
    return e;
}

bool snapshots_end_receiving(struct snapshots *s)
{
    struct incoming *x = s->receiving;

    if (x && x->committed) return true;
    if (x && x->writer) {
        snapshot_suspend(x->writer);
        x->writer = NULL;
    }
    return false;
}

/* --- patience ---------------------------------------------------------------------- */

void snapshots_tick_receiving(struct snapshots *s, uint64_t now_ms)
{
    Rqlite__SnapshotReply reply = RQLITE__SNAPSHOT_REPLY__INIT;
    struct incoming *x = s->receiving;

    if (x == NULL || x->call == NULL || x->busy) return;
    if (!x->complete && now_ms >= x->heard_ms + SNAPSHOTS_STALL_MS) {
        receive_refuse(x, ERR_TIMEOUT, "nothing has come for too long");
    } else if (x->complete && now_ms >= x->told_ms + SNAPSHOTS_TELL_MS) {
        x->told_ms = now_ms;
        reply.pages = x->have;
        if (!x->gone) (void)!net_call_send(x->call, &reply.base);
    }
}

uint64_t snapshots_receiving_deadline_ms(const struct snapshots *s)
{
    const struct incoming *x = s->receiving;

    if (x == NULL || x->call == NULL || x->busy) return UINT64_MAX;
    return x->complete ? x->told_ms + SNAPSHOTS_TELL_MS
                       : x->heard_ms + SNAPSHOTS_STALL_MS;
}
