/* SPDX-License-Identifier: MIT */
/*
 * Each piece is a call of Database.Changes, which the node thread makes while the borrower waits.
 * All members have the same records, so a place within an entry is the number of those that were
 * given: that is the offset of a cursor whose generation is BORROWED.
 */
#include "core/cluster/router/borrow.h"

#include <inttypes.h>
#include <string.h>

#include "core/cluster/router/internal.h"
#include "core/cluster/router/targets.h"

#define BORROWED UINT64_MAX
enum { PIECE_BYTES = 1 << 20 };

struct borrow { /* of one member; the node thread's from the mail until over is set */
    struct list link; /* router->borrows */
    struct mail mail;
    struct router *router;
    const struct raft_member *from;
    const atomic_bool *stop;
    struct target *target; /* one use */
    struct net_request *exchange;
    uint64_t heard_ms;

    struct feed_cursor cursor;
    uint64_t until;
    struct buf *out;
    size_t before;  /* its length */
    bool moved;     /* the cursor has */
    uint64_t floor; /* as the member has told it, or until */
    struct why why;

    pthread_mutex_t lock; /* guards over, for which the borrower waits */
    pthread_cond_t ended;
    bool over;
};

/* --- the node thread ------------------------------------------------------------------ */

static void borrow_end(struct borrow *b, enum err code, const char *text)
{
    if (b->exchange) net_request_cancel(b->exchange);
    if (code) (void)why_set(&b->why, code, "%s", text);
    targets_drop(b->target);
    list_remove(&b->link);
    pthread_mutex_lock(&b->lock);
    b->over = true;
    pthread_cond_signal(&b->ended);
    pthread_mutex_unlock(&b->lock);
}

/* All up to there has been given. */
static void borrow_pass(struct borrow *b, uint64_t index)
{
    if (index <= b->cursor.since) return;
    b->cursor.since = index;
    b->cursor.within = b->cursor.offset = 0;
    b->moved = true;
}

/* False: it is out of place. */
static bool borrow_take(struct borrow *b, const Rqlite__ChangeRecord *m)
{
    const struct feed_record r = {.index = m->index,
                                  .time_ms = m->time_ms,
                                  .commit = m->commit,
                                  .len = (uint32_t)m->change.len,
                                  .change = m->change.data};
    uint8_t head[FEED_RECORD_HEAD], tail[FEED_RECORD_TAIL];

    if (r.index <= b->cursor.since || r.index > b->until || r.len == 0 ||
        r.commit == FEED_RECORD_MARK)
        return false;
    feed_record_frame(&r, head, tail);
    buf_append(b->out, head, sizeof head);
    buf_append(b->out, r.change, r.len);
    buf_append(b->out, tail, sizeof tail);
    borrow_pass(b, r.index - 1);
    b->cursor.within = r.index;
    b->cursor.offset++;
    b->moved = true;
    return true;
}

static void borrow_on_message(struct net_request *r, const ProtobufCMessage *message)
{
    const Rqlite__Changes *m = (const void *)message;
    struct borrow *b = net_request_user(r);
    bool sound = !m->snapshot && m->index <= b->until;

    b->heard_ms = router_now_ms(b->router);
    if (m->floor > b->cursor.since && m->floor < b->floor) b->floor = m->floor;
    for (size_t i = 0; sound && i < m->n_records; i++)
        sound = borrow_take(b, m->records[i]);
    if (!sound) {
        borrow_end(b, ERR_CORRUPT, "it has sent changes out of place");
        return;
    }
    borrow_pass(b, m->index);
    if (buf_error(b->out) || b->out->len - b->before >= PIECE_BYTES)
        borrow_end(b, ERR_OK, NULL);
}

static void borrow_on_done(struct net_request *r, const struct net_result *result)
{
    struct borrow *b = net_request_user(r);

    b->exchange = NULL;
    borrow_end(b, result->why.code, result->why.text);
}

static bool borrow_is_cancelled(const struct borrow *b)
{
    return atomic_load(b->stop) || atomic_load(&b->router->stopping);
}

