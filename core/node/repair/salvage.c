/* SPDX-License-Identifier: MIT */
/*
 *     WAITING -> WORKING: own files, or an answer, go to the pile; is it complete?
 *        ^         |  ^                                              |
 *        |         v  |                                              v
 *        +------- ASKING one voter after the other for a gap     start anew
 *
 * Every step is begun by salvage_tick(), so that none is while the node closes.
 */
#include "core/node/repair/salvage.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "core/fsm/request/job.h"
#include "core/base/buf.h"
#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/mailbox.h"
#include "core/node/replica/readers.h"
#include "core/node/state/state.h"
#include "core/net/rpc/client.h"
#include "core/net/rpc/loop.h"
#include "core/raft/consensus/raft.h"
#include "core/node/startup/identity.h"
#include "core/raft/transport/peers.h"
#include "core/raft/wal/pile.h"
#include "core/raft/wal/wal.h"
#include "proto/raft.pb-c.h"

enum {
    ANSWER_BYTES = 4 << 20, /* and the entry that goes beyond */
    ANSWER_MS = 60000,
    OFFERS = 4 /* at a time: each has a segment in memory */
};

struct offering { /* an answer to another voter; the job's while that runs */
    struct salvage *s;
    struct reader_job job;
    struct mail mail;
    struct net_call *call; /* NULL: this place is free */
    uint64_t from, to;
    struct pile_cursor at;
    struct buf pieces;
    struct why why;
};

enum salvage_state {
    SALVAGE_WAITING,
    SALVAGE_WORKING,
    SALVAGE_WORKED,
    SALVAGE_ASKING,
    SALVAGE_ANSWERED
};

struct salvage {
    struct salvage_options o;
    char dir[IDENTITY_DIR_MAX];
    struct net_service service; /* Raft's, but with long answers */
    struct offering offerings[OFFERS];

    enum salvage_state state;
    uint64_t at_ms;   /* when waiting ends; UINT64_MAX: there is nothing to wait for */
    uint64_t missing; /* salvage_missing() */
    struct piece_gap asked;      /* for that, */
    size_t next;                 /* and the member to be asked next, by its place */
    struct net_channel *channel; /* owned; to the one before it */
    struct net_request *request;
    enum err told; /* the last failure that was logged */

    struct reader_job job;
    struct mail mail;
    /* The job's while it runs. */
    struct piece_span span;
    struct pile *pile;     /* owned; NULL: not begun */
    struct buf answer;     /* to go there */
    struct pile_cursor at; /* seq 0: no more of it is to come */
    bool discard;          /* that is all that is to be done */
    bool complete;
    struct piece_gap gap;
    struct why failure;
};

/* --- answering ---------------------------------------------------------------------- */

static void salvage_end_offering(struct offering *f)
{
    Rqlite__PiecesReply reply = RQLITE__PIECES_REPLY__INIT;

    reply.pieces = (ProtobufCBinaryData){f->pieces.len, f->pieces.data};
    reply.segment = f->at.seq;
    reply.passed = f->at.passed;
    if (f->why.code)
        net_call_refuse(f->call, f->why.code, f->why.text);
    else
        net_call_reply(f->call, &reply.base);
    f->call = NULL;
    buf_fini(&f->pieces);
}

static void salvage_deliver_offering(struct mail *m, void *host)
{
    (void)host;
    salvage_end_offering(LIST_ITEM(m, struct offering, mail));
}

static void salvage_offer(struct reader_job *j, struct db_reader *r)
{
    struct offering *f = LIST_ITEM(j, struct offering, job);
    const struct salvage *s = f->s;

    (void)r;
    f->why.code = pile_offer(s->o.io, s->dir, f->from, f->to, ANSWER_BYTES, &f->at,
                             &f->pieces, &f->why);
    f->mail.deliver = salvage_deliver_offering;
    (void)!loop_post(s->o.loop, &f->mail); /* closing: salvage_free() answers */
}

void salvage_on_pieces(struct salvage *s, struct net_call *c,
                       const ProtobufCMessage *message)
{
    const Rqlite__PiecesRequest *q = (const void *)message;
    struct offering *f = s->offerings;

    if (net_call_peer(c)->standing != NET_MEMBER) {
        net_call_refuse(c, ERR_UNAUTHORIZED, "only members that vote are given entries");
        return;
    }
    while (f < s->offerings + OFFERS && f->call) f++;
    if (f == s->offerings + OFFERS) {
        net_call_refuse(c, ERR_BUSY, "too many requests for entries");
        return;
    }
    *f = (struct offering){.s = s,
                           .job = {.kind = READER_FILE, .run = salvage_offer},
                           .call = c,
                           .from = q->first,
                           .to = q->last,
                           .at = {q->segment, q->passed}};
    buf_init(&f->pieces, 0);
    readers_submit(*s->o.readers, &f->job);
}

/* --- the pile, on a reader's thread ------------------------------------------------- */

