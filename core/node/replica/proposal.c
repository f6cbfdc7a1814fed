/* SPDX-License-Identifier: MIT */
#include "core/node/replica/proposal.h"

#include <inttypes.h>
#include <sys/param.h>

#include "core/base/bytes.h"
#include "core/base/doc.h"
#include "core/base/logger.h"
#include "core/db/sql/text.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/apply/statements.h"
#include "core/node/write_scheduler/order_arrival.h"

enum { SHAPE_BYTES = 512, WARN_DELAY_MS = 1000, WARN_INTERVAL_MS = 30000 };

/* --- shapes ------------------------------------------------------------------------- */

struct shaping {
    struct proposal_shapes *shapes;
    uint64_t shape;
    size_t bytes_left;
    bool of_launcher;
};

static uint64_t proposal_mix(uint64_t hash, uint64_t word)
{
    return ((hash << 23 | hash >> 41) ^ word) * UINT64_C(0x9e3779b97f4a7c15);
}

/* Leaves out literals and comments. A mistake only costs an estimate, so this is no tokenizer. */
static uint64_t proposal_shape_of(const char *sql, size_t len)
{
    const uint8_t *p = (const uint8_t *)sql, *const end = p + len;
    uint64_t shape = 0;

    while (p < end) {
        if (*p >= 'A') {
            do shape = shape * 31 + *p++;
            while (p < end && (*p >= 'A' || (*p >= '0' && *p <= '9')));
        } else if (*p > '9') { /* a comparison or a parameter */
            shape += *p++;
        } else if (*p == '/' && end - p > 1 && p[1] == '*') { /* may hold a trace ID */
            p = memmem(p, (size_t)(end - p), "*/", 2);
            p = p ? p + 2 : end;
        } else if (*p++ == '\'') {
            p = memchr(p, '\'', (size_t)(end - p));
            p = p ? p + 1 : end;
        }
    }
    return shape;
}

static bool proposal_take_any(const char **sql, const char *end, const char *const *words)
{
    while (*words && !sql_take(sql, end, *words)) words++;
    return *words != NULL;
}

/* Whether it writes to a table of rqlite-run. Released launchers send no other identification. */
static bool proposal_is_of_launcher(const char *sql, size_t len)
{
    static const char prefix[] = "_rqlite_";
    static const char *const before_table[] = {
        "insert", "replace", "update", "delete", "or",  "ignore", "into", "from",
        "create", "alter",   "table",  "if",     "not", "exists", NULL};
    static const char *const tables[] = {"_rqlite_apps", "_rqlite_terms", "_rqlite_files",
                                         "_rqlite_pages", NULL};
    const char *const end = sql + len;

    if (!memmem(sql, len, prefix, strlen(prefix))) return false;
    while (proposal_take_any(&sql, end, before_table)) continue;
    return proposal_take_any(&sql, end, tables);
}

static bool proposal_add_sql(void *arg, const char *sql, size_t len)
{
    struct shaping *s = arg;
    const size_t n = MIN(len, s->bytes_left);
    const uint8_t *bytes = (const uint8_t *)sql;
    uint64_t hash = proposal_mix(n, n >= 8 ? get_le64(bytes + n - 8) : 0);

    for (size_t i = 0; i + 8 < n; i += 8) hash = proposal_mix(hash, get_le64(bytes + i));
    struct proposal_shape *recent = &s->shapes->recent[hash >> 58];

    if (recent->text_hash != hash)
        *recent = (struct proposal_shape){hash, proposal_shape_of(sql, n),
                                          proposal_is_of_launcher(sql, n)};
    s->of_launcher |= recent->of_launcher;
    s->shape = proposal_mix(s->shape, recent->shape);
    s->bytes_left -= n;
    return s->bytes_left > 0 && n > 0;
}

static bool proposal_has_statements(const struct request *c)
{
    return c->entry_type == COMMAND_EXECUTE || c->entry_type == COMMAND_TRANSACTION;
}

/* --- users -------------------------------------------------------------------------- */

/* The user whose order it keeps, by default. */
static uint64_t proposal_user(const struct request *c, bool of_launcher)
{
    const struct request *root = request_root(c);
    const uint64_t user = request_user(root);

    if (c->entry_type == COMMAND_QUERY) {
        const Rqlite__QueryRequest *q = LIST_ITEM(c, struct request_query, base)->request;
        /* Unlike a strong read, it need not see writes that are still unacknowledged. */
        const bool linearizable = q && q->level == RQLITE__LEVEL__LINEARIZABLE;

        return !root->caller || (linearizable && !root->caller->pipeline) ? TICKET_NODE
                                                                          : user;
    }
    if (LIST_ITEM(c, struct request_execute, base)->under_lease) return TICKET_NODE;
    if (root->caller)
        return of_launcher && root->kind != REQUEST_LOAD ? TICKET_LAUNCHER : user;
    if (user) return user;
    return root->must_log || root->kind == REQUEST_LOAD ? TICKET_SHARED : TICKET_NODE;
}

