/* SPDX-License-Identifier: MIT */
#include "core/cluster/connection/audit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/fnv.h"
#include "core/base/logger.h"
#include "core/base/text.h"
#include "core/cluster/connection/internal.h"
#include "core/db/sql/classify.h"
#include "core/db/stats/normalize.h"
#include "core/db/stats/timeline.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/apply/statements.h"
#include "core/fsm/request/outcome.h"

enum { SQL_MAX = 1024, BURST_LINES = 1000, LINE_MS = 1000, REQUEST_CHANGES = 20 };
enum { UNNAMED = 1 }; /* a transaction that has no token yet */

static_assert(TIMELINE_EVENTS + AUDIT_BUDGETS <= TIMELINE_SERIES, "a series for each");

static const char *const outcomes[] = {"",        "applied", "failed", "rolled back",
                                       "pending", "queued",  "unknown"};

/* --- lines ---------------------------------------------------------------------------- */

/* Each line costs LINE_MS, and a burst may be paid later. */
static bool audit_admit(struct audit *a, enum audit_kind kind, enum audit_kind budget)
{
    const uint64_t now_ms = clock_real_ms();
    uint64_t paid_ms = atomic_load(&a->paid_until_ms[budget]);

    if (kind == AUDIT_SLOW && a->verbatim) return true;
    while (paid_ms <= now_ms + (uint64_t)(BURST_LINES - 1) * LINE_MS)
        if (atomic_compare_exchange_weak(&a->paid_until_ms[budget], &paid_ms,
                                         (paid_ms > now_ms ? paid_ms : now_ms) + LINE_MS))
            return true;
    atomic_fetch_add(&a->suppressed[kind], 1);
    return false;
}

static struct logger_field audit_text(const char *key, const char *s)
{
    return (struct logger_field){
        .key = key, .text = s && *s ? s : NULL, .len = s ? strlen(s) : 0};
}

/* 0 is left out, unless it is wanted. */
static struct logger_field audit_number(const char *key, uint64_t v, bool wants_zero)
{
    return (struct logger_field){
        .key = key, .type = v || wants_zero ? LOGGER_NUMBER : LOGGER_STRING, .number = v};
}

static void audit_add_event(struct timeline *t, const char *kind, enum audit_kind budget,
                            const struct audit_call *c, const char *sql)
{
    const char *user = c->user ? c->user : "";
    struct timeline_entry e = {TIMELINE_EVENTS + budget, clock_wall_ns(clock_real()),
                               fnv_text(FNV_BEGIN, user), NULL};
    char time[TEXT_TIME_MAX];
    struct buf json = {};

    buf_printf(&json,
               "{\"timestamp\":\"%.*s\",\"kind\":\"%s\",\"duration\":%.6f,\"raft_index\":"
               "%" PRIu64 ",\"outcome\":\"%s\",\"user\":",
               (int)text_time(time, e.time_ns), time, kind, (double)c->duration_ns / 1e9,
               c->raft_index, outcomes[c->outcome]);
    logger_put_json(&json, user, strnlen(user, SQL_MAX));
    buf_append_str(&json, ",\"sql\":");
    logger_put_json(&json, sql, strnlen(sql, SQL_MAX));
    buf_append(&json, "}", sizeof "}");
    e.json = (const char *)json.data;
    if (!buf_error(&json)) timeline_add(t, e, UINT64_MAX);
    buf_fini(&json);
}

