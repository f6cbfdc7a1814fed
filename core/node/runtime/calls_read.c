/* SPDX-License-Identifier: MIT */
/* Serves reads at each consistency level, and requests that may read or write. */
#include "core/node/runtime/calls.h"

#include "core/base/conn_settings.h"
#include "core/fsm/transaction/snapshots.h"

static struct request_query *calls_query_of(struct request *c)
{
    return LIST_ITEM(c, struct request_query, base);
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
    c->job.interrupted = &c->interrupted;
    request_set_stage(c, STAGE_AWAITS_READER);
    readers_submit(n->readers, &c->job);
}

static enum err calls_check_schema(const Rqlite__QueryRequest *q, struct db_reader *r,
                                   struct why *why)
{
    int64_t version = q->schema_version
                          ? db_reader_schema_version(r, *q->tx ? 0 : q->conn_settings)
                          : -1;

    if (version < 0 || (uint64_t)version + 1 == q->schema_version) return ERR_OK;
    return why_set(why, ERR_STALE, "database schema has changed");
}

/* Another write would take the rowids that the replay has to reproduce. */
bool calls_yield_to_replays(struct node *n, struct request_query *c)
{
    if (!c->request->heartbeat || c->request->replay || !atomic_load(&n->is_leader) ||
        node_now_ms(n) >= atomic_load(&n->tx.replays_until_ms))
        return false;
    request_fail(&c->base, ERR_NOT_READY,
                 "the leader has just changed; nothing was applied; retry");
    return true;
}

bool calls_view_query(struct db_request *out, struct request_query *c,
                      struct db_reader *r)
{
    struct why why = {0};

    request_set_stage(&c->base, STAGE_ON_READER);
    if (r == NULL)
        (void)why_set(&why, ERR_IO, "no read connection");
    else if (!calls_check_schema(c->request, r, &why) &&
             command_query(out, c->arena, c->request, &why) == ERR_OK)
        return true;
    request_fail(&c->base, why.code, why.text);
    return false;
}

