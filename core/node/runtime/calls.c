/* SPDX-License-Identifier: MIT */
/*
 * calls: the way of a request through the threads [architecture#the-way-of-a-write].
 *
 * A write goes gateway -> node -> wal -> node -> apply -> gateway.  A read at none or
 * weak goes gateway -> reader -> gateway and never meets the node thread; a linearizable
 * one asks there first, and a strong one sends an empty entry through the log.  That
 * proves that this node led when the entry was committed, so what a reader sees after it
 * has been applied is no older than the read; what was applied since is welcome, too.
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/base/fnv.h"
#include "core/base/pb.h"
#include "core/base/text.h"
#include "core/fsm/apply/command.h"
#include "core/node/repair/heal.h"
#include "core/node/runtime/internal.h"
#include "core/node/runtime/past.h"
#include "core/node/snapshotter/snapshots.h"

enum {
    DEFAULT_WAIT_MS = 10000,
    READY_WAIT_MS = 1500,
    SETTLE_MS = 900, /* after a leader is found; probes of Kubernetes wait for a second */
    SETTLE_LOOK_MS = 5,
    STRONG_WAIT_MS = 300000 /* a strong read comes after whatever is written before it */
};

static struct request_query *calls_query_of(struct request *c)
{
    return LIST_ITEM(c, struct request_query, base);
}

void calls_not_leader(struct node *n, struct request *c)
{
    if (atomic_load(&n->has_leader))
        request_fail(c, ERR_NOT_LEADER, "not leader");
    else
        request_fail(c, ERR_NO_LEADER, "leader not found");
}

static bool calls_refuse_closed(struct node *n, struct request *c)
{
    if (!atomic_load_explicit(&n->open, memory_order_relaxed)) {
        request_fail(c, ERR_NOT_OPEN, "store not open");
        return true;
    }
    return calls_refuse_disowned(n, c);
}

bool calls_refuse_disowned(struct node *n, struct request *c)
{
    return atomic_load_explicit(&n->disowned, memory_order_relaxed) &&
           calls_refuse_unsound(n, c);
}

bool calls_refuse_unsound(struct node *n, struct request *c)
{
    char why[sizeof n->unsound_why];

    if (!atomic_load_explicit(&n->unsound, memory_order_relaxed)) return false;
    pthread_mutex_lock(&n->lock);
    memcpy(why, n->unsound_why, sizeof why);
    pthread_mutex_unlock(&n->lock);
    request_fail(c, ERR_NOT_READY, why);
    return true;
}

static bool calls_has_caught_up(struct node *n)
{
    uint64_t first = atomic_load(&n->first_commit);

    if (atomic_load(&n->is_leader)) return atomic_load(&n->caught_up);
    return first > 0 && applier_index(n->applier) >= first;
}

bool node_lacks_entries(struct node *n)
{
    if (!atomic_load_explicit(&n->lost_entries, memory_order_relaxed)) return false;
    if (!calls_has_caught_up(n)) return true;
    atomic_store(&n->lost_entries, false);
    return false;
}

/* What a new leader does not keep of the log was never committed. */
static bool calls_is_unfilled(struct node *n)
{
    uint64_t to = atomic_load_explicit(&n->unfilled_to, memory_order_relaxed), last;

    if (to == 0) return false;
    last = atomic_load(&n->last_index);
    if (applier_index(n->applier) < (to < last ? to : last)) return true;
    atomic_store(&n->unfilled_to, 0);
    return false;
}

bool calls_refuse_unfilled(struct node *n, struct request *c)
{
    if (atomic_load_explicit(&n->joining, memory_order_relaxed)) {
        request_fail(c, ERR_NOT_READY,
                     "this node is joining its cluster, and has not got all data yet");
        return true;
    }
    if (node_lacks_entries(n)) {
        request_fail(c, ERR_NOT_READY,
                     "this node has lost entries of its log, and has no data to show "
                     "until it has them again");
        return true;
    }
    if (!calls_is_unfilled(n)) return false;
    request_fail(
        c, ERR_NOT_READY,
        node_has_leader(n)
            ? "this node was just started, and still applies its log"
            : "this node was started without a leader, who has to tell what of its "
              "log is committed: it has no data to show until then");
    return true;
}

