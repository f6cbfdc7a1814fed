/* SPDX-License-Identifier: MIT */
/* Proposes write requests to Raft. */
#include "core/node/runtime/calls.h"

#include "core/base/conn_settings.h"
#include "core/db/sql/classify.h"
#include "core/node/runtime/elder.h"

bool node_differs_from_settings(struct node *n, uint64_t conn_settings)
{
    for (enum conn_setting i = 0; i < CONN_SETTINGS_COUNT; i++) {
        int value = conn_settings_get(conn_settings, i);
        bool initial =
            i == CONN_FOREIGN_KEYS ? n->o.foreign_keys : i == CONN_AUTOMATIC_INDEX;

        if (value != CONN_UNSET &&
            value != db_setting_is_on(n->db, conn_settings_name(i), initial))
            return true;
    }
    return false;
}

static bool calls_sets_setting(const char *sql)
{
    const char *end = sql + strlen(sql);

    for (size_t len; (len = sql_next_statement(&sql, end)); sql += len) {
        struct sql_class c = sql_classify(sql, sql + len);

        for (enum conn_setting i = 0; c.value.len > 0 && i < CONN_SETTINGS_COUNT; i++)
            if (i != CONN_DEFER_FOREIGN_KEYS &&
                sql_token_names(&c.name, conn_settings_name(i)))
                return true;
    }
    return false;
}

bool node_sets_conn_settings(const Rqlite__QueryRequest *q)
{
    for (size_t i = 0; q->conn_settings && i < q->n_statements; i++)
        if (calls_sets_setting(q->statements[i]->sql)) return true;
    return false;
}

/* An older entry would be applied without them. */
static bool calls_refuse_settings(struct node *n, struct request_execute *c)
{
    if (elder_supports_connections(n)) return false;
    uint64_t settings = statements_conn_settings(c->request);

    if (settings & CONN_STATEFUL)
        request_fail(&c->base, ERR_UNSUPPORTED, CONN_STATE_UNSUPPORTED);
    else if (elder_rules(n) < DB_RULES_CONN_SETTINGS &&
             node_differs_from_settings(n, settings))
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
    request_set_stage(&c->base, STAGE_WRITING);
    if (request_is_withdrawn(&c->base))
        (void)why_set(&why, ERR_CANCELLED, DB_CANCELLED);
    else if (c->request->len > REQUEST_ENTRY_MAX)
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
