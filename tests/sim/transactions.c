/* SPDX-License-Identifier: MIT */
/*
 * Clients with transactions of several requests, and what they may believe afterwards.
 *
 * Each reads a cell, then another, and most write their own number into a third.  Those
 * also take the next place in a ledger, which so shows the order of the log.  A model of
 * the cells goes through the ledger: each must have read what the model has at its place,
 * and whoever is not in it, one of the model's states.  Who was told "committed" is in the
 * ledger, once; who was told "conflict" or "lost" is not, and never will be.
 *
 * For some the second read fails if the cell is odd, which tells them as much.  And who writes
 * draws a ticket, a row that keeps the id that it was told.
 *
 * A request is sent until it is answered, to anybody, and copies of it come late.
 *
 * In some runs most transactions take the write lease, and some holders pause or die.  One that
 * still holds the lease when its COMMIT is proposed must not conflict.
 *
 * In some runs most or all take row locks, and wait, deadlock and move to newer snapshots. If all
 * do, none may find at COMMIT that its results have changed, unless the leader has changed.
 *
 * A third of those are READ COMMITTED. They copy their first cell, and read the copy back, which
 * must hold like any first read. Their second read need only be of a commit, unless it locks.
 *
 * In some runs a few set heartbeat, so that the notice of replays comes and goes.
 */
#include <stdlib.h>
#include <string.h>

#include "core/base/conn_settings.h"
#include "core/fsm/apply/command.h"
#include "core/cluster/router/router.h"
#include "core/fsm/transaction/lease.h"
#include "core/node/serve/internal.h"
#include "tests/sim/sim.h"

enum {
    CELLS = 6,
    AT_ONCE = 4,
    AT_ONCE_WITH_QUEUES = 12, /* so that a queue forms */
    TRIES = 30,
    FIRST_HEARTBEAT_SEED = 2000000, /* the witnesses of mutants are below it */
    AGAIN_US = 250 * MS,
    LATE_US = 2000 * MS,
    HELD_US = 3000 * MS,
    LOOK_US = 10 * MS
};
enum step { STEP_OPEN, STEP_SECOND, STEP_COMMIT, STEPS };

struct tx {
    uint64_t id;           /* place in sim.txs, from 1 */
    int reads[2], writes;  /* cells; writes -1: none */
    enum step writes_with; /* its second request, or COMMIT */
    enum step step;        /* whose answer it waits for; STEPS: none's */
    int tries;
    bool immediate, leased; /* requests the write lease; held it until its COMMIT */
    bool locking, read_committed;
    uint64_t elections; /* before it began; a later one ends its locks */
    char names[STEPS][REQUEST_TX_MAX];
    uint64_t read[2];
    int n_read;
    int64_t ticket;          /* 0: it was told none before its COMMIT */
    bool committed, aborted; /* so it was told, by any answer to its COMMIT */
    size_t place;            /* in the ledger that is being checked, from 1; 0 = none */
};

struct rows { /* the first value of each */
    struct row_sink sink;
    uint64_t *values; /* owned */
    size_t n;
    int64_t id; /* of the last write */
    char failed[200];
};

struct call { /* while a host has it */
    struct request_query q;
    Rqlite__QueryRequest query;
    struct arena arena;
    struct rows rows;
    struct host *host;
    struct tx *tx;
    enum step step;
    uint64_t term, since_ms; /* on the host, when it received the call */
};

static uint64_t below(struct sim *w, uint64_t n)
{
    return rand_below(&w->transacts, n);
}

/* Of that cell it only learns whether it is odd. */
static bool probes(const struct tx *t, int read)
{
    return read == STEP_SECOND && t->id % 3 == 0;
}

/* The hint is on neither read, on one or on both. */
static bool reads_for_update(const struct tx *t, int read)
{
    return t->locking && (t->id / 2 >> read & 1);
}

static bool some_lock(const struct sim *w)
{
    return w->seed % 20 == 12 || w->seed % 20 == 14;
}

static bool all_lock(const struct sim *w)
{
    return !w->story && w->seed % 40 == 14;
}

void transactions_init(struct sim *w)
{
    /* By the seed itself, so that the others do what they did before there were any. */
    w->c.leases = !w->plain && w->seed % 10 == 2;
    w->c.transactions = w->c.leases || (!w->plain && w->seed % 5 == 4);
    w->c.heartbeats =
        w->c.transactions && w->seed >= FIRST_HEARTBEAT_SEED && w->seed / 10 % 2 == 0;
}

