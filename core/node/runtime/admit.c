/* SPDX-License-Identifier: MIT */
/*
 * admit: who is heard on the Raft port, and what of all that he says.
 */
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "core/node/snapshotter/snapshots.h"
#include "core/node/repair/heal.h"
#include "core/node/repair/salvage.h"
#include "core/net/rpc/server.h"
#include "core/node/runtime/elder.h"
#include "core/node/runtime/parts.h"
#include "core/node/runtime/restoring.h"
#include "core/node/replica/sharing.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/keyring.h"
#include "core/node/startup/restart.h"
#include "core/raft/transport/peers.h"

static enum err node_check_peer(void *arg, const struct net_peer *peer,
                                const struct raft_message *m, struct why *why)
{
    struct node *n = arg;
    const struct net_hello *from = &peer->hello;

    switch (identity_kinship(n->cluster_id, n->directory, from->cluster_id, m->listed)) {
    case KIN_SAME: return ERR_OK;
    case KIN_TAKES_IN: return node_set_cluster_id(n, from->cluster_id, why);
    case KIN_FORMER:
        return why_set(why, ERR_CONFLICT,
                       "node %s at %s belongs to cluster %016" PRIx64 " now", n->o.id,
                       n->o.raft_addr, n->cluster_id);
    case KIN_STRANGER: break;
    }
    return why_set(why, ERR_CONFLICT,
                   "node %s at %s has an empty data directory, which is no member of "
                   "cluster %016" PRIx64,
                   n->o.id, n->o.raft_addr, from->cluster_id);
}

static bool node_is_answer(const struct raft_message *m)
{
    switch (m->type) {
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_VOTE_REPLY:
    case RAFT_MSG_APPEND_REPLY:
    case RAFT_MSG_SNAPSHOT_REPLY: return true;
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_VOTE:
    case RAFT_MSG_APPEND:
    case RAFT_MSG_SNAPSHOT:
    case RAFT_MSG_TIMEOUT_NOW: break;
    }
    return false;
}

/* A read-only node answers; it neither leads nor campaigns.  That somebody else leads by
 * now we hear from those who vote.  But an old copy of the only voter has nobody else to tell it
 * which terms it has led.  That costs it a moment, so it is believed a few times in a run. */
static bool node_may_say(struct node *n, const struct raft_message *m)
{
    enum { TIMES = 3 };
    uint64_t term = raft_term(n->raft);

    if (!node_is_answer(m)) return false;
    if (m->term <= term) return true;
    if (raft_role(n->raft) != RAFT_LEADER ||
        raft_config_voters(raft_config(n->raft)) != 1 ||
        m->term - term > TERM_STEP / 10 || n->terms_believed == TIMES)
        return false;
    n->terms_believed++;
    return true;
}

/* A leader knows who stands for a member now.  Whoever did so before may still be there.
 */
static bool node_sender_was_replaced(const struct node *n, const struct raft_message *m)
{
    const struct raft_member *listed = raft_config_find(raft_config(n->raft), m->from);

    return raft_role(n->raft) == RAFT_LEADER && listed && m->directory != 0 &&
           !raft_same_directory(listed->directory, m->directory);
}

/* Everybody who lists the heir of a directory knows as much of that one.  What it is
 * answered would reach the heir, who has not asked.  Since then it may have been listed
 * again, which is news here. */
static bool node_has_an_heir(const struct node *n, const struct raft_message *m)
{
    const struct raft_member *listed = raft_config_find(raft_config(n->raft), m->from);

    return listed && raft_is_heir(m->directory, listed->directory) &&
           !raft_knows_ours(n->raft, m);
}

/* Stays as it is: that leader's snapshot would take the place of the only copy. */
static bool node_keeps_own_data(struct node *n, const struct raft_message *m)
{
    if (m->type != RAFT_MSG_APPEND && m->type != RAFT_MSG_SNAPSHOT) return false;
    if (raft_is_of_the_past(n->raft, m)) {
        node_met_other_history(n, m->from);
        return true;
    }
    /* Once it is known, it stays so when the leader has forgotten. */
    if (n->has_more_than != m->origin || m->origin == 0)
        node_keep_has_more(n, node_may_take_over(n, m) ? 0 : m->origin);
    if (n->has_more_than) node_look_for_majority(n);
    return n->has_more_than != 0;
}

static void node_peer_message(void *arg, const struct net_peer *from,
                              const struct raft_message *m)
{
    struct node *n = arg;
    bool heir;

    if (from->standing == NET_READER && !node_may_say(n, m)) return;
    /* What a voter says counts for what is committed, and who leads. */
    if (sharing_is_lesser(from, raft_config_find(raft_config(n->raft), m->from))) return;
    heir = node_has_an_heir(n, m);
    if (node_sender_was_replaced(n, m) || (heir && !node_is_answer(m)))
        peers_turn_away(n->peers, m->from);
    if (heir || node_keeps_own_data(n, m)) return;
    heal_heard(n->heal, m, node_now_ms(n));
    room_heard(&n->room, m);
    dismissed_hear(n, m);
    elder_hear_rules(n, m);
    restoring_hear(n, m);
    verdicts_receive(n, m);
    member_message(n->member, m, node_now_ms(n));
    loop_settle(n->loop); /* what several have to be written is written once */
}

static void node_peer_lost(void *arg, const char *id)
{
    struct node *n = arg;

    node_look_for_majority(n);
    member_peer_lost(n->member, id, node_now_ms(n));
    loop_settle(n->loop);
}