/* The timeline gets sql, and the log gets logged_sql. */
static void audit_write(struct audit *a, enum audit_kind kind, enum audit_kind budget,
                        const struct audit_call *c, const char *sql,
                        const char *logged_sql)
{
    static const char *const names[AUDIT_KINDS] = {"slow query",  "schema change",
                                                   "large write", "transaction",
                                                   "load",        "change of users"};
    const uint64_t tx =
        kind != AUDIT_TRANSACTION && c->tx_after ? c->tx_after : c->tx_before;
    const bool slow = kind == AUDIT_SLOW, has_rows = slow || kind == AUDIT_LARGE;
    char client[AUDIT_CLIENT_MAX], transaction[17] = "";

    if (tx > UNNAMED) snprintf(transaction, sizeof transaction, "%016" PRIx64, tx);
    const struct logger_field fields[] = {
        {.key = "duration", .type = LOGGER_DURATION, .number = c->duration_ns},
        audit_number("rows",
                     !has_rows ? 0
                     : slow    ? c->rows
                               : c->summary.changed,
                     has_rows),
        audit_number("statements", has_rows ? c->n_statements : 0, false),
        audit_text("consistency", slow ? c->consistency : NULL),
        audit_text("client", c->client ? c->client : c->find_client(c->arg, client)),
        audit_text("user", c->user),
        audit_text("request_id", c->request_id),
        audit_text("outcome", outcomes[c->outcome]),
        audit_number("raft_index", c->raft_index, false),
        audit_text("transaction", transaction),
        audit_text("error", c->error            ? c->error
                            : slow && c->failed ? "a statement failed"
                                                : NULL),
        audit_number("suppressed", atomic_exchange(&a->suppressed[kind], 0), false),
        audit_text("sql", logged_sql),
    };

    logger_event(a->logger, slow ? LOGGER_WARN : LOGGER_INFO, "http", names[kind], fields,
                 sizeof fields / sizeof *fields);
    if (a->timeline) audit_add_event(a->timeline, names[kind], budget, c, sql);
}

void audit_log(struct audit *a, enum audit_kind kind, const struct audit_call *c,
               const char *text)
{
    if (audit_admit(a, kind, kind)) audit_write(a, kind, kind, c, text, text);
}

void audit_load(struct audit *a, const struct audit_call *c, const struct request *q)
{
    const struct request_load *load = q->kind == REQUEST_BOOT
                                          ? &((const struct request_boot *)q)->load
                                          : (const struct request_load *)q;
    struct audit_call call = *c;
    char text[80];

    call.raft_index = load->base.raft_index;
    if (c->error && call.raft_index && load->script) call.outcome = AUDIT_UNKNOWN;
    snprintf(text, sizeof text, "-- %" PRIu64 " bytes of %s", load->size,
             load->script ? "SQL" : "a SQLite file");
    if (call.raft_index || q->why.code == ERR_LEADERSHIP_LOST)
        audit_log(a, AUDIT_LOAD, &call, text);
}

/* --- SQL text ------------------------------------------------------------------------- */

typedef bool audit_visitor(void *arg, const char *sql, size_t len);

static void audit_each_text(const struct audit_call *c, audit_visitor *visit, void *arg)
{
    if (c->packed) statements_each_sql(c->packed->data, c->packed->len, visit, arg);
    for (size_t i = 0; i < c->n_statements; i++)
        if (!visit(arg, c->statements[i]->sql, strlen(c->statements[i]->sql))) break;
}

struct excerpt {
    bool verbatim;
    size_t len;
    char text[SQL_MAX + 1];
};

/* Cuts between characters. False: it is full. */
static bool audit_append(struct excerpt *e, const char *text, size_t len)
{
    size_t n = len < SQL_MAX - e->len ? len : SQL_MAX - e->len;

    while (n > 0 && n < len && ((uint8_t)text[n] & 0xc0) == 0x80) n--;
    memcpy(e->text + e->len, text, n);
    e->len += n;
    return n == len;
}

static bool audit_append_sql(void *excerpt, const char *sql, size_t len)
{
    struct excerpt *e = excerpt;
    char start[STATS_SQL_MAX];
    struct normalized n;

    if (e->len > 0 && !audit_append(e, "; ", 2)) return false;
    if (e->verbatim) return audit_append(e, sql, len);
    snprintf(start, sizeof start, "%.*s", (int)(len < sizeof start ? len : sizeof start),
             sql);
    normalize_unchecked_sql(&n, start);
    return audit_append(e, n.sql, n.len);
}

void audit_log_request(struct audit *a, enum audit_kind kind, const struct audit_call *c)
{
    if (!audit_admit(a, kind, kind)) return;
    struct excerpt masked = {}, logged = {.verbatim = kind == AUDIT_SLOW && a->verbatim};

    audit_each_text(c, audit_append_sql, &masked);
    if (logged.verbatim) audit_each_text(c, audit_append_sql, &logged);
    audit_write(a, kind, kind, c, masked.text,
                logged.verbatim ? logged.text : masked.text);
}