/* --- the sink ------------------------------------------------------------------ */

static bool rows_row(struct row_sink *s, const struct db_value *v, size_t n)
{
    struct rows *r = LIST_ITEM(s, struct rows, sink);

    (void)n;
    r->values = realloc(r->values, (r->n + 1) * sizeof *r->values);
    CHECK(r->values != NULL);
    r->values[r->n++] = v[0].type == DB_INTEGER ? (uint64_t)v[0].u.i : 0;
    return true;
}

static void rows_written(struct row_sink *s, int64_t id, int64_t rows, uint64_t ns)
{
    (void)rows;
    (void)ns;
    LIST_ITEM(s, struct rows, sink)->id = id;
}

static void rows_failed(struct row_sink *s, bool read_side, const char *text, size_t len)
{
    struct rows *r = LIST_ITEM(s, struct rows, sink);

    (void)read_side;
    snprintf(r->failed, sizeof r->failed, "%.*s", (int)len, text);
}

static const struct row_sink_ops rows_ops = {.columns = null_columns,
                                             .row = rows_row,
                                             .rows_end = null_rows_end,
                                             .written = rows_written,
                                             .failed = rows_failed,
                                             .request_failed = rows_failed};

/* --- answers ------------------------------------------------------------------- */

static void go_to(struct sim *w, struct tx *t, enum step step);

/* Whichever copy it is an answer to, and however late: they are all true. */
static void commit_answered(struct sim *w, const struct call *c)
{
    struct tx *t = c->tx;
    enum err code = c->q.base.why.code;
    bool first = t->step == STEP_COMMIT;

    if (code == ERR_CONFLICT || (!code && (c->rows.failed[0] || c->q.tx[0])))
        sim_violated(w, "COMMIT of transaction %" PRIu64 " fails on %s: %s%s", t->id,
                     c->host->id, c->q.base.why.text, c->rows.failed);
    if (t->leased && code == ERR_ABORTED &&
        strstr(c->q.base.why.text, "transaction conflict"))
        sim_violated(w, "transaction %" PRIu64 " conflicts under the write lease", t->id);
    if (all_lock(w) && t->elections == w->stats.elections &&
        strstr(c->q.base.why.text, "another write changed data"))
        sim_violated(w, "transaction %" PRIu64 " conflicts under row locks", t->id);
    if (code != ERR_OK && code != ERR_ABORTED) return;
    t->committed |= code == ERR_OK;
    t->aborted |= code == ERR_ABORTED;
    if (t->writes >= 0 && t->committed && t->aborted)
        sim_violated(w, "transaction %" PRIu64 " is told that it has committed, and not",
                     t->id);
    if (!first) return;
    w->stats.tx_commits += t->committed;
    w->stats.tx_aborts += t->aborted;
    go_to(w, t, STEPS);
}

static void read_answered(struct sim *w, const struct call *c)
{
    struct tx *t = c->tx;
    enum err code = c->q.base.why.code;
    bool odd = probes(t, c->step) && strstr(c->rows.failed, "overflow");

    w->stats.tx_locked += code == ERR_LOCKED;
    if (t->step != c->step) return;
    /* A deposed leader may not have the tables yet. */
    if (code == ERR_ABORTED || (!code && c->rows.failed[0] && c->step == STEP_OPEN)) {
        w->stats.tx_aborts++;
        go_to(w, t, STEPS);
    } else if (!code &&
               ((!odd && (c->rows.failed[0] || c->rows.n != 1)) || !c->q.tx[0])) {
        sim_violated(w, "transaction %" PRIu64 " reads %zu rows on %s: %s", t->id,
                     c->rows.n, c->host->id, c->rows.failed);
    } else if (!code) {
        t->read[t->n_read++] = odd ? 1 : c->rows.values[0];
        t->ticket = c->rows.id;
        if (t->ticket && c->query.heartbeat && !c->query.never_replays)
            replays_check_acknowledged(c->host, c->term, c->since_ms);
        memcpy(t->names[c->step + 1], c->q.tx, REQUEST_TX_MAX);
        go_to(w, t, c->step + 1);
    }
}