static void calls_begin(struct node *n, struct request *c)
{
    c->owner = n;
    if (!memccpy(c->served_by, n->o.http_addr, '\0', sizeof c->served_by))
        c->served_by[0] = '\0';
}

/* --- writes ----------------------------------------------------------------------- */

static void calls_deliver_execute(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request_execute *c = LIST_ITEM(m, struct request_execute, base.mail);
    struct why why;

    /* It would be answered from data that a majority may be about to refuse. */
    if (heal_is_on_trial(n->heal) && raft_role(n->raft) == RAFT_LEADER &&
        calls_refuse_unsound(n, &c->base))
        return;
    if (room_refuse(&n->room, &c->base)) return;
    if (c->base.entry_type != COMMAND_LOAD && restoring_refuse(n, &c->base)) return;
    if (c->base.entry_type == COMMAND_TRANSACTION && transact_refuse(n, &c->base)) return;
    if ((c->base.entry_type == COMMAND_EXECUTE ||
         c->base.entry_type == COMMAND_TRANSACTION) &&
        skips_refuse(&n->skips, c->request, &why) != ERR_OK)
        request_fail(&c->base, why.code, why.text);
    else
        member_propose(n->member, c, c->base.entry_type, node_now_ms(n));
}

void node_propose(struct node *n, struct request_execute *c, uint8_t type)
{
    struct why why = {0};

    c->base.entry_type = type;
    if (c->request->len > REQUEST_ENTRY_MAX)
        (void)why_set(&why, ERR_TOO_BIG, "the request is too large for the Raft log");
    else if (type == COMMAND_EXECUTE && !c->looked_at)
        (void)!statements_refuse(c->request, &why);
    c->base.mail.deliver = calls_deliver_execute;
    if (!why.code && loop_post_in_turn(n->loop, &c->base.mail)) return;
    if (!why.code) (void)why_set(&why, ERR_NOT_OPEN, "store not open");
    request_fail(&c->base, why.code, why.text);
}

void node_execute(struct node *n, struct request *q)
{
    struct request_execute *c = LIST_ITEM(q, struct request_execute, base);
    bool open = atomic_load_explicit(&n->open, memory_order_relaxed) &&
                !atomic_load_explicit(&n->disowned, memory_order_relaxed);

    if (!open || !atomic_load(&n->is_leader)) {
        if (!calls_refuse_closed(n, &c->base)) calls_not_leader(n, &c->base);
        return;
    }
    calls_begin(n, &c->base);
    node_propose(n, c, COMMAND_EXECUTE);
}

/* --- reads ------------------------------------------------------------------------ */

void calls_refuse_late(struct reader_job *j, const char *why)
{
    char text[128];

    snprintf(text, sizeof text, "%s; try again later", why);
    request_fail(LIST_ITEM(j, struct request, job), ERR_BUSY, text);
}

void calls_submit(struct node *n, struct request *c, enum reader_kind kind,
                  void (*run)(struct reader_job *j, struct db_reader *r))
{
    c->job.kind = kind;
    c->job.run = run;
    c->job.refuse = calls_refuse_late;
    readers_submit(n->readers, &c->job);
}

bool calls_view_query(struct db_request *out, struct request_query *c,
                      const struct db_reader *r)
{
    struct why why = {0};

    if (r == NULL)
        (void)why_set(&why, ERR_IO, "no read connection");
    else if (command_query(out, c->arena, c->request, &why) == ERR_OK)
        return true;
    request_fail(&c->base, why.code, why.text);
    return false;
}

struct db_stop calls_stop_of(const struct request *c)
{
    return (struct db_stop){.cancelled = &c->cancelled,
                            .in_the_way = c->job.in_the_way,
                            .awaited = c->job.awaited};
}

static void calls_read_now(struct reader_job *j, struct db_reader *r)
{
    struct request_query *c = LIST_ITEM(j, struct request_query, base.job);
    const struct db_stop stop = calls_stop_of(&c->base);
    struct db_request req;

    /* What it has waited for may be gone by now: the node heals from an older snapshot. */
    if (calls_refuse_unsound(c->base.owner, &c->base)) return;
    if (!calls_view_query(&req, c, r)) return;
    if (c->base.sink) { /* else it was only about needs_index */
        c->base.sink->pace = SINK_WAITS;
        c->base.why.code = db_reader_query(r, &req, &stop, c->base.sink, &c->base.why);
    }
    c->base.settled(&c->base);
}

