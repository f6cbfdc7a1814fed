/* SPDX-License-Identifier: MIT */
/*
 * calls: the way of a request through the threads [architecture#write-path].
 *
 * A write goes gateway -> node -> wal -> node -> apply -> gateway.  A read at none or
 * weak goes gateway -> reader -> gateway and never meets the node thread; a linearizable
 * one asks there first, and a strong one sends an empty entry through the log.  That
 * proves that this node led when the entry was committed, so what a reader sees after it
 * has been applied is no older than the read; what was applied since is welcome, too.
 */
#include "core/node/runtime/calls.h"

void calls_not_leader(struct node *n, struct request *c)
{
    if (atomic_load(&n->has_leader))
        request_fail(c, ERR_NOT_LEADER, "not leader");
    else
        request_fail(c, ERR_NO_LEADER, "leader not found");
}

bool calls_refuse_closed(struct node *n, struct request *c)
{
    if (!atomic_load_explicit(&n->open, memory_order_relaxed)) {
        request_fail(c, ERR_NOT_OPEN, "store not open");
        return true;
    }
    return calls_refuse_disowned(n, c);
}

bool calls_refuse_disowned(struct node *n, struct request *c)
{
    return atomic_load_explicit(&n->disowned, memory_order_relaxed) &&
           calls_refuse_unsound(n, c);
}

bool calls_refuse_unsound(struct node *n, struct request *c)
{
    char why[sizeof n->unsound_why];

    if (!atomic_load_explicit(&n->unsound, memory_order_relaxed)) return false;
    pthread_mutex_lock(&n->lock);
    memcpy(why, n->unsound_why, sizeof why);
    pthread_mutex_unlock(&n->lock);
    request_fail(c, ERR_NOT_READY, why);
    return true;
}

bool calls_has_caught_up(struct node *n)
{
    uint64_t first = atomic_load(&n->first_commit);

    if (atomic_load(&n->is_leader)) return atomic_load(&n->caught_up);
    return first > 0 && applier_index(n->applier) >= first;
}

bool node_lacks_entries(struct node *n)
{
    if (!atomic_load_explicit(&n->lost_entries, memory_order_relaxed)) return false;
    if (!calls_has_caught_up(n)) return true;
    atomic_store(&n->lost_entries, false);
    return false;
}

/* What a new leader does not keep of the log was never committed. */
bool calls_is_unfilled(struct node *n)
{
    uint64_t to = atomic_load_explicit(&n->unfilled_to, memory_order_relaxed), last;

    if (to == 0) return false;
    last = atomic_load(&n->last_index);
    if (applier_index(n->applier) < (to < last ? to : last)) return true;
    atomic_store(&n->unfilled_to, 0);
    return false;
}

bool calls_refuse_unfilled(struct node *n, struct request *c)
{
    if (atomic_load_explicit(&n->joining, memory_order_relaxed)) {
        request_fail(c, ERR_NOT_READY,
                     "this node is joining its cluster, and has not got all data yet");
        return true;
    }
    if (node_lacks_entries(n)) {
        request_fail(c, ERR_NOT_READY,
                     "this node has lost entries of its log, and has no data to show "
                     "until it has them again");
        return true;
    }
    if (!calls_is_unfilled(n)) return false;
    request_fail(
        c, ERR_NOT_READY,
        node_has_leader(n)
            ? "this node was just started, and still applies its log"
            : "this node was started without a leader, who has to tell what of its "
              "log is committed: it has no data to show until then");
    return true;
}

void calls_begin(struct node *n, struct request *c)
{
    c->owner = n;
    if (!memccpy(c->served_by, n->o.http_addr, '\0', sizeof c->served_by))
        c->served_by[0] = '\0';
}

/* --- snapshots -------------------------------------------------------------------- */

static void calls_deliver_snapshot(struct mail *m, void *arg)
{
    struct node *n = arg;

    snapshots_take_for(n->snapshots, LIST_ITEM(m, struct request_snapshot, base.mail));
}

void node_snapshot(struct node *n, struct request *q)
{
    struct request_snapshot *c = LIST_ITEM(q, struct request_snapshot, base);
    if (calls_refuse_closed(n, &c->base)) return;
    if (!node_post(n, &c->base.mail, calls_deliver_snapshot))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}

static void calls_deliver_reap(struct mail *m, void *arg)
{
    struct node *n = arg;

    snapshots_reap_for(n->snapshots, LIST_ITEM(m, struct request_reap, base.mail));
}

void node_reap(struct node *n, struct request *q)
{
    struct request_reap *c = LIST_ITEM(q, struct request_reap, base);
    if (calls_refuse_closed(n, &c->base)) return;
    if (!node_post(n, &c->base.mail, calls_deliver_reap))
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
}
