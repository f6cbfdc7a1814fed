/* SPDX-License-Identifier: MIT */
/*
 * Database.Changes: the change log, after an optional snapshot of the existing rows.
 * gateway/common/events.h schedules it; anything that reads a file runs off the event loop.
 */
#include <strings.h>
#include <unistd.h>

#include "core/db/feed/feed.h"
#include "gateway/common/events.h"
#include "gateway/grpc/encode.h"
#include "gateway/grpc/methods.h"
#include "gateway/json/group.h"

#define TOO_OLD                                                                          \
    "this node no longer has the changes after that position; start from a snapshot"

/* Field numbers in database.proto. */
enum { RESPONSE_CHANGES = 1, RESPONSE_POSITION, RESPONSE_SNAPSHOT };
enum {
    CHANGE_OP = 1,
    CHANGE_TABLE,
    CHANGE_NEW_ID,
    CHANGE_OLD_ID,
    CHANGE_COLUMNS,
    CHANGE_BEFORE,
    CHANGE_AFTER,
    CHANGE_SQL,
    CHANGE_POSITION,
    CHANGE_TIME
};

struct subscription {
    struct events events; /* first */
    struct grpc_call *call;
    struct aside aside;
    bool reading; /* the aside thread owns the fields below */
    bool ended;

    struct feed_cursor cursor;
    int snapshot_fd; /* owned; -1 = none, or sent */
    uint64_t snapshot_offset, snapshot_size;
    struct buf records, out;
    struct share memory;
    struct why why;
};

/* --- encoding ------------------------------------------------------------------------- */

static void grpc_put_values(struct buf *out, unsigned field, Rqlite__Value **values,
                            size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const Rqlite__Value *in = values[i];
        struct db_value v = {.type = DB_NULL};

        if (in->kind_case == RQLITE__VALUE__KIND_INTEGER)
            v = (struct db_value){DB_INTEGER, .u.i = in->integer};
        else if (in->kind_case == RQLITE__VALUE__KIND_REAL)
            v = (struct db_value){DB_REAL, .u.r = in->real};
        else if (in->kind_case == RQLITE__VALUE__KIND_TEXT)
            v = (struct db_value){DB_TEXT, .u.s = {in->text.data, in->text.len}};
        else if (in->kind_case == RQLITE__VALUE__KIND_BLOB)
            v = (struct db_value){DB_BLOB, .u.s = {in->blob.data, in->blob.len}};
        grpc_put_value(out, field, &v);
    }
}

static void grpc_put_change(struct buf *out, const struct feed_record *record,
                            const Rqlite__Change *change)
{
    size_t field = grpc_field_open(out, RESPONSE_CHANGES);

    grpc_put_number(out, CHANGE_OP, change->op); /* numbered alike */
    grpc_put_string(out, CHANGE_TABLE, change->table);
    grpc_put_number(out, CHANGE_NEW_ID, (uint64_t)change->new_row_id);
    grpc_put_number(out, CHANGE_OLD_ID, (uint64_t)change->old_row_id);
    for (size_t i = 0; i < change->n_columns; i++)
        grpc_put_text(out, CHANGE_COLUMNS, change->columns[i],
                      strlen(change->columns[i]));
    grpc_put_values(out, CHANGE_BEFORE, change->before, change->n_before);
    grpc_put_values(out, CHANGE_AFTER, change->after, change->n_after);
    grpc_put_string(out, CHANGE_SQL, change->sql);
    grpc_put_number(out, CHANGE_POSITION, record->index);
    grpc_put_number(out, CHANGE_TIME, record->time_ms);
    grpc_field_close(out, field);
}

static void grpc_changes_close_frame(const struct subscription *s, struct buf *out,
                                     size_t frame)
{
    if (s->snapshot_fd >= 0)
        grpc_put_number(out, RESPONSE_SNAPSHOT, true);
    else
        grpc_put_number(out, RESPONSE_POSITION, s->cursor.since);
    grpc_frame_close(out, frame);
}

static bool grpc_changes_wants(const Rqlite__V1__ChangesRequest *in,
                               const Rqlite__Change *change)
{
    if (change->op == RQLITE__CHANGE__OP__DDL) return in->ddl;
    for (size_t i = 0; i < in->n_tables; i++)
        if (strcasecmp(in->tables[i], change->table) == 0) return true;
    return in->n_tables == 0 || change->op == RQLITE__CHANGE__OP__LOAD;
}

/* Without changes, a message is written only if it is forced. */
static enum err grpc_changes_encode(struct subscription *s, bool forced)
{
    size_t frame = grpc_frame_open(&s->out);
    struct feed_record record;
    struct arena arena;
    enum err e = ERR_OK;

