/* SPDX-License-Identifier: MIT */
/* Proposes write requests to Raft. */
#include "core/node/runtime/calls.h"

#include "core/base/conn_settings.h"
#include "core/node/runtime/elder.h"

/* An older entry would be applied without them. */
static bool calls_refuse_settings(struct node *n, struct request_execute *c)
{
    if (elder_supports_connections(n)) return false;
    uint64_t settings = statements_conn_settings(c->request);

    if (settings & CONN_STATEFUL)
        request_fail(&c->base, ERR_UNSUPPORTED, CONN_STATE_UNSUPPORTED);
    else if (elder_rules(n) < DB_RULES_CONN_SETTINGS && conn_settings_any(settings))
        request_fail(&c->base, ERR_UNSUPPORTED, CONN_SETTINGS_UNSUPPORTED);
    else
        return false;
    return true;
}

static void calls_deliver_execute(struct mail *m, void *arg)
{
    struct node *n = arg;
    struct request_execute *c = LIST_ITEM(m, struct request_execute, base.mail);
    struct why why;

    /* It would be answered from data that a majority may be about to refuse. */
    if (heal_is_on_trial(n->heal) && raft_role(n->raft) == RAFT_LEADER &&
        calls_refuse_unsound(n, &c->base))
        return;
    if (calls_refuse_settings(n, c)) return;
    if (room_refuse(&n->room, &c->base)) return;
    if (c->base.entry_type != COMMAND_LOAD && restoring_refuse(n, &c->base)) return;
    if (c->base.entry_type == COMMAND_TRANSACTION && transact_refuse(n, &c->base)) return;
    if ((c->base.entry_type == COMMAND_EXECUTE ||
         c->base.entry_type == COMMAND_TRANSACTION) &&
        skips_refuse(&n->skips, c->request, &why) != ERR_OK)
        request_fail(&c->base, why.code, why.text);
    else
        lease_submit(n->tx.lease, c, node_now_ms(n));
}

void node_propose(struct node *n, struct request_execute *c, uint8_t type)
{
    struct why why = {0};

    c->base.entry_type = type;
    if (c->request->len > REQUEST_ENTRY_MAX)
        (void)why_set(&why, ERR_TOO_BIG, "the request is too large for the Raft log");
    else if (type == COMMAND_EXECUTE && !c->looked_at)
        (void)!statements_refuse(c->request, &why);
    c->base.mail.deliver = calls_deliver_execute;
    if (!why.code && loop_post_in_turn(n->loop, &c->base.mail)) return;
    if (!why.code) (void)why_set(&why, ERR_NOT_OPEN, "store not open");
    request_fail(&c->base, why.code, why.text);
}

void node_execute(struct node *n, struct request *q)
{
    struct request_execute *c = LIST_ITEM(q, struct request_execute, base);
    bool open = atomic_load_explicit(&n->open, memory_order_relaxed) &&
                !atomic_load_explicit(&n->disowned, memory_order_relaxed);

    if (!open || !atomic_load(&n->is_leader)) {
        if (!calls_refuse_closed(n, &c->base)) calls_not_leader(n, &c->base);
        return;
    }
    calls_begin(n, &c->base);
    node_propose(n, c, COMMAND_EXECUTE);
}
