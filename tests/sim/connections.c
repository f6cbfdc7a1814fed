/* SPDX-License-Identifier: MIT */
/*
 * Clients of the connection layer, in seeds that end in 7.
 *
 * Each operation inserts one row, with the connection's last_insert_rowid() and possibly a
 * value from its TEMP table or a call table. Responses get lost, and clients retry at any node. In the end,
 * an acknowledged row exists once with those values, a refused one does not, and none twice.
 * Some operations read the counter first, and send their row and an increment with COMMIT.
 *
 * Other clients lock as rqlite-run does. Two increment a counter by what they read on a kept
 * snapshot, and two append to a queue with ordered rowids. Every read checks that no increment
 * was lost, and that the rowids have no gap, which a later commit could fill.
 */
#include <stdlib.h>
#include <string.h>

#include "core/cluster/connection/connection.h"
#include "core/cluster/router/router.h"
#include "core/db/sql/call_names.h"
#include "tests/sim/sim.h"

enum {
    CHAINERS = 4,
    COUNTERS = 2,
    CONNECTIONS = CHAINERS + COUNTERS + 2,
    OPERATIONS = 4000,
    TRIES = 20,
    PAUSE_US = 8 * MS,
    FREEZE_US = 600 * MS, /* long enough to lose the write lease */
    STATE_MAX = 512
};
enum { NOTFOUND = 12 }; /* SQLite's result code */
enum outcome { UNKNOWN, APPLIED, REFUSED };
enum stage { CHAIN, SETUP, READ, READ_AGAIN, LOCK, READ_LOCKED, WRITE, COMMIT };

/* The counter as clients computed it and as the server did, and the gaps in the queue. */
#define READ_SQL                                                                         \
    "SELECT n, writes, (SELECT coalesce(max(rowid), 0) - count(*) FROM queue) FROM "     \
    "counter"

struct operation {
    enum outcome outcome;
    int64_t previous, rowid, owner; /* what its row must hold */
    int rows;
};

struct sim_connection {
    struct sim *w;
    uint8_t state[STATE_MAX];
    size_t state_len;
    uint64_t serial;
    int tries;
    bool doubts;                 /* an attempt may have been executed */
    struct operation *operation; /* NULL while it sets up */
    char id[12], sql[256];
    enum stage stage;
    uint64_t snapshot; /* its index, or 0 */
    int64_t counter;   /* on that snapshot */
    bool defers;       /* the operation's writes go with its COMMIT */
    bool blind; /* the transaction has not read it, so only the lease protects it */
};

struct sim_connections {
    struct sim_connection clients[CONNECTIONS];
    struct operation operations[OPERATIONS];
    size_t n;
    struct row_sink check;
};

struct attempt {
    struct connection_call call;
    struct sim_connection *client;
    struct host *host;
    struct arena arena;
    struct row_sink sink;
    bool results_lost;
    int64_t counter; /* that it read, or -1 */
    Rqlite__QueryRequest message;
    Rqlite__ConnectionOptions options;
    Rqlite__Statement statement, *list;
    Rqlite__Parameter calls[3], *call_list[3];
    Rqlite__Value values[3];
};

static void attempt_begin(struct sim *w, struct event *e);

static void schedule(struct sim_connection *c)
{
    bool freezes =
        c->stage == COMMIT && c->blind && !c->tries && rand_below(&c->w->transacts, 2);

    sim_post(c->w,
             (freezes ? FREEZE_US : 1) +
                 rand_below(&c->w->transacts, PAUSE_US * (1 + (uint64_t)c->tries)),
             (struct event){.run = attempt_begin, .arg = c});
}

static void start_request(struct sim_connection *c)
{
    c->serial++;
    c->tries = 0;
    c->doubts = false;
    schedule(c);
}

static bool has_temp(const struct sim_connection *c)
{
    return *c->id % 2;
}

static bool is_counter(const struct sim_connection *c)
{
    return c->stage != CHAIN && *c->id - '0' < CHAINERS + COUNTERS;
}

static void start_stage(struct sim_connection *c, enum stage stage, const char *sql)
{
    c->stage = stage;
    if (stage <= READ) c->snapshot = 0;
    snprintf(c->sql, sizeof c->sql, "%s", sql);
    start_request(c);
}

static void start_increment(struct sim_connection *c)
{
    char sql[80];

    snprintf(sql, sizeof sql, "UPDATE counter SET n = %" PRId64 ", writes = writes + 1",
             c->counter + 1);
    start_stage(c, WRITE, sql);
}