struct db_stop calls_stop_of(const struct request *c)
{
    return (struct db_stop){.cancelled = &c->cancelled,
                            .interrupted = &c->interrupted,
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
    if (request_is_interrupted(&c->base)) {
        request_fail(&c->base, ERR_CANCELLED, DB_CANCELLED);
        return;
    }
    if (!calls_view_query(&req, c, r)) return;
    if (c->base.sink) { /* else it was only about needs_index */
        c->base.sink->pace = SINK_WAITS;
        c->base.why.code =
            snapshots_query(node_transactions(c->base.owner), c, r, &req, &stop);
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

/* A suspended lease may mean a leadership transfer, when the log accepts no entries. */
static void calls_deliver_weak(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request_query *c = calls_query_of(LIST_ITEM(m, struct request, mail));

    if (raft_lease_end_ms(n->raft) == 0)
        member_read(n->member, &c->base, calls_read_wait_ms(c, DEFAULT_WAIT_MS),
                    node_now_ms(n));
    else
        calls_deliver_linearizable(m, n);
}

static void calls_post(struct node *n, struct request *c,
                       void (*deliver)(struct mail *m, void *node))
{
    c->mail.deliver = deliver;
    request_set_stage(c, STAGE_STARTING);
    if (request_is_withdrawn(c))
        request_fail(c, ERR_CANCELLED, DB_CANCELLED);
    else if (!loop_post_in_turn(n->loop, &c->mail))
        request_fail(c, ERR_NOT_OPEN, "store not open");
}

static bool calls_is_recent(struct node *n, uint64_t as_of_ms, int64_t freshness_ns)
{
    return as_of_ms > 0 &&
           (node_now_ms(n) - as_of_ms) * 1000000 <= (uint64_t)freshness_ns;
}

enum freshness { FRESH, STALE, FRESH_IF_LEADER };

/* A fast failover can replace a leader during its lease, so only contact with a quorum
 * bounds its staleness. */
static enum freshness calls_freshness(struct node *n, const Rqlite__QueryRequest *q)
{
    uint64_t lease_end_ms = atomic_load(&n->lease_end_ms);
    bool only_voter = lease_end_ms == UINT64_MAX;

    if (q->freshness_ns <= 0 || only_voter) return FRESH;
    bool fresh = calls_is_recent(n, atomic_load(&n->in_touch_ms), q->freshness_ns);
    if (node_now_ms(n) < lease_end_ms) return fresh ? FRESH : FRESH_IF_LEADER;
    if (fresh && q->freshness_strict)
        fresh = calls_is_recent(n, node_data_ms(n), q->freshness_ns);
    return fresh ? FRESH : STALE;
}

static void calls_freshness_verified(struct request *c, void *node, bool leads)
{
    if (leads)
        calls_resume_read(c, node);
    else
        request_fail(c, ERR_STALE, "stale read");
}

static void calls_deliver_freshness(struct mail *m, void *arg)
{
    enum { WAIT_MS = 1000 };
    struct node *n = arg;

    member_verify_leader(n->member, LIST_ITEM(m, struct request, mail),
                         calls_freshness_verified, WAIT_MS, node_now_ms(n));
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
        switch (calls_freshness(n, c->request)) {
        case FRESH: calls_read_soon(n, c, r); break;
        case STALE: request_fail(&c->base, ERR_STALE, "stale read"); break;
        case FRESH_IF_LEADER: calls_post(n, &c->base, calls_deliver_freshness); break;
        }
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
    } else if (level == RQLITE__LEVEL__WEAK) {
        deliver = calls_deliver_weak; /* without a lease, another node may lead */
    } else {
        deliver = level == RQLITE__LEVEL__STRONG ? calls_deliver_strong
                                                 : calls_deliver_linearizable;
    }
    c->base.resume = calls_resume_read;
    calls_post(n, &c->base, deliver);
}

static Rqlite__Level calls_resolve_level(const struct node *n, Rqlite__Level level)
{
    if (level != RQLITE__LEVEL__AUTO) return level;
    return n->o.non_voter && !atomic_load(&n->votes) ? RQLITE__LEVEL__NONE
                                                     : RQLITE__LEVEL__WEAK;
}

static void calls_unknown_index_verified(struct request *c, void *arg, bool leads)
{
    struct node *n = arg;

    if (leads)
        request_fail(c, ERR_CONFLICT,
                     "this cluster has not come to that index: is it another's? Start "
                     "from the rows there are");
    else if (raft_role(n->raft) == RAFT_LEADER)
        request_fail(c, ERR_TIMEOUT, "no quorum confirmed the leader in time; retry");
    else
        calls_not_leader(n, c);
}

/* An index beyond this leader's log may come from its successor. */
static void calls_deliver_unknown_index(struct mail *m, void *arg)
{
    struct node *n = arg;

    member_verify_leader(n->member, LIST_ITEM(m, struct request, mail),
                         calls_unknown_index_verified, DEFAULT_WAIT_MS, node_now_ms(n));
}

void node_query(struct node *n, struct request *q)
{
    struct request_query *c = LIST_ITEM(q, struct request_query, base);
    if (calls_refuse_closed(n, &c->base)) return;
    calls_begin(n, &c->base);
    if (c->request->needs_index && past_is_beyond(n, c->request->needs_index))
        calls_post(n, q, calls_deliver_unknown_index);
    else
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
    c->awaited_lease = false;
    c->admit_by_ms = 0;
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
    if (calls_yield_to_replays(n, c)) return;
    if (c->request->temp_id && atomic_load(&n->is_leader) &&
        transactions_refuse_lost_temp(n->tx.all, c))
        return;
    if (atomic_load(&n->is_leader) && node_known_rules(n) < DB_RULES_CONN_SETTINGS &&
        node_sets_conn_settings(c->request)) {
        request_fail(&c->base, ERR_UNSUPPORTED, CONN_SETTINGS_UNSUPPORTED);
        return;
    }
    c->request->rows = true;
    c->write.request = command_pack_write(c->request);
    if (c->write.request == NULL) {
        request_fail(&c->base, ERR_NOMEM, "out of memory");
        return;
    }
    c->writes = true;
    c->write.base.settled = calls_write_done;
    c->write.base.why = (struct why){0}; /* the call may have been here before */
    /* A retry must reach the log, which knows the outcome of the first attempt. */
    if (c->request->heartbeat && !c->request->retry_from)
        c->write.busy_until_ms = node_now_ms(n) + lease_busy_ms(n->tx.lease, c);
    c->write.base.sink = c->base.sink;
    c->write.base.parent = &c->base;
    node_execute(n, &c->write.base);
}

/* Only the SQL decides, so the parameters, which may be millions, are not decoded. */
static enum err calls_classify(struct request_query *c, struct db_reader *r, bool *reads)
{
    struct db_stop stop = calls_stop_of(&c->base);
    struct why *why = &c->base.why;
    Rqlite__QueryRequest options = *c->request;
    size_t n = options.n_statements;
    struct db_request req;

    if (!r) return why_set(why, ERR_IO, "no read connection");
    if (calls_check_schema(&options, r, why)) return why->code;
    options.n_statements = 0;
    if (command_query(&req, c->arena, &options, why)) return why->code;

    struct db_stmt *stmts = arena_calloc(c->arena, n + 1, sizeof *stmts);
    if (!stmts) return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < n; i++) {
        stmts[i].sql = options.statements[i]->sql;
        stmts[i].sql_len = strlen(stmts[i].sql);
    }
    req.stmts = stmts;
    req.n = n;
    stop.interrupted = NULL; /* the read or write that follows reports a cancel */
    return db_reader_is_read_only(r, &req, &stop, reads, why);
}

static void calls_request_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_query *c = LIST_ITEM(j, struct request_query, base.job);
    struct node *n = c->base.owner;
    Rqlite__Level level = calls_resolve_level(n, c->request->level);
    bool reads = false;

    if (atomic_load(&n->unsound)) { /* nothing here can tell reads from writes */
        if (level != RQLITE__LEVEL__NONE && !atomic_load(&n->is_leader))
            calls_not_leader(n, &c->base);
        else if (!calls_refuse_unsound(n, &c->base))
            node_request(n, &c->base);
        return;
    }
    if (level == RQLITE__LEVEL__NONE && calls_refuse_unfilled(n, &c->base)) return;
    if (calls_classify(c, r, &reads))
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
