/* SPDX-License-Identifier: MIT */
#include "core/node/replica/sharing.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/logger.h"
#include "core/node/replica/member.h"
#include "core/net/rpc/client.h"
#include "core/net/rpc/loop.h"
#include "core/net/rpc/server.h"
#include "core/node/schedule/schedule.h"
#include "core/node/startup/keyring.h"
#include "core/raft/transport/peers.h"
#include "proto/raft.pb-c.h"

enum {
    LOOK_MS = 10, /* at first; then twice as long each time */
    LOOK_MAX_MS = 1000,
    ANSWER_MS = 1000
};

struct sharing {
    struct sharing_options o;
    uint64_t at_ms; /* when to look; UINT64_MAX: nothing is missing, or under way */
    unsigned look_ms;
    struct net_request *request; /* to a member that may have it; NULL = none */
    char asked[RAFT_ID_MAX + 1];
    size_t next; /* the peer to be asked next, by its place, if no other leads */
    bool redial; /* the others know us by less */
    bool asks;   /* whoever leads now, or might, also if nothing seems to be missing */
    struct net_request *telling; /* a reader that is to vote; NULL = none */
    char told[RAFT_ID_MAX + 1];  /* the last one */
};

static void sharing_look_again(struct sharing *s)
{
    s->at_ms = clock_mono_ns(s->o.clock) / 1000000 + s->look_ms;
    if (s->look_ms < LOOK_MAX_MS) s->look_ms *= 2;
    schedule_wake(s->o.schedule, sharing_run);
}

/* When this turn is over. */
static void sharing_look_soon(struct sharing *s)
{
    s->at_ms = 0;
    schedule_wake(s->o.schedule, sharing_run);
    loop_settle(s->o.loop);
}

void sharing_consider(struct sharing *s)
{
    s->look_ms = LOOK_MS;
    s->next = 0;
    s->asks = true;
    sharing_look_soon(s);
}

/* --- getting it ------------------------------------------------------------------- */

static void sharing_on_answer(struct net_request *r, const struct net_result *result)
{
    const Rqlite__KeyReply *reply = (const void *)result->reply;
    struct sharing *s = net_request_user(r);
    struct why why = result->why;

    s->request = NULL;
    if (!why.code)
        why.code = sharing_take(s, reply->secret.data, reply->secret.len, &why);
    if (why.code)
        logger_debug(s->o.logger, "store", "no secret from node %s: %s", s->asked,
                     why.text);
    else if (s->redial) /* it was news */
        logger_info(s->o.logger, "store", "node %s has sent the cluster's secret",
                    s->asked);
    if (!why.code && strcmp(s->asked, raft_leader(s->o.raft)) == 0) s->asks = false;
    if (why.code && raft_role(s->o.raft) == RAFT_LEADER)
        sharing_look_soon(s); /* there may be others */
    else if (s->at_ms == UINT64_MAX)
        sharing_look_again(s);
    loop_settle(s->o.loop);
}

static const struct net_request_events events = {.on_done = sharing_on_answer};

/* False: it cannot be asked now. */
static bool sharing_ask(struct sharing *s, const char *id)
{
    Rqlite__KeyRequest q = RQLITE__KEY_REQUEST__INIT;
    struct net_request_options o = {.service = &net_service_raft,
                                    .method = NET_RAFT_KEY,
                                    .message = &q.base,
                                    .meta.timeout_ns = ANSWER_MS * UINT64_C(1000000),
                                    .events = &events,
                                    .user = s};
    struct net_channel *ch = peers_channel(s->o.peers, id);

    if (ch == NULL || !net_channel_up(ch)) return false;
    q.key.data = (uint8_t *)keyring_public(s->o.keyring); /* packed, not changed */
    q.key.len = FRAME_PROOF_BYTES;
    snprintf(s->asked, sizeof s->asked, "%s", id);
    if (net_request_start(&s->request, ch, &o, NULL) == ERR_OK) return true;
    s->request = NULL;
    return false;
}

/* Those that are listed here, and those that speak to us, for our list may be an old one.
 * False: all have been asked. */
static bool sharing_ask_next(struct sharing *s)
{
    const char *id;

    while (s->o.peers && (id = peers_id(s->o.peers, s->next++)) != NULL)
        if (sharing_ask(s, id)) return true;
    s->next = 0;
    return false;
}

/* As the leader: whoever has it decides; nobody: this node. */
static void sharing_ask_or_draw(struct sharing *s)
{
    struct why why = {0};

    if (sharing_ask_next(s)) return;
    if (keyring_draw(s->o.keyring, &why))
        logger_error(s->o.logger, "store", "%s", why.text);
}