/* --- outcomes of statements ----------------------------------------------------------- */

struct change { /* of the schema, or of rows in a large write */
    const char *sql;
    size_t len;
    enum sql_verb verb;
    enum audit_outcome outcome;
};

/* Follows the transaction control of a request, to settle its changes. */
struct survey {
    const struct audit_call *call;
    bool is_large;
    struct buf changes;
    size_t first,
        savepoint; /* the first change in the transaction; after its last SAVEPOINT */
    uint64_t texts, steps;  /* visited */
    bool open, begun;       /* begun: by a BEGIN of this request */
    bool released;          /* a RELEASE may have committed the transaction */
    bool lost;              /* it is unknown whether a control statement has run */
    bool rolled_back_to;    /* in the transaction that was open before the request */
    enum audit_outcome end; /* of that transaction */
};

static size_t audit_count_changes(const struct survey *s)
{
    return s->changes.len / sizeof(struct change);
}

static void audit_settle(struct survey *s, size_t from, enum audit_outcome outcome)
{
    struct change *changes = (struct change *)s->changes.data;

    for (size_t i = from; i < audit_count_changes(s); i++)
        if (changes[i].outcome == AUDIT_PENDING) changes[i].outcome = outcome;
    s->savepoint = audit_count_changes(s);
}

static void audit_end_transaction(struct survey *s, enum audit_outcome outcome)
{
    if (s->lost || (s->released && outcome != AUDIT_APPLIED)) outcome = AUDIT_UNKNOWN;
    audit_settle(s, s->first, outcome);
    if (s->end == AUDIT_PENDING) s->end = outcome;
    s->first = s->savepoint;
    s->open = s->begun = s->released = false;
}

static void audit_follow_control(struct survey *s, enum sql_verb verb)
{
    const struct audit_call *c = s->call;

    if (verb == SQL_RELEASE) {
        s->released |= !s->begun && (!c->tx_after || c->tx_after != c->tx_before);
    } else if (verb == SQL_SAVEPOINT) {
        s->open = true;
        s->savepoint = audit_count_changes(s);
    } else if (verb == SQL_ROLLBACK_TO) { /* the last savepoint, or an earlier one */
        audit_settle(s, s->savepoint, s->lost ? AUDIT_UNKNOWN : AUDIT_ROLLED_BACK);
        audit_settle(s, s->first, AUDIT_UNKNOWN);
        s->first = s->savepoint;
        s->rolled_back_to |= s->end == AUDIT_PENDING;
    } else {
        audit_end_transaction(s,
                              verb == SQL_ROLLBACK ? AUDIT_ROLLED_BACK : AUDIT_APPLIED);
        s->open = s->begun = verb == SQL_BEGIN;
    }
}

/* Of the current statement, apart from its transaction. */
static enum audit_outcome audit_result(const struct survey *s, bool is_alone)
{
    const struct audit_call *c = s->call;
    const struct summary *m = &c->summary;
    const uint64_t bit = summary_bit(s->texts);

    if (c->outcome) return c->outcome;
    if (c->run) return s->steps < c->run->at ? AUDIT_APPLIED : AUDIT_FAILED;
    if (s->texts >= m->results)
        return c->atomic && m->failures ? AUDIT_FAILED : AUDIT_UNKNOWN;
    if (!(m->failures & bit)) return AUDIT_APPLIED;
    /* Otherwise the error may be that of another statement. */
    return c->atomic || (is_alone && bit != summary_bit(s->texts + 1)) ? AUDIT_FAILED
                                                                       : AUDIT_UNKNOWN;
}