static void continue_locking(struct sim_connection *c, const struct attempt *a)
{
    uint64_t index = a->call.read_index;
    bool on_snapshot = index && index <= c->snapshot;

    if (c->stage == READ_AGAIN && on_snapshot && a->counter != c->counter)
        sim_violated(c->w, "the snapshot at %" PRIu64 " has changed", c->snapshot);
    if (a->counter >= 0) {
        c->counter = a->counter;
        c->snapshot = index;
    }
    switch (c->stage) {
    case READ:
        if (is_counter(c))
            start_stage(c, READ_AGAIN, READ_SQL);
        else
            start_stage(c, WRITE, "BEGIN CONCURRENT; INSERT INTO queue VALUES(0)");
        break;
    case READ_AGAIN: start_stage(c, LOCK, "BEGIN IMMEDIATE"); break;
    case LOCK:
        c->blind = on_snapshot;
        if (on_snapshot)
            start_increment(c);
        else
            start_stage(c, READ_LOCKED, READ_SQL);
        break;
    case READ_LOCKED: start_increment(c); break;
    case WRITE: start_stage(c, COMMIT, "COMMIT"); break;
    case COMMIT:
        c->w->stats.connection_writes++;
        c->counter++;
        c->snapshot = a->call.write_index;
        start_stage(c, is_counter(c) ? READ_AGAIN : READ, READ_SQL);
        break;
    default: start_stage(c, READ, READ_SQL);
    }
}

/* The table in main would take the place of a lost TEMP table. */
static void reconnect(struct sim_connection *c)
{
    c->state_len = 0;
    c->operation = NULL;
    c->defers = false;
    if (c->stage != CHAIN) {
        start_stage(c, SETUP,
                    "CREATE TABLE IF NOT EXISTS queue(v);"
                    "CREATE TABLE IF NOT EXISTS counter AS SELECT 0 n, 0 writes");
        return;
    }
    snprintf(c->sql, sizeof c->sql,
             "CREATE TABLE IF NOT EXISTS chain(op, previous, owner);"
             "CREATE TABLE IF NOT EXISTS me AS SELECT -1 id;"
             "%s%s%s",
             has_temp(c)
                 ? "CREATE TEMP TABLE pad AS SELECT zeroblob(70000);" /* never logged */
                   "CREATE TEMP TABLE me AS SELECT "
                 : "--",
             c->id, " id");
    start_request(c);
}

static void start_operation(struct sim_connection *c, int64_t previous)
{
    static const char *const around[][2] = {
        {"", ""}, {"BEGIN;", ";COMMIT"}, {"BEGIN;", ""}, {"SAVEPOINT a;", ""}};
    struct sim_connections *all = c->w->connections;
    const char *const *form = around[rand_below(&c->w->transacts, 4)];
    const char *own =
        form == around[0] || form == around[2] ? (all->n % 3 ? c->id : "f()") : c->id;

    if (all->n == OPERATIONS) return;
    c->operation = &all->operations[all->n];
    *c->operation = (struct operation){.previous = previous, .owner = c - all->clients};
    c->defers = all->n % 4 == 1;
    snprintf(
        c->sql, sizeof c->sql,
        "%sINSERT INTO chain SELECT %zu, last_insert_rowid(), %s%s", form[0], all->n++,
        !has_temp(c) || rand_below(&c->w->transacts, 2) ? own : "id FROM me", form[1]);
    if (c->defers) snprintf(c->sql, sizeof c->sql, "BEGIN CONCURRENT;" READ_SQL);
    start_request(c);
}

/* In every fifth, the last write fails, which must undo the others. */
static void commit_deferred(struct sim_connection *c, int64_t counter)
{
    const ptrdiff_t number = c->operation - c->w->connections->operations;

    snprintf(c->sql, sizeof c->sql,
             "INSERT INTO chain SELECT %td, last_insert_rowid(), %s;"
             "UPDATE counter SET n = %" PRId64 ", writes = writes + 1;%sCOMMIT",
             number, c->id, counter + 1,
             number % 5 ? "" : "UPDATE counter SET n = json('{');");
    start_request(c);
}

