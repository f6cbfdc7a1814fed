/* SPDX-License-Identifier: MIT */
/*
 * Executes the steps of the vote (core/adoption/vote.h).
 *
 * The winner's first snapshot lists all of rqlite's members, and the others start as members that
 * lack that snapshot. So none of them has to join, and Raft commits nothing until a majority has
 * the data. They authenticate each other as the founders of any cluster do (keyring.h).
 */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "core/adoption/canvass.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/notify.h"
#include "core/base/rand.h"
#include "core/cluster/membership/membership.h"
#include "core/cluster/router/router.h"
#include "core/net/rpc/server.h"
#include "core/node/runtime/node.h"
#include "core/node/startup/belong.h"
#include "core/node/startup/identity.h"
#include "core/server/adoption_internal.h"
#include "core/server/signals.h"
#include "proto/adoption.pb-c.h"

enum { WAIT_MS = 25, TIMEOUT_MS = 1000 /* Raft needs one, but never steps here */ };

struct election {
    struct server *server;
    const struct adoption_source *source; /* needed until the first vote */
    struct canvass *canvass;
    struct ballot own, peer; /* peer: of the current step */
};

/* The first vote and the fence become durable in one step. */
static enum err adoption_cast(struct election *el, struct why *why)
{
    const char *dir = el->server->opt->data_dir;
    const bool is_fenced = *el->own.vote;

    memcpy(el->own.vote, el->peer.id, sizeof el->own.vote);
    el->own.prepared = false;
    if (is_fenced) return ballot_save(&el->own, dir, why);
    enum err e = adoption_prepare_empty(el->server, why);

    if (!e) e = ballot_save(&el->own, PATH("%s/" HANDOVER_STAGE, dir), why);
    return e ? e : adoption_commit(el->server, el->source, why);
}

/* Writes a log of one configuration entry, which the leader's snapshot replaces. The entry comes
 * last, so an interrupted attempt is repeated. */
static enum err adoption_write_log(const struct election *el, struct blob *config,
                                   struct why *why)
{
    const struct restart_options o = {.io = io_real(),
                                      .data_dir = el->server->opt->data_dir,
                                      .raft = {.id = el->own.id,
                                               .seed = rand_entropy(),
                                               .heartbeat_ms = TIMEOUT_MS,
                                               .election_ms = TIMEOUT_MS}};
    const struct raft_entry entry = {
        .index = 1, .term = 1, .type = RAFT_ENTRY_CONFIG, .payload = config};
    char log_dir[IDENTITY_DIR_MAX];
    struct restarted found = {0};
    enum err e = restart_open(&found, &o, why);

    identity_log_dir(log_dir, o.data_dir);
    if (!e && wal_last(found.wal) == 0) {
        /* Only a used directory passes for a member that is listed without one. */
        e = identity_save(o.io, log_dir, DIRECTORY_ID,
                          identity_draw_directory(rand_entropy(), true), why);
        if (!e) e = belong_to(o.io, o.data_dir, el->peer.cluster_id, why);
        if (!e) e = wal_save_hard(found.wal, entry.term, "", why);
        if (!e) e = wal_append(found.wal, &entry, 1, why);
    }
    if (!e) e = wal_sync(found.wal, why);
    if (!e) identity_keep_place(o.io, log_dir);
    restart_close(&found);
    return e;
}

static enum err adoption_follow(struct election *el, struct why *why)
{
    const struct options *opt = el->server->opt;
    const struct raft_member *listed = raft_config_find(&el->peer.members, el->own.id);
    struct raft_config *members = listed ? &el->peer.members : &el->own.members;
    struct io *io = io_real();

    if (!listed && !adoption_may_join(opt))
        return why_set(why, ERR_INVALID,
                       "node %.60s runs the adopted cluster, which no longer awaits this "
                       "node: add -join",
                       el->peer.id);
    logger_info(el->server->logger, "adoption",
                "node %s runs the adopted cluster; this node gets its data from there",
                el->peer.id);
    enum err e = *el->own.vote ? ERR_OK : adoption_cast(el, why);

    if (!e && listed && !listed->voter)
        e = identity_save(io, opt->data_dir, READ_ONLY, 1, why);
    if (e) return e;
    /* As a non-voter in its own view, it grants votes but cannot be elected without the data. */
    struct blob *config = raft_config_put(members, el->own.id, opt->raft_adv_addr, false)
                              ? NULL
                              : raft_config_encode(members);

    if (!config) return why_set(why, ERR_INVALID, "cannot list this node as a member");
    e = adoption_write_log(el, config, why);
    blob_unref(config);
    if (!e) e = io->ops->unlink(io, PATH("%s/" BALLOT_FILE, opt->data_dir), why);
    return e ? e : io->ops->sync_dir(io, opt->data_dir, why);
}

