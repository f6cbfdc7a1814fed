/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/session/replay.h"

#include "clients/run/common/channel.h"
#include "clients/run/forward/session/mirror.h"
#include "core/base/pb.h"

enum { BATCH_MAX = 64 };

/* On the same data, a result differs only because the server has another version of SQLite. */
static bool replay_adopts_results(const struct session *s, uint64_t index)
{
    return s->snapshot.is_local && snapshot_is_at(&s->snapshot, index);
}

/* Returns false if the entries after BEGIN do not fit into one request. */
static bool replay_add_reads(const struct journal *journal, struct arena *arena,
                             Pb__RunRequest *batch, uint64_t *digests)
{
    for (const struct journal_entry *entry = journal->first->next; entry;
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

enum tx_event_kind replay_upgrade(struct session *s, struct query *next, uint64_t *index)
{
    struct journal *journal = &s->journal;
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
    if (tx_is_local(&s->tx)) statements[0] = &begin;
    batch.n_statements = tx_is_local(&s->tx) ? 1 : 3;
    bool fits = replay_add_reads(journal, &arena, &batch, expected);

    if (!fits) batch.n_statements = 1;
    bool has_lease = !remote_send(s, &q, batch) && fits && s->remote.in_transaction;

    arena_fini(&arena);
    *index = q.read_index;
    next->locked = q.locked;
    if (q.locked) return TX_BLOCKED;
    if (q.executed && s->code == SQLITE_INTERRUPT) return TX_INTERRUPTED;
    if (!has_lease) return TX_UPGRADE_FAILED;
    if (!replay_adopts_results(s, q.read_index))
        return memcmp(digests, expected, sizeof digests) ? TX_UPGRADE_FAILED
                                                         : TX_UPGRADED;
    const uint64_t *digest = digests;

    for (struct journal_entry *entry = journal->first; entry; entry = entry->next)
        entry->digest = *digest++;
    return TX_UPGRADED;
}

bool replay_continues(struct session *s, const struct query *done, struct query *next)
{
    next->conflict = done->conflict;
    next->locked = done->locked;
    return done->executed && s->code != SQLITE_INTERRUPT;
}

int replay_reopen(struct session *s, struct query *next, bool lease, uint64_t *index)
{
    struct query q = {
        .sql = lease ? "BEGIN IMMEDIATE" : "BEGIN", .writes = lease, .is_begin = true};
    bool by_savepoint = tx_is_open(&s->tx) && !tx_has_begin(&s->tx);

    remote_abandon(s);
    remote_restore(&s->remote);
    if (by_savepoint)
        journal_resend(s, s->journal.first, &q);
    else
        remote_command(s, &q, tx_has_written(&s->tx));
    if (!replay_continues(s, &q, next) || s->code) return s->code;
    /* The server starts a deferred transaction at its first read. */
    if (!q.read_index &&
        (s->snapshot.reads.n || s->snapshot.is_local || (lease && by_savepoint))) {
        q = (struct query){.sql = UNCOUNTED MIRROR_PROBE,
                           .writes = lease,
                           .is_begin = true,
                           .needs_lease = lease};
        remote_command(s, &q, tx_has_written(&s->tx));
        replay_continues(s, &q, next);
    }
    *index = q.read_index;
    return s->code;
}

int replay_journal(struct session *s, struct query *next, uint64_t *index)
{
    for (struct journal_entry *entry = s->journal.first->next; entry;
         entry = entry->next) {
        struct query q;

        journal_resend(s, entry, &q);
        if (!replay_continues(s, &q, next)) return s->code;
        if (replay_adopts_results(s, *index)) entry->digest = q.digest;
        if (!s->remote.in_transaction || q.digest != entry->digest)
            return session_status(s, SQLITE_BUSY_SNAPSHOT);
        if (q.read_index) *index = q.read_index;
    }
    return session_status(s, SQLITE_OK);
}
