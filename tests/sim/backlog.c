/* SPDX-License-Identifier: MIT */
/*
 * Impatient clients send costly writes to any member, at over twice the capacity. Each follows a
 * write that it gave up with a small one, at any member. Beside them are a patient client and one
 * with only small writes.
 *
 * - No write is applied after a later one of its client, even if a follower pauses and so cannot
 *   report that the client has left.
 * - Before that pause, waiting clients get most of the capacity, and small writes are quick.
 * - In some runs, one client follows up with BEGIN IMMEDIATE instead. It does not conflict.
 * - No write fails while its client waits, and the backlog drains.
 *
 * In the default order, the client with small writes is a user of its own. Further clients send
 * overlapping writes, which must keep their order through a transfer and through an election.
 */
#include "tests/sim/backlog.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/pb.h"
#include "core/cluster/router/router.h"
#include "tests/sim/links.h"

#define COSTLY "OR ABORT /* costly */"

enum {
    COSTLY_US = 80 * MS,
    SMALL_US = 100,
    TIMEOUT_US = 2000 * MS,
    WARM_US = 3000 * MS,
    STEADY_US = 4000 * MS,
    PAUSE_US = 8000 * MS,
    DRAIN_US = 20000 * MS,
    STREAM_US = 600 * MS,
    STEP_US = 10 * MS,
    PATIENT = 0, /* clients */
    LIGHT = 1,
    TRANSACTS = 2,
    WRITERS = 64,
    ROVING = WRITERS, /* overlapping writes, at one member after another */
    STREAMS,          /* the same, each at its own member */
    ALL_WRITERS = STREAMS + 3,
    TIMED = 4096
};

struct writer {
    struct write *open;       /* NULL: it waits for none */
    unsigned serial, refused; /* the latest of each */
};

struct write {
    struct request_execute x;
    struct caller caller;
    struct writer *writer; /* NULL once it has given up */
    uint64_t begun;
    unsigned serial;
    bool costly;
};

struct backlog_transaction {
    struct request_query q;
    Rqlite__QueryRequest query;
    Rqlite__Statement statements[3], *list[3];
    struct arena arena;
    char token[REQUEST_TX_MAX], insert[100];
    enum { BACKLOG_TX_NONE, BACKLOG_TX_SENT, BACKLOG_TX_OPEN } state;
};

/* Not on the stack: after a violation, open writes end only with their hosts. */
static struct backlog {
    struct sim *w;
    struct host *const *members;
    size_t n_members, n_open;
    struct writer writers[ALL_WRITERS];
    uint64_t useful_us, slowest_small_us;
    struct backlog_transaction tx;
    bool transacts, may_fail;
    bool runs, costly[TIMED]; /* by index */
} backlog;

/* --- the time to apply ---------------------------------------------------------- */

uint64_t backlog_apply_us(const struct mail *jobs)
{
    uint64_t us = 0;

    for (; jobs && backlog.runs; jobs = jobs->next) {
        const struct apply_job *j = LIST_ITEM(jobs, struct apply_job, mail);

        for (size_t i = 0; i < j->n; i++) {
            const struct blob *b = j->items[i].entry.payload;
            const bool costly = b && memmem(b->data, b->len, COSTLY, strlen(COSTLY));

            backlog.costly[j->items[i].entry.index % TIMED] = costly;
            if (costly) us += COSTLY_US;
        }
    }
    return us;
}