static enum err salvage_gather_own(struct salvage *s, struct why *why)
{
    uint64_t from = s->span.after_index + 1, to = s->span.last_index;
    enum err e = pile_begin(&s->pile, s->o.io, s->dir, why);

    while (!e) {
        buf_clear(&s->answer);
        e = pile_offer(s->o.io, s->dir, from, to, ANSWER_BYTES, &s->at, &s->answer, why);
        if (!e) e = pile_add(s->pile, s->answer.data, s->answer.len, from, to, why);
        if (s->at.seq == 0) break;
    }
    return e;
}

static enum err salvage_pile_up(struct salvage *s, struct why *why)
{
    enum err e = s->pile ? pile_add(s->pile, s->answer.data, s->answer.len, s->asked.from,
                                    s->asked.to, why)
                         : salvage_gather_own(s, why);

    if (e == ERR_CORRUPT) /* another voter may talk sense */
        s->at = (struct pile_cursor){0};
    else if (e)
        return e;
    if (s->at.seq != 0) return ERR_OK;
    e = pile_chain(s->pile, &s->span, &s->gap);
    if (e == ERR_NOT_FOUND) return ERR_OK;
    if (e == ERR_CONFLICT)
        return why_set(why, e, "the logs contradict each other at entry %" PRIu64,
                       s->gap.index);
    if (e) return why_set(why, e, "out of memory");
    e = pile_keep(s->pile, why);
    s->complete = !e;
    return e;
}

static void salvage_deliver_work(struct mail *m, void *host)
{
    struct salvage *s = LIST_ITEM(m, struct salvage, mail);

    (void)host;
    s->state = SALVAGE_WORKED;
    loop_settle(s->o.loop);
}

static void salvage_work(struct reader_job *j, struct db_reader *r)
{
    struct salvage *s = LIST_ITEM(j, struct salvage, job);

    (void)r;
    s->complete = false;
    s->failure.code = s->discard ? ERR_OK : salvage_pile_up(s, &s->failure);
    buf_fini(&s->answer);
    if (s->discard || s->failure.code) {
        pile_discard(s->pile);
        s->pile = NULL;
    }
    s->mail.deliver = salvage_deliver_work;
    (void)!loop_post(s->o.loop, &s->mail);
}

static void salvage_submit(struct salvage *s, bool discard)
{
    s->state = SALVAGE_WORKING;
    s->discard = discard;
    s->job = (struct reader_job){.kind = READER_FILE, .run = salvage_work};
    readers_submit(*s->o.readers, &s->job);
}

/* --- asking ------------------------------------------------------------------------- */

static bool salvage_moves_on(const struct pile_cursor *at,
                             const Rqlite__PiecesReply *reply)
{
    if (reply->segment == at->seq && reply->passed > at->passed) return true;
    return reply->segment == 0 || reply->segment > at->seq;
}

static void salvage_on_answer(struct net_request *r, const struct net_result *result)
{
    const Rqlite__PiecesReply *reply = (const void *)result->reply;
    struct salvage *s = net_request_user(r);
    const struct net_peer *peer = net_channel_peer(s->channel);

    s->request = NULL;
    s->state = SALVAGE_ANSWERED;
    if (!result->why.code && peer && peer->standing == NET_MEMBER &&
        salvage_moves_on(&s->at, reply)) {
        buf_append(&s->answer, reply->pieces.data, reply->pieces.len);
        s->at = (struct pile_cursor){reply->segment, reply->passed};
    } else {
        logger_debug(s->o.logger, "store", "no entries from %s: %s",
                     net_channel_address(s->channel), result->why.text);
        s->at = (struct pile_cursor){0};
    }
    loop_settle(s->o.loop);
}

static const struct net_request_events events = {.on_done = salvage_on_answer};

static bool salvage_ask(struct salvage *s)
{
    Rqlite__PiecesRequest q = RQLITE__PIECES_REQUEST__INIT;
    struct net_request_options o = {.service = &s->service,
                                    .method = NET_RAFT_PIECES,
                                    .message = &q.base,
                                    .meta.timeout_ns = ANSWER_MS * UINT64_C(1000000),
                                    .events = &events,
                                    .user = s};

    q.first = s->asked.from;
    q.last = s->asked.to;
    q.segment = s->at.seq;
    q.passed = s->at.passed;
    if (net_request_start(&s->request, s->channel, &o, NULL) != ERR_OK) {
        s->request = NULL;
        return false;
    }
    s->state = SALVAGE_ASKING;
    return true;
}

static void salvage_hang_up(struct salvage *s)
{
    if (s->request) net_request_cancel(s->request);
    net_channel_free(s->channel);
    s->request = NULL;
    s->channel = NULL;
    s->at = (struct pile_cursor){0};
}

