/* SPDX-License-Identifier: MIT */
/* GET /db/changes [change-streams]: records of the feed as events, one for each entry; and before
 * them, if they are asked for, those of a file with the rows that there are. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "core/db/feed/feed.h"
#include "gateway/rqlite/api.h"
#include "gateway/rqlite/sse.h"
#include "gateway/http/stream.h"
#include "gateway/json/group.h"

enum { TABLES_BYTES = 16 << 10 };

static const struct api_endpoint endpoint = {API_FILE, "changes", EVENTS_TYPE};

struct follower { /* in the exchange's arena */
    struct events events;
    struct feed *feed;
    struct feed_cursor cursor;
    const char *const *tables; /* NULL: all */
    struct group_form form;
    bool ddl;
    uint64_t told; /* the last id that the client has; UINT64_MAX: none */

    struct {
        int fd; /* owned; -1: they have been sent, or are not wanted */
        uint64_t offset, size, pieces;
    } rows;

    struct buf in, out; /* records; what is not sent yet */
    struct share memory;
    size_t whole;  /* of out, so much is whole events */
    uint64_t open; /* the entry whose event is not; 0: there is none */

    struct aside aside;
    struct why why; /* of what was taken last */
    bool busy;      /* aside, which has all of this but events */
    bool ended;     /* meanwhile */
};

/* A row is in both, and unpacked, and text may take six times its bytes. */
static bool follow_cover(struct follower *f, size_t in, size_t out)
{
    return budget_share_cover(&f->memory, 2 * (uint64_t)in + out);
}

static bool follow_may_read(struct buf *b, size_t bytes)
{
    struct follower *f = LIST_ITEM(b, struct follower, in);

    return follow_cover(f, bytes, f->out.cap);
}

static bool follow_may_write(struct buf *b, size_t bytes)
{
    struct follower *f = LIST_ITEM(b, struct follower, out);

    return follow_cover(f, f->in.cap, bytes);
}

static void follow_say_too_old(struct feed *feed, char *out, size_t size)
{
    struct feed_state now;

    feed_state(feed, &now);
    snprintf(out, size,
             "too old: this node keeps the changes behind index %" PRIu64
             " (by -changes-max-size, or after a snapshot, a recovery or damage). Start "
             "from a backup at index %" PRIu64
             " or later: /db/backup?raft_index gives one, and its index in "
             "the header " API_INDEX
             ". Or start from the rows there are: /db/changes?snapshot=1",
             now.floor, now.floor);
}

/* --- events --------------------------------------------------------------------------- */

static bool follow_wants(const struct follower *f, const Rqlite__Change *c)
{
    if (c->op == RQLITE__CHANGE__OP__DDL) return f->ddl;
    if (c->op == RQLITE__CHANGE__OP__LOAD || !f->tables) return true;
    for (const char *const *t = f->tables; *t; t++)
        if (strcasecmp(*t, c->table) == 0) return true;
    return false;
}

static void follow_put_id(struct follower *f, struct buf *out, uint64_t index)
{
    buf_printf(out, "id: %" PRIu64 "\n", index);
    f->told = index;
}

static void follow_close(struct follower *f)
{
    if (!f->open) return;
    if (f->rows.fd >= 0)
        buf_printf(&f->out, "],\"snapshot\":%" PRIu64 "}", ++f->rows.pieces);
    else
        group_close(&f->out, 0);
    buf_append_str(&f->out, "\n\n");
    f->whole = f->out.len;
    f->open = 0;
}

static void follow_put(struct follower *f, const struct feed_record *r,
                       const Rqlite__Change *c, struct arena *a)
{
    bool first = !f->open || (f->rows.fd < 0 && r->index != f->open);

    if (first) {
        follow_close(f);
        if (c->op == RQLITE__CHANGE__OP__LOAD) buf_append_str(&f->out, "event: load\n");
        if (f->rows.fd < 0) follow_put_id(f, &f->out, r->index);
        buf_append_str(&f->out, "data: ");
        group_open(&f->out, r->index, r->time_ms);
        f->open = r->index;
    }
    group_put(&f->out, c, first, &f->form, a);
}