static void audit_survey_statement(struct survey *s, struct change change)
{
    const struct audit_call *c = s->call;
    const enum sql_verb verb = change.verb;

    if (sql_verb_is_control(verb)) {
        s->lost |= change.outcome == AUDIT_UNKNOWN;
        if (change.outcome != AUDIT_FAILED && change.outcome != AUDIT_QUEUED)
            audit_follow_control(s, verb);
        return;
    }
    if (verb < (s->is_large ? SQL_INSERT : SQL_CREATE) || verb > SQL_ALTER) return;
    if (change.outcome == AUDIT_APPLIED)
        change.outcome =
            s->lost ? AUDIT_UNKNOWN
            : c->atomic && c->failed && (c->summary.failures || c->summary.undone)
                ? AUDIT_ROLLED_BACK
            : s->open ? AUDIT_PENDING
                      : AUDIT_APPLIED;
    buf_append(&s->changes, &change, sizeof change);
    if (!s->open) s->first = audit_count_changes(s);
}

static bool audit_survey_text(void *survey, const char *sql, size_t len)
{
    struct survey *s = survey;
    const char *end = sql + len;
    const uint64_t before = s->steps;

    for (size_t n; (n = sql_next_statement(&sql, end)); sql += n, s->steps++) {
        const bool is_alone = s->steps == before && sql_has_no_statement(sql + n, end);

        audit_survey_statement(s, (struct change){sql, n,
                                                  sql_classify_verb(sql, sql + n).verb,
                                                  audit_result(s, is_alone)});
    }
    s->steps += s->steps == before; /* as in script_pieces() */
    s->texts += len > 0;
    return true;
}

static void audit_survey(struct survey *s)
{
    const struct audit_call *c = s->call;
    const bool closes = c->run && c->run->options->close;

    s->open = c->tx_before || c->atomic;
    s->end = c->tx_before ? AUDIT_PENDING : AUDIT_UNSTATED;
    audit_each_text(c, audit_survey_text, s);
    const bool commits_itself = c->atomic && !c->tx_before && !s->begun;

    if (c->tx_after && !s->released) return;
    if ((commits_itself || !closes) && c->raft_index && !c->failed && !c->tx_after)
        audit_end_transaction(s, AUDIT_APPLIED);
    else
        audit_end_transaction(s, commits_itself || c->outcome == AUDIT_UNKNOWN
                                     ? AUDIT_UNKNOWN
                                     : AUDIT_ROLLED_BACK);
}

/* --- requests ------------------------------------------------------------------------- */

static struct audit_call audit_with_outcome(const struct audit_call *c,
                                            enum audit_outcome outcome)
{
    struct audit_call call = *c;

    call.outcome = outcome == AUDIT_APPLIED && !c->raft_index ? AUDIT_UNKNOWN : outcome;
    if (outcome != AUDIT_APPLIED && outcome != AUDIT_UNKNOWN) call.raft_index = 0;
    return call;
}

/* A schema change has a line of its own, so that no long request hides it. */
static void audit_log_schema(struct audit *a, const struct audit_call *c,
                             const struct change *change, size_t *n_real)
{
    const struct sql_class class = sql_classify(change->sql, change->sql + change->len);
    const struct audit_call call = audit_with_outcome(c, change->outcome);
    enum audit_kind budget = class.conditional ? AUDIT_DROP_IF_EXISTS : AUDIT_SCHEMA;
    struct excerpt e = {};

    if (call.outcome == AUDIT_FAILED || call.outcome == AUDIT_ROLLED_BACK)
        budget = AUDIT_NOT_APPLIED;
    else if ((class.conditional && class.verb == SQL_CREATE) ||
             ++*n_real > REQUEST_CHANGES)
        budget = AUDIT_ROUTINE;
    if (class.temp || !audit_admit(a, AUDIT_SCHEMA, budget)) return;
    (void)audit_append_sql(&e, change->sql, change->len);
    audit_write(a, AUDIT_SCHEMA, budget, &call, e.text, e.text);
}

static void audit_log_changes(struct audit *a, const struct survey *s, uint64_t rows)
{
    const struct change *changes = (const struct change *)s->changes.data;
    enum audit_outcome writes =
        AUDIT_UNSTATED; /* that all have, except those that failed */
    size_t n_real = 0;

    for (size_t i = 0; i < audit_count_changes(s); i++) {
        if (changes[i].verb >= SQL_CREATE)
            audit_log_schema(a, s->call, &changes[i], &n_real);
        else if (changes[i].outcome != AUDIT_FAILED)
            writes = !writes || writes == changes[i].outcome ? changes[i].outcome
                                                             : AUDIT_UNKNOWN;
    }
    struct audit_call call = audit_with_outcome(s->call, writes);

    call.summary.changed = rows;
    if (writes) audit_log_request(a, AUDIT_LARGE, &call);
}