/* Whom a new secret is not owed to is believed by nobody; and who was removed by an entry
 * that comes to nothing is a member as before. */
static bool sharing_members_are_final(const struct sharing_options *o)
{
    return raft_config(o->raft)->index <= raft_commit(o->raft);
}

/* NULL: there is none, it is this node, or it has not answered yet. */
static const struct net_peer *sharing_leader_met(const struct sharing_options *o)
{
    struct net_channel *ch =
        o->peers ? peers_channel(o->peers, raft_leader(o->raft)) : NULL;

    return ch ? net_channel_peer(ch) : NULL;
}

/* A leader may be heard before it has answered: what this node lacks is only known then. */
static bool sharing_has_to_meet_leader(const struct sharing *s)
{
    const struct sharing_options *o = &s->o;
    const char *leader = raft_leader(o->raft);

    return leader[0] && strcmp(leader, o->id) != 0 && sharing_leader_met(o) == NULL &&
           (keyring_level(o->keyring) == KEYRING_READER ||
            keyring_may_change(o->keyring));
}

/* Does this node know less than it is due?  A reader may have become a voter without having
 * heard of it, or even that it is a member.  What it says is not believed then, so it would
 * not hear of it either: the leader cannot find out what it lacks.  So it asks when another
 * one leads, or might. */
static bool sharing_lacks(const struct sharing *s)
{
    const struct sharing_options *o = &s->o;
    const struct raft_member *me = raft_config_find(raft_config(o->raft), o->id);
    const struct net_peer *leader = sharing_leader_met(o);

    if (keyring_level(o->keyring) == KEYRING_READER && s->asks) return true;
    if (me == NULL) return false;
    if (keyring_level(o->keyring) == KEYRING_NOTHING) return true;
    if (keyring_level(o->keyring) == KEYRING_READER)
        return me->voter ||
               (leader && me->directory && !keyring_is_bound(o->keyring, me->directory));
    /* Two have drawn one, neither knowing of the other: the leader's counts.  Only an
     * answer says which that is: in a hello it may show a former one, which we know, too. */
    return keyring_may_change(o->keyring) && leader && s->asks;
}

static void sharing_tick(struct sharing *s, uint64_t now_ms)
{
    const char *leader = raft_leader(s->o.raft);

    if (now_ms < s->at_ms) return;
    s->at_ms = UINT64_MAX;
    if (s->redial && s->o.peers) {
        peers_redial(s->o.peers);
        /* Peers that connected earlier got their standing from a configuration that may be outdated. */
        net_server_recheck_peers(s->o.server);
    }
    s->redial = false;
    if (s->request == NULL && sharing_lacks(s)) {
        /* A reader that is to vote: without its vote there may be no leader. */
        if (leader[0] == '\0' && keyring_level(s->o.keyring) == KEYRING_READER)
            (void)sharing_ask_next(s);
        else if (strcmp(leader, s->o.id) != 0)
            (void)!sharing_ask(s, leader);
        else if (member_caught_up(s->o.member) && sharing_members_are_final(&s->o))
            sharing_ask_or_draw(s);
    }
    if (s->request == NULL && (sharing_lacks(s) || sharing_has_to_meet_leader(s)))
        sharing_look_again(s);
}

uint64_t sharing_run(void *sharing, uint64_t now_ms)
{
    struct sharing *s = sharing;

    sharing_tick(s, now_ms);
    return s->at_ms;
}

enum err sharing_take(struct sharing *s, const void *sealed, size_t len, struct why *why)
{
    const struct keyring *k = s->o.keyring;
    enum keyring_level level = keyring_level(k);
    uint64_t secret = keyring_secret_id(k);
    enum err e = keyring_take(s->o.keyring, sealed, len, why);

    if (keyring_level(k) > level || keyring_secret_id(k) != secret) {
        s->redial = true; /* not within what a connection calls */
        sharing_look_soon(s);
    }
    return e;
}

/* --- giving it -------------------------------------------------------------------- */

bool sharing_is_lesser(const struct net_peer *from, const struct raft_member *m)
{
    return m && m->voter && peers_is_reader(from);
}

/* By a reader's key that is not made of its directory's number: so may somebody who was a
 * reader by this name before, and has taken over the public key of the hello. */
static bool sharing_is_proved_by_name(const struct net_peer *from)
{
    return peers_is_reader(from) && from->hello.bound <= NET_KNOWS_BOUND;
}