static void borrow_deliver(struct mail *mail, void *node)
{
    static const struct net_request_events events = {.on_message = borrow_on_message,
                                                     .on_done = borrow_on_done};
    struct borrow *b = LIST_ITEM(mail, struct borrow, mail);
    Rqlite__ChangesRequest m = RQLITE__CHANGES_REQUEST__INIT;
    const struct net_request_options o = {.service = &net_service_database,
                                          .method = NET_DATABASE_CHANGES,
                                          .message = &m.base,
                                          .meta.node_authority = true,
                                          .events = &events,
                                          .user = b};
    struct net_channel *channel;
    struct why why = {0};

    (void)node;
    m.from = RQLITE__CHANGES_REQUEST__FROM__SINCE;
    m.since = b->cursor.since;
    m.skip = b->cursor.offset;
    m.until = b->until;
    m.ddl = true;
    b->heard_ms = router_now_ms(b->router);
    list_push_back(&b->router->borrows, &b->link);
    enum err e = borrow_is_cancelled(b)
                     ? ERR_CANCELLED
                     : targets_use(&b->target, b->router, b->from->id, &why);
    if (!e) e = targets_channel(&channel, b->target, b->from->addr, TARGET_FILES, &why);
    if (!e) e = net_request_start(&b->exchange, channel, &o, &why);
    if (e)
        borrow_end(b, e, why.text);
    else
        router_tick(b->router);
}

bool borrows_tick(struct router *router)
{
    for (struct list *l = router->borrows.next, *next; l != &router->borrows; l = next) {
        struct borrow *b = LIST_ITEM(l, struct borrow, link);

        next = l->next;
        if (borrow_is_cancelled(b) ||
            router_now_ms(router) - b->heard_ms >= ROUTER_TIMEOUT_MS)
            borrow_end(b, ERR_TIMEOUT, "it does not respond");
    }
    return !list_empty(&router->borrows);
}

/* --- the borrower's thread ------------------------------------------------------------ */

static void borrow_from(struct borrow *b, const struct raft_member *member)
{
    b->from = member;
    b->target = NULL;
    b->exchange = NULL;
    b->why = (struct why){0};
    b->over = false;
    if (!node_post(b->router->node, &b->mail, borrow_deliver)) {
        (void)why_set(&b->why, ERR_CLOSED, "the node is shutting down");
        return;
    }
    pthread_mutex_lock(&b->lock);
    while (!b->over) pthread_cond_wait(&b->ended, &b->lock);
    pthread_mutex_unlock(&b->lock);
}

/* Until one has moved the cursor: the voters, from who did so last, and then the others. */
static enum err borrow_from_any(struct borrow *b, const struct raft_config *all,
                                struct why *why)
{
    const size_t first = atomic_load(&b->router->lender);
    enum err e = why_set(why, ERR_NOT_FOUND,
                         "all voters have given up the changes behind entry %" PRIu64,
                         b->cursor.since);

    for (size_t i = 0; i < all->n && !borrow_is_cancelled(b); i++) {
        const struct raft_member *m = &all->members[(first + i) % all->n];

        if (!m->voter || strcmp(m->id, b->router->o.id) == 0) continue;
        borrow_from(b, m);
        if (b->moved) {
            atomic_store(&b->router->lender, (first + i) % all->n);
            return ERR_OK;
        }
        if (b->why.code != ERR_NOT_FOUND && b->why.code != ERR_UNSUPPORTED)
            e = why_set(why, ERR_UNREACHABLE, "request changes from node %s: %s", m->id,
                        b->why.code ? b->why.text : "it has not come so far");
    }
    return borrow_is_cancelled(b) ? why_set(why, ERR_CANCELLED, "cancelled") : e;
}

static enum err borrow_piece(struct borrow *b, struct why *why)
{
    struct raft_config all;
    enum err e = state_members(node_state(b->router->node), &all);

    if (e) return why_set(why, e, "out of memory");
    pthread_mutex_init(&b->lock, NULL);
    pthread_cond_init(&b->ended, NULL);
    e = borrow_from_any(b, &all, why);
    pthread_cond_destroy(&b->ended);
    pthread_mutex_destroy(&b->lock);
    raft_config_fini(&all);
    if (!buf_error(b->out)) return e;
    buf_truncate(b->out, b->before);
    return why_set(why, buf_error(b->out), "no memory for a change");
}

enum err borrow_changes(struct router *r, struct feed_cursor *c, uint64_t until,
                        const atomic_bool *stop, struct buf *out, struct why *why)
{
    struct borrow b = {.router = r,
                       .stop = stop,
                       .cursor = *c,
                       .until = until,
                       .out = out,
                       .before = out->len,
                       .floor = until};
    struct why said = {0};

    if (c->within && c->generation != BORROWED)
        return why_set(why, ERR_ABORTED, "this node has given up the rest of an entry");
    b.cursor.generation = BORROWED;
    if (!c->within) b.cursor.offset = 0;
    enum err e = c->since < until ? borrow_piece(&b, &said) : ERR_OK;
    if (e == ERR_NOT_FOUND) borrow_pass(&b, b.floor);
    b.cursor.at_end = !e && b.cursor.since >= until;
    if (!e || e == ERR_NOT_FOUND) *c = b.cursor;
    return e ? why_set(why, e, "%s", said.text) : ERR_OK;
}