/* The real time would make a seed irreproducible. */
// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)
uint32_t __wrap_applier_took_us(const struct applier *a, uint64_t index);
uint32_t __wrap_applier_took_us(const struct applier *a, uint64_t index)
{
    (void)a;
    return backlog.runs && backlog.costly[index % TIMED] ? COSTLY_US : SMALL_US;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

/* --- clients -------------------------------------------------------------------- */

static void backlog_on_done(struct request *q)
{
    struct write *write = LIST_ITEM(q, struct write, x.base);
    const uint64_t took_us = backlog.w->now - write->begun;

    if (write->writer) {
        const ptrdiff_t client = write->writer - backlog.writers;
        /* While the backlog drains, impatient clients wait longer than predicted. */
        const bool skipped = q->why.code == ERR_BUSY && client > LIGHT &&
                             client < WRITERS && took_us > TIMEOUT_US;

        if (q->why.code == ERR_BUSY) write->writer->refused = write->serial;
        if (q->why.code && !backlog.may_fail && !skipped)
            sim_violated(backlog.w, "backlog: a write fails: %s", q->why.text);
        if (write->costly)
            backlog.useful_us += COSTLY_US;
        else if (took_us > backlog.slowest_small_us && q->user)
            backlog.slowest_small_us = took_us;
        write->writer->open = NULL;
    }
    backlog.n_open--;
    blob_unref(write->x.request);
    free(write);
}

static void backlog_submit_at(struct host *h, struct writer *writer, const char *sql)
{
    Rqlite__ExecuteRequest x = RQLITE__EXECUTE_REQUEST__INIT;
    Rqlite__Statement statement = RQLITE__STATEMENT__INIT, *statements = &statement;
    struct write *write = writer->open = calloc(1, sizeof *write);

    statement.sql = (char *)sql;
    x.statements = &statements;
    x.n_statements = 1;
    CHECK(write != NULL && h->up);
    *write = (struct write){.x.base = {.kind = REQUEST_EXECUTE,
                                       .done = backlog_on_done,
                                       .caller = &write->caller,
                                       .identity.owned = true},
                            .x.request = pb_pack(&x.base, REQUEST_SPARE),
                            .writer = writer,
                            .serial = writer->serial,
                            .begun = backlog.w->now,
                            .costly = strstr(sql, COSTLY) != NULL};
    if (writer == &backlog.writers[LIGHT]) write->x.base.user = "light";
    if (writer == &backlog.writers[PATIENT]) write->caller.timeout_ms = DRAIN_US / MS;
    backlog.n_open++;
    router_submit(h->router, &write->x.base);
}

static void backlog_submit(struct writer *writer, const char *sql)
{
    struct host *h;

    do h = backlog.members[sim_below(backlog.w, backlog.n_members)];
    while (h->paused_until > backlog.w->now);
    backlog_submit_at(h, writer, sql);
}

static void backlog_on_failed(struct row_sink *sink, bool read_side, const char *text,
                              size_t len)
{
    (void)sink, (void)read_side;
    sim_violated(backlog.w, "backlog: %.*s", (int)len, text);
}

static void backlog_on_transaction_done(struct request *q)
{
    struct backlog_transaction *t = &backlog.tx;

    if (q->why.code)
        sim_violated(backlog.w, "backlog: a transaction fails: %s", q->why.text);
    memcpy(t->token, t->q.tx, sizeof t->token);
    t->state = t->query.tx_opens ? BACKLOG_TX_OPEN : BACKLOG_TX_NONE;
    arena_fini(&t->arena);
}

/* Begins or commits. Any write in between would change the count, and cause a conflict. */
static void backlog_transact(void)
{
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = null_row,
                                            .rows_end = null_rows_end,
                                            .written = null_written,
                                            .failed = backlog_on_failed,
                                            .request_failed = backlog_on_failed};
    static struct row_sink sink = {.ops = &ops};
    struct backlog_transaction *t = &backlog.tx;
    const bool opens = t->state == BACKLOG_TX_NONE;
    const char *sql[] = {opens ? "BEGIN IMMEDIATE" : "COMMIT",
                         "SELECT count(*) FROM backlog", t->insert};

    if (opens)
        snprintf(t->token, sizeof t->token, "b%031x", backlog.writers[TRANSACTS].serial);
    rqlite__query_request__init(&t->query);
    t->query.n_statements = opens ? 3 : 1;
    for (size_t i = 0; i < sizeof sql / sizeof *sql; i++) {
        rqlite__statement__init(t->list[i] = &t->statements[i]);
        t->statements[i].sql = (char *)sql[i];
    }
    t->query.statements = t->list;
    t->query.tx = t->token;
    t->query.tx_opens = opens;
    t->query.tx_writes = t->query.rows = true;
    arena_init(&t->arena, 0);
    t->q = (struct request_query){.base = {.kind = REQUEST_TRANSACT,
                                           .sink = &sink,
                                           .done = backlog_on_transaction_done,
                                           .once = true},
                                  .request = &t->query,
                                  .arena = &t->arena};
    t->state = BACKLOG_TX_SENT;
    router_submit(sim_leader(backlog.w)->router, &t->q.base);
}