/* Member's resume: what the read had to wait for has been applied. */
static void calls_resume_read(struct request *c, void *owner)
{
    calls_submit(owner, c, READER_READ,
                 c->kind == REQUEST_TRANSACT ? transact_on_reader : calls_read_now);
}

static void calls_deliver_ready_read(struct mail *m, void *arg)
{
    struct node *n = arg;

    member_wait_ready(n->member, LIST_ITEM(m, struct request, mail), DEFAULT_WAIT_MS,
                      node_now_ms(n));
}

static uint64_t calls_read_wait_ms(const struct request_query *c, uint64_t otherwise)
{
    return request_wait_ms(c->request->linearizable_timeout_ns, otherwise);
}

static void calls_deliver_strong(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request_query *c = calls_query_of(LIST_ITEM(m, struct request, mail));

    member_propose_query(n->member, c, calls_read_wait_ms(c, STRONG_WAIT_MS),
                         node_now_ms(n));
}

static void calls_deliver_linearizable(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request_query *c = calls_query_of(LIST_ITEM(m, struct request, mail));
    uint64_t wait_ms = calls_read_wait_ms(c, DEFAULT_WAIT_MS);

    /* The first such read of a term goes through the log, as the reference does it:
     * clients see its raft_index. */
    if (member_strong_read_term(n->member) != raft_term(n->raft))
        member_propose_query(n->member, c, wait_ms, node_now_ms(n));
    else
        member_read(n->member, &c->base, wait_ms, node_now_ms(n));
}

/* A leader whose lease has ended may have been paused, and another one elected. */
static bool calls_stale(struct node *n, const Rqlite__QueryRequest *q)
{
    uint64_t as_of, now;

    if (q->freshness_ns <= 0 || node_now_ms(n) < atomic_load(&n->lease_end_ms))
        return false;
    as_of = q->freshness_strict ? node_data_ms(n) : atomic_load(&n->in_touch_ms);
    now = node_now_ms(n);
    return as_of == 0 || (now - as_of) * 1000000 > (uint64_t)q->freshness_ns;
}

/* On reader r, if we are on one already and may keep it; else on whichever is free. */
static void calls_read_soon(struct node *n, struct request_query *c, struct db_reader *r)
{
    if (r && readers_may_read(n->readers, &c->base.job))
        calls_read_now(&c->base.job, r);
    else
        calls_resume_read(&c->base, n);
}

/* level: what it comes to on this node (auto has been resolved). */
static void calls_serve_read(struct node *n, struct request_query *c, Rqlite__Level level,
                             struct db_reader *r)
{
    void (*deliver)(struct mail * m, void *node) = NULL;

    if (level == RQLITE__LEVEL__NONE) {
        if (calls_refuse_unsound(n, &c->base) || calls_refuse_unfilled(n, &c->base))
            return;
        if (calls_stale(n, c->request))
            request_fail(&c->base, ERR_STALE, "stale read");
        else
            calls_read_soon(n, c, r);
        return;
    }
    if (!atomic_load(&n->is_leader)) {
        calls_not_leader(n, &c->base);
        return;
    }
    if (restoring_refuse(n, &c->base)) return;
    if (level == RQLITE__LEVEL__WEAK && !atomic_load(&n->caught_up)) {
        deliver = calls_deliver_ready_read;
    } else if (level == RQLITE__LEVEL__WEAK &&
               node_now_ms(n) < atomic_load(&n->lease_end_ms)) {
        calls_read_soon(n, c, r);
        return;
    } else { /* weak, too, if others may lead by now: the node thread may be stuck */
        deliver = level == RQLITE__LEVEL__STRONG ? calls_deliver_strong
                                                 : calls_deliver_linearizable;
    }
    c->base.resume = calls_resume_read;
    if (!node_post(n, &c->base.mail, deliver))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}

static Rqlite__Level calls_resolve_level(const struct node *n, Rqlite__Level level)
{
    if (level != RQLITE__LEVEL__AUTO) return level;
    return n->o.non_voter && !atomic_load(&n->votes) ? RQLITE__LEVEL__NONE
                                                     : RQLITE__LEVEL__WEAK;
}