void sharing_on_key(struct sharing *s, struct net_call *c,
                    const ProtobufCMessage *message)
{
    const Rqlite__KeyRequest *q = (const void *)message;
    const struct net_peer *peer = net_call_peer(c);
    const struct raft_member *m =
        raft_config_find(raft_config(s->o.raft), peer->hello.node_id);
    Rqlite__KeyReply reply = RQLITE__KEY_REPLY__INIT;
    enum err e;

    if (peer->standing == NET_STRANGER || m == NULL) {
        net_call_refuse(c, ERR_UNAUTHORIZED, "only members receive the cluster's secret");
        return;
    }
    if ((sharing_is_lesser(peer, m) || sharing_is_proved_by_name(peer)) &&
        !keyring_found(s->o.keyring, m->id, q->key.data, q->key.len)) {
        net_call_refuse(
            c, ERR_NOT_READY,
            "a member with such a key receives another once it was found at its address");
        return;
    }
    e = keyring_give(s->o.keyring, m->id, m->voter, true, q->key.data, q->key.len,
                     &reply.secret.data, &reply.secret.len);
    if (e)
        net_call_refuse(c, e, "the cluster's secret is not known here");
    else
        net_call_reply(c, &reply.base);
    free(reply.secret.data);
}

/* --- telling it to a reader that is to vote ----------------------------------------- */

static void sharing_on_told(struct net_request *r, const struct net_result *result)
{
    struct sharing *s = net_request_user(r);

    s->telling = NULL;
    if (result->why.code)
        logger_debug(s->o.logger, "store", "node %s does not take the secret: %s",
                     s->told, result->why.text);
}

static const struct net_request_events told_events = {.on_done = sharing_on_told};

/* Only to who answers where the configuration says that the member is: somebody else may
 * have its reader's key. */
static void sharing_tell(struct sharing *s, const struct raft_member *m)
{
    Rqlite__KeyReply q = RQLITE__KEY_REPLY__INIT;
    struct net_request_options o = {.service = &net_service_raft,
                                    .method = NET_RAFT_TAKE_KEY,
                                    .message = &q.base,
                                    .meta.timeout_ns = ANSWER_MS * UINT64_C(1000000),
                                    .events = &told_events,
                                    .user = s};
    struct net_channel *ch = peers_channel(s->o.peers, m->id);
    const struct net_peer *there = ch ? net_channel_peer(ch) : NULL;

    if (there == NULL || strcmp(net_channel_address(ch), m->addr) != 0) return;
    if (keyring_give(s->o.keyring, m->id, true, true, there->hello.key,
                     sizeof there->hello.key, &q.secret.data, &q.secret.len) != ERR_OK)
        return;
    snprintf(s->told, sizeof s->told, "%s", m->id);
    if (net_request_start(&s->telling, ch, &o, NULL) != ERR_OK) s->telling = NULL;
    free(q.secret.data);
}

bool sharing_may_vote(struct sharing *s, const char *id)
{
    const struct raft_member *m = raft_config_find(raft_config(s->o.raft), id);

    if (!peers_reads_only(s->o.peers, id)) return true;
    if (s->telling == NULL && m) sharing_tell(s, m);
    return false;
}

void sharing_on_take_key(struct sharing *s, struct net_call *c,
                         const ProtobufCMessage *message)
{
    const Rqlite__KeyReply *q = (const void *)message;
    Rqlite__Empty reply = RQLITE__EMPTY__INIT;
    struct why why = {0};

    if (net_call_peer(c)->standing != NET_MEMBER)
        net_call_refuse(c, ERR_UNAUTHORIZED,
                        "the cluster's secret is taken from members that vote");
    else if (sharing_take(s, q->secret.data, q->secret.len, &why) != ERR_OK)
        net_call_refuse(c, why.code, why.text);
    else
        net_call_reply(c, &reply.base);
}

/* ---------------------------------------------------------------------------------- */

enum err sharing_new(struct sharing **out, const struct sharing_options *o,
                     struct why *why)
{
    struct sharing *s = calloc(1, sizeof *s);

    *out = NULL;
    if (s == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    s->o = *o;
    s->look_ms = LOOK_MS;
    s->asks = true; /* much may have happened meanwhile */
    *out = s;
    return ERR_OK;
}

void sharing_free(struct sharing *s)
{
    if (s == NULL) return;
    if (s->request) net_request_cancel(s->request);
    if (s->telling) net_request_cancel(s->telling);
    free(s);
}
