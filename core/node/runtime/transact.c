/* SPDX-License-Identifier: MIT */
/*
 * transact: what core/fsm/transaction needs of a node: a reader's thread for each request, the log for
 * a COMMIT, and what only the node thread knows.
 */
#include "core/base/conn_settings.h"
#include "core/fsm/apply/command.h"
#include "core/node/runtime/elder.h"
#include "core/node/runtime/internal.h"
#include "core/fsm/transaction/transactions.h"

enum { LOOK_MS = 1000, REPLAYS_MS = 1000, GRACE_MS = 5000 };

#define NOT_YET                                                                          \
    "transactions need all members to know them: upgrade those that store.rules in "     \
    "/status names"

static struct transactions_now transact_now(struct node *n)
{
    uint64_t time_ns = clock_mono_ns(n->o.clock) + atomic_load(&n->tx.clock_ns);
    uint64_t term = atomic_load(&n->term);

    return (struct transactions_now){.term = atomic_load(&n->is_leader) ? term : 0,
                                     .ms = node_now_ms(n),
                                     .time_ns = time_ns,
                                     .rules = atomic_load(&n->tx.rules),
                                     .cluster = (uint32_t)atomic_load(&n->cluster_id),
                                     .tells_ids = atomic_load(&n->tx.tells_ids)};
}

void transact_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_query *c = LIST_ITEM(j, struct request_query, base.job);
    struct node *n = c->base.owner;
    const struct transactions_now now = transact_now(n);
    struct db_stop stop = calls_stop_of(&c->base);
    struct db_request req;

    /* Under overload even short statements look long, and an interrupt aborts the transaction. */
    if (c->request->tx_writes && (c->request->conn_settings & CONN_STATEFUL))
        stop.grace_ms = GRACE_MS;
    if (!atomic_load(&n->tx.stateful))
        c->request->conn_settings &= ~(uint64_t)CONN_COUNTERS;
    if (c->request->tx_opens && calls_yield_to_replays(n, c)) return;
    if (now.term == 0)
        calls_not_leader(n, &c->base);
    else if (!atomic_load(&n->tx.known) && c->request->tx_opens)
        request_fail(&c->base, ERR_UNSUPPORTED, NOT_YET);
    else if ((c->request->conn_settings & CONN_STATEFUL) && c->request->tx_opens &&
             !atomic_load(&n->tx.stateful))
        request_fail(&c->base, ERR_UNSUPPORTED, CONN_STATE_UNSUPPORTED);
    else if (atomic_load(&c->base.cancelled))
        request_fail(&c->base, ERR_CANCELLED, "the caller left");
    else if (!calls_refuse_unsound(n, &c->base) && calls_view_query(&req, c, r))
        transactions_serve(n->tx.all, c, &req, r, &stop, &now);
}

static void transact_again(void *host, struct request_query *c)
{
    calls_submit(host, &c->base, READER_READ, transact_on_reader);
}

static void transact_propose(void *host, struct request_execute *c)
{
    c->base.owner = host;
    node_propose(host, c, COMMAND_TRANSACTION);
}

static uint64_t transact_now_ms(void *host)
{
    return node_now_ms(host);
}

bool transact_refuse(struct node *n, struct request *c)
{
    if (elder_rules(n) >= DB_RULES_TRANSACTIONS) return false;
    request_fail(c, ERR_UNSUPPORTED, NOT_YET);
    return true;
}

static void transact_sweep(struct reader_job *j, struct db_reader *r)
{
    struct node *n = LIST_ITEM(j, struct node, tx.sweep);
    const struct transactions_now now = transact_now(n);

    (void)r;
    transactions_sweep(n->tx.all, &now);
    atomic_store(&n->tx.sweeps, false);
}