static void node_peer_connected(void *arg, const char *id)
{
    struct node *n = arg;

    member_peer_connected(n->member, id, node_now_ms(n));
    loop_settle(n->loop);
}

static void node_peer_exited(void *arg, const char *id)
{
    struct node *n = arg;

    member_peer_exited(n->member, id, node_now_ms(n));
    loop_settle(n->loop);
}

static void node_peer_part(void *arg, const char *id)
{
    struct node *n = arg;

    member_receiving(n->member, id, node_now_ms(n));
    loop_settle(n->loop);
}

static const struct peers_events peers_events = {.check = node_check_peer,
                                                 .on_message = node_peer_message,
                                                 .on_part = node_peer_part,
                                                 .on_connected = node_peer_connected,
                                                 .on_exited = node_peer_exited,
                                                 .on_lost = node_peer_lost};

static void node_on_step(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    (void)message;
    peers_on_step(n->peers, c);
}

static void node_on_install(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    (void)message;
    if (net_call_peer(c)->standing == NET_MEMBER)
        snapshots_on_install(n->snapshots, c);
    else
        net_call_refuse(c, ERR_UNAUTHORIZED,
                        "snapshots are taken from members that vote");
}

static void node_on_key(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    sharing_on_key(n->sharing, c, message);
}

static void node_on_take_key(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    sharing_on_take_key(n->sharing, c, message);
}

static void node_on_pieces(struct net_call *c, const ProtobufCMessage *message)
{
    struct node *n = net_call_service_arg(c);

    salvage_on_pieces(n->salvage, c, message);
}

static const struct net_method raft_methods[NET_RAFT_METHODS] = {
    [NET_RAFT_STEP] = {.on_call = node_on_step, .raw = true},
    [NET_RAFT_INSTALL_SNAPSHOT] = {.on_call = node_on_install},
    [NET_RAFT_KEY] = {.on_call = node_on_key},
    [NET_RAFT_TAKE_KEY] = {.on_call = node_on_take_key},
    [NET_RAFT_PIECES] = {.on_call = node_on_pieces},
};

static enum err node_on_hello(void *arg, const struct net_hello *peer, struct why *why)
{
    struct node *n = arg;

    (void)peer;
    (void)why;
    metrics_add(n->o.metrics, METRIC_mux_num_connections_handled, 1);
    return ERR_OK;
}

static void node_on_foreign_hello(void *arg, const struct net_hello *peer)
{
    struct node *n = arg;

    metrics_add(n->o.metrics, METRIC_cluster_num_conn_rejected, 1);
    node_meet_recovered(n, peer);
    if (n->foreign.told) n->foreign.told(n->foreign.arg, peer);
}

void node_on_foreign(struct node *n,
                     void (*told)(void *arg, const struct net_hello *from), void *arg)
{
    n->foreign.told = told;
    n->foreign.arg = arg;
}

static const struct raft_config *node_port_members(void *arg)
{
    return raft_config(((struct node *)arg)->raft);
}

static enum err node_listen_for_peers(struct node *n, struct why *why)
{
    enum err e;
    int fd;

    if (n->o.raft_fd <= 0) return net_server_listen(n->server, n->o.raft_bind, why);
    fd = fcntl(n->o.raft_fd, F_DUPFD_CLOEXEC, 0);
    if (fd < 0) return why_errno(why, "listen on %s", n->o.raft_bind);
    e = net_server_listen_fd(n->server, fd, why);
    if (e) close(fd);
    return e ? err_wrap(why, e, "listen on %s", n->o.raft_bind) : ERR_OK;
}

enum err node_open_net(struct node *n, struct why *why)
{
    struct net_options no = {
        .base = loop_base(n->loop),
        .logger = n->o.logger,
        .tls = n->o.tls,
        .limits = {.connect_ms = n->o.connect_ms, .client_bytes = n->o.client_bytes},
        .identity = {.cluster_id = n->cluster_id,
                     .node_id = n->o.id,
                     .address = n->o.raft_addr,
                     .software = n->o.version}};
    struct keyring_options ko = {.io = n->o.io,
                                 .logger = n->o.logger,
                                 .data_dir = n->o.data_dir,
                                 .id = n->o.id,
                                 .address = n->o.raft_addr,
                                 .settings = &n->settings,
                                 .directory = &n->directory,
                                 .members = node_port_members,
                                 .arg = n};
    struct net_server_options so = {
        .on_hello = node_on_hello, .on_foreign = node_on_foreign_hello, .arg = n};
    struct peers_options po = {.id = n->o.id,
                               .sqlite = n->settings.sqlite,
                               .default_rules = DB_RULES_UNTOLD,
                               .clock = n->o.clock,
                               .logger = n->o.logger,
                               .events = &peers_events,
                               .arg = n};
    enum err e = keyring_open(&n->keyring, &ko, why);
    if (e) return e;
    no.settings = n->settings;
    no.keys = keyring_keys(n->keyring);
    e = net_new(&n->net, &no, why);
    if (!e) e = net_server_new(&n->server, n->net, &so, why);
    po.net = n->net;
    if (!e) e = peers_new(&n->peers, &po, why);
    const struct sharing_options parts = {n->o.id,    n->raft, n->member,  n->peers,
                                          n->keyring, n->loop, n->o.clock, n->o.logger};
    if (!e) e = sharing_new(&n->sharing, &parts, why);
    if (!e) e = net_server_add(n->server, &net_service_raft, raft_methods, n);
    if (!e) e = node_listen_for_peers(n, why);
    if (!e) e = peers_set(n->peers, raft_config(n->raft), false);
    return e;
}