void node_query(struct node *n, struct request *q)
{
    struct request_query *c = LIST_ITEM(q, struct request_query, base);
    if (calls_refuse_closed(n, &c->base)) return;
    if (c->request->needs_index && past_is_beyond(n, c->request->needs_index)) {
        request_fail(q, ERR_CONFLICT,
                     "this cluster has not come to that index: is it another's? Start "
                     "from the rows there are");
        return;
    }
    calls_begin(n, &c->base);
    calls_serve_read(n, c, calls_resolve_level(n, c->request->level), NULL);
}

/* Only what opens one asks how new the state is. */
void node_transact(struct node *n, struct request *q)
{
    struct request_query *c = calls_query_of(q);
    bool asks_quorum =
        c->request->tx_opens && (c->request->level == RQLITE__LEVEL__LINEARIZABLE ||
                                 c->request->level == RQLITE__LEVEL__STRONG);

    if (calls_refuse_closed(n, q)) return;
    calls_begin(n, q);
    c->writes = true;
    if (c->request->tx_opens || !atomic_load(&n->is_leader))
        calls_serve_read(
            n, c, asks_quorum ? RQLITE__LEVEL__LINEARIZABLE : RQLITE__LEVEL__WEAK, NULL);
    else
        calls_resume_read(q, n);
}

/* --- /db/request: reads or writes, which only a look at the database tells -------- */

static void calls_write_done(struct request *w)
{
    struct request_query *c = LIST_ITEM(w, struct request_query, write.base);

    blob_unref(c->write.request);
    c->base.raft_index = w->raft_index;
    c->base.why = w->why;
    c->base.settled(&c->base);
}

static void calls_request_writes(struct node *n, struct request_query *c)
{
    Rqlite__ExecuteRequest x = RQLITE__EXECUTE_REQUEST__INIT;
    const Rqlite__QueryRequest *q = c->request;

    x.n_statements = q->n_statements;
    x.statements = q->statements;
    x.transaction = q->transaction;
    x.noparse = q->noparse;
    x.rows = true;
    x.qualify_columns = q->qualify_columns;
    x.db_timeout_ns = q->db_timeout_ns;
    x.max_steps = request_max_steps(q->db_timeout_ns);
    x.once_key = q->once_key;
    x.once_print = q->once_print;
    x.once_serial = q->once_serial;
    x.no_keys = q->no_keys;
    c->write.request = pb_pack(&x.base, REQUEST_SPARE);
    if (c->write.request == NULL) {
        request_fail(&c->base, ERR_NOMEM, "out of memory");
        return;
    }
    c->writes = true;
    c->write.base.settled = calls_write_done;
    c->write.base.why = (struct why){0}; /* the call may have been here before */
    c->write.base.sink = c->base.sink;
    node_execute(n, &c->write.base);
}

static void calls_request_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_query *c = LIST_ITEM(j, struct request_query, base.job);
    struct node *n = c->base.owner;
    Rqlite__Level level = calls_resolve_level(n, c->request->level);
    const struct db_stop stop = calls_stop_of(&c->base);
    struct db_request req;
    bool reads;

    if (atomic_load(&n->unsound)) { /* nothing here can tell reads from writes */
        if (level != RQLITE__LEVEL__NONE && !atomic_load(&n->is_leader))
            calls_not_leader(n, &c->base);
        else if (!calls_refuse_unsound(n, &c->base))
            node_request(n, &c->base);
        return;
    }
    if (level == RQLITE__LEVEL__NONE && calls_refuse_unfilled(n, &c->base)) return;
    if (!calls_view_query(&req, c, r)) return;
    if (db_reader_is_read_only(r, &req, &stop, &reads, &c->base.why))
        c->base.settled(&c->base);
    else if (reads)
        calls_serve_read(n, c, level, r);
    else
        calls_request_writes(n, c);
}

void node_request(struct node *n, struct request *q)
{
    struct request_query *c = LIST_ITEM(q, struct request_query, base);
    if (calls_refuse_closed(n, &c->base)) return;
    calls_begin(n, &c->base);
    calls_submit(n, &c->base, READER_FIRST, calls_request_on_reader);
}

/* --- the rest --------------------------------------------------------------------- */

static void calls_analyze_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_analyze *c = LIST_ITEM(j, struct request_analyze, base.job);

    if (r == NULL) {
        request_fail(&c->base, ERR_IO, "no read connection");
        return;
    }
    const struct db_stop stop = calls_stop_of(&c->base);

    (void)!db_reader_check_syntax(r, c->sql, c->n, c->timeout_ns, &stop, c->errors,
                                  &c->base.why);
    c->base.settled(&c->base);
}