/* On a connection of its own: votes do not wait behind the answers.  False: all were asked. */
static bool salvage_ask_next(struct salvage *s)
{
    const struct raft_config *c = raft_config(s->o.raft);

    for (salvage_hang_up(s); s->next < c->n; salvage_hang_up(s)) {
        const struct raft_member *m = &c->members[s->next++];
        struct net_channel_options o = {.address = peers_address(s->o.peers, m->id),
                                        .class = NET_BULK,
                                        .expect_id = m->id,
                                        .member = true};

        if (m->voter && peers_up(s->o.peers, m->id) &&
            net_channel_new(&s->channel, s->o.net, &o, NULL) == ERR_OK && salvage_ask(s))
            return true;
    }
    return false;
}

/* --- what comes next ---------------------------------------------------------------- */

static bool salvage_is_wanted(const struct salvage *s)
{
    const struct raft *r = s->o.raft;
    const struct raft_member *me;

    if (raft_leader(r)[0] || !raft_owes(r) || s->span.last_index <= raft_last_index(r))
        return false;
    me = raft_config_find(raft_config(r), raft_id(r));
    return me && me->voter;
}

/* Or a leader has come and gone, and left entries here. */
static bool salvage_pile_fits(const struct salvage *s)
{
    return s->span.after_index == raft_last_index(s->o.raft) &&
           s->span.after_term == raft_last_term(s->o.raft);
}

static void salvage_wait(struct salvage *s, uint64_t until_ms)
{
    salvage_hang_up(s);
    buf_fini(&s->answer);
    s->asked = (struct piece_gap){0};
    s->state = SALVAGE_WAITING;
    s->at_ms = until_ms;
}

static void salvage_go_on(struct salvage *s, uint64_t now_ms)
{
    if (s->complete) {
        if (state_holds(s->o.state, NODE_CLOSED)) return;
        logger_warn(s->o.logger, "store",
                    "entries %" PRIu64 " to %" PRIu64
                    " have been pieced together from the logs of the voters; this "
                    "process restarts with them",
                    s->span.after_index + 1, s->span.last_index);
        s->o.start_anew(s->o.arg);
    } else if (s->failure.code) {
        if (s->told != s->failure.code)
            logger_warn(s->o.logger, "store", "the log cannot be pieced together: %s",
                        s->failure.text);
        s->told = s->failure.code;
    } else if (s->pile) {
        if (s->at.seq != 0 && salvage_ask(s)) return;
        if (s->gap.index != s->asked.index || s->gap.to != s->asked.to) s->next = 0;
        if (s->gap.index != s->missing) s->missing = 0;
        s->asked = s->gap;
        if (salvage_ask_next(s)) return;
        s->missing = s->gap.index;
    }
    salvage_wait(s, now_ms + s->o.patience_ms);
}

bool salvage_is_needed(const struct salvage *s)
{
    return s && s->span.last_index != 0;
}

void salvage_tick(struct salvage *s, uint64_t now_ms)
{
    if (!salvage_is_needed(s) || s->state == SALVAGE_WORKING) return;
    if (!salvage_is_wanted(s) || (s->pile && !salvage_pile_fits(s))) {
        salvage_wait(s, UINT64_MAX);
        s->missing = 0;
        if (s->pile) salvage_submit(s, true);
    } else if (s->state == SALVAGE_WORKED) {
        salvage_go_on(s, now_ms);
    } else if (s->state == SALVAGE_ANSWERED) {
        salvage_submit(s, false);
    } else if (s->state == SALVAGE_WAITING && s->at_ms == UINT64_MAX) {
        s->at_ms = now_ms + s->o.patience_ms;
    } else if (s->state == SALVAGE_WAITING && now_ms >= s->at_ms) {
        s->span.after_index = raft_last_index(s->o.raft);
        s->span.after_term = raft_last_term(s->o.raft);
        salvage_submit(s, false);
    }
}

uint64_t salvage_deadline_ms(const struct salvage *s)
{
    return s && s->state == SALVAGE_WAITING ? s->at_ms : UINT64_MAX;
}

uint64_t salvage_missing(const struct salvage *s)
{
    return s ? s->missing : 0;
}

enum err salvage_new(struct salvage **out, const struct salvage_options *o,
                     struct why *why)
{
    struct salvage *s = calloc(1, sizeof *s);

    *out = s;
    if (s == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    s->o = *o;
    identity_log_dir(s->dir, o->data_dir);
    s->service = net_service_raft;
    s->service.brief = false;
    s->at_ms = UINT64_MAX;
    buf_init(&s->answer, 0);
    if (o->start_anew) wal_wants_pieces(o->wal, &s->span.last_index, &s->span.last_term);
    return ERR_OK;
}

void salvage_free(struct salvage *s)
{
    if (s == NULL) return;
    for (struct offering *f = s->offerings; f < s->offerings + OFFERS; f++)
        if (f->call) salvage_end_offering(f);
    salvage_hang_up(s);
    pile_discard(s->pile);
    buf_fini(&s->answer);
    free(s);
}