static enum err follow_put_all(struct follower *f, struct why *why)
{
    struct feed_record r;
    struct arena a;
    Rqlite__Change *c;
    enum err e = ERR_OK;

    arena_init(&a, 0);
    for (size_t at = 0; !e && feed_record_next(&f->in, &at, &r); arena_reset(&a)) {
        e = group_unpack(&c, &a, &r, why);
        if (!e && follow_wants(f, c)) follow_put(f, &r, c, &a);
    }
    arena_fini(&a);
    return e;
}

/* A small event that is not whole waits for the next turn: so the client can be told if there is
 * no more of it. */
static void follow_send(struct follower *f)
{
    struct buf rest;
    size_t keeps = f->out.len - f->whole;

    buf_init(&rest, 0);
    if (keeps < STREAM_PIECE && !(f->events.within && f->whole == 0)) {
        buf_append(&rest, f->out.data + f->whole, keeps);
        buf_truncate(&f->out, f->whole);
    }
    buf_fini(&f->in);
    budget_share_end(&f->memory); /* the stream counts it from here on */
    events_send(&f->events, &f->out);
    buf_fini(&f->out);
    buf_append(&f->out, rest.data, rest.len);
    if (buf_error(&rest)) f->out.error = ERR_NOMEM;
    buf_fini(&rest);
    f->whole = 0;
}

/* --- turns ---------------------------------------------------------------------------- */

static void follow_end_rows(struct follower *f)
{
    if (f->rows.fd < 0) return;
    close(f->rows.fd);
    f->rows.fd = -1;
}

static enum err follow_take_rows(struct follower *f, struct why *why)
{
    enum err e = ERR_OK;

    if (f->rows.offset < f->rows.size)
        e = feed_record_read_fd(f->rows.fd, f->rows.offset, f->rows.size, STREAM_PIECE,
                                &f->in, why);
    f->rows.offset += f->in.len;
    if (!e) e = follow_put_all(f, why);
    follow_close(f);
    if (e || f->rows.offset < f->rows.size) return e;
    follow_end_rows(f);
    buf_append_str(&f->out, "event: ready\n");
    follow_put_id(f, &f->out, f->cursor.since);
    buf_printf(&f->out, "data: {\"index\":%" PRIu64 ",\"events\":[]}\n\n",
               f->cursor.since);
    f->whole = f->out.len;
    return ERR_OK;
}

static enum err follow_take_changes(struct follower *f, struct why *why)
{
    enum err e = feed_read(f->feed, &f->cursor, &f->in, why);

    if (e == ERR_NOT_FOUND) follow_say_too_old(f->feed, why->text, sizeof why->text);
    if (!e) e = follow_put_all(f, why);
    if (!e && f->open != f->cursor.within) follow_close(f);
    return e;
}

static void follow_fini(struct follower *f)
{
    follow_end_rows(f);
    holds_give(&f->events.x->file);
    buf_fini(&f->in);
    buf_fini(&f->out);
    budget_share_end(&f->memory);
}

static void follow_go_on(struct follower *f)
{
    if (buf_error(&f->in) || buf_error(&f->out)) {
        events_fail(
            &f->events, ERR_BUSY,
            "there is no memory for the next change now (-http-max-memory); go on later");
    } else if (f->why.code) {
        events_fail(&f->events, f->why.code, f->why.text);
    } else {
        follow_send(f);
        if (f->cursor.at_end)
            events_await(&f->events, f->cursor.news);
        else
            events_again(&f->events);
    }
}

static void follow_take_aside(struct aside *a)
{
    struct follower *f = LIST_ITEM(a, struct follower, aside);

    f->cursor.hurries = false;
    f->why.code =
        f->rows.fd >= 0 ? follow_take_rows(f, &f->why) : follow_take_changes(f, &f->why);
}