void node_analyze(struct node *n, struct request *q)
{
    struct request_analyze *c = LIST_ITEM(q, struct request_analyze, base);
    if (calls_refuse_closed(n, &c->base)) return;
    c->base.owner = n;
    calls_submit(n, &c->base, READER_FIRST, calls_analyze_on_reader);
}

enum err node_nodes(struct node *n, struct request_nodes *c)
{
    uint64_t begun = clock_mono_ns(n->o.clock);
    size_t count = 0;

    if (!atomic_load(&n->open))
        return why_set(&c->base.why, ERR_NOT_OPEN,
                       c->leader_only ? "leader not found"
                                      : "store nodes: store not open");
    pthread_mutex_lock(&n->lock);
    if (c->leader_only && n->leader_id[0] == '\0') {
        pthread_mutex_unlock(&n->lock);
        return why_set(&c->base.why, ERR_NO_LEADER, "leader not found");
    }
    c->nodes = arena_calloc(c->arena, n->view.n + 1, sizeof *c->nodes);
    for (size_t i = 0; c->nodes && i < n->view.n; i++) {
        const struct raft_member *m = &n->view.members[i];
        struct node_view *v = &c->nodes[count];
        bool self = strcmp(m->id, n->o.id) == 0;
        bool away = self && atomic_load(&n->turned_away);

        if (!m->voter && !c->nonvoters && !c->leader_only) continue;
        if (c->leader_only && strcmp(m->id, n->leader_id) != 0) continue;
        v->id = arena_strdup(c->arena, m->id);
        v->addr = arena_strdup(c->arena, m->addr);
        v->voter = m->voter;
        v->directory = m->directory;
        v->reachable = self && !away;
        v->leader = self && strcmp(m->id, n->leader_id) == 0;
        v->version = self ? n->o.version : "";
        v->api_addr = self ? arena_printf(c->arena, "%s://%s",
                                          n->o.https ? "https" : "http", n->o.http_addr)
                           : "";
        v->error = away ? NODE_OTHER_DIRECTORY : self ? "" : "not contacted";
        v->time_ns = clock_mono_ns(n->o.clock) - begun + 1;
        count++;
    }
    c->n = count;
    pthread_mutex_unlock(&n->lock);
    return arena_failed(c->arena) ? why_set(&c->base.why, ERR_NOMEM, "out of memory")
                                  : ERR_OK;
}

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

/* --- membership and leadership ---------------------------------------------------- */

/* What has been applied at its index is the change only if it is of the same term. */
static void calls_changed_resume(struct request *c, void *owner)
{
    struct node *n = owner;
    const struct request_change *x = LIST_ITEM(c, struct request_change, base);

    if (raft_term_of(n->raft, x->index) == x->term)
        c->settled(c);
    else
        request_fail(c, ERR_LEADERSHIP_LOST, "leadership lost while committing log");
}

static void calls_refuse_change(struct node *n, struct request_change *x, enum err e)
{
    struct raft_peer_view p;
    struct why why;

    (void)why_set(&why, e, "%s",
                  e == ERR_INVALID ? "need at least one voter in configuration"
                                   : err_name(e));
    for (size_t i = 0; e == ERR_NO_MAJORITY && raft_peer(n->raft, i, &p); i++)
        if (p.voter && !p.answers)
            (void)why_set(&why, e,
                          "node %s does not answer, and without the vote of node %s no "
                          "majority would be left: remove node %s first",
                          p.id, x->id, p.id);
    request_fail(&x->base, e, why.text);
}

/* False: it has to wait for another change, for an entry of the leader's own term, for a
 * transfer to end, or until a new leader knows who answers. */
