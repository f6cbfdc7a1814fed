/* SPDX-License-Identifier: MIT */
/* Readiness checks, and the reasons that a node is not ready. */
#include "core/node/runtime/calls.h"

/* Does the database answer at all?  Only a failure is of interest. */
struct probe {
    struct row_sink sink;
    struct why *why;
};

static void calls_probe_failed(struct row_sink *s, bool read_side, const char *text,
                               size_t len)
{
    (void)read_side;
    (void)why_set(LIST_ITEM(s, struct probe, sink)->why, ERR_SQL, "%.*s", (int)len, text);
}

static const struct row_sink_ops probe_ops = {.columns = null_columns,
                                              .row = null_row,
                                              .rows_end = null_rows_end,
                                              .written = null_written,
                                              .failed = calls_probe_failed,
                                              .request_failed = calls_probe_failed};

static void calls_ready_on_reader(struct reader_job *j, struct db_reader *r)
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

static void calls_ready_applied(struct request *c, void *owner)
{
    calls_submit(owner, c, READER_FIRST, calls_ready_on_reader);
}

bool node_is_filled(struct node *n)
{
    return calls_has_caught_up(n) &&
           (atomic_load(&n->is_leader) || !calls_is_unfilled(n));
}

static void calls_explain_turned_away(struct node *n, struct why *why)
{
    pthread_mutex_lock(&n->lock);
    (void)why_set(why, ERR_NOT_READY,
                  "node %s is listed with another data directory. " NODE_TURNED_AWAY
                  "%s%.300s",
                  n->o.id, n->waits_for[0] ? ": " : "", n->waits_for);
    pthread_mutex_unlock(&n->lock);
}

static void calls_explain_unfilled(struct node *n, struct why *why)
{
    uint64_t applied = applier_index(n->applier), to = atomic_load(&n->first_commit);

    if (raft_commit(n->raft) > to) to = raft_commit(n->raft);
    if (applied < to)
        (void)why_set(why, ERR_NOT_READY,
                      "this node catches up: it has applied %" PRIu64 " of %" PRIu64
                      " entries",
                      applied, to);
    else
        (void)why_set(why, ERR_NOT_READY, "%s",
                      atomic_load(&n->joining)
                          ? "this node is joining its cluster"
                          : "the leader is new, and has not yet told what is committed");
}

/* Who restarts one node after the other must not go on to the next yet. */
static bool calls_awaits_vote(const struct node *n)
{
    return node_wants_to_vote(n) && !atomic_load(&n->votes);
}

static void calls_explain_no_vote(struct node *n, struct why *why)
{
    pthread_mutex_lock(&n->lock);
    (void)why_set(why, ERR_NOT_READY,
                  "this node has no vote yet, and asks the leader for it (a read-only "
                  "node needs -raft-non-voter)%s%.300s",
                  n->waits_for[0] ? ": " : "", n->waits_for);
    pthread_mutex_unlock(&n->lock);
}

static bool calls_may_hold_ready(struct node *n, const struct request *c)
{
    uint64_t now = node_now_ms(n);

    return atomic_load(&n->open) && node_has_leader(n) && !atomic_load(&n->failed) &&
           now - n->leader_found_ms < SETTLE_MS &&
           now - c->since_ms < request_wait_ms(c->timeout_ns, SETTLE_MS);
}