static void follow_on_taken(struct aside *a)
{
    struct follower *f = LIST_ITEM(a, struct follower, aside);

    f->busy = false;
    if (f->rows.fd < 0) holds_give(&a->x->file);
    if (f->ended)
        follow_fini(f);
    else
        follow_go_on(f);
}

/* Here only what the feed has in memory.  Files may hang, and have the large rows [A8]. */
static void follow_turn(struct events *events)
{
    struct follower *f = LIST_ITEM(events, struct follower, events);

    if (f->busy) return;
    f->cursor.hurries = true;
    f->why.code = f->rows.fd >= 0 ? ERR_BUSY : follow_take_changes(f, &f->why);
    if (f->why.code != ERR_BUSY) {
        follow_go_on(f);
        return;
    }
    f->busy = true;
    f->aside = (struct aside){
        .x = events->x, .work = follow_take_aside, .then = follow_on_taken};
    events_aside(&f->aside);
}

/* Who wants few tables would else come back with an index that is too old. */
static void follow_beat(struct events *events, struct buf *out)
{
    struct follower *f = LIST_ITEM(events, struct follower, events);

    if (!f->busy && f->rows.fd < 0 && !f->open && f->cursor.at_end &&
        f->told != f->cursor.since)
        follow_put_id(f, out, f->cursor.since);
}

static void follow_end(struct events *events)
{
    struct follower *f = LIST_ITEM(events, struct follower, events);

    f->ended = true;
    if (!f->busy) follow_fini(f);
}

static void follow_begin(struct follower *f, struct http_exchange *x, uint64_t since)
{
    static const struct events_ops ops = {&sse_format, follow_turn, follow_beat,
                                          follow_end};

    f->cursor.since = since;
    buf_init(&f->in, 0);
    buf_init(&f->out, 0);
    f->in.may_hold = follow_may_read;
    f->out.may_hold = follow_may_write;
    f->memory.budget = x->memory.budget;
    if (f->told != since && f->rows.fd < 0) { /* a browser comes back with that */
        follow_put_id(f, &f->out, since);
        buf_append_u8(&f->out, '\n');
        f->whole = f->out.len;
    }
    events_begin(&f->events, x, &ops, since);
}

/* --- the request ---------------------------------------------------------------------- */

static bool follow_is_on(const struct params *p, enum param which)
{
    const char *value = params_text(p, which).s;

    return params_has(p, which) && strcmp(value, "0") != 0 &&
           strcasecmp(value, "false") != 0;
}

/* NULL: x is answered. */
static struct follower *follow_new(struct http_exchange *x, const struct params *p)
{
    struct follower *f = arena_calloc(&x->arena, 1, sizeof *f);

    if (!f || !api_split_tables(x, params_text(p, PARAM_tables).s, &f->tables)) {
        http_respond_no_memory(x);
        return NULL;
    }
    f->feed = router_feed(backend_of(x)->router);
    f->form.exact = params_has(p, PARAM_exact);
    f->form.blob_array = params_has(p, PARAM_blob_array);
    f->ddl = follow_is_on(p, PARAM_ddl);
    f->told = UINT64_MAX;
    f->rows.fd = -1;
    return f;
}

static void follow_on_rows(struct api_call *a)
{
    struct request_backup *c = &a->c.backup;
    struct follower *f = NULL;
    struct why why;

    if (c->base.why.code)
        errors_respond_failed(a->x, a->params, a->endpoint, &c->base);
    else if (holds_leave_room(&a->x->file, a->x->thread->gateway->options.scratch_dir,
                              c->size, &why))
        http_respond_busy(a->x, why.text);
    else
        f = follow_new(a->x, a->params);
    if (!f && !c->base.why.code) close(c->fd);
    if (!f) return;
    f->rows.fd = c->fd;
    f->rows.size = c->size;
    follow_begin(f, a->x, c->base.raft_index);
}