static bool calls_begin_change(struct node *n, struct request *c)
{
    struct request_change *x = LIST_ITEM(c, struct request_change, base);
    const struct raft_change change = {.op =
                                           x->put ? RAFT_CHANGE_PUT : RAFT_CHANGE_REMOVE,
                                       .id = x->id,
                                       .addr = x->addr,
                                       .voter = x->voter,
                                       .directory = x->directory};
    uint64_t index = 0;
    enum err e;

    if (x->decided_on && x->decided_on != raft_config(n->raft)->index) {
        request_fail(c, ERR_STALE, "the members have changed meanwhile");
        return true;
    }
    e = member_change_config(n->member, &change, &index, node_now_ms(n));
    if (e == ERR_BUSY || e == ERR_NOT_READY || e == ERR_TRANSFER) return false;
    if (e == ERR_NOT_LEADER) {
        calls_not_leader(n, c);
    } else if (e) {
        calls_refuse_change(n, x, e);
    } else {
        x->index = index;
        x->term = raft_term(n->raft);
        c->resume = calls_changed_resume;
        member_wait_applied(n->member, c, index, DEFAULT_WAIT_MS, node_now_ms(n));
    }
    return true;
}

void calls_changes(struct node *n)
{
    uint64_t now = node_now_ms(n);

    if (n->trying_changes) return; /* called from a step of its own */
    n->trying_changes = true;
    while (n->changes) {
        struct request *c = n->changes;

        n->changes = c->next; /* whoever has it next uses the link */
        if (now - c->since_ms >= DEFAULT_WAIT_MS) {
            request_fail(c, ERR_TIMEOUT,
                         "timed out waiting for a change of configuration");
        } else if (!calls_begin_change(n, c)) {
            c->next = n->changes;
            n->changes = c;
            break;
        }
    }
    n->trying_changes = false;
}

uint64_t calls_changes_deadline_ms(const struct node *n)
{
    return n->changes ? n->changes->since_ms + DEFAULT_WAIT_MS : UINT64_MAX;
}

void calls_changes_fail(struct node *n)
{
    while (n->changes) {
        struct request *c = n->changes;

        n->changes = c->next;
        request_fail(c, ERR_CLOSED, "store not open");
    }
}

static void calls_deliver_change(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request *c = LIST_ITEM(m, struct request, mail), **end = &n->changes;

    if (!atomic_load(&n->open)) {
        request_fail(c, ERR_NOT_OPEN, "store not open");
        return;
    }
    while (*end) end = &(*end)->next;
    c->next = NULL;
    c->since_ms = node_now_ms(n);
    *end = c;
    calls_changes(n);
}

void node_change(struct node *n, struct request_change *c)
{
    if (calls_refuse_closed(n, &c->base)) return;
    if (!atomic_load(&n->is_leader)) {
        calls_not_leader(n, &c->base);
        return;
    }
    calls_begin(n, &c->base);
    if (!node_post(n, &c->base.mail, calls_deliver_change))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}

static void calls_remove_done(struct request *x)
{
    struct request_remove *c = LIST_ITEM(x, struct request_remove, change.base);
    struct node *n = x->owner;

    if (x->why.code == ERR_NOT_FOUND)
        x->why.code = ERR_OK; /* as asked: it is no member */
    else if (x->why.code == ERR_OK)
        logger_info(n->o.logger, "store", "node %s removed successfully", c->id);
    if (x->why.code == ERR_OK && !c->leaves) {
        dismissed_note(n, fnv_text(FNV_BEGIN, c->id), 0);
        if (strcmp(c->id, n->o.id) == 0) atomic_store(&n->dismissed, true);
    }
    c->base.why = x->why;
    c->base.settled(&c->base);
}

void node_remove(struct node *n, struct request *q)
{
    struct request_remove *c = LIST_ITEM(q, struct request_remove, base);
    calls_begin(n, &c->base);
    logger_info(n->o.logger, "store", "received request to remove node %s", c->id);
    c->change.id = c->id;
    c->change.base.settled = calls_remove_done;
    c->change.base.why = (struct why){0};
    c->change.base.owner = n;
    node_change(n, &c->change);
}

void calls_handed_over(struct node *n, enum err code, const char *text)
{
    while (n->handing_over) {
        struct request *c = n->handing_over;

        n->handing_over = c->next;
        if (code)
            request_fail(c, code, text);
        else
            c->settled(c);
    }
}

/* The last one that began to wait. */
static void calls_hand_over_refused(struct node *n, enum err e)
{
    struct request *c = n->handing_over;
    struct request_step_down *s = LIST_ITEM(c, struct request_step_down, base);

    n->handing_over = c->next;
    if (e == ERR_NOT_LEADER)
        calls_not_leader(n, c);
    else if (e == ERR_TRANSFER)
        request_fail(c, e, "leadership transfer in progress");
    else if (!s->wait && s->id == NULL)
        c->settled(c); /* nobody to hand over to, and nobody waits to hear so */
    else
        request_fail(c, e, "cannot find peer");
}

