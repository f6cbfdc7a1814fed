/* SPDX-License-Identifier: MIT */
/*
 * The kind of a transaction, and its relation to the write lease. Neither is logged.
 *
 *     NONE --granted before the snapshot--> HELD --lost or released--> NONE
 *     NONE, FORGONE --granted after it--> LATE --lost or released--> NONE
 *     NONE --its wait expires--> FORGONE
 *
 * Thread: the one that has the transaction.
 */
#include "core/fsm/transaction/internal.h"

void transaction_set_kind(struct transaction *t, enum tx_kind kind)
{
    static const bool allowed[TX_KINDS][TX_KINDS] = {
        [TX_PLAIN] = {[TX_DEFERRED] = true,
                      [TX_HINTED] = true,
                      [TX_CONCURRENT] = true,
                      [TX_LOCKING] = true,
                      [TX_READ_COMMITTED] = true},
        [TX_DEFERRED] = {[TX_PLAIN] = true, [TX_HINTED] = true}};

    CHECK(kind == t->kind || allowed[t->kind][kind]);
    t->kind = kind;
}

static void transaction_move_lease(struct transaction *t, enum tx_lease to)
{
    static const bool allowed[TX_LEASES][TX_LEASES] = {
        [TX_LEASE_NONE] = {[TX_LEASE_HELD] = true,
                           [TX_LEASE_LATE] = true,
                           [TX_LEASE_FORGONE] = true},
        [TX_LEASE_HELD] = {[TX_LEASE_NONE] = true},
        [TX_LEASE_LATE] = {[TX_LEASE_NONE] = true},
        [TX_LEASE_FORGONE] = {[TX_LEASE_LATE] = true}};

    CHECK(allowed[t->lease][to]);
    t->lease = to;
}

void transaction_enter_lease(struct visit *v)
{
    struct transaction *t = v->t;
    const bool held = transaction_holds_lease(t);

    if (!held && !v->o.immediate && !v->c->awaited_lease) return;
    const uint64_t writes = lease_writes(t->all->o.lease); /* constant while it is held */
    const bool holds = lease_enter(t->all->o.lease, t->id);
    const bool is_new = !t->db && !t->locking && t->lease == TX_LEASE_NONE;

    if (holds && !held) transaction_move_lease(t, is_new ? TX_LEASE_HELD : TX_LEASE_LATE);
    if (held && !holds) transaction_move_lease(t, TX_LEASE_NONE);
    /* A heartbeat without statements may be a node's, for a client that sends none. */
    if (holds && v->c->request->heartbeat && v->req->n > 0 && !t->sole_writer_at)
        t->sole_writer_at = writes;
}

bool transaction_want_lease(struct visit *v)
{
    struct transaction *t = v->t;

    if (t->lease == TX_LEASE_NONE && (v->c->awaited_lease || v->c->request->tx_impatient))
        transaction_move_lease(t, TX_LEASE_FORGONE);
    v->awaits_lease = t->lease == TX_LEASE_NONE;
    return v->awaits_lease;
}

void transaction_release_lease(struct transaction *t)
{
    lease_release(t->all->o.lease, t->id);
    transaction_move_lease(t, TX_LEASE_NONE);
    t->sole_writer_at = 0;
}