static void calls_check_ready(struct node *n, struct request *c, bool closing)
{
    struct request_ready *r = LIST_ITEM(c, struct request_ready, base);
    uint64_t timeout_ms = request_wait_ms(c->timeout_ns, READY_WAIT_MS);

    watch_explain(&n->watch, node_now_ms(n), r->writes, sizeof r->writes);
    if (atomic_load(&n->unsound)) {
        r->stage = READY_STORE;
        (void)why_set(&c->why, ERR_NOT_READY, "%s", n->unsound_why);
        c->settled(c);
    } else if (room_awaited(&n->room)) {
        r->stage = READY_STORE;
        room_explain(&n->room, &c->why);
        c->settled(c);
    } else if (atomic_load(&n->turned_away)) {
        r->stage = READY_STORE;
        calls_explain_turned_away(n, &c->why);
        c->settled(c);
    } else if (atomic_load(&n->restoring)) {
        r->stage = READY_STORE;
        (void)why_set(&c->why, ERR_NOT_READY, NODE_RESTORING);
        c->settled(c);
    } else if (atomic_load(&n->joining) || !node_is_filled(n)) {
        if (!closing && calls_may_hold_ready(n, c)) {
            c->next = n->readies;
            n->readies = c;
            return;
        }
        r->stage = READY_STORE;
        if (!r->writes[0]) calls_explain_unfilled(n, &c->why);
        c->settled(c);
    } else if (calls_awaits_vote(n)) {
        r->stage = READY_STORE;
        calls_explain_no_vote(n, &c->why);
        c->settled(c);
    } else if (closing) {
        r->stage = READY_NO_LEADER;
        c->settled(c);
    } else if (r->sync) {
        uint64_t index = raft_commit(n->raft);

        if (r->sync_index > index) index = r->sync_index;
        r->stage = READY_SYNC; /* should the wait end in a time-out */
        c->resume = calls_ready_applied;
        member_wait_applied(n->member, c, index, timeout_ms, node_now_ms(n));
    } else {
        calls_ready_applied(c, n);
    }
}

static void calls_deliver_ready(struct mail *m, void *arg)
{
    struct request *c = LIST_ITEM(m, struct request, mail);

    c->since_ms = node_now_ms(arg);
    calls_check_ready(arg, c, false);
}

void calls_readies(struct node *n, bool closing)
{
    struct request *c = n->readies, *next;

    for (n->readies = NULL; c; c = next) {
        next = c->next;
        calls_check_ready(n, c, closing);
    }
}

/* That it has joined is told by another thread, which wakes nobody. */
uint64_t calls_readies_deadline_ms(const struct node *n)
{
    return n->readies ? node_now_ms(n) + SETTLE_LOOK_MS : UINT64_MAX;
}

void node_set_joining(struct node *n, bool joining)
{
    atomic_store(&n->joining, joining);
    if (!joining) node_waits_for(n, "");
}

void node_waits_for(struct node *n, const char *text)
{
    pthread_mutex_lock(&n->lock);
    snprintf(n->waits_for, sizeof n->waits_for, "%s", text);
    pthread_mutex_unlock(&n->lock);
}

static void calls_why_no_leader(struct node *n, char *out, size_t size)
{
    node_why_no_leader(n, out, size);
    if (out[0]) return;
    pthread_mutex_lock(&n->lock);
    snprintf(out, size, "%s", n->waits_for);
    pthread_mutex_unlock(&n->lock);
}

void node_explain_no_leader(struct node *n, struct why *why)
{
    char reason[sizeof why->text];

    if (why->code != ERR_NO_LEADER) return;
    calls_why_no_leader(n, reason, sizeof reason);
    if (reason[0]) (void)why_set(why, ERR_NO_LEADER, "leader not found: %.490s", reason);
}

static void calls_ready_meanwhile(struct request *request, void *owner)
{
    struct request_ready *c = LIST_ITEM(request, struct request_ready, base);

    c->stage = READY_STORE;
    room_explain(&((struct node *)owner)->room, &request->why);
    request->settled(request);
}

void node_ready(struct node *n, struct request *q)
{
    struct request_ready *c = LIST_ITEM(q, struct request_ready, base);
    c->base.owner = n;
    c->stage = READY_OK;
    if (c->base.no_leader) {
        c->base.settled(&c->base);
        return;
    }
    if (!node_has_leader(n)) {
        c->stage = READY_NO_LEADER;
        calls_why_no_leader(n, c->base.why.text, sizeof c->base.why.text);
        c->base.settled(&c->base);
        return;
    }
    if (room_hangs(&n->room)) {
        calls_ready_meanwhile(&c->base, n);
        return;
    }
    if (!node_ask(n, &c->base, calls_deliver_ready, calls_ready_meanwhile)) {
        c->stage = READY_NO_LEADER;
        c->base.settled(&c->base);
    }
}