static void calls_deliver_step_down(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request *c = LIST_ITEM(m, struct request, mail);
    struct request_step_down *s = LIST_ITEM(c, struct request_step_down, base);
    const struct raft_member *to =
        s->id ? raft_config_find(raft_config(n->raft), s->id) : NULL;
    struct why why;
    enum err e;

    if (s->id && strcmp(s->id, n->o.id) == 0) {
        request_fail(c, ERR_INVALID, "cannot step down to the current Leader");
        return;
    }
    if (s->id && to == NULL) {
        request_fail(c, ERR_NOT_FOUND, "node not found in cluster");
        return;
    }
    if (to && !to->voter) {
        (void)why_set(&why, ERR_INVALID, "node %s is not a voter", s->id);
        request_fail(c, why.code, why.text);
        return;
    }
    c->next = n->handing_over; /* before, since it may end in that very step */
    n->handing_over = c;
    e = member_transfer(n->member, s->id, node_now_ms(n));
    if (e && n->handing_over == c)
        calls_hand_over_refused(n, e);
    else if (n->handing_over == c && !s->wait) { /* else c is its caller's again */
        n->handing_over = c->next;
        c->settled(c);
    }
}

void node_step_down(struct node *n, struct request *q)
{
    struct request_step_down *c = LIST_ITEM(q, struct request_step_down, base);
    if (calls_refuse_closed(n, &c->base)) return;
    if (!atomic_load(&n->is_leader)) {
        calls_not_leader(n, &c->base);
        return;
    }
    calls_begin(n, &c->base);
    if (!node_post(n, &c->base.mail, calls_deliver_step_down))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}

/* --- snapshots -------------------------------------------------------------------- */

static void calls_deliver_snapshot(struct mail *m, void *arg)
{
    struct node *n = arg;

    snapshots_take_for(n->snapshots, LIST_ITEM(m, struct request_snapshot, base.mail));
}

void node_snapshot(struct node *n, struct request *q)
{
    struct request_snapshot *c = LIST_ITEM(q, struct request_snapshot, base);
    if (calls_refuse_closed(n, &c->base)) return;
    if (!node_post(n, &c->base.mail, calls_deliver_snapshot))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}

static void calls_deliver_reap(struct mail *m, void *arg)
{
    struct node *n = arg;

    snapshots_reap_for(n->snapshots, LIST_ITEM(m, struct request_reap, base.mail));
}

void node_reap(struct node *n, struct request *q)
{
    struct request_reap *c = LIST_ITEM(q, struct request_reap, base);
    if (calls_refuse_closed(n, &c->base)) return;
    if (!node_post(n, &c->base.mail, calls_deliver_reap))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}

/* --- status: the node thread's part, then a reader's ------------------------------ */

static void calls_status_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_status *c = LIST_ITEM(j, struct request_status, base.job);

    status_from_reader(c->base.owner, doc_get(c->into, "store"), r);
    c->base.settled(&c->base);
}

static void calls_deliver_status(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request_status *c = LIST_ITEM(m, struct request_status, base.mail);

    status_from_node(n, doc_add_object(c->into, "store"));
    if (c->figures) figures_from_node(n, doc_get(c->into, "store"));
    if (room_hangs(&n->room)) /* a reader would look at files */
        c->base.settled(&c->base);
    else
        calls_submit(n, &c->base, READER_FIRST, calls_status_on_reader);
}

/* The node thread knows the rest. */
static void calls_status_meanwhile(struct request *request, void *owner)
{
    struct request_status *c = LIST_ITEM(request, struct request_status, base);
    struct doc *store = doc_add_object(c->into, "store");

    doc_add_bool(store, "open", true);
    room_status(&((struct node *)owner)->room, store);
    request->settled(request);
}

void node_status(struct node *n, struct request *q)
{
    struct request_status *c = LIST_ITEM(q, struct request_status, base);
    c->base.owner = n;
    if (atomic_load(&n->open) &&
        node_ask(n, &c->base, calls_deliver_status, calls_status_meanwhile))
        return;
    doc_add_bool(doc_add_object(c->into, "store"), "open", false);
    c->base.settled(&c->base);
}
