/* SPDX-License-Identifier: MIT */
/*
 * follow: a call that follows changes, from node to node.
 *
 * Its place moves only with what the program has taken: the last entry that is whole, and so many
 * changes of the next.  All nodes have the same, so any can go on just there.
 */
#include <event2/buffer.h>
#include <stdlib.h>

#include "clients/c/internal.h"
#include "core/base/pb.h"
#include "proto/changes.pb-c.h"

struct follow {
    enum rqlite_from from; /* RQLITE_FROM_INDEX once RQLITE_CHANGES_READY was given */
    uint64_t since, cluster_id;
    uint64_t within, given; /* so many of this entry were; 0: of none */
    bool ready;
    int64_t timeout_ms;

    const Rqlite__Changes *message; /* being taken apart; borrowed.  NULL: none */
    size_t at;                      /* its next record */
    uint64_t messages;              /* in this attempt */
    bool announced;                 /* in it, RQLITE_CHANGES_SNAPSHOT was given */
    size_t refusals;                /* nodes in a row that do not have what is wanted */
    struct rqlite_error refusal;    /* the best of their words */

    struct arena change; /* the last one given */
    struct buf bytes;    /* its texts and blobs */
    unsigned pragmas;    /* its rqlite_change_pragmas() */
};

void follow_free(struct follow *f)
{
    if (f == NULL) return;
    arena_fini(&f->change);
    buf_fini(&f->bytes);
    free(f);
}

/* --- attempts ------------------------------------------------------------------------- */

static void follow_on_message(struct net_request *r, const ProtobufCMessage *message)
{
    const Rqlite__Changes *m = (const void *)message;
    struct rqlite_call *c = net_request_user(r);
    struct follow *f = c->follow;

    if (m->floor) return; /* the status follows */
    net_request_no_deadline(r);
    net_request_pause(r);
    if (m->cluster_id) f->cluster_id = m->cluster_id;
    f->messages++;
    f->message = m;
    f->at = 0;
    call_wake(c);
}

static void follow_on_done(struct net_request *r, const struct net_result *result)
{
    struct rqlite_call *c = net_request_user(r);
    struct follow *f = c->follow;
    const enum err e = result->why.code ? result->why.code : ERR_CLOSED;
    const bool lost = !net_channel_up(c->node->channel);

    c->request = NULL;
    f->message = NULL;
    /* One message is no progress: a node that can never send the next says as much. */
    if (f->messages > 1) {
        c->deadline_ns = call_deadline(c->db, f->timeout_ms);
        c->pause_ms = 0;
        f->refusals = 0;
        f->refusal.code = RQLITE_OK;
    }
    client_set_error(&c->last, e == ERR_NOT_FOUND ? RQLITE_TOO_OLD : code_of(e), "%s",
                     result->why.code ? result->why.text
                                      : "the node has ended the stream");
    if (e == ERR_NOT_FOUND || (e == ERR_UNSUPPORTED && !f->refusal.code))
        f->refusal = c->last;
    /* A name may have addresses, such as ::1, at which no node listens. */
    f->refusals = e == ERR_NOT_FOUND || e == ERR_UNSUPPORTED || (lost && c->node->ip[0])
                      ? f->refusals + 1
                      : 0;
    if (!lost && (e == ERR_INVALID || e == ERR_CONFLICT || e == ERR_UNAUTHORIZED ||
                  e == ERR_TOO_BIG)) {
        call_end(c, c->last.code, false, c->last.text);
        return;
    }
    if (f->refusal.code) c->last = f->refusal;
    if (f->refusals >= nodes_count(c->db))
        call_end(c, c->last.code, false, c->last.text);
    else
        call_place_later(c);
}

/* Fields that are appended to a message become its own. */
bool follow_attempt(struct follow *f, struct net_request_options *o)
{
    static const struct net_request_events events = {.on_message = follow_on_message,
                                                     .on_done = follow_on_done};
    Rqlite__ChangesRequest m = RQLITE__CHANGES_REQUEST__INIT;
    uint8_t packed[48];

    if (f->from == RQLITE_FROM_SNAPSHOT) m.from = RQLITE__CHANGES_REQUEST__FROM__SNAPSHOT;
    if (f->from == RQLITE_FROM_INDEX) {
        m.from = RQLITE__CHANGES_REQUEST__FROM__SINCE;
        m.since = f->within ? f->within - 1 : f->since;
        m.skip = f->given;
        m.cluster_id = f->cluster_id;
    }
    f->messages = 0;
    f->announced = false;
    o->events = &events;
    return evbuffer_add(o->packed, packed, rqlite__changes_request__pack(&m, packed)) ==
           0;
}