static void backlog_step(size_t client)
{
    struct writer *writer = &backlog.writers[client];
    struct write *open = writer->open;
    char sql[100];

    if (client == TRANSACTS && backlog.tx.state != BACKLOG_TX_NONE) {
        if (backlog.tx.state == BACKLOG_TX_OPEN) backlog_transact();
        return;
    }
    if (open) {
        if (client <= LIGHT || backlog.w->now < open->begun + TIMEOUT_US) return;
        open->writer = NULL;
        if (client % 2)
            open->caller.state = CALLER_LEFT;
        else
            open->x.base.cancelled = true;
    } else if (!sim_chance(backlog.w, 50)) {
        return;
    }
    snprintf(sql, sizeof sql, "INSERT %s INTO backlog VALUES(%zu, %u)",
             open || client == LIGHT ? "" : COSTLY, client, ++writer->serial);
    if (client == TRANSACTS && open && backlog.transacts) {
        writer->open = NULL;
        memcpy(backlog.tx.insert, sql, sizeof sql);
        backlog_transact();
    } else {
        backlog_submit(writer, sql);
    }
}

static void backlog_offer(struct sim *w, uint64_t for_us)
{
    for (const uint64_t end = w->now + for_us; w->now < end && !w->violation[0];) {
        for (size_t client = 0; client < WRITERS; client++) backlog_step(client);
        sim_run_until(w, w->now + STEP_US);
    }
}

static void backlog_drain(struct sim *w)
{
    for (const uint64_t end = w->now + DRAIN_US;
         (backlog.n_open || backlog.tx.state != BACKLOG_TX_NONE) && !w->violation[0];) {
        if (backlog.tx.state == BACKLOG_TX_OPEN) backlog_transact();
        if (w->now > end)
            sim_violated(w, "backlog: %zu writes never end", backlog.n_open);
        sim_run_until(w, w->now + STEP_US);
    }
}

/* --- the checks ----------------------------------------------------------------- */

static bool backlog_on_row(struct row_sink *sink, const struct db_value *v, size_t n)
{
    struct writer *writer = &backlog.writers[v[0].u.i];

    (void)sink, (void)n;
    if (v[1].u.i == writer->refused)
        sim_violated(backlog.w, "backlog: a refused write is applied");
    if (v[1].u.i > writer->serial)
        sim_violated(backlog.w,
                     "backlog: write %u of client %" PRId64
                     " is applied after its write %" PRId64,
                     writer->serial + 1, v[0].u.i, v[1].u.i);
    writer->serial = (unsigned)v[1].u.i - 1;
    return true;
}

static void backlog_check_order(struct host *h)
{
    static const char sql[] = "SELECT client, serial FROM backlog ORDER BY rowid DESC";
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = backlog_on_row,
                                            .rows_end = null_rows_end,
                                            .written = null_written,
                                            .failed = backlog_on_failed,
                                            .request_failed = backlog_on_failed};
    const struct db_stmt statement = {.sql = sql, .sql_len = sizeof sql - 1};
    struct db_request request = {.stmts = &statement, .n = 1};
    struct row_sink sink = {.ops = &ops};
    struct why why = {0};

    if ((!h->reader && db_reader_open(h->db, &h->reader, &why)) ||
        db_reader_query(h->reader, &request, NULL, &sink, &why))
        sim_violated(h->w, "backlog: %s", why.text);
    if (backlog.writers[PATIENT].serial || backlog.writers[LIGHT].serial)
        sim_violated(h->w, "backlog: an acknowledged write is missing");
}

static void backlog_check_small_writes(struct sim *w, uint64_t limit_us)
{
    if (backlog.slowest_small_us > limit_us)
        sim_violated(w, "backlog: a small write takes %" PRIu64 " ms",
                     backlog.slowest_small_us / MS);
}

static void backlog_check_service(struct sim *w)
{
    sim_say(w, 1, NULL,
            "backlog: %" PRIu64 " %% useful; small writes take up to %" PRIu64 " ms",
            backlog.useful_us * 100 / STEADY_US, backlog.slowest_small_us / MS);
    if (backlog.useful_us < (uint64_t)STEADY_US / 10 * 7)
        sim_violated(w, "backlog: waiting clients get %" PRIu64 " %% of the capacity",
                     backlog.useful_us * 100 / STEADY_US);
    backlog_check_small_writes(w, 1000 * (uint64_t)MS + 4 * links_round_trip_us(w));
}

static size_t backlog_voters(const struct host *leader)
{
    const struct raft_config *c = raft_config(leader->raft);
    size_t voters = 0;

    for (size_t i = 0; i < c->n; i++) voters += c->members[i].voter;
    return voters;
}

/* Only one that the quorum can spare. */
static void backlog_pause_follower(struct sim *w, const struct host *leader)
{
    if (backlog_voters(leader) >= 3)
        backlog.members[backlog.members[0] == leader]->paused_until = w->now + PAUSE_US;
}