static void attempt_succeeded(struct sim_connection *c, struct attempt *a)
{
    const Rqlite__ConnectionState *s = &a->call.state;
    ProtobufCBinaryData state = state_encode(s, NULL, &a->arena);

    CHECK(state.data && state.len <= STATE_MAX);
    memcpy(c->state, state.data, c->state_len = state.len);
    if (c->stage != CHAIN) {
        continue_locking(c, a);
        return;
    }
    if (!state_is_autocommit(s) && c->defers) {
        commit_deferred(c, a->counter);
        return;
    }
    if (!state_is_autocommit(s)) {
        snprintf(c->sql, sizeof c->sql, "COMMIT");
        start_request(c);
        return;
    }
    if (c->operation) {
        c->operation->outcome = APPLIED;
        c->operation->rowid = s->rowid;
        c->w->stats.connection_writes++;
    }
    start_operation(c, s->rowid);
}

static void attempt_end(struct attempt *a, bool received)
{
    struct sim_connection *c = a->client;
    const struct connection_call *call = &a->call;
    bool refused =
        call->why.code ? call->why.code == ERR_ABORTED : call->sqlite_code != 0;

    if (call->sqlite_code == NOTFOUND) sim_violated(c->w, "a call table has a miss");
    sim_say(c->w, 2, a->host,
            "connection %s, request %" PRIu64 "%s%s: %s: rowid %" PRId64 ", code %d %s",
            c->id, c->serial, a->options.retry ? ", a retry" : "",
            received ? "" : ", response lost", c->sql, call->state.rowid,
            call->sqlite_code, call->why.code ? call->why.text : "");
    c->doubts |= !received || call->unknown;
    if (received && (refused || call->final || a->results_lost)) {
        if (refused && c->operation) c->operation->outcome = REFUSED;
        reconnect(c);
    } else if (received && !call->why.code) {
        attempt_succeeded(c, a);
    } else if (++c->tries < TRIES) {
        schedule(c);
    } else {
        reconnect(c);
    }
    arena_fini(&a->arena);
    free(a);
}

static bool is_running(const struct host *h)
{
    return h->up && !faulty_dead(h->disk);
}

static void attempt_continue(struct request *q)
{
    struct attempt *a = LIST_ITEM(q, struct attempt, call.request.base);

    while (connection_next(&a->call)) {
        if (is_running(a->host)) {
            router_submit(a->host->router, q);
            return;
        }
        (void)why_set(&q->why, ERR_NOT_OPEN, "store not open");
    }
    attempt_end(a, is_running(a->host) && rand_below(&a->host->w->transacts, 8));
}

static void ignore_failure(struct row_sink *s, bool flag, const char *text, size_t len)
{
    (void)s, (void)flag, (void)text, (void)len;
}

static void lose_results(struct row_sink *s, bool undone, const char *text, size_t len)
{
    (void)undone, (void)text, (void)len;
    LIST_ITEM(s, struct attempt, sink)->results_lost = true;
}

static void check_counter(struct sim *w, const struct db_value *v)
{
    if (v[0].u.i != v[1].u.i)
        sim_violated(w, "a lost update: %" PRId64 " increments gave %" PRId64, v[1].u.i,
                     v[0].u.i);
    if (v[2].u.i) sim_violated(w, "a rowid is visible before a lower one");
}

static bool take_row(struct row_sink *s, const struct db_value *v, size_t n)
{
    struct attempt *a = LIST_ITEM(s, struct attempt, sink);

    CHECK(n == 3);
    check_counter(a->client->w, v);
    a->counter = v[0].u.i;
    return true;
}

static void attempt_add_locking(struct attempt *a)
{
    const struct sim_connection *c = a->client;

    a->message.ordered_rowids = true;
    if (!is_counter(c) || c->stage == SETUP) return;
    /* Without heartbeats, so that the lease expires within the short terms of these leaders. */
    a->message.keep_snapshot = true;
    a->message.snapshot_index = c->snapshot;
    a->message.needs_lease = c->stage == COMMIT;
}

/* f() gives the client's number. */
static void attempt_add_calls(struct attempt *a)
{
    static const char *const names[] = {CALL_FUNCTION, CALL_INVOCATION, CALL_RESULT};
    static uint8_t invocation[] = {0x0a, 1, 'f'};

    for (size_t i = 0; i < 3; i++) {
        rqlite__parameter__init(a->call_list[i] = &a->calls[i]);
        rqlite__value__init(a->calls[i].value = &a->values[i]);
        a->calls[i].name = (char *)names[i];
    }
    a->values[0].kind_case = RQLITE__VALUE__KIND_TEXT;
    a->values[0].text = (ProtobufCBinaryData){1, invocation + 2};
    a->values[1].kind_case = RQLITE__VALUE__KIND_BLOB;
    a->values[1].blob = (ProtobufCBinaryData){sizeof invocation, invocation};
    a->values[2].kind_case = RQLITE__VALUE__KIND_INTEGER;
    a->values[2].integer = *a->client->id - '0';
    a->options.calls = a->call_list;
    a->options.n_calls = 3;
}