static void follow_ask_rows(struct http_exchange *x, const struct params *p,
                            const char *const *tables)
{
    struct api_call *a;
    struct why why;

    if (http_hold_file(x, HOLD_BACKUP, &why)) {
        http_respond_busy(x, why.text);
        return;
    }
    a = api_call_new(x, p, &endpoint, follow_on_rows);
    if (!a) return;
    a->c.base.no_leader = a->c.backup.placed = true;
    a->c.backup.format = DB_BACKUP_ROWS;
    a->c.backup.tables = tables;
    a->c.backup.fd = -1;
    api_submit(a, REQUEST_BACKUP);
}

static void follow_on_index(struct api_call *a)
{
    const struct why *why = &a->c.base.why;
    struct follower *f;

    if (why->code == ERR_CONFLICT) {
        http_respond_text(a->x, 409, why->text);
    } else if (why->code) {
        http_respond_busy(a->x, why->text);
    } else if ((f = follow_new(a->x, a->params))) {
        f->told = a->c.query.request->needs_index;
        follow_begin(f, a->x, f->told);
    }
}

/* This node may be behind, or the index is of another cluster.  Only the leader can tell. */
static void follow_ask_index(struct http_exchange *x, const struct params *p,
                             uint64_t index)
{
    Rqlite__QueryRequest *m = arena_alloc(&x->arena, sizeof *m);
    struct api_call *a = m ? api_call_new(x, p, &endpoint, follow_on_index) : NULL;

    if (!m) http_respond_no_memory(x);
    if (!a) return;
    rqlite__query_request__init(m);
    m->level = RQLITE__LEVEL__WEAK;
    m->needs_index = index;
    a->c.base.redirect = a->c.base.no_leader = false;
    a->c.query.request = m;
    a->c.query.arena = &x->arena;
    api_submit(a, REQUEST_QUERY);
}

static void follow_from(struct follower *f, struct http_exchange *x,
                        const struct params *p, const char *index,
                        const struct feed_state *now)
{
    size_t digits = strspn(index, "0123456789");
    struct why why;

    f->told = strtoull(index, NULL, 10);
    if (digits == 0 || digits > 19 || index[digits]) {
        http_respond_text(
            x, 400,
            "since and Last-Event-ID have to be an index: a number, as an event's id");
    } else if (f->told < now->floor) {
        follow_say_too_old(f->feed, why.text, sizeof why.text);
        http_respond_text(x, 410, why.text);
    } else if (f->told > now->index) {
        follow_ask_index(x, p, f->told);
    } else {
        follow_begin(f, x, f->told);
    }
}

static bool follow_names_few(const struct params *p)
{
    const struct param_text list = params_text(p, PARAM_tables);
    size_t commas = 0;

    for (size_t i = 0; i < list.n; i++) commas += list.s[i] == ',';
    return commas < FEED_TABLES_MAX && list.n <= TABLES_BYTES;
}

void api_changes(struct http_exchange *x, const struct params *p)
{
    const char *last = http_header(&x->request, "Last-Event-ID");
    struct feed_state now;

    if (api_refuse_tx(x, p, "a stream of changes")) return;
    if (!follow_names_few(p)) {
        http_respond_text(
            x, 400,
            "at most 256 tables may be named, in 16 KiB: leave out tables to get all");
        return;
    }
    struct follower *f = events_admit(x) ? follow_new(x, p) : NULL;
    if (!f) return;
    feed_state(f->feed, &now);
    if (!feed_is_offered(f->feed))
        http_respond_text(
            x, 501,
            "this node keeps no changes: -changes-max-size is 0, or its SQLite is plain");
    else if (!now.begun)
        http_respond_busy(x, "the database is being made anew");
    else if (last && *last) /* a browser comes back to the address that it began with */
        follow_from(f, x, p, last, &now);
    else if (follow_is_on(p, PARAM_snapshot) && params_has(p, PARAM_since))
        http_respond_text(x, 400,
                          "give since or snapshot, not both: the rows are those of now");
    else if (follow_is_on(p, PARAM_snapshot))
        follow_ask_rows(x, p, f->tables);
    else if (params_has(p, PARAM_since))
        follow_from(f, x, p, params_text(p, PARAM_since).s, &now);
    else
        follow_begin(f, x, now.index);
}