    arena_init(&arena, 0);
    for (size_t at = 0; !e && feed_record_next(&s->records, &at, &record);
         arena_reset(&arena)) {
        Rqlite__Change *change;

        e = group_unpack(&change, &arena, &record, &s->why);
        if (!e && grpc_changes_wants(s->call->message, change))
            grpc_put_change(&s->out, &record, change);
    }
    arena_fini(&arena);
    if (forced || s->out.len > frame + GRPC_PREFIX)
        grpc_changes_close_frame(s, &s->out, frame);
    else
        buf_truncate(&s->out, frame);
    if (s->call->gzip) grpc_frames_compress(&s->out);
    return e;
}

/* --- turns ---------------------------------------------------------------------------- */

/* A record is held three times: as read, decoded and encoded. */
static bool grpc_changes_may_read(struct buf *records, size_t bytes)
{
    return budget_share_cover(&LIST_ITEM(records, struct subscription, records)->memory,
                              3 * (uint64_t)bytes);
}

static void grpc_changes_close_snapshot(struct subscription *s)
{
    if (s->snapshot_fd < 0) return;
    close(s->snapshot_fd);
    s->snapshot_fd = -1;
    holds_give(&s->call->x->file);
}

static void grpc_changes_read(struct aside *a)
{
    struct subscription *s = LIST_ITEM(a, struct subscription, aside);
    uint64_t partial = s->cursor.within;
    bool snapshot_ends = s->snapshot_fd >= 0 && s->snapshot_offset == s->snapshot_size;
    enum err e = ERR_OK;

    if (snapshot_ends) {
        grpc_changes_close_snapshot(s);
    } else if (s->snapshot_fd >= 0) {
        e = feed_record_read_fd(s->snapshot_fd, s->snapshot_offset, s->snapshot_size,
                                STREAM_PIECE, &s->records, &s->why);
        s->snapshot_offset += s->records.len;
    } else {
        e = feed_read(router_feed(backend_of(a->x)->router), &s->cursor, &s->records,
                      &s->why);
    }
    /* Clients wait for the position that completes a snapshot or a large write. */
    s->why.code = e ? e
                    : grpc_changes_encode(
                          s, snapshot_ends || (partial && partial != s->cursor.within));
}

static void grpc_changes_on_read(struct aside *a)
{
    struct subscription *s = LIST_ITEM(a, struct subscription, aside);

    s->reading = false;
    if (buf_error(&s->records) || buf_error(&s->out))
        why_set(&s->why, ERR_NOMEM,
                "no memory for the next change (-http-max-memory); resume later");
    buf_fini(&s->records);
    budget_share_end(&s->memory);
    if (s->why.code)
        events_fail(&s->events, s->why.code, s->why.text);
    else
        events_send(&s->events, &s->out);
    buf_fini(&s->out);
    if (s->ended)
        grpc_changes_close_snapshot(s);
    else if (s->cursor.at_end)
        events_await(&s->events, s->cursor.news);
    else
        events_again(&s->events);
}

static void grpc_changes_turn(struct events *events)
{
    struct subscription *s = (struct subscription *)events;

    if (s->reading) return;
    if (s->snapshot_fd < 0) {
        s->cursor.hurries = true; /* only what is in memory */
        grpc_changes_read(&s->aside);
        if (s->why.code != ERR_BUSY) {
            grpc_changes_on_read(&s->aside);
            return;
        }
    }
    s->cursor.hurries = false;
    s->reading = true;
    events_aside(&s->aside);
}

static void grpc_changes_end(struct events *events)
{
    struct subscription *s = (struct subscription *)events;

    s->ended = true;
    if (!s->reading) grpc_changes_close_snapshot(s);
    grpc_end(s->call, GRPC_STATUS(CANCELLED, NOT_EXECUTED, "cancelled"));
}

static void grpc_changes_heartbeat(struct events *events, struct buf *out)
{
    const struct subscription *s = (struct subscription *)events;

    if (!s->reading) grpc_changes_close_frame(s, out, grpc_frame_open(out));
}

static void grpc_changes_respond(struct events *events)
{
    grpc_respond_stream(events->x->app_state, events->stream);
}

static void grpc_changes_error(struct events *events, enum err code, const char *text,
                               struct buf *out)
{
    (void)out;
    if (code == ERR_ABORTED) code = ERR_BUSY; /* the change log was rebuilt: resume */
    grpc_set_trailers(events->x->app_state,
                      code == ERR_NOT_FOUND ? GRPC_STATUS(OUT_OF_RANGE, REJECTED, TOO_OLD)
                                            : grpc_status_of(code, text, false));
}

static void grpc_changes_on_expired(struct grpc_call *c)
{
    events_fail(c->state, ERR_TIMEOUT, "deadline exceeded");
}

