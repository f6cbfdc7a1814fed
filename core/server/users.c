/* SPDX-License-Identifier: MIT */
/* Gives the users that the node has applied to core/net/auth, which runs before the node does. */
#include "core/base/buf.h"
#include "core/base/clock.h"
#include "core/fsm/apply/stored_users.h"
#include "core/net/auth/auth.h"
#include "core/node/duties/vitals.h"
#include "core/node/runtime/node.h"
#include "core/node/state/state.h"
#include "core/server/server.h"

static uint64_t users_version(void *server)
{
    const struct node *node = ((struct server *)server)->users_node;

    return node ? node_users(node)->index : 0;
}

static uint64_t users_read(void *server, struct buf *json)
{
    const struct node *node = ((struct server *)server)->users_node;

    return node ? stored_users_list(node_users(node), json) : 0;
}

static enum auth_currency users_currency(void *server)
{
    const struct server *s = server;
    const struct node *node = s->users_node;
    struct node_facts facts;

    if (!node) return AUTH_STARTING;
    const uint64_t now_ms = node_now_ms(node),
                   until_ms = vitals_users_trusted_until_ms(node_users(node));
    const uint64_t data_ms = state_data_ms(node_state(node));
    const enum auth_currency trusted =
        state_has_leader(node_state(node)) ? AUTH_CURRENT : AUTH_CUT_OFF;

    if (until_ms) return now_ms < until_ms ? trusted : AUTH_BEHIND;
    /* The first comparison with the leader takes up to two seconds. */
    if (data_ms && now_ms < data_ms + VITALS_USERS_TRUST_MS &&
        state_is_filled(node_state(node)))
        return trusted;
    state_read(node_state(node), &facts);
    return !facts.last_index || now_ms < s->users_opened_ms + VITALS_USERS_TRUST_MS
               ? AUTH_STARTING
               : AUTH_BEHIND;
}

void server_expect_users(struct server *s)
{
    const struct auth_source source = {users_version, users_read, users_currency, s};

    if (s->auth) auth_attach(s->auth, &source);
}

void server_offer_users(struct server *s)
{
    s->users_opened_ms = node_now_ms(s->node);
    s->users_node = s->node;
}
