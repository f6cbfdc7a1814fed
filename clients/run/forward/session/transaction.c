/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/transaction.h"

#include <stdlib.h>

#include "clients/run/common/channel.h"
#include "clients/run/forward/session/mirror.h"
#include "core/base/pb.h"

enum { REPLAYS_MAX = 8, BATCH_MAX = 64 };

void transaction_forget(struct session *s)
{
    snapshot_inherit(s);
    journal_clear(&s->transaction.journal);
    buf_fini(&s->transaction.state_before);
    s->transaction = (struct transaction){0};
    snapshot_release(s);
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

void transaction_check_fork(struct session *s)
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
    remote_start_heartbeat(s);
}

static void transaction_record(struct session *s, const struct query *q,
                               const Pb__RunRequest *request)
{
    struct transaction *tx = &s->transaction;

    /* A BEGIN inside a transaction fails. */
    tx->has_lease |= q->writes && !q->spares_main && !(q->is_begin && tx->open);
    if (!tx->open) {
        tx->open = true;
        tx->began = q->is_begin;
        tx->inherits_reads = s->snapshot.reads.n;
        tx->needs_replay =
            s->snapshot.index && !tx->has_lease; /* to enter the snapshot */
    }
    tx->has_read |= !q->is_control || s->snapshot.index;
    tx->wrote |= q->writes && !q->is_control;
    journal_add(&tx->journal, q, request);
}

void transaction_record_local(struct session *s, struct query *q)
{
    struct transaction *tx = &s->transaction;
    struct arena arena = {.first = 512};
    Pb__RunRequest request;

    if (q->is_control && !tx->open) {
        replica_flush(s);
        transaction_save_state(s);
        tx->is_local = true;
    }
    /* The snapshot's reads can also be checked by their tables. */
    bool of_snapshot = !tx->is_local || q->may_differ;

    if (remote_build(s, q, &arena, &request))
        (of_snapshot ? &s->snapshot.reads : &tx->journal)->incomplete = true;
    if (of_snapshot)
        journal_add(&s->snapshot.reads, q, &request);
    else
        transaction_record(s, q, &request);
    tx->has_read |= tx->open && of_snapshot;
    arena_fini(&arena);
}

/* On the same data, a result differs only because the server has another version of SQLite. */
static bool transaction_adopts_results(const struct session *s, uint64_t index)
{
    return s->snapshot.is_local && snapshot_is_at(&s->snapshot, index);
}