/* --- taking --------------------------------------------------------------------------- */

static enum rqlite_code follow_malformed(struct rqlite_error *error)
{
    return client_set_error(error, RQLITE_PROTOCOL,
                            "a change is malformed, or out of place");
}

/* NULL: there are none, or no memory. */
static struct rqlite_value *follow_values(struct follow *f, Rqlite__Value **from,
                                          size_t n)
{
    struct rqlite_value *to = n ? arena_calloc(&f->change, n, sizeof *to) : NULL;

    for (size_t i = 0; to && i < n; i++) answer_read_value(&to[i], from[i], &f->bytes);
    return to;
}

static enum rqlite_code follow_read(struct follow *f, const Rqlite__ChangeRecord *r,
                                    struct rqlite_change *out, struct rqlite_error *error)
{
    static const enum rqlite_change_kind kinds[] = {
        [RQLITE__CHANGE__OP__INSERT] = RQLITE_CHANGE_INSERT,
        [RQLITE__CHANGE__OP__UPDATE] = RQLITE_CHANGE_UPDATE,
        [RQLITE__CHANGE__OP__DELETE] = RQLITE_CHANGE_DELETE,
        [RQLITE__CHANGE__OP__DDL] = RQLITE_CHANGE_DDL,
        [RQLITE__CHANGE__OP__LOAD] = RQLITE_CHANGE_LOAD};
    Rqlite__Change *m;

    arena_reset(&f->change);
    buf_clear(&f->bytes);
    enum err e = pb_unpack(&m, &rqlite__change__descriptor, &f->change, r->change.data,
                           r->change.len, NULL);
    /* A value takes more bytes packed than with its NUL. */
    if (e == ERR_NOMEM || !buf_reserve(&f->bytes, r->change.len + 1))
        return client_set_error(error, RQLITE_NOMEM, "out of memory for a change");
    if (e || m->op < RQLITE__CHANGE__OP__INSERT || m->op > RQLITE__CHANGE__OP__LOAD ||
        (m->n_before && m->n_before != m->n_columns) ||
        (m->n_after && m->n_after != m->n_columns))
        return follow_malformed(error);
    *out = (struct rqlite_change){.kind = kinds[m->op],
                                  .index = r->index,
                                  .time_ms = r->time_ms,
                                  .commit = r->commit,
                                  .table = m->table,
                                  .new_row_id = m->new_row_id,
                                  .old_row_id = m->old_row_id,
                                  .columns = (const char *const *)m->columns,
                                  .n_columns = m->n_columns,
                                  .sql = m->sql};
    f->pragmas = (m->legacy_alter_table ? RQLITE_LEGACY_ALTER_TABLE : 0U) |
                 (m->foreign_keys ? RQLITE_FOREIGN_KEYS : 0U);
    out->before = follow_values(f, m->before, m->n_before);
    out->after = follow_values(f, m->after, m->n_after);
    if (!arena_failed(&f->change)) return RQLITE_OK;
    return client_set_error(error, RQLITE_NOMEM, "out of memory for a change");
}

static enum rqlite_code follow_mark(struct follow *f, enum rqlite_change_kind kind,
                                    uint64_t index, struct rqlite_change *out)
{
    f->since = index;
    f->within = f->given = 0;
    *out = (struct rqlite_change){.kind = kind, .index = index, .table = "", .sql = ""};
    return RQLITE_OK;
}

/* Of the message, as the next.  RQLITE_AGAIN: it has no more. */
static enum rqlite_code follow_next_row(struct follow *f, struct rqlite_change *out,
                                        struct rqlite_error *error)
{
    const Rqlite__Changes *m = f->message;

    if (f->from != RQLITE_FROM_SNAPSHOT) return follow_malformed(error);
    return f->at < m->n_records ? follow_read(f, m->records[f->at++], out, error)
                                : RQLITE_AGAIN;
}

static enum rqlite_code follow_next_change(struct follow *f, struct rqlite_change *out,
                                           struct rqlite_error *error)
{
    const Rqlite__Changes *m = f->message;
    const Rqlite__ChangeRecord *r = f->at < m->n_records ? m->records[f->at] : NULL;

