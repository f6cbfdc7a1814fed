/* SPDX-License-Identifier: MIT */
#include "clients/run/session/transaction.h"

#include "clients/run/common/channel.h"
#include "clients/run/session/session.h"
#include "core/base/pb.h"

enum { JOURNAL_BYTES = 64 << 20, REPLAYS_MAX = 8, BATCH_MAX = 64 };

struct journal_entry {
    struct journal_entry *next;
    uint64_t digest;
    bool writes;
    size_t len;
    uint8_t request[];
};

void transaction_forget(struct session *s)
{
    arena_fini(&s->transaction.journal);
    buf_fini(&s->transaction.state_before);
    s->transaction = (struct transaction){0};
}

static void transaction_save_state(struct session *s)
{
    struct transaction *tx = &s->transaction;

    buf_clear(&tx->state_before);
    buf_append(&tx->state_before, s->remote.state.data, s->remote.state.len);
    tx->counters_before = s->remote.counters;
}

static void transaction_restore_state(struct session *s)
{
    struct transaction *tx = &s->transaction;
    struct remote *r = &s->remote;

    heartbeat_stop(&r->heartbeat);
    buf_clear(&r->state);
    buf_append(&r->state, tx->state_before.data, tx->state_before.len);
    r->counters = tx->counters_before;
    r->in_transaction = r->missed_response = false;
}

static void transaction_check_fork(struct session *s)
{
    if (!remote_detect_fork(&s->remote) || !s->transaction.open) return;
    transaction_restore_state(s);
    s->transaction.failed = true;
}

/* End the server's transaction. If no node responds, it expires. */
static void transaction_abandon(struct session *s)
{
    struct saved_error error = session_save_error(s);

    if (s->remote.in_transaction)
        remote_command(s, &(struct query){.sql = "ROLLBACK"}, false);
    if (s->remote.in_transaction) transaction_restore_state(s);
    session_status(s, SQLITE_OK);
    session_restore_error(s, error);
}

void transaction_rollback(struct session *s)
{
    transaction_check_fork(s);
    transaction_abandon(s);
    transaction_forget(s);
}

static void transaction_record(struct transaction *tx, const struct query *q,
                               const Pb__RunRequest *request)
{
    size_t len = pb__run_request__get_packed_size(request);

    if (!tx->open) {
        arena_init(&tx->journal, JOURNAL_BYTES);
        tx->open = true;
        tx->began = q->is_begin;
    }
    tx->has_lease |= q->writes && !q->spares_main;
    tx->has_read |= !q->is_control;
    tx->wrote |= q->writes && !q->is_control;
    struct journal_entry *entry = arena_alloc(&tx->journal, sizeof *entry + len);

    if (!entry) return;
    *entry = (struct journal_entry){.digest = q->digest, .writes = q->writes, .len = len};
    pb__run_request__pack(request, entry->request);
    *(tx->last ? &tx->last->next : &tx->first) = entry;
    tx->last = entry;
}

static void transaction_resend(struct session *s, const struct journal_entry *entry,
                               struct query *q)
{
    struct arena arena = {0};
    Pb__RunRequest *request;

    if (pb_unpack(&request, &pb__run_request__descriptor, &arena, entry->request,
                  entry->len, NULL)) {
        session_status(s, SQLITE_NOMEM);
    } else {
        request->replay = s->transaction.wrote;
        request->schema_version = 0;
        remote_send(s, q, *request);
    }
    arena_fini(&arena);
}

/* Returns false if the entries after BEGIN do not fit into one request. */
static bool transaction_add_reads(const struct transaction *tx, struct arena *arena,
                                  Pb__RunRequest *batch, uint64_t *digests)
{
    for (const struct journal_entry *entry = tx->first->next; entry;
         entry = entry->next) {
        Pb__RunRequest *one;

        if (batch->n_statements == BATCH_MAX || entry->writes ||
            pb_unpack(&one, &pb__run_request__descriptor, arena, entry->request,
                      entry->len, NULL) ||
            one->n_functions)
            return false;
        digests[batch->n_statements] = entry->digest;
        batch->statements[batch->n_statements++] = one->statements[0];
    }
    return true;
}

/* The common replay, of a few reads to take the lease, in one round trip. It cannot repeat
 * their time and seed, so a difference leaves the decision to transaction_replay().
 * Returns false if it was refused the lease or cancelled. */
static bool transaction_upgrade(struct session *s, struct query *next)
{
    struct transaction *tx = &s->transaction;
    Pb__Statement rollback = PB__STATEMENT__INIT, begin = PB__STATEMENT__INIT;
    Pb__Statement probe = PB__STATEMENT__INIT;
    Pb__Statement *statements[BATCH_MAX] = {&probe, &rollback, &begin};
    uint64_t expected[BATCH_MAX] = {0}, digests[BATCH_MAX] = {0};
    Pb__RunRequest batch = PB__RUN_REQUEST__INIT;
    struct query q = {.digests = digests, .n_digests = BATCH_MAX};
    struct arena arena = {0};

    /* ROLLBACK alone would hide that the transaction was cancelled. */
    probe.sql = (char *)UNCOUNTED "SELECT 1 WHERE 0";
    rollback.sql = (char *)"ROLLBACK";
    begin.sql = (char *)"BEGIN IMMEDIATE";
    batch.statements = statements;
    batch.n_statements = 3;
    bool fits = transaction_add_reads(tx, &arena, &batch, expected);

    if (!fits) batch.n_statements = 1;
    tx->has_lease = !remote_send(s, &q, batch) && fits && s->remote.in_transaction &&
                    !memcmp(digests, expected, sizeof digests);
    tx->needs_replay = !tx->has_lease;
    next->locked = q.locked;
    arena_fini(&arena);
    return !q.locked && !(q.executed && s->code == SQLITE_INTERRUPT);
}

