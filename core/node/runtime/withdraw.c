/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/withdraw.h"

#include <stdlib.h>

#include "core/fsm/apply/statements.h"
#include "core/fsm/request/key.h"
#include "core/fsm/transaction/record.h"
#include "core/node/runtime/internal.h"

static void withdraw_deliver(struct mail *m, void *node)
{
    struct node *n = node;

    free(m);
    member_tick(n->member, node_now_ms(n));
}

void withdraw_cancelled(struct node *n)
{
    struct mail *m = calloc(1, sizeof *m);

    if (m && !node_post(n, m, withdraw_deliver)) free(m);
}

static uint64_t withdraw_key_hash_of(const struct request *q)
{
    if (q->kind == REQUEST_EXECUTE)
        return statements_key_hash(q->tracking.packed, q->tracking.packed_len);
    if (q->kind != REQUEST_MIXED && q->kind != REQUEST_TRANSACT) return 0;

    const Rqlite__QueryRequest *m = ((const struct request_query *)q)->request;

    return q->kind == REQUEST_TRANSACT
               ? record_key_hash(q->user, m->tx)
               : key_hash(m->once_key.data, m->once_key.len, m->once_serial);
}

void withdraw_first_attempt(struct node *n, const struct request *q)
{
    struct long_write w;

    if (!request_is_interrupted(q) || !verdicts_running(n, &w)) return;
    uint64_t running = applier_key_hash(n->applier);

    if (running && running == withdraw_key_hash_of(q)) (void)verdicts_cancel(n, w.index);
}