void transact_tick(struct node *n, uint64_t now_ms)
{
    bool leads = raft_role(n->raft) == RAFT_LEADER, due = now_ms >= n->tx.look_ms;

    if (leads && (due || !atomic_load(&n->tx.stateful) ||
                  !elder_supports_connections(n) || !atomic_load(&n->caught_up))) {
        atomic_store(&n->tx.clock_ns,
                     clock_wall_ns(n->o.clock) +
                         (uint64_t)member_clock_error_ns(n->member, now_ms) -
                         clock_mono_ns(n->o.clock));
        atomic_store(&n->tx.rules, elder_rules(n));
        atomic_store(&n->tx.stateful, elder_supports_connections(n));
        atomic_store(&n->tx.known, elder_rules(n) >= DB_RULES_TRANSACTIONS);
        atomic_store(&n->tx.tells_ids, !db_sqlite_warning());
    }
    if (!leads && raft_config(n->raft)->n > 1)
        atomic_store(&n->tx.replays_until_ms, now_ms + REPLAYS_MS);
    if (!due) return;
    n->tx.look_ms = now_ms + LOOK_MS;
    if (!transactions_keep_memory(n->tx.all) || atomic_exchange(&n->tx.sweeps, true))
        return;
    n->tx.sweep = (struct reader_job){.kind = READER_FIRST, .run = transact_sweep};
    readers_submit(n->readers, &n->tx.sweep);
}

static void transact_pass_write(void *host, struct request_execute *c)
{
    struct node *n = host;

    n->tx.proposed = true;
    request_set_stage(&c->base, STAGE_WRITING);
    member_propose(n->member, c, c->base.entry_type, node_now_ms(n));
}

static bool transact_drained(void *host)
{
    return member_writes_applied(((struct node *)host)->member);
}

/* The turn that delivers it ends with transact_tick_lease(). */
static void transact_deliver_wake(struct mail *m, void *host)
{
    (void)m;
    atomic_store(&((struct node *)host)->tx.wakes, false);
}

static void transact_wake(void *host)
{
    struct node *n = host;

    if (atomic_exchange(&n->tx.wakes, true)) return;
    n->tx.wake.deliver = transact_deliver_wake;
    (void)!loop_post_in_turn(n->loop, &n->tx.wake); /* or it is closed */
}

void transact_tick_lease(struct node *n)
{
    uint64_t term = raft_role(n->raft) == RAFT_LEADER ? raft_term(n->raft) : 0;
    uint64_t now_ms = node_now_ms(n);

    n->tx.proposed = false;
    n->tx.lease_ms = lease_tick(n->tx.lease, term, now_ms);
    if (n->tx.proposed) member_flush(n->member, now_ms);
}

enum err transact_open(struct node *n, struct why *why)
{
    const struct lease_options lease = {.busy_ms = n->o.tx_busy_ms,
                                        .defer_ms = n->o.tx_lease_ms,
                                        .idle_ms = n->o.tx_lease_idle_ms,
                                        .heartbeat_ms = n->o.tx_heartbeat_ms,
                                        .propose = transact_pass_write,
                                        .drained = transact_drained,
                                        .resume = transact_again,
                                        .wake = transact_wake,
                                        .host = n};

    n->tx.lease = lease_new(&lease);
    if (!n->tx.lease) return why_set(why, ERR_NOMEM, "out of memory");

    const struct transactions_options o = {.db = n->db,
                                           .lease = n->tx.lease,
                                           .max_open = n->o.tx_max_open,
                                           .idle_ms = n->o.tx_idle_ms,
                                           .max_memory = n->o.tx_max_memory,
                                           .max_disk = n->o.tx_max_disk,
                                           .max_steps =
                                               request_max_steps(n->o.write_time_ns),
                                           .propose = transact_propose,
                                           .again = transact_again,
                                           .now_ms = transact_now_ms,
                                           .host = n};

    return transactions_new(&n->tx.all, &o, why);
}

struct transactions *node_transactions(struct node *n)
{
    return n->tx.all;
}
