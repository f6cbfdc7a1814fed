/* SPDX-License-Identifier: MIT */
/* Connects the reservation for replays (core/fsm/transaction/replays.h) to Raft and to requests. */
#include "core/node/serve/internal.h"

/* Well below the silence after which the transaction would lose the write lease. */
enum { ANNOUNCE_WAIT_MS = 500 };

static void reserve_update(struct serve *s, uint64_t now_ms, bool transferring)
{
    const struct raft *raft = s->o.raft;

    replays_update(
        &s->tx.replays,
        (struct replays_now){.term = raft_role(raft) == RAFT_LEADER ? raft_term(raft) : 0,
                             .ms = now_ms,
                             .alone = raft_config(raft)->n <= 1,
                             .transferring = transferring});
}

uint64_t serve_run_replays(void *serve, uint64_t now_ms)
{
    reserve_update(serve, now_ms, false);
    return SCHEDULE_NEVER;
}

void serve_seal_replays(void *serve, struct raft_message *messages, size_t count)
{
    struct serve *s = serve;
    bool transferring = false;

    for (size_t i = 0; i < count; i++)
        transferring |= messages[i].type == RAFT_MSG_TIMEOUT_NOW;
    reserve_update(s, serve_now_ms(s), transferring);
    for (size_t i = 0; i < count; i++) messages[i].replays = s->tx.replays.notice;
}

void serve_receive_replays(void *serve, const struct raft_message *m)
{
    struct serve *s = serve;

    if (m->term < raft_term(s->o.raft)) return;
    if (m->type == RAFT_MSG_APPEND || m->type == RAFT_MSG_TIMEOUT_NOW)
        replays_on_leader(&s->tx.replays, m->replays, m->term);
    else if (m->type == RAFT_MSG_VOTE_REPLY && m->granted &&
             raft_role(s->o.raft) == RAFT_CANDIDATE)
        replays_on_vote(&s->tx.replays, m->replays, m->term);
}

bool reserve_refuse(struct serve *s, struct request_query *c)
{
    if (!c->request->heartbeat || c->request->replay || c->request->never_replays ||
        !state_is_leader(s->o.state) ||
        !replays_are_reserved(&s->tx.replays, serve_now_ms(s)))
        return false;
    request_fail(&c->base, ERR_NOT_READY,
                 "the leader has just changed; nothing was applied; retry");
    return true;
}

/* The statements have run, so a failure of the round is not theirs. */
static void reserve_on_round_ended(struct request *round)
{
    struct request_query *c = LIST_ITEM(round, struct request_query, write.base);

    c->base.settled(&c->base);
}

static void reserve_on_verified(struct request *round, void *host, bool leads)
{
    struct serve *s = round->owner;

    (void)host;
    if (leads) replays_confirm(&s->tx.replays, round->raft_index);
    reserve_on_round_ended(round);
}

static void reserve_deliver_round(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);
    struct request *round = LIST_ITEM(m, struct request, mail);

    (void)host;
    reserve_update(s, serve_now_ms(s), false);
    round->raft_index = s->tx.replays.notice; /* a round has no entry of its own */
    member_verify_leader(s->o.member, round, reserve_on_verified, ANNOUNCE_WAIT_MS,
                         serve_now_ms(s));
}

void reserve_announce(void *serve, struct request_query *c)
{
    c->write = (struct request_execute){
        .base = {.settled = reserve_on_round_ended, .owner = serve}};
    serve_post(serve, &c->write.base, reserve_deliver_round);
}
