/* SPDX-License-Identifier: MIT */
#include "core/cluster/connection/audit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/fnv.h"
#include "core/base/logger.h"
#include "core/base/text.h"
#include "core/db/sql/classify.h"
#include "core/db/sql/text.h"
#include "core/db/stats/normalize.h"
#include "core/db/stats/timeline.h"
#include "core/fsm/apply/statements.h"

enum { SQL_MAX = 1024, LARGE_ROWS = 1000, BURST_LINES = 1000, LINE_MS = 1000 };

/* --- lines ---------------------------------------------------------------------------- */

/* Each line costs LINE_MS, and a burst may be paid later. */
static bool audit_admit(struct audit *a, enum audit_kind kind)
{
    const uint64_t now_ms = clock_real_ms();
    uint64_t paid_ms = atomic_load(&a->paid_until_ms[kind]);

    if (kind == AUDIT_SLOW && a->verbatim) return true;
    while (paid_ms <= now_ms + (uint64_t)(BURST_LINES - 1) * LINE_MS)
        if (atomic_compare_exchange_weak(&a->paid_until_ms[kind], &paid_ms,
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

static void audit_add_event(struct timeline *t, const char *kind,
                            const struct audit_call *c, const char *sql)
{
    const char *user = c->user ? c->user : "";
    struct timeline_entry e = {TIMELINE_EVENTS, clock_wall_ns(clock_real()),
                               fnv_text(FNV_BEGIN, user), NULL};
    char time[TEXT_TIME_MAX];
    struct buf json = {};

    buf_printf(&json,
               "{\"timestamp\":\"%.*s\",\"kind\":\"%s\",\"duration\":%.6f,\"raft_index\":"
               "%" PRIu64 ",\"failed\":%s,\"user\":",
               (int)text_time(time, e.time_ns), time, kind, (double)c->duration_ns / 1e9,
               c->raft_index, c->failed ? "true" : "false");
    logger_put_json(&json, user, strnlen(user, SQL_MAX));
    buf_append_str(&json, ",\"sql\":");
    logger_put_json(&json, sql, strnlen(sql, SQL_MAX));
    buf_append(&json, "}", sizeof "}");
    e.json = (const char *)json.data;
    if (!buf_error(&json)) timeline_add(t, e, UINT64_MAX);
    buf_fini(&json);
}

/* The timeline gets sql, and the log gets logged_sql. */
static void audit_write(struct audit *a, enum audit_kind kind, const struct audit_call *c,
                        const char *sql, const char *logged_sql)
{
    static const char *const names[AUDIT_KINDS] = {"slow query",  "schema change",
                                                   "large write", "commit",
                                                   "load",        "change of users"};
    const uint64_t tx = kind != AUDIT_COMMIT && c->tx_after ? c->tx_after : c->tx_before;
    const bool slow = kind == AUDIT_SLOW, has_rows = slow || kind == AUDIT_LARGE;
    char client[AUDIT_CLIENT_MAX], transaction[17] = "";

    if (tx) snprintf(transaction, sizeof transaction, "%016" PRIx64, tx);
    const struct logger_field fields[] = {
        {.key = "duration", .type = LOGGER_DURATION, .number = c->duration_ns},
        audit_number("rows",
                     !has_rows ? 0
                     : slow    ? c->rows
                               : c->changed,
                     has_rows),
        audit_number("statements", has_rows ? c->n_statements : 0, false),
        audit_text("consistency", slow ? c->consistency : NULL),
        audit_text("client", c->client ? c->client : c->find_client(c->arg, client)),
        audit_text("user", c->user),
        audit_text("request_id", c->request_id),
        audit_number("raft_index", c->raft_index, false),
        audit_text("transaction", transaction),
        audit_text("error", c->error    ? c->error
                            : c->failed ? "a statement failed"
                                        : NULL),
        audit_number("suppressed", atomic_exchange(&a->suppressed[kind], 0), false),
        audit_text("sql", logged_sql),
    };

    logger_event(a->logger, slow ? LOGGER_WARN : LOGGER_INFO, "http", names[kind], fields,
                 sizeof fields / sizeof *fields);
    if (a->timeline) audit_add_event(a->timeline, names[kind], c, sql);
}

void audit_log(struct audit *a, enum audit_kind kind, const struct audit_call *c,
               const char *text)
{
    if (audit_admit(a, kind)) audit_write(a, kind, c, text, text);
}

void audit_load(struct audit *a, const struct audit_call *c, const struct request *q)
{
    const struct request_load *load = q->kind == REQUEST_BOOT
                                          ? &((const struct request_boot *)q)->load
                                          : (const struct request_load *)q;
    struct audit_call call = *c;
    char text[80];

    call.raft_index = load->base.raft_index;
    snprintf(text, sizeof text, "-- %" PRIu64 " bytes of %s", load->size,
             load->script ? "SQL" : "a SQLite file");
    if (call.raft_index || c->may_have_written) audit_log(a, AUDIT_LOAD, &call, text);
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

static void audit_log_request(struct audit *a, enum audit_kind kind,
                              const struct audit_call *c)
{
    if (!audit_admit(a, kind)) return;
    struct excerpt masked = {}, logged = {.verbatim = kind == AUDIT_SLOW && a->verbatim};

    audit_each_text(c, audit_append_sql, &masked);
    if (logged.verbatim) audit_each_text(c, audit_append_sql, &logged);
    audit_write(a, kind, c, masked.text, logged.verbatim ? logged.text : masked.text);
}

/* --- requests ------------------------------------------------------------------------- */

struct survey {
    struct audit *audit;
    const struct audit_call *call;
    bool changes_schema, changes_rows;
};

static bool audit_is_schema_change(const char *sql, const char *end)
{
    const char first = (char)(*sql | ' ');

    if (first == 'c' && sql_take(&sql, end, "create"))
        return !sql_take(&sql, end, "temp") && !sql_take(&sql, end, "temporary");
    return (first == 'a' && sql_take(&sql, end, "alter")) ||
           (first == 'd' && sql_take(&sql, end, "drop"));
}

/* A schema change has a line of its own, so that no long request hides it. */
static bool audit_survey_text(void *survey, const char *sql, size_t len)
{
    struct survey *s = survey;
    const char *end = sql + len;

    for (size_t n; (sql = sql_skip_noise(sql, end)) < end; sql += n) {
        n = (size_t)(end - sql);
        if (memchr(sql, ';', n)) n = sql_first(&sql, n);
        if (n == 0) break;
        if (s->call->changed > LARGE_ROWS && !s->changes_rows) {
            const enum sql_verb verb = sql_classify(sql, sql + n).verb;

            s->changes_rows = verb == SQL_INSERT || verb == SQL_UPDATE;
        }
        if (!audit_is_schema_change(sql, sql + n)) continue;
        s->changes_schema = true;
        if (!audit_admit(s->audit, AUDIT_SCHEMA)) continue;
        struct excerpt e = {};

        (void)audit_append_sql(&e, sql, n);
        audit_write(s->audit, AUDIT_SCHEMA, s->call, e.text, e.text);
    }
    return true;
}

void audit_sql(struct audit *a, const struct audit_call *c)
{
    struct survey s = {.audit = a, .call = c};
    uint64_t ended = c->tx_before == c->tx_after ? 0 : c->tx_before;

    if (c->n_statements > 0 || c->packed) {
        unsigned i = 0;

        while (i < HISTOGRAM_BOUNDS && c->duration_ns > histogram_bound_ns(i)) i++;
        atomic_fetch_add_explicit(&a->requests[i], 1, memory_order_relaxed);
        if (c->failed) atomic_fetch_add_explicit(&a->errors, 1, memory_order_relaxed);
        if (a->slow_ns > 0 && c->duration_ns >= a->slow_ns)
            audit_log_request(a, AUDIT_SLOW, c);
    }
    if (c->may_have_written) audit_each_text(c, audit_survey_text, &s);
    if (s.changes_rows) audit_log_request(a, AUDIT_LARGE, c);
    /* A transaction gets its log index only at COMMIT. */
    if (ended &&
        atomic_compare_exchange_strong(&a->transactions[ended % AUDIT_TRANSACTIONS],
                                       &ended, 0) &&
        c->may_have_written)
        audit_log(a, AUDIT_COMMIT, c, "COMMIT");
    if (c->tx_after && (s.changes_schema || s.changes_rows))
        atomic_store(&a->transactions[c->tx_after % AUDIT_TRANSACTIONS], c->tx_after);
}

uint64_t audit_transaction(const char *token)
{
    return *token ? fnv_bytes(FNV_BEGIN, token, strnlen(token, REQUEST_TX_ID)) : 0;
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

void audit_describe(struct audit_call *c, const struct request *q)
{
    const struct request_query *query = (const struct request_query *)q;

    c->user = q->user;
    c->error = q->why.code ? q->why.text : NULL;
    c->failed |= q->why.code != ERR_OK;
    c->raft_index = q->raft_index;
    c->changed = c->rows;
    if (q->kind == REQUEST_EXECUTE) c->consistency = "write";
    if (q->kind == REQUEST_QUERY || q->kind == REQUEST_MIXED ||
        q->kind == REQUEST_TRANSACT)
        c->consistency = audit_level_name(query->request);
    if (q->kind == REQUEST_TRANSACT) {
        c->tx_before =
            query->request->tx_opens ? 0 : audit_transaction(query->request->tx);
        c->tx_after = audit_transaction(query->tx);
    }
    c->may_have_written =
        q->kind != REQUEST_QUERY &&
        (q->raft_index || c->tx_after || q->why.code == ERR_LEADERSHIP_LOST);
}

void audit_describe_connection(struct audit_call *c, const struct connection_call *call)
{
    c->user = call->user;
    c->statements = call->in->statements;
    c->n_statements = call->in->n_statements;
    c->consistency = call->writes ? "write" : audit_level_name(call->in);
    c->error = call->why.code ? call->why.text : NULL;
    c->failed = call->why.code || call->sqlite_code;
    c->raft_index = call->write_index;
    if (call->state.total_changes > call->changes_before)
        c->changed = (uint64_t)call->state.total_changes - (uint64_t)call->changes_before;
    if (c->changed > c->rows) c->rows = c->changed;
    c->tx_before = call->tx_before;
    c->tx_after = audit_transaction(call->state.token);
    c->may_have_written = !call->in->describe && (call->write_index || call->unknown ||
                                                  (c->tx_after && call->writes));
}