static enum vote_action adoption_next_action(struct election *el)
{
    const struct vote_view view = canvass_acquire(el->canvass, &el->own);
    struct vote_step step = vote_decide(&view);
    struct buf state;

    buf_init(&state, 0);
    if (step.action == VOTE_WAIT)
        vote_explain(&view, &state);
    else if (step.peer && ballot_copy(&el->peer, step.peer))
        step.action = VOTE_WAIT;
    else if (step.action == VOTE_CAST)
        buf_printf(&state, "voting for node %s", el->peer.id);
    canvass_release(el->canvass);
    buf_append_u8(&state, 0);
    if (!buf_error(&state) && *state.data)
        adoption_report(el->server, (const char *)state.data);
    buf_fini(&state);
    return step.action;
}

static enum err adoption_elect(struct election *el, struct why *why)
{
    struct server *s = el->server;
    struct pollfd stop = {.fd = signals_fd(s->signals), .events = POLLIN};
    enum err e = ERR_OK;

    while (!e) {
        switch (adoption_next_action(el)) {
        case VOTE_WAIT: (void)poll(&stop, 1, WAIT_MS); break;
        case VOTE_PREPARE:
            e = adoption_prepare(s, el->source, why);
            el->own.prepared = true;
            break;
        case VOTE_CAST: e = adoption_cast(el, why); break;
        case VOTE_BOOTSTRAP: return adoption_commit(s, el->source, why);
        case VOTE_FOLLOW: return adoption_follow(el, why);
        }
        e = server_step_end(s, e, why);
    }
    return e;
}

static enum err adoption_read_ballot(struct election *el, struct why *why)
{
    const struct adoption_source *source = el->source;
    const struct options *opt = el->server->opt;

    if (!source) return ballot_load(&el->own, opt->data_dir, why);
    el->own = (struct ballot){.term = source->term,
                              .index = source->index,
                              .snapshot_index = source->snapshot.index};
    snprintf(el->own.id, sizeof el->own.id, "%s", adoption_node_id(opt));
    return raft_config_copy(&el->own.members, &source->members)
               ? why_set(why, ERR_NOMEM, "out of memory")
               : ERR_OK;
}

enum err adoption_vote(struct server *s, const struct adoption_source *source,
                       struct why *why)
{
    struct election el = {.server = s, .source = source};
    enum err e = adoption_read_ballot(&el, why);

    if (!e) e = server_listen_peers(s, why);
    if (!e && s->auth && (!s->node_tls || s->opt->node_no_verify))
        logger_warn(s->logger, "adoption",
                    "-auth does not protect the adoption: without verified node TLS, "
                    "any process at a missing member's address can take its place. "
                    "Remove members that will not return");
    if (!e)
        e = canvass_start(&el.canvass, &el.own, &s->raft_fd, s->node_tls, s->logger, why);
    if (!e) {
        /* An operator who starts the services in turn must get to the second. */
        notify_send("READY=1\nSTATUS=adopting rqlite's cluster: see /readyz and the log");
        e = adoption_elect(&el, why);
    }
    canvass_stop(el.canvass);
    ballot_fini(&el.own);
    ballot_fini(&el.peer);
    return e;
}

/* --- once the node runs ---------------------------------------------------------------- */

/* On the node loop. */
static void adoption_on_late_member(struct net_call *call,
                                    const ProtobufCMessage *message)
{
    const struct server *s = net_call_service_arg(call);
    const Adoption__BallotRequest *request = (const void *)message;
    struct node_progress mine;

    node_progress(s->node, &mine);
    struct ballot b = {.cluster_id = mine.cluster_id,
                       .has_leader = state_has_leader(node_state(s->node))};

    snprintf(b.id, sizeof b.id, "%s", s->dir.node_id);
    /* Index 1 is the provisional configuration of adoption_follow(). */
    if (state_members(node_state(s->node), &b.members) || b.members.index <= 1) {
        net_call_refuse(call, ERR_NOT_READY, "this node has no data yet");
    } else {
        const struct raft_member *caller = raft_config_find(&b.members, request->id);

        /* The leader lists a member's directory as soon as it has reached that member. */
        if (!caller || caller->directory) b.members.n = 0;
        ballot_reply(call, &b);
    }
    ballot_fini(&b);
}

enum err adoption_attach(struct server *s, struct why *why)
{
    static const struct net_method get = {.on_call = adoption_on_late_member};

    if (!s->adoption->is_recorded) return ERR_OK;
    if (s->adoption->on_disk) membership_pass_on_disk(router_membership(s->router));
    return net_server_add(node_server(s->node), &ballot_service, &get, s)
               ? why_set(why, ERR_NOMEM, "out of memory")
               : ERR_OK;
}