/* --- starting ------------------------------------------------------------------------- */

/* Takes over the file of the snapshot, which may be NULL. */
static void grpc_changes_begin(struct grpc_call *c, uint64_t since,
                               const struct request_backup *snapshot)
{
    static const struct events_format format = {.open = grpc_changes_heartbeat,
                                                .respond = grpc_changes_respond,
                                                .heartbeat = grpc_changes_heartbeat,
                                                .error = grpc_changes_error};
    static const struct events_ops ops = {
        .format = &format, .turn = grpc_changes_turn, .end = grpc_changes_end};
    struct subscription *s = grpc_alloc(c, sizeof *s);

    if (!s && snapshot) close(snapshot->fd);
    if (!s) return;
    *s = (struct subscription){
        .call = c,
        .aside = {.x = c->x, .work = grpc_changes_read, .then = grpc_changes_on_read},
        .cursor.since = since,
        .snapshot_fd = snapshot ? snapshot->fd : -1,
        .snapshot_size = snapshot ? snapshot->size : 0,
        .records.may_hold = grpc_changes_may_read,
        .memory.budget = c->x->memory.budget};
    c->state = s;
    c->busy = true;
    c->on_expired = grpc_changes_on_expired;
    events_begin(&s->events, c->x, &ops, since);
}

static void grpc_changes_on_snapshot(struct grpc_call *c)
{
    const struct request_backup *q = c->state;

    if (grpc_backup_is_ready(c)) grpc_changes_begin(c, q->base.raft_index, q);
}

static void grpc_changes_take_snapshot(struct grpc_call *c)
{
    const Rqlite__V1__ChangesRequest *in = c->message;
    struct request_backup *q = grpc_request_new(c, REQUEST_BACKUP, sizeof *q);

    if (!q || !grpc_table_list(c, &q->tables, in->tables, in->n_tables)) return;
    q->base.no_leader = q->placed = true;
    q->format = DB_BACKUP_ROWS;
    q->fd = -1;
    if (http_hold_file(c->x, HOLD_BACKUP, &q->base.why))
        grpc_fail(c, &q->base.why);
    else
        grpc_submit(c, &q->base, grpc_changes_on_snapshot);
}

static void grpc_changes_on_verified(struct grpc_call *c)
{
    const struct request_query *q = c->state;

    if (q->base.why.code == ERR_CONFLICT)
        grpc_end(c, GRPC_STATUS(OUT_OF_RANGE, REJECTED, q->base.why.text));
    else if (q->base.why.code)
        grpc_fail(c, &q->base.why);
    else if (!grpc_is_cancelled(c))
        grpc_changes_begin(c, q->request->needs_index, NULL);
}

/* Only the leader knows whether this node lags or the position is from another cluster. */
static void grpc_changes_verify(struct grpc_call *c, uint64_t since)
{
    Rqlite__QueryRequest *probe = grpc_alloc(c, sizeof *probe);
    struct request_query *q =
        probe ? grpc_request_new(c, REQUEST_QUERY, sizeof *q) : NULL;

    if (!q) return;
    rqlite__query_request__init(probe);
    probe->needs_index = since;
    q->request = probe;
    q->arena = &c->x->arena;
    grpc_submit(c, &q->base, grpc_changes_on_verified);
}

void grpc_changes(struct grpc_call *c)
{
    const Rqlite__V1__ChangesRequest *in = c->message;
    struct feed_state now;

    if (!events_admit(c->x)) return;
    struct feed *feed = router_feed(backend_of(c->x)->router);
    feed_state(feed, &now);
    uint64_t since = in->start_case == RQLITE__V1__CHANGES_REQUEST__START_SINCE
                         ? in->since
                         : now.index;

    if (in->n_tables > FEED_TABLES_MAX)
        grpc_end(c, GRPC_STATUS(INVALID_ARGUMENT, REJECTED,
                                "at most 256 tables may be named"));
    else if (!feed_is_offered(feed))
        grpc_end(c, GRPC_STATUS(FAILED_PRECONDITION, REJECTED,
                                "this node keeps no changes; see -changes-max-size"));
    else if (!now.begun)
        grpc_end(c,
                 GRPC_STATUS(UNAVAILABLE, NOT_EXECUTED, "the database is being rebuilt"));
    else if (in->start_case == RQLITE__V1__CHANGES_REQUEST__START_SNAPSHOT &&
             in->snapshot)
        grpc_changes_take_snapshot(c);
    else if (since < now.floor)
        grpc_end(c, GRPC_STATUS(OUT_OF_RANGE, REJECTED, TOO_OLD));
    else if (since > now.index)
        grpc_changes_verify(c, since);
    else
        grpc_changes_begin(c, since, NULL);
}