/* The paused follower learns that its writes were refused only after their clients have moved on.
 * Only scenarios do this: in a seed, a client may also give up a write that is in transit. */
static void backlog_hand_over(struct sim *w, struct host *leader)
{
    const struct host *successor = backlog.members[backlog.n_members - 1];

    backlog_offer(w, WARM_US);
    backlog_pause_follower(w, leader);
    if (member_transfer(leader->member, successor->id, state_now_ms(leader->node->state)))
        sim_violated(w, "backlog: %s cannot take over", successor->id);
    backlog_offer(w, TIMEOUT_US);
    backlog_drain(w);
}

/* --- overlapping writes --------------------------------------------------------- */

static void backlog_overlap(size_t client, struct host *h, bool costly)
{
    struct writer *writer = &backlog.writers[client];
    char sql[100];

    snprintf(sql, sizeof sql, "INSERT %s INTO backlog SELECT %zu, %u",
             costly ? COSTLY : "", client, ++writer->serial);
    backlog_submit_at(h, writer, sql);
}

static void backlog_stream(struct sim *w, uint64_t for_us)
{
    for (const uint64_t end = w->now + for_us; w->now < end && !w->violation[0];) {
        for (size_t client = STREAMS; client < ALL_WRITERS; client++)
            backlog_overlap(client, backlog.members[client % backlog.n_members],
                            sim_chance(w, 10));
        sim_run_until(w, w->now + STEP_US);
    }
}

/* Each write reaches the leader before the next is sent, and all wait behind costly ones. */
static void backlog_rove(struct sim *w, struct host *leader)
{
    for (int i = 0; i < 40; i++) backlog_overlap(ROVING, leader, true);
    for (size_t i = 0; i < 5; i++) {
        backlog_overlap(ROVING, backlog.members[i % backlog.n_members],
                        sim_chance(w, 500));
        sim_run_until(w, w->now + 4 * links_round_trip_us(w) + 5 * (uint64_t)STEP_US);
    }
}

static void backlog_change_leaders(struct sim *w)
{
    for (size_t i = 0; i < backlog.n_members; i++)
        if (backlog.members[i]->paused_until > w->now)
            sim_run_until(w, backlog.members[i]->paused_until);
    sim_run_until(w, w->now + WARM_US);
    struct host *leader = sim_leader(w);
    const size_t voters = backlog_voters(leader);

    backlog_rove(w, leader);
    backlog_stream(w, STREAM_US / 4);
    if (voters >= 2 &&
        member_transfer(leader->member, NULL, state_now_ms(leader->node->state)))
        sim_violated(w, "backlog: no voter can take over");
    backlog_stream(w, STREAM_US);
    backlog_drain(w);
    if (voters < 3 || w->violation[0]) return;

    sim_run_until(w, w->now + WARM_US);
    leader = sim_leader(w);
    backlog_rove(w, leader);
    backlog.may_fail = true;
    leader->paused_until = w->now + PAUSE_US;
    sim_run_until(w, leader->paused_until - TIMEOUT_US);
    backlog_overlap(ROVING, backlog.members[backlog.members[0] == leader], false);
    sim_run_until(w, leader->paused_until + WARM_US);
    backlog_drain(w);
}

uint64_t backlog_run(struct sim *w, struct host *const *members, size_t n_members)
{
    struct host *leader = sim_leader(w);

    backlog = (struct backlog){
        .w = w, .members = members, .n_members = n_members, .runs = true};
    backlog_submit(&backlog.writers[LIGHT], "CREATE TABLE backlog(client, serial)");
    backlog_drain(w);
    backlog_offer(w, WARM_US);
    backlog.useful_us = backlog.slowest_small_us = 0;
    backlog_offer(w, STEADY_US);
    backlog_check_service(w);
    backlog.transacts = !w->c.transactions; /* transactions.c knows only its own */
    backlog_offer(w, STEADY_US);
    backlog_check_small_writes(w, 1500 * (uint64_t)MS + 8 * links_round_trip_us(w));
    backlog_pause_follower(w, leader);
    backlog_offer(w, TIMEOUT_US);
    backlog_drain(w);
    backlog.transacts = false;
    if (w->story && !w->violation[0]) backlog_hand_over(w, leader);
    const uint64_t elections = w->stats.elections;

    if (!w->violation[0]) backlog_change_leaders(w);
    if (!w->violation[0]) backlog_check_order(sim_leader(w));
    backlog.runs = false;
    return w->stats.elections - elections;
}