static void call_done(struct request *q)
{
    struct call *c = LIST_ITEM(q, struct call, q.base);
    struct host *h = c->host;

    if (h->up && !faulty_dead(h->disk) &&
        (h->w->calm || h->w->story || below(h->w, 10))) {
        sim_say(h->w, h->w->story ? 0 : 1, h,
                "answers request %d of transaction %" PRIu64 ": %s", c->step, c->tx->id,
                q->why.code  ? q->why.text
                : c->q.tx[0] ? c->q.tx
                             : "done");
        (c->step == STEP_COMMIT ? commit_answered : read_answered)(h->w, c);
    }
    free(c->rows.values);
    arena_fini(&c->arena);
    free(c);
}

/* --- requests ------------------------------------------------------------------ */

static void call_add(struct call *c, char *sql)
{
    Rqlite__Statement *s = arena_alloc(&c->arena, sizeof *s);

    rqlite__statement__init(s);
    s->sql = sql;
    c->query.statements[c->query.n_statements++] = s;
}

/* Two tables, for a read is not run again while its own is unchanged. */
static char *cell_sql(struct arena *a, int cell)
{
    return arena_printf(a, "SELECT (SELECT tx FROM cells%d WHERE cell = %d)", cell % 2,
                        cell);
}

static char *read_sql(struct arena *a, const struct tx *t, int read)
{
    char *sql = cell_sql(a, t->reads[read]);

    if (!probes(t, read)) return sql;
    return arena_printf(a, "SELECT 0 * abs(-9223372036854775807 - ifnull((%s), 0) %% 2)",
                        sql);
}

static void call_fill(struct call *c)
{
    const struct tx *t = c->tx;
    struct arena *a = &c->arena;

    rqlite__query_request__init(&c->query);
    c->query.statements = arena_calloc(a, 4, sizeof *c->query.statements);
    c->query.tx = arena_strdup(a, t->names[c->step]);
    c->query.tx_opens = c->step == STEP_OPEN;
    c->query.tx_writes = c->query.rows = true;
    c->query.heartbeat = c->host->w->c.heartbeats && t->id % 4 == 0;
    c->query.replay = c->query.heartbeat && t->id % 5 == 0;
    c->query.never_replays = c->query.heartbeat && t->id % 5 == 1;
    /* With another transaction's settings, it writes 0 instead of its id. */
    bool heeds_case = t->id % 7 == 0;
    if (heeds_case || t->id % 7 == 1)
        c->query.conn_settings = conn_settings_with(
            CONN_SETTINGS_NEW, heeds_case ? CONN_CASE_SENSITIVE_LIKE : CONN_FOREIGN_KEYS,
            1);
    if (t->locking || (t->immediate && c->step == STEP_OPEN))
        c->query.busy_timeout_ns = t->id % 2 ? 0 : (int64_t)AGAIN_US * 1000 / 2;
    if ((t->immediate || t->locking) && c->step == STEP_OPEN)
        call_add(c, arena_strdup(a, t->read_committed
                                        ? "BEGIN ISOLATION LEVEL READ COMMITTED"
                                    : t->locking ? "BEGIN LOCKING"
                                                 : "BEGIN IMMEDIATE"));
    if (t->read_committed && c->step == STEP_OPEN) {
        const int copy = 2 * (CELLS + (int)t->id);

        call_add(c, arena_printf(a, "INSERT INTO cells0 VALUES(%d, (%s))", copy,
                                 cell_sql(a, t->reads[0])));
        call_add(c, cell_sql(a, copy));
    } else if (c->step != STEP_COMMIT) {
        call_add(c,
                 arena_printf(a, "%s%s", read_sql(a, t, c->step),
                              reads_for_update(t, c->step) ? " /* FOR UPDATE */" : ""));
    }
    if (t->writes >= 0 && c->step == t->writes_with) {
        call_add(c, arena_printf(a,
                                 "REPLACE INTO cells%d VALUES(%d, %" PRIu64
                                 " * (like('a', 'A') != %d))",
                                 t->writes % 2, t->writes, t->id, heeds_case));
        call_add(c, arena_printf(a,
                                 "INSERT INTO ledger SELECT ifnull(max(place), 0) + 1, "
                                 "%" PRIu64 " FROM ledger",
                                 t->id));
        call_add(c,
                 arena_printf(a, "INSERT INTO tickets(tx) VALUES(%" PRIu64 ")", t->id));
    }
    if (c->step == STEP_COMMIT) call_add(c, arena_strdup(a, "COMMIT"));
}

bool transactions_count_tickets(const struct sim *w)
{
    return !w->story && w->seed % 40 == 29;
}

struct host *transactions_host(struct sim *w)
{
    struct host *h = sim_leader(w);