static void attempt_begin(struct sim *w, struct event *e)
{
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = take_row,
                                            .rows_end = null_rows_end,
                                            .written = null_written,
                                            .failed = ignore_failure,
                                            .request_failed = lose_results};
    struct sim_connection *c = e->arg;
    struct host *h = transactions_host(w);

    if (w->calm) return;
    if (!is_running(h) || h->paused_until > w->now) {
        schedule(c);
        return;
    }
    struct attempt *a = malloc(sizeof *a);

    CHECK(a != NULL);
    *a = (struct attempt){
        .client = c,
        .host = h,
        .sink.ops = &ops,
        .counter = -1,
        .message = {.n_statements = 1, .statements = &a->list, .connection = &a->options},
        .options = {.id = c->id, .serial = c->serial, .retry = c->doubts},
        .statement = RQLITE__STATEMENT__INIT,
        .list = &a->statement,
        .call = {.request.base.done = attempt_continue,
                 .in = &a->message,
                 .may_read = true,
                 .may_write = true,
                 .deferred_writes = c->defers && !strstr(c->sql, "BEGIN"),
                 .commit_index = router_commit_index(h->router),
                 .arena = &a->arena,
                 .sink = &a->sink}};
    arena_init(&a->arena, 0);
    a->statement.sql = c->sql;
    if (strstr(c->sql, "f()")) attempt_add_calls(a);
    if (c->stage != CHAIN) attempt_add_locking(a);
    CHECK(!state_decode(&a->call.state, (ProtobufCBinaryData){c->state_len, c->state}, 0,
                        NULL, &a->arena, NULL));
    CHECK(!connection_start(&a->call));
    attempt_continue(&a->call.request.base);
}

void connections_chaos(struct sim *w)
{
    if (w->plain || w->seed % 10 != 7 || !w->set_up || w->connections) return;
    w->connections = calloc(1, sizeof *w->connections);
    CHECK(w->connections != NULL);
    for (int i = 0; i < CONNECTIONS; i++) {
        struct sim_connection *c = &w->connections->clients[i];

        c->w = w;
        c->stage = i < CHAINERS ? CHAIN : SETUP;
        snprintf(c->id, sizeof c->id, "%d", i);
        reconnect(c);
    }
}

static bool check_row(struct row_sink *s, const struct db_value *v, size_t n)
{
    struct sim_connections *all = LIST_ITEM(s, struct sim_connections, check);

    if (n == 3) {
        check_counter(all->clients->w, v);
        return true;
    }
    CHECK(n == 4 && (uint64_t)v[0].u.i < all->n);
    struct operation *o = &all->operations[v[0].u.i];

    o->rows++;
    if (v[1].u.i != o->previous || v[2].u.i != o->owner ||
        (o->outcome == APPLIED && v[3].u.i != o->rowid))
        sim_violated(all->clients->w,
                     "the row of operation %" PRId64
                     " has wrong values: previous %" PRId64 ", owner %" PRId64
                     ", rowid %" PRId64,
                     v[0].u.i, v[1].u.i, v[2].u.i, v[3].u.i);
    return true;
}

void connections_check_end(struct host *h)
{
    static const struct row_sink_ops ops = {.columns = null_columns,
                                            .row = check_row,
                                            .rows_end = null_rows_end,
                                            .failed = ignore_failure};
    static const char sql[] = "SELECT *, rowid FROM chain";
    const struct db_stmt stmts[] = {{.sql = sql, .sql_len = sizeof sql - 1},
                                    {.sql = READ_SQL, .sql_len = sizeof READ_SQL - 1}};
    struct sim_connections *all = h->w->connections;

    if (!all || h->w->violation[0]) return;
    all->check.ops = &ops;
    CHECK(!db_reader_query(h->reader, &(struct db_request){.stmts = stmts, .n = 2}, NULL,
                           &all->check, NULL));
    for (size_t i = 0; i < all->n; i++) {
        struct operation *o = &all->operations[i];

        if (o->rows > (o->outcome != REFUSED) || o->rows < (o->outcome == APPLIED))
            sim_violated(h->w, "operation %zu, with outcome %d, has %d rows on %s", i,
                         o->outcome, o->rows, h->id);
        o->rows = 0;
    }
}