/* Returns false if the entries after BEGIN do not fit into one request. */
static bool transaction_add_reads(const struct transaction *tx, struct arena *arena,
                                  Pb__RunRequest *batch, uint64_t *digests)
{
    for (const struct journal_entry *entry = tx->journal.first->next; entry;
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
    struct query q = {.digests = digests, .n_digests = BATCH_MAX, .is_begin = true};
    struct arena arena = {0};

    /* ROLLBACK alone would hide that the transaction was cancelled. */
    probe.sql = (char *)UNCOUNTED "SELECT 1 WHERE 0";
    rollback.sql = (char *)"ROLLBACK";
    begin.sql = (char *)"BEGIN IMMEDIATE";
    batch.statements = statements;
    if (tx->is_local) statements[0] = &begin;
    batch.n_statements = tx->is_local ? 1 : 3;
    bool fits = transaction_add_reads(tx, &arena, &batch, expected);

    if (!fits) batch.n_statements = 1;
    tx->has_lease = !remote_send(s, &q, batch) && fits && s->remote.in_transaction;
    if (tx->has_lease && transaction_adopts_results(s, q.read_index)) {
        const uint64_t *digest = digests;

        for (struct journal_entry *entry = tx->journal.first; entry; entry = entry->next)
            entry->digest = *digest++;
    } else if (memcmp(digests, expected, sizeof digests) != 0) {
        tx->has_lease = false;
    }
    tx->is_local &= !tx->has_lease;
    tx->needs_replay = !tx->has_lease;
    if (tx->has_lease) snapshot_move(s, q.read_index);
    next->locked = q.locked;
    arena_fini(&arena);
    return !q.locked && !(q.executed && s->code == SQLITE_INTERRUPT);
}

static bool transaction_is_upgradable(const struct transaction *tx)
{
    return tx->has_read && !tx->has_lease && !tx->needs_replay && !tx->failed &&
           !tx->journal.incomplete;
}

bool transaction_continues(struct session *s, const struct query *done,
                           struct query *next)
{
    next->conflict = done->conflict;
    next->locked = done->locked;
    return done->executed && s->code != SQLITE_INTERRUPT;
}

int transaction_reopen(struct session *s, struct query *next, bool lease, uint64_t *index)
{
    struct transaction *tx = &s->transaction;
    struct query q = {
        .sql = lease ? "BEGIN IMMEDIATE" : "BEGIN", .writes = lease, .is_begin = true};
    bool by_savepoint = tx->open && !tx->began;

    transaction_abandon(s);
    transaction_restore_state(s);
    if (by_savepoint)
        journal_resend(s, tx->journal.first, &q);
    else
        remote_command(s, &q, tx->wrote);
    if (!transaction_continues(s, &q, next) || s->code) return s->code;
    /* The server starts a deferred transaction at its first read. */
    if (!q.read_index &&
        (s->snapshot.reads.n || s->snapshot.is_local || (lease && by_savepoint))) {
        q = (struct query){.sql = UNCOUNTED MIRROR_PROBE,
                           .writes = lease,
                           .is_begin = true,
                           .needs_lease = lease};
        remote_command(s, &q, tx->wrote);
        transaction_continues(s, &q, next);
    }
    *index = q.read_index;
    return s->code;
}

static bool transaction_needs_lease(const struct query *q)
{
    return q->writes && !q->is_control && !q->spares_main;
}

/* Reports a conflict or a lock timeout through the query that is to follow. */
static int transaction_replay(struct session *s, struct query *next)
{
    struct transaction *tx = &s->transaction;
    /* A first statement takes the lease itself, after the server has checked its schema. */
    bool is_first = tx->is_local && !tx->has_read;
    bool lease = tx->has_lease || (transaction_needs_lease(next) && !is_first);
    uint64_t index = 0;

    tx->failed |= tx->journal.incomplete;
    if (!tx->failed && snapshot_enter(s, next, lease, &index)) {
        if (s->code != SQLITE_BUSY_SNAPSHOT) return s->code;
        tx->failed = true;
    }
    for (struct journal_entry *entry = tx->journal.first;
         !tx->failed && (entry = entry->next);) {
        struct query q;

        journal_resend(s, entry, &q);
        if (!transaction_continues(s, &q, next)) return s->code;
        if (transaction_adopts_results(s, index)) entry->digest = q.digest;
        tx->failed = !s->remote.in_transaction || q.digest != entry->digest;
        if (q.read_index) index = q.read_index;
    }
    if (!tx->failed) {
        tx->needs_replay = tx->is_local = false;
        tx->has_lease = lease;
        tx->lost_write &= !lease;
        snapshot_move(s, index);
        return SQLITE_OK;
    }
    transaction_abandon(s);
    /* Only the write fails. The next statement returns to the transaction's snapshot. */
    tx->needs_replay =
        (lease && !tx->has_lease) || (tx->is_local && s->replica.file.pinned);
    tx->failed = !tx->needs_replay;
    tx->lost_write =
        tx->began && !tx->wrote && !tx->inherits_reads && (lease || !tx->is_local);
    next->conflict = next->locked = false;
    return session_status(s, SQLITE_BUSY_SNAPSHOT);
}

/* Outside a transaction: BEGIN IMMEDIATE, or a read whose snapshot the leader has lost. */
static int transaction_move_snapshot(struct session *s, struct query *q)
{
    uint64_t index = 0;

    transaction_save_state(s);
    q->executed = false;
    if (!snapshot_enter(s, q, q->writes, &index)) snapshot_move(s, index);
    q->executed = q->writes && !s->code;
    if (!q->executed) transaction_abandon(s);
    if (s->code != SQLITE_BUSY_SNAPSHOT || q->writes) return s->code;
    return session_fail(
        s, s->code,
        "database is locked: the cluster lost the snapshot of an unfinished "
        "statement, whose results have changed; reset that statement");
}

static int transaction_send_on_snapshot(struct session *s, struct query *q,
                                        const Pb__RunRequest *request)
{
    if (q->is_begin && q->writes) return transaction_move_snapshot(s, q);
    if (s->snapshot.is_local && !q->ignores_snapshot && transaction_move_snapshot(s, q))
        return s->code;
    int code = remote_send(s, q, *request);

    if (!q->executed || !q->read_index || snapshot_is_at(&s->snapshot, q->read_index))
        return code;
    if (transaction_move_snapshot(s, q)) return s->code;
    q->conflict = true; /* so that it runs again */
    return session_status(s, SQLITE_BUSY);
}

static int transaction_attempt(struct session *s, struct query *q,
                               const Pb__RunRequest *request)
{
    struct transaction *tx = &s->transaction;
    bool upgrades = transaction_needs_lease(q) && transaction_is_upgradable(tx);

    q->executed = q->conflict = q->locked = false;
    if (!tx->open && s->snapshot.index)
        return transaction_send_on_snapshot(s, q, request);
    if (tx->failed || (tx->lost_write && q->may_commit))
        return session_status(s, SQLITE_BUSY_SNAPSHOT);
    tx->needs_replay |= upgrades ? !tx->began || s->snapshot.reads.n : tx->is_local;
    if ((upgrades && !tx->needs_replay && !transaction_upgrade(s, q)) ||
        (tx->needs_replay && transaction_replay(s, q))) {
        if (s->code == SQLITE_INTERRUPT) transaction_rollback(s);
        return s->code;
    }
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

/* Before the outcome is recorded in the transaction. */
static void transaction_follow_snapshot(struct session *s, const struct query *q)
{
    struct snapshot *snapshot = &s->snapshot;

    if (!snapshot->index)
        snapshot->index = q->read_index;
    else if (q->write_index && (q->may_commit || q->write_index == snapshot->index + 1))
        snapshot_move(s, q->write_index);
}

static int transaction_send_after_begin(struct session *s, struct query *q,
                                        Pb__RunRequest request)
{
    static const struct query BEGIN = {
        .writes = true, .is_control = true, .is_begin = true};
    Pb__Statement begin = PB__STATEMENT__INIT,
                  *statements[] = {&begin, request.statements[0]};

    begin.sql = (char *)"BEGIN IMMEDIATE";
    request.statements = statements;
    request.n_statements = 2;
    int code = transaction_send(s, q, &request);

    /* The journal has them apart, as a replay sends them. */
    request.n_statements = 1;
    if (q->executed && s->remote.in_transaction) transaction_record(s, &BEGIN, &request);
    return code;
}

static int transaction_run_statement(struct session *s, struct query *q)
{
    struct transaction *tx = &s->transaction;
    struct arena arena = {0};
    Pb__RunRequest request;

    if (!tx->open && (q->is_control || q->opens)) transaction_save_state(s);
    int code = remote_build(s, q, &arena, &request);

    if (q->checks_schema && s->has_schema && !s->snapshot.index)
        request.schema_version = (uint64_t)s->schema_version + 1;
    if (!code)
        code = q->opens ? transaction_send_after_begin(s, q, request)
                        : transaction_send(s, q, &request);
    bool is_void = code == SQLITE_SCHEMA || code == SQLITE_INTERRUPT ||
                   (q->calls && code == SQLITE_NOTFOUND);

    if (q->executed) transaction_follow_snapshot(s, q);
    /* Full-text tables write at a savepoint or a commit. */
    if (q->executed && q->is_control)
        s->counters.total_changes += q->effect.total_changes;
    if (!q->executed && q->rows) spool_clear(q->rows);
    if (!tx->open && q->executed && !is_void && q->read_index && !q->writes)
        journal_add(&s->snapshot.reads, q, &request);
    if (code && !tx->open)
        transaction_abandon(s);
    else if (q->executed && !s->remote.in_transaction)
        transaction_forget(s);
    /* A COMMIT that a deferred key refused is left out, because its replay might succeed. */
    else if (q->executed && !is_void && !(code && q->may_commit))
        transaction_record(s, q, &request);
    snapshot_release(s);
    remote_start_heartbeat(s);
    arena_fini(&arena);
    return code;
}

int transaction_run(struct session *s, struct query *q)
{
    replica_flush(s);
    if (q->may_be_local && replica_run_query(s, q)) return s->code;
    transaction_check_fork(s);
    if (s->transaction.open || !s->snapshot.index || !q->writes || q->is_control ||
        q->ignores_snapshot)
        return transaction_run_statement(s, q);
    /* Only a transaction can check the snapshot before it writes. */
    if (transaction_begin(s, !q->spares_main)) return s->code;
    int code = transaction_run_statement(s, q);

    return transaction_finish_query(s, q, transaction_commits_after(code));
}

int transaction_command(struct session *s, const char *sql)
{
    return transaction_run(
        s, &(struct query){.sql = sql, .is_control = true, .ignores_snapshot = true});
}

int transaction_begin(struct session *s, bool writes)
{
    struct query q = {.sql = writes ? "BEGIN IMMEDIATE" : "BEGIN",
                      .writes = writes,
                      .is_control = true,
                      .is_begin = true,
                      .checks_schema = true};

    if (writes || !s->snapshot.is_local || replica_route(s))
        return transaction_run(s, &q);
    transaction_record_local(s, &q);
    return session_status(s, SQLITE_OK);
}

/* SQLite keeps no statement journal for the last two, so only a rollback undoes their rows. */
bool transaction_commits_after(int code)
{
    return code != SQLITE_INTERRUPT && code != SQLITE_MISMATCH && code != SQLITE_TOOBIG;
}

int transaction_finish(struct session *s, bool commit)
{
    struct saved_error error = session_save_error(s);

    if (commit && s->transaction.open && !s->transaction.is_local)
        transaction_run(
            s, &(struct query){.sql = "COMMIT", .is_control = true, .may_commit = true});
    transaction_rollback(s);
    return session_restore_error(s, error);
}

int transaction_finish_query(struct session *s, struct query *q, bool commit)
{
    struct saved_error error = session_save_error(s);

    if (!transaction_finish(s, commit) || !q->effect.changes)
        return session_restore_error(s, error);
    free(error.message);
    remote_discard_changes(s, q->effect.changes);
    q->effect.total_changes -= q->effect.changes;
    q->effect.changes = 0;
    return s->code;
}