    for (int i = 0; i < HOSTS && (!h || !h->up || below(w, 3) == 0); i++)
        h = &w->hosts[below(w, HOSTS)];
    return h;
}

static void submit(struct host *h, struct tx *t, enum step step)
{
    struct call *c = calloc(1, sizeof *c);

    CHECK(c != NULL);
    arena_init(&c->arena, 0);
    c->host = h;
    c->tx = t;
    c->step = step;
    c->term = raft_term(h->raft);
    c->since_ms = host_now_ms(h);
    c->rows.sink.ops = &rows_ops;
    call_fill(c);
    c->q.request = &c->query;
    c->q.arena = &c->arena;
    c->q.base.kind = REQUEST_TRANSACT;
    c->q.base.sink = &c->rows.sink;
    c->q.base.done = call_done;
    c->q.base.once = true;
    request_set_grants(&c->q.base, settings_grants(h->w, t->id));
    c->q.base.retries = (int)below(h->w, 3);
    router_submit(h->router, &c->q.base);
}

static void arrive(struct sim *w, struct event *e)
{
    struct host *h = transactions_host(w);

    if (h->up && !faulty_dead(h->disk) && h->paused_until <= w->now && !w->c.defaults)
        submit(h, e->arg, (enum step)e->number);
}

static void insist(struct sim *w, struct event *e)
{
    struct tx *t = e->arg;
    const struct event copy = {.run = arrive, .arg = t, .number = e->number};

    if (t->step != e->number) return;
    /* A write lease would delay the writes that lasting.c times. */
    if (t->tries++ == TRIES || w->c.defaults) {
        go_to(w, t, STEPS);
        return;
    }
    w->stats.tx_repeats += t->step == STEP_COMMIT && t->tries > 1;
    sim_post(w, 50 + below(w, w->c.delay_us + 1), copy);
    if (!w->calm && below(w, 3) == 0)
        sim_post(w, below(w, below(w, 2) ? LATE_US : AGAIN_US), copy);
    sim_post(w, AGAIN_US, *e);
}

static void go_to(struct sim *w, struct tx *t, enum step step)
{
    bool silent = (t->immediate || t->locking) && step > STEP_OPEN && step < STEPS &&
                  below(w, 12) == 0;

    w->stats.tx_silent += silent;
    if (silent && below(w, 2)) step = STEPS; /* the client dies */
    t->step = step;
    t->tries = 0;
    if (step == STEPS)
        w->open_txs--;
    else if (!w->story)
        sim_post(w, below(w, silent ? LATE_US : 30 * MS),
                 (struct event){.run = insist, .arg = t, .number = step});
}

static struct tx *add(struct sim *w)
{
    struct tx *t = calloc(1, sizeof *t);

    w->txs = realloc(w->txs, (w->n_txs + 1) * sizeof(struct tx *));
    CHECK(t != NULL && w->txs != NULL);
    w->txs[w->n_txs++] = t;
    w->open_txs++;
    t->id = w->n_txs;
    t->elections = w->stats.elections;
    snprintf(t->names[STEP_OPEN], REQUEST_TX_MAX, "%032" PRIx64, t->id);
    return t;
}

bool transactions_send(struct host *h, size_t id, size_t request)
{
    struct sim *w = h->w;

    if (id == w->n_txs + 1) add(w)->writes_with = STEP_SECOND;
    if (id == 0 || id > w->n_txs || request >= STEPS ||
        !w->txs[id - 1]->names[request][0])
        return false;
    submit(h, w->txs[id - 1], (enum step)request);
    lanes_look(h->node->loop);
    return true;
}

void transactions_chaos(struct sim *w)
{
    if (!w->c.transactions || !w->set_up) return;
    if (w->open_txs == (w->c.leases || some_lock(w) ? AT_ONCE_WITH_QUEUES : AT_ONCE))
        return;
    struct tx *t = add(w);

    t->reads[0] = (int)below(w, CELLS);
    t->reads[1] = (int)below(w, CELLS);
    t->writes = below(w, 5) ? (int)below(w, CELLS) : -1;
    t->writes_with = below(w, 2) ? STEP_SECOND : STEP_COMMIT;
    t->locking = all_lock(w) || (some_lock(w) && below(w, 3));
    t->read_committed = t->locking && t->id % 3 == 1;
    t->immediate = !t->locking && w->c.leases && below(w, 4);
    go_to(w, t, STEP_OPEN);
}