/* The rows that the request has changed, and before it its transaction. */
static uint64_t audit_count_rows(struct audit *a, const struct audit_call *c)
{
    const uint64_t half = UINT32_MAX, tx = c->tx_before;
    const uint64_t slot = tx > UNNAMED ? atomic_load(&a->tx_rows[tx % AUDIT_SLOTS]) : 0;
    const uint64_t rows = c->summary.changed + ((slot ^ tx) <= half ? slot & half : 0);

    if (c->tx_after > UNNAMED && c->summary.changed > 0)
        atomic_store(&a->tx_rows[c->tx_after % AUDIT_SLOTS],
                     (c->tx_after & ~half) | (rows < half ? rows : half));
    return rows;
}

/* A connection has classified its statements, so its SQL need not be read again. */
static bool audit_may_change_schema(const struct audit_call *c)
{
    if (!c->run || c->failed) return true;
    for (size_t i = 0; i < c->run->n_steps; i++) {
        const enum sql_verb verb = connection_verb(c->run, i);

        if (verb >= SQL_CREATE && verb <= SQL_ALTER) return true;
    }
    return false;
}

static void audit_writes(struct audit *a, const struct audit_call *c)
{
    const uint64_t rows = audit_count_rows(a, c), tx = c->tx_before,
                   index = c->raft_index;
    const bool is_named = tx && atomic_load(&a->transactions[tx % AUDIT_SLOTS]) == tx;
    struct survey s = {.call = c,
                       .is_large = rows > SUMMARY_MANY_ROWS &&
                                   (c->summary.changed > SUMMARY_MANY_ROWS ||
                                    rows - c->summary.changed <= SUMMARY_MANY_ROWS)};

    if (is_named || (c->may_have_written && (s.is_large || audit_may_change_schema(c))))
        audit_survey(&s);
    if (s.changes.len > 0 && c->may_have_written &&
        (!index || c->outcome || c->tx_after ||
         atomic_exchange(&a->indexes[index % AUDIT_SLOTS], index) != index)) {
        audit_log_changes(a, &s, rows);
        if (c->tx_after > UNNAMED)
            atomic_store(&a->transactions[c->tx_after % AUDIT_SLOTS], c->tx_after);
    }
    buf_fini(&s.changes);
    if (!is_named) return;
    const struct audit_call partial = audit_with_outcome(c, AUDIT_UNSTATED),
                            ended = audit_with_outcome(c, s.end);

    if (s.rolled_back_to) audit_log(a, AUDIT_TRANSACTION, &partial, "ROLLBACK TO ?");
    if (s.end == AUDIT_PENDING) return;
    /* A transaction gets its log index only now. A retry may resolve an unknown outcome. */
    audit_log(a, AUDIT_TRANSACTION, &ended,
              s.end == AUDIT_APPLIED       ? "COMMIT"
              : s.end == AUDIT_ROLLED_BACK ? "ROLLBACK"
                                           : "-- COMMIT or ROLLBACK");
    if (s.end != AUDIT_UNKNOWN) atomic_store(&a->transactions[tx % AUDIT_SLOTS], 0);
}

void audit_sql(struct audit *a, const struct audit_call *c)
{
    if (c->n_statements > 0 || c->packed) {
        unsigned i = 0;

        while (i < HISTOGRAM_BOUNDS && c->duration_ns > histogram_bound_ns(i)) i++;
        atomic_fetch_add_explicit(&a->requests[i], 1, memory_order_relaxed);
        if (c->failed) atomic_fetch_add_explicit(&a->errors, 1, memory_order_relaxed);
        if (c->duration_ns > atomic_load_explicit(&a->longest_ns, memory_order_relaxed))
            atomic_store_explicit(&a->longest_ns, c->duration_ns, memory_order_relaxed);
        if (a->slow_ns > 0 && c->duration_ns >= a->slow_ns)
            audit_log_request(a, AUDIT_SLOW, c);
    }
    if (c->may_have_written || c->tx_before) audit_writes(a, c);
}