    if (!f->ready) {
        if (f->from == RQLITE_FROM_INDEX && m->index != f->since)
            return follow_malformed(error);
        f->ready = true;
        f->from = RQLITE_FROM_INDEX;
        return follow_mark(f, RQLITE_CHANGES_READY, m->index, out);
    }
    if (f->within && (r ? r->index > f->within : m->index >= f->within))
        return follow_mark(f, RQLITE_CHANGES_END, f->within, out);
    if (r == NULL)
        return m->n_records == 0 && !f->within && m->index > f->since
                   ? follow_mark(f, RQLITE_CHANGES_END, m->index, out)
                   : RQLITE_AGAIN;
    if (r->index <= f->since || r->index < f->within) return follow_malformed(error);
    f->at++;
    f->within = r->index;
    f->given++;
    return follow_read(f, r, out, error);
}

static enum rqlite_code follow_next(struct follow *f, struct rqlite_change *out,
                                    struct rqlite_error *error)
{
    if (f->from == RQLITE_FROM_SNAPSHOT && !f->announced) {
        f->announced = true;
        return follow_mark(f, RQLITE_CHANGES_SNAPSHOT, 0, out);
    }
    return f->message->snapshot ? follow_next_row(f, out, error)
                                : follow_next_change(f, out, error);
}

static enum rqlite_code follow_take(struct rqlite_call *c, void *change)
{
    struct follow *f = c->follow;
    struct rqlite_error error;

    if (f == NULL) return RQLITE_INVALID;
    while (!c->over && f->message) {
        enum rqlite_code code = follow_next(f, change, &error);

        if (code == RQLITE_OK) return code;
        f->message = NULL;
        if (code == RQLITE_AGAIN)
            net_request_resume(c->request); /* may bring the next, or the end */
        else
            call_end(c, code, false, error.text);
    }
    return c->over ? c->error.code : RQLITE_AGAIN;
}

enum rqlite_code rqlite_next_change(struct rqlite_call *call,
                                    struct rqlite_change *change)
{
    return client_next(call, change, follow_take);
}

enum rqlite_code rqlite_try_next_change(struct rqlite_call *call,
                                        struct rqlite_change *change)
{
    return client_try_next(call, change, follow_take);
}

unsigned rqlite_change_pragmas(const struct rqlite_call *call)
{
    return call && call->follow ? call->follow->pragmas : 0;
}

uint64_t rqlite_change_cluster(const struct rqlite_call *call)
{
    return call && call->follow ? call->follow->cluster_id : 0;
}

/* --- the beginning -------------------------------------------------------------------- */

static const char *follow_fault(const struct rqlite_changes_request *r)
{
    if (r == NULL) return "no request was given";
    if ((unsigned)r->from > RQLITE_FROM_SNAPSHOT) return "no such beginning is known";
    if (r->since && r->from != RQLITE_FROM_INDEX) return "since needs RQLITE_FROM_INDEX";
    for (size_t i = 0; i < r->n_tables; i++)
        if (r->tables == NULL || r->tables[i] == NULL) return "a table has no name";
    return NULL;
}

enum rqlite_code rqlite_follow(struct rqlite_call **out, struct rqlite *db,
                               const struct rqlite_changes_request *request,
                               struct rqlite_error *error)
{
    return rqlite_follow_cluster(out, db, request, 0, error);
}

enum rqlite_code rqlite_follow_cluster(struct rqlite_call **out, struct rqlite *db,
                                       const struct rqlite_changes_request *request,
                                       uint64_t cluster_id, struct rqlite_error *error)
{
    Rqlite__ChangesRequest m = RQLITE__CHANGES_REQUEST__INIT;
    const char *fault = follow_fault(request);

    *out = NULL;
    if (fault) return client_set_error(error, RQLITE_INVALID, "%s", fault);
    m.tables = (char **)request->tables; /* packed, not changed */
    m.n_tables = request->n_tables;
    m.ddl = request->ddl;
    const struct rqlite_request r = {.timeout_ms = request->timeout_ms,
                                     .on_ready = request->on_ready,
                                     .arg = request->arg};
    struct follow *f = calloc(1, sizeof *f);
    struct blob *packed = f ? pb_pack(&m.base, 0) : NULL;
    if (packed == NULL || client_new_call(out, db, CALL_CHANGES, packed, &r, NULL)) {
        free(f);
        return client_set_error(error, RQLITE_NOMEM, "out of memory for a call");
    }
    f->from = request->from;
    f->since = request->since;
    f->cluster_id = cluster_id;
    f->timeout_ms = request->timeout_ms;
    arena_init(&f->change, 0);
    buf_init(&f->bytes, 0);
    (*out)->follow = f;
    call_place(*out);
    loop_changed(db);
    return client_set_error(error, RQLITE_OK, "%s", "");
}