/* --- a COMMIT that is late within its node --------------------------------------- */

/* A reader's thread may be held up for any time after it has found its transaction open,
 * and before it proposes the entry.  The worst moment to go on is when its node leads again:
 * another leader may have said "lost" in between. */

void __real_serve_propose(struct serve *s, struct request_execute *c, uint8_t type);
void __wrap_serve_propose(struct serve *s, struct request_execute *c, uint8_t type);

void transactions_release(struct host *h)
{
    struct request_execute *c = h->held.commit;

    h->held.commit = NULL;
    if (c) __real_serve_propose(h->node->serve, c, COMMAND_TRANSACTION);
}

static void look_at_held(struct sim *w, struct event *e)
{
    struct host *h = e->host;

    if (w->calm || w->now > h->held.until ||
        (h->is_leader && raft_term(h->raft) > h->held.term))
        transactions_release(h);
    else
        host_post(h, LOOK_US, look_at_held, NULL, NULL);
}

/* Luck alone seldom brings that about.  e->arg: who is to lead, NULL = anybody else. */
static void hand_over(struct sim *w, struct event *e)
{
    struct host *leader = sim_leader(w);

    if (!w->calm && leader && leader != e->arg && leader->paused_until <= w->now)
        requests_hand_over(leader, e->arg);
}

void __wrap_serve_propose(struct serve *s, struct request_execute *c, uint8_t type)
{
    struct host *h =
        type == COMMAND_TRANSACTION ? host_running(s->o.raft, NULL, NULL) : NULL;

    if (!h || h->w->calm || h->w->story || h->held.commit || below(h->w, 5)) {
        __real_serve_propose(s, c, type);
        return;
    }
    sim_say(h->w, 1, h, "is held up before it proposes a COMMIT");
    h->held.commit = c;
    h->held.term = raft_term(h->raft);
    h->held.until = h->w->now + HELD_US;
    host_post(h, LOOK_US, look_at_held, NULL, NULL);
    if (below(h->w, 2)) return;
    host_post(h, 0, hand_over, NULL, NULL);
    for (uint64_t us = 2 * AGAIN_US; us < HELD_US; us += 2 * AGAIN_US)
        host_post(h, us, hand_over, NULL, h);
}

/* --- the write lease ----------------------------------------------------------- */

void __real_lease_submit(struct lease *lease, struct request_execute *c, uint64_t now_ms);
void __wrap_lease_submit(struct lease *lease, struct request_execute *c, uint64_t now_ms);

void __wrap_lease_submit(struct lease *lease, struct request_execute *c, uint64_t now_ms)
{
    const struct request_query *q = c->base.entry_type == COMMAND_TRANSACTION
                                        ? LIST_ITEM(c, struct request_query, write)
                                        : NULL;

    /* A holder has entered already, so lease_enter() changes nothing. */
    if (q && q->transaction && lease_enter(lease, q->request->tx)) {
        struct sim *w =
            host_running(((struct serve *)c->base.owner)->o.raft, NULL, NULL)->w;

        if (w->c.transactions) {
            struct tx *t = w->txs[strtoull(q->request->tx, NULL, 16) - 1];

            /* Any other has taken the lease for its ticket, after its first read. */
            t->leased = t->immediate;
        }
        w->stats.tx_leased++;
    }
    __real_lease_submit(lease, c, now_ms);
}

/* --- the end ------------------------------------------------------------------- */

/* The caller frees its values. */
static struct rows rows_of(struct host *h, const char *sql)
{
    struct db_stmt stmt = {.sql = sql, .sql_len = strlen(sql)};
    struct db_request req = {.stmts = &stmt, .n = 1};
    struct rows r = {.sink.ops = &rows_ops};
    struct why why = {0};

    if (db_reader_query(h->reader, &req, NULL, &r.sink, &why) != ERR_OK || r.failed[0])
        sim_violated(h->w, "%s at the end: %s%s", h->id, why.text, r.failed);
    return r;
}

static bool reads_latest(const struct tx *t)
{
    return t->read_committed && !reads_for_update(t, STEP_SECOND);
}

/* After check_ledger(). */
static void check_latest(struct sim *w, const struct tx *t)
{
    const uint64_t id = reads_latest(t) && t->n_read == 2 ? t->read[STEP_SECOND] : 0;
    const struct tx *writer = id > 0 && id <= w->n_txs ? w->txs[id - 1] : NULL;

    if (id && (!writer || !writer->place || writer->writes != t->reads[STEP_SECOND]))
        sim_violated(w, "transaction %" PRIu64 " has read an uncommitted value", t->id);
}