static uint64_t audit_hash_token(const char *token)
{
    return *token ? fnv_bytes(FNV_BEGIN, token, strnlen(token, REQUEST_TX_ID)) : 0;
}

uint64_t audit_transaction(const Rqlite__ConnectionState *state)
{
    return *state->token                ? audit_hash_token(state->token)
           : state_is_autocommit(state) ? 0
                                        : UNNAMED;
}

static const char *audit_level_name(const Rqlite__QueryRequest *m)
{
    switch (m->level) {
    case RQLITE__LEVEL__NONE: return "none";
    case RQLITE__LEVEL__LINEARIZABLE: return "linearizable";
    case RQLITE__LEVEL__STRONG: return "strong";
    case RQLITE__LEVEL__AUTO: return "auto";
    default: return "weak";
    }
}

static void audit_describe_error(struct audit_call *c, const struct why *why,
                                 bool unknown)
{
    c->failed = why->code || c->summary.failures || c->summary.request_failed;
    if (c->failed && !c->may_have_written && !c->tx_before) c->outcome = AUDIT_FAILED;
    if (c->summary.changed > c->rows) c->rows = c->summary.changed;
    if (!why->code) return;
    c->error = why->text;
    c->outcome = unknown ? AUDIT_UNKNOWN : AUDIT_FAILED;
    /* After other errors, the client can still repeat its COMMIT. */
    if (!c->tx_after && why->code != ERR_ABORTED) c->tx_after = c->tx_before;
}

void audit_describe(struct audit_call *c, const struct request *q)
{
    const struct request_query *query = (const struct request_query *)q;
    const bool unknown =
        q->why.code && q->kind != REQUEST_QUERY && outcome_is_unknown(q->why.code);

    c->user = q->user;
    c->raft_index = q->raft_index;
    if (q->kind == REQUEST_EXECUTE) c->consistency = "write";
    if (q->kind == REQUEST_QUERY || q->kind == REQUEST_MIXED ||
        q->kind == REQUEST_TRANSACT) {
        c->consistency = audit_level_name(query->request);
        c->atomic = query->request->transaction;
    }
    if (q->kind == REQUEST_TRANSACT) {
        c->tx_after = audit_hash_token(query->tx);
        c->tx_before = query->request->tx_opens || !*query->request->tx
                           ? UNNAMED
                           : audit_hash_token(query->request->tx);
    }
    c->may_have_written =
        q->kind != REQUEST_QUERY && (q->raft_index || c->tx_after || unknown);
    audit_describe_error(c, &q->why, unknown);
    if (q->kind != REQUEST_EXECUTE || !c->failed || c->outcome) return;
    const Rqlite__ExecuteRequest *m;
    struct arena arena;

    arena_init(&arena, 0);
    if (command_head(&m, &arena, ((const struct request_execute *)q)->request, NULL))
        c->outcome = AUDIT_UNKNOWN;
    else
        c->atomic = m->transaction;
    arena_fini(&arena);
}

void audit_describe_connection(struct audit_call *c, const struct connection_call *call)
{
    const struct connection *run = c->run = call->run;
    const int64_t total = call->state.total_changes;

    c->user = call->user;
    c->statements = call->in->statements;
    c->n_statements = call->in->n_statements;
    c->consistency = call->writes ? "write" : audit_level_name(call->in);
    c->atomic = call->in->transaction;
    c->raft_index = call->write_index;
    c->summary =
        (struct summary){.changed = total > call->changes_before
                                        ? (uint64_t)total - (uint64_t)call->changes_before
                                        : 0,
                         .failures = call->sqlite_code != 0};
    c->tx_before = call->in->describe ? 0 : call->tx_before;
    c->tx_after = audit_transaction(&call->state);
    c->may_have_written =
        !call->in->describe && (call->write_index || call->unknown ||
                                ((c->tx_before || c->tx_after) && call->writes));
    audit_describe_error(c, &call->why, call->unknown || call->write_index);
    /* The results do not show what took effect. */
    if (!c->outcome && (run->batch.incomplete || run->blocked))
        c->outcome = AUDIT_UNKNOWN;
}