void proposal_describe(struct request *c, struct proposal_shapes *shapes)
{
    const struct request *root = request_root(c);
    struct shaping s = {shapes, c->entry_type, SHAPE_BYTES, false};

    if (c->entry_type != COMMAND_QUERY) {
        const struct blob *entry = LIST_ITEM(c, struct request_execute, base)->request;

        /* The magnitude of its size stands for whatever is not examined. */
        s.shape = proposal_mix(s.shape, (uint64_t)__builtin_clz(entry->len | 511));
        if (proposal_has_statements(c))
            statements_each_sql(entry->data, entry->len, proposal_add_sql, &s);
    }
    c->ticket.shape = s.shape;
    c->ticket.user = proposal_user(c, s.of_launcher);
    c->ticket.pipeline = root->caller ? root->caller->pipeline : 0;
}

/* --- clients ------------------------------------------------------------------------ */

/* Other entries rely on it: a batch of queued writes, a part of a load, a marker, a COMMIT under
 * the write lease, or a query for a transaction's outcome. */
static bool proposal_keeps_place(const struct request *c)
{
    if (!request_root(c)->caller) return true;
    if (c->entry_type == COMMAND_QUERY) return false;
    return !proposal_has_statements(c) || (c->parent && c->must_log) ||
           LIST_ITEM(c, struct request_execute, base)->under_lease;
}

bool proposal_is_refusable(const struct request *c)
{
    const struct request *root = request_root(c);

    return c->entry_type == COMMAND_EXECUTE && root->kind != REQUEST_LOAD &&
           !proposal_keeps_place(c) && c->ticket.user != TICKET_LAUNCHER &&
           (!root->caller->pipeline || root->caller->sequential);
}

struct ticket_status proposal_status(const struct ticket *t, uint64_t now_ms)
{
    const struct request *c = LIST_ITEM(t, struct request, ticket),
                         *root = request_root(c);
    const struct caller *caller = root->caller;
    const enum caller_state state = caller_state(caller);
    const bool reads = c->entry_type == COMMAND_QUERY;
    struct ticket_status status = {.demand = TICKET_WANTED};
    uint64_t present_ms = 0; /* its client was still waiting then */

    if (request_is_withdrawn(c) || (reads && now_ms >= c->wait_until_ms))
        status.demand = TICKET_VOID;
    else if (proposal_keeps_place(c))
        status.demand = reads && atomic_load(&c->cancelled) ? TICKET_VOID : TICKET_WANTED;
    else if (atomic_load(&root->cancelled) && !caller->detached)
        status.demand = TICKET_GONE;
    else if (state == CALLER_LEFT)
        status.demand = TICKET_LEFT;
    else if (state == CALLER_WAITS && now_ms > CALLER_NOTICE_MS)
        present_ms = caller_present_ms(caller, now_ms - CALLER_NOTICE_MS);
    /* A retry must reach the log, which knows the outcome of the first attempt. */
    status.skippable =
        present_ms > CALLER_UNCONFIRMED_MS && !root->must_log && proposal_is_refusable(c);
    if (status.skippable) status.timeout_ms = caller->timeout_ms;
    return status;
}

bool proposal_is_write(const struct ticket *t)
{
    return LIST_ITEM(t, struct request, ticket)->entry_type != COMMAND_QUERY;
}

bool proposal_blocks_transaction(const struct scheduler *s, const struct request *begin)
{
    for (const struct ticket *t = NULL; (t = scheduler_next(s, t));) {
        if (!proposal_is_write(t)) continue;
        if (LIST_ITEM(t, struct request_execute, base.ticket)->under_lease ||
            (t->received_ms <= begin->since_ms &&
             arrival_must_wait(request_user(begin), t->user)))
            return true;
    }
    return false;
}

/* --- the backlog -------------------------------------------------------------------- */

void proposal_log_backlog(struct proposal_log *log, struct scheduler_stats stats,
                          uint64_t now_ms)
{
    if (stats.waiting == 0) {
        if (log->warned) logger_info(log->logger, "store", "write backlog cleared");
        log->warned = false;
        log->abandoned = stats.abandoned;
    } else if (now_ms >= log->quiet_until_ms &&
               (stats.delay_ms >= WARN_DELAY_MS || stats.abandoned > log->abandoned)) {
        logger_warn(log->logger, "store",
                    "write backlog: %" PRIu64
                    " writes are waiting, the oldest for %" PRIu64 " ms; %" PRIu64
                    " were abandoned by their clients; see "
                    "docs/guides/runbooks/overload.md",
                    stats.waiting, stats.delay_ms, stats.abandoned - log->abandoned);
        log->warned = true;
        log->abandoned = stats.abandoned;
        log->quiet_until_ms = now_ms + WARN_INTERVAL_MS;
    }
}

void proposal_add_backlog(struct doc *store, struct scheduler_stats stats)
{
    struct doc *d = doc_add_object(store, "write_backlog");

    doc_add_uint(d, "waiting", stats.waiting);
    doc_add_real(d, "delay_seconds", (double)stats.delay_ms / 1e3);
    doc_add_real(d, "work_seconds", (double)stats.work_us / 1e6);
    doc_add_uint(d, "abandoned", stats.abandoned);
    doc_add_uint(d, "skipped", stats.skipped);
}