static bool has_read(const struct tx *t, const uint64_t *cells)
{
    for (int i = 0; i < t->n_read && !(i == STEP_SECOND && reads_latest(t)); i++)
        if (t->read[i] != (probes(t, i) ? cells[t->reads[i]] % 2 : cells[t->reads[i]]))
            return false;
    return true;
}

/* Leaves in cells what the ledger comes to. */
static void check_ledger(struct sim *w, const struct rows *ledger, uint64_t *cells)
{
    for (size_t i = 0; i < w->n_txs; i++) w->txs[i]->place = 0;
    for (size_t i = 0; i < ledger->n && !w->violation[0]; i++) {
        uint64_t id = ledger->values[i];
        struct tx *t = id > 0 && id <= w->n_txs ? w->txs[id - 1] : NULL;
        const char *wrong = !t || t->writes < 0 || t->n_read < 2 ? "never said COMMIT"
                            : t->place                           ? "did so before"
                            : t->aborted          ? "was told that it has not"
                            : !has_read(t, cells) ? "was told what did not hold then"
                                                  : NULL;

        if (wrong) {
            sim_violated(w, "transaction %" PRIu64 " has committed, but %s", id, wrong);
            return;
        }
        t->place = i + 1;
        cells[t->writes] = id;
    }
}

static void check_not_in_ledger(struct sim *w, const struct rows *ledger,
                                const struct tx *t)
{
    uint64_t cells[CELLS] = {0};

    if (t->committed && t->writes >= 0)
        sim_violated(w, "committed transaction %" PRIu64 " is lost", t->id);
    for (size_t i = 0; i < ledger->n && !has_read(t, cells); i++)
        cells[w->txs[ledger->values[i] - 1]->writes] = ledger->values[i];
    if (!has_read(t, cells))
        sim_violated(w, "transaction %" PRIu64 " has read a state that never was", t->id);
}

static void check_ticket(struct host *h, struct arena *a, const struct tx *t)
{
    struct rows r =
        rows_of(h, arena_printf(a, "SELECT id FROM tickets WHERE tx = %" PRIu64, t->id));

    if (r.n != 1 || r.values[0] != (uint64_t)t->ticket)
        sim_violated(h->w,
                     "the row of transaction %" PRIu64 " has not the id that it was told",
                     t->id);
    free(r.values);
    if (!transactions_count_tickets(h->w)) return;
    r = rows_of(h, arena_printf(a,
                                "SELECT id FROM tickets JOIN ledger USING(tx) WHERE id > "
                                "%" PRId64 " AND place < (SELECT place FROM ledger WHERE "
                                "tx = %" PRIu64 ")",
                                t->ticket, t->id));
    if (r.n > 0)
        sim_violated(h->w, "transaction %" PRIu64 " has committed after a higher id",
                     t->id);
    free(r.values);
}

void transactions_check_end(struct host *h)
{
    struct sim *w = h->w;
    uint64_t cells[CELLS] = {0};
    struct rows ledger;
    struct arena a;

    if (w->n_txs == 0 || w->violation[0]) return;
    ledger = rows_of(h, "SELECT tx FROM ledger ORDER BY place");
    check_ledger(w, &ledger, cells);
    for (size_t i = 0; i < w->n_txs && !w->violation[0]; i++)
        if (w->txs[i]->place == 0) check_not_in_ledger(w, &ledger, w->txs[i]);
    for (size_t i = 0; i < w->n_txs && !w->violation[0]; i++) check_latest(w, w->txs[i]);
    free(ledger.values);
    arena_init(&a, 0);
    for (int cell = 0; cell < CELLS && !w->violation[0]; cell++) {
        struct rows r = rows_of(h, cell_sql(&a, cell));

        if (r.n != 1 || r.values[0] != cells[cell])
            sim_violated(w, "cell %d on %s is not what the ledger says", cell, h->id);
        free(r.values);
    }
    for (size_t i = 0; i < w->n_txs && !w->violation[0]; i++)
        if (w->txs[i]->place && w->txs[i]->ticket) check_ticket(h, &a, w->txs[i]);
    arena_fini(&a);
}

void transactions_forget(struct sim *w)
{
    for (size_t i = 0; i < w->n_txs; i++) free(w->txs[i]);
    free(w->txs);
}