static bool transaction_is_upgradable(const struct transaction *tx)
{
    return tx->began && tx->has_read && !tx->has_lease && !tx->needs_replay &&
           !tx->failed && !arena_failed(&tx->journal);
}

/* Reports a conflict or a lock timeout through the query that is to follow. */
static int transaction_replay(struct session *s, struct query *next)
{
    struct transaction *tx = &s->transaction;
    bool lease = tx->began && (tx->has_lease || (next->writes && !next->spares_main));

    transaction_abandon(s);
    transaction_restore_state(s);
    tx->failed |= arena_failed(&tx->journal);
    for (const struct journal_entry *entry = tx->first; entry && !tx->failed;
         entry = entry->next) {
        struct query q = {.sql = "BEGIN IMMEDIATE", .writes = entry->writes};

        if (entry == tx->first && lease)
            remote_command(s, &q, tx->wrote);
        else
            transaction_resend(s, entry, &q);
        next->conflict = q.conflict;
        next->locked = q.locked;
        if (!q.executed || s->code == SQLITE_INTERRUPT) return s->code;
        tx->failed = !s->remote.in_transaction ||
                     (entry != tx->first && q.digest != entry->digest);
    }
    tx->has_lease |= lease;
    tx->needs_replay = false;
    if (tx->failed) transaction_abandon(s);
    return SQLITE_OK;
}

static int transaction_attempt(struct session *s, struct query *q,
                               const Pb__RunRequest *request)
{
    struct transaction *tx = &s->transaction;

    q->executed = q->conflict = q->locked = false;
    bool upgrades =
        q->writes && !q->is_control && !q->spares_main && transaction_is_upgradable(tx);

    if ((upgrades && !transaction_upgrade(s, q)) ||
        (tx->needs_replay && transaction_replay(s, q))) {
        if (s->code == SQLITE_INTERRUPT) transaction_rollback(s);
        return s->code;
    }
    if (tx->failed) return session_status(s, SQLITE_BUSY_SNAPSHOT);
    int code = remote_send(s, q, *request);

    if (!tx->open || q->executed) return code;
    /* A commit that may have been applied must never be replayed. */
    if (q->may_commit && !q->conflict && !q->locked)
        transaction_rollback(s);
    else
        tx->needs_replay =
            q->conflict || s->remote.missed_response || !s->remote.in_transaction;
    return code;
}

static int transaction_send(struct session *s, struct query *q,
                            const Pb__RunRequest *request)
{
    for (int replays = 0, waits = 0;;) {
        int code = transaction_attempt(s, q, request);

        if (q->conflict && replays++ < REPLAYS_MAX) continue;
        if (q->locked && s->callbacks.busy &&
            s->callbacks.busy(s->callbacks.busy_arg, waits++))
            continue;
        return code;
    }
}

int transaction_run(struct session *s, struct query *q)
{
    struct transaction *tx = &s->transaction;
    struct arena arena = {0};
    Pb__RunRequest request;

    transaction_check_fork(s);
    if (!tx->open && q->is_control) transaction_save_state(s);
    int code = remote_build(s, q, &arena, &request);

    if (q->checks_schema && s->has_schema)
        request.schema_version = (uint64_t)s->schema_version + 1;
    if (!code) code = transaction_send(s, q, &request);
    bool is_void = code == SQLITE_SCHEMA || code == SQLITE_INTERRUPT ||
                   (q->calls && code == SQLITE_NOTFOUND);

    if (!q->executed && q->rows) spool_clear(q->rows);
    if (code && !tx->open)
        transaction_abandon(s);
    else if (q->executed && !s->remote.in_transaction)
        transaction_forget(s);
    /* A COMMIT that a deferred key refused is left out, because its replay might succeed. */
    else if (q->executed && !is_void && !(code && q->may_commit))
        transaction_record(tx, q, &request);
    arena_fini(&arena);
    return code;
}

int transaction_command(struct session *s, const char *sql)
{
    return transaction_run(s, &(struct query){.sql = sql, .is_control = true});
}

int transaction_begin(struct session *s, bool writes)
{
    return transaction_run(s, &(struct query){.sql = writes ? "BEGIN IMMEDIATE" : "BEGIN",
                                              .writes = writes,
                                              .is_control = true,
                                              .is_begin = true,
                                              .checks_schema = true});
}

int transaction_finish(struct session *s, bool commit)
{
    struct saved_error error = session_save_error(s);

    if (commit && s->transaction.open)
        transaction_run(
            s, &(struct query){.sql = "COMMIT", .is_control = true, .may_commit = true});
    transaction_rollback(s);
    return session_restore_error(s, error);
}
