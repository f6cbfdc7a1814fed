/* SPDX-License-Identifier: MIT */
/* Serves /readyz. */
#include "core/node/serve/internal.h"

#include "core/node/repair/room.h"
#include "core/node/repair/watch.h"

enum {
    READY_WAIT_MS = 1500,
    SETTLE_MS = 900, /* after a leader is found; Kubernetes probes wait for one second */
    SETTLE_LOOK_MS = 5
};

/* Does the database answer at all?  Only a failure is of interest. */
struct probe {
    struct row_sink sink;
    struct why *why;
};

static void ready_probe_failed(struct row_sink *s, bool read_side, const char *text,
                               size_t len)
{
    (void)read_side;
    (void)why_set(LIST_ITEM(s, struct probe, sink)->why, ERR_SQL, "%.*s", (int)len, text);
}

static const struct row_sink_ops probe_ops = {.columns = null_columns,
                                              .row = null_row,
                                              .rows_end = null_rows_end,
                                              .written = null_written,
                                              .failed = ready_probe_failed,
                                              .request_failed = ready_probe_failed};

static void ready_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_ready *c = LIST_ITEM(j, struct request_ready, base.job);
    const struct db_stmt select_1 = {.sql = "SELECT 1", .sql_len = 8};
    const struct db_request req = {.stmts = &select_1, .n = 1};
    struct probe probe = {.sink.ops = &probe_ops, .why = &c->base.why};

    if (r == NULL)
        (void)why_set(&c->base.why, ERR_IO, "no read connection");
    else if (db_reader_query(r, &req, NULL, &probe.sink, &c->base.why) != ERR_OK)
        c->base.why.code = ERR_SQL;
    c->stage = c->base.why.code ? READY_DB : READY_OK;
    c->base.settled(&c->base);
}

static void ready_applied(struct request *c, void *host)
{
    (void)host;
    serve_submit(c->owner, c, READER_FIRST, ready_on_reader);
}

/* A client that sees a new leader in /status probes at once, a moment before the node has caught
 * up. Holding the request for that moment avoids a spurious failure. */
static bool ready_may_hold(struct serve *s, const struct request *c)
{
    uint64_t now = serve_now_ms(s);

    return state_has_leader(s->o.state) &&
           now - state_leader_found_ms(s->o.state) < SETTLE_MS &&
           now - c->since_ms < request_wait_ms(c->timeout_ns, SETTLE_MS);
}

static void ready_check(struct serve *s, struct request *c, bool closing)
{
    struct request_ready *r = LIST_ITEM(c, struct request_ready, base);
    enum node_condition obstacle = state_obstacle(s->o.state, ACCESS_READY);

    watch_explain(s->o.watch, serve_now_ms(s), r->writes, sizeof r->writes);
    if (obstacle == NODE_CATCHING_UP && !closing && ready_may_hold(s, c)) {
        c->next = s->readies;
        s->readies = c;
        schedule_wake(s->o.schedule, serve_run_readiness);
    } else if (obstacle) {
        r->stage = READY_STORE;
        /* A long write is the better explanation for the lag. */
        if (obstacle != NODE_CATCHING_UP || !r->writes[0])
            (void)state_explain(s->o.state, obstacle, ACCESS_READY, &c->why);
        c->settled(c);
    } else if (closing) {
        r->stage = READY_NO_LEADER;
        c->settled(c);
    } else if (r->sync) {
        uint64_t index = raft_commit(s->o.raft);

        if (r->sync_index > index) index = r->sync_index;
        r->stage = READY_SYNC; /* in case the wait times out */
        c->resume = ready_applied;
        member_wait_applied(s->o.member, c, index,
                            request_wait_ms(c->timeout_ns, READY_WAIT_MS),
                            serve_now_ms(s));
    } else {
        ready_applied(c, NULL);
    }
}

static void ready_deliver(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);
    struct request *c = LIST_ITEM(m, struct request, mail);

    (void)host;
    c->since_ms = serve_now_ms(s);
    ready_check(s, c, false);
}

void ready_recheck(struct serve *s, bool closing)
{
    struct request *c = s->readies, *next;

    for (s->readies = NULL; c; c = next) {
        next = c->next;
        ready_check(s, c, closing);
    }
}

/* It polls, because the thread that clears NODE_JOINING does not wake the loop. */
uint64_t serve_run_readiness(void *serve, uint64_t now_ms)
{
    struct serve *s = serve;

    ready_recheck(s, false);
    return s->readies ? now_ms + SETTLE_LOOK_MS : SCHEDULE_NEVER;
}

static void ready_while_hanging(struct request *c, void *host)
{
    struct serve *s = c->owner;

    (void)host;
    LIST_ITEM(c, struct request_ready, base)->stage = READY_STORE;
    room_explain(s->o.room, &c->why);
    c->settled(c);
}

void serve_ready(struct serve *s, struct request *q)
{
    struct request_ready *c = LIST_ITEM(q, struct request_ready, base);
    c->base.owner = s;
    c->stage = READY_OK;
    c->cluster_id = state_identity(s->o.state)->cluster_id;
    c->free_bytes = room_free_bytes(s->o.room);
    if (c->base.no_leader) {
        c->base.settled(&c->base);
        return;
    }
    if (!state_has_leader(s->o.state)) {
        c->stage = READY_NO_LEADER;
        state_why_no_leader(s->o.state, c->base.why.text, sizeof c->base.why.text);
        c->base.settled(&c->base);
        return;
    }
    if (room_hangs(s->o.room)) {
        ready_while_hanging(q, NULL);
        return;
    }
    if (!s->o.ask(s->o.host, q, ready_deliver, ready_while_hanging)) {
        c->stage = READY_NO_LEADER;
        c->base.settled(&c->base);
    }
}
