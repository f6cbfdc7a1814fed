/* SPDX-License-Identifier: MIT */
/*
 * Executes the steps of the vote (core/adoption/vote.h).
 *
 * The winner's first snapshot lists all of rqlite's members, and the others start as members that
 * lack that snapshot. So none of them has to join, and Raft commits nothing until a majority has
 * the data.
 *
 * Where ballots need a proof (exchange.h), the winner starts with a cluster secret, and the others
 * get it with a ballot. Otherwise they authenticate as the founders of any cluster do (keyring.h).
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/adoption/canvass.h"
#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/notify.h"
#include "core/base/rand.h"
#include "core/cluster/membership/membership.h"
#include "core/cluster/router/router.h"
#include "core/db/engine/db.h"
#include "core/db/engine/variant.h"
#include "core/net/auth/auth.h"
#include "core/net/auth/join_keys.h"
#include "core/node/runtime/node.h"
#include "core/node/standing/standing.h"
#include "core/node/startup/belong.h"
#include "core/node/startup/engine_file.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/keyring.h"
#include "core/node/startup/role.h"
#include "core/server/adoption_internal.h"
#include "core/server/signals.h"

enum { WAIT_MS = 25, TIMEOUT_MS = 1000 /* Raft needs one, but never steps here */ };
/* Of VOTE_DELAY. With -adopt-from=file, a follower's copy can lack the last writes. */
enum { DELAY_MS = 5000, FILE_DELAY_MS = 60000 };

struct election {
    struct server *server;
    const struct adoption_source *source; /* needed until the first vote */
    struct canvass *canvass;
    struct ballot own, peer; /* peer: of the current step */
    bool led;                /* vote_has_led() at the current step */
    uint64_t delay_ends_ms;  /* 0 before the first VOTE_DELAY */
    char held_by[RAFT_ID_MAX + 1];
};

static enum err adoption_open_exchange(struct server *s, struct why *why)
{
    struct exchange *x = &s->adoption->exchange;

    if (x->keys) return ERR_OK;
    x->needs_proof = !(auth_everybody(s->auth) & AUTH_JOIN) &&
                     (!s->node_tls || s->opt->node_no_verify);
    enum err e = seal_pair_new(&x->pair, why);

    return e ? e : join_keys_derive(&x->keys, s->auth, s->opt->join_as, why);
}

/* The first vote and the fence become durable in one step. */
static enum err adoption_cast(struct election *el, struct why *why)
{
    const char *dir = el->server->opt->data_dir;
    const bool is_fenced = *el->own.vote;

    memcpy(el->own.vote, el->peer.id, sizeof el->own.vote);
    el->own.prepared = el->own.needs_operator = false;
    if (is_fenced) return ballot_save(&el->own, dir, why);
    const struct verdict received = {.result = VERDICT_RECEIVED,
                                     .source = VERDICT_CLUSTER};
    const char *stage = PATH("%s/" FENCE_STAGE, dir);
    enum err e = adoption_prepare_empty(el->server, why);

    if (!e) e = verdict_save(&received, stage, why);
    if (!e) e = ballot_save(&el->own, stage, why);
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

/* A node that has to join gets a secret of its own until then, so that it trusts no address. */
static enum err adoption_store_secret(const struct election *el, bool is_listed,
                                      struct why *why)
{
    const struct exchange *x = &el->server->adoption->exchange;
    const struct blob *sealed = el->peer.secret;
    const char *dir = el->server->opt->data_dir;

    if (sealed)
        return keyring_install(io_real(), dir, el->own.id, &x->pair, sealed->data,
                               sealed->len, why);
    return x->needs_proof && !is_listed ? keyring_create(io_real(), dir, why) : ERR_OK;
}

/* In rqlite, a member's role outlasts its flag. Here a node that joins would request the flag's. */
static enum err adoption_keep_role(const struct options *opt, const char *dir,
                                   bool is_voter, struct why *why)
{
    if (is_voter != opt->raft_non_voter || !adoption_may_join(opt)) return ERR_OK;
    return role_save((struct role){.is_voter = is_voter, .overrides_flag = true},
                     io_real(), dir, why);
}

/* The vote may have begun under another release. A node without data can run either program. */
static enum err adoption_take_sqlite(const struct election *el, struct why *why)
{
    struct engine_file f = {.sqlite = VARIANT_FIRST_PIN};

    if (el->peer.sqlite) variant_name(f.sqlite, el->peer.sqlite);
    return engine_file_save(&f, io_real(), el->server->opt->data_dir, why);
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

    if (!e) e = adoption_take_sqlite(el, why);
    if (!e && listed && !listed->voter)
        e = identity_save(io, opt->data_dir, READ_ONLY, 1, why);
    if (!e && listed) e = adoption_keep_role(opt, opt->data_dir, listed->voter, why);
    if (!e) e = adoption_store_secret(el, listed != NULL, why);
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

/* Apart from the state, which is logged at each change, because errors can alternate. */
static void adoption_publish_failures(const struct election *el, bool is_waiting)
{
    struct adoption *a = el->server->adoption;
    struct buf text = {0};

    if (is_waiting) canvass_list_failures(el->canvass, &text);
    pthread_mutex_lock(&a->lock);
    snprintf(a->failures, sizeof a->failures, "%.*s", (int)text.len,
             text.len ? (const char *)text.data : "");
    pthread_mutex_unlock(&a->lock);
    buf_fini(&text);
}

static enum vote_action adoption_next_action(struct election *el)
{
    struct vote_view view = canvass_acquire(el->canvass, &el->own);
    struct buf state;

    vote_track_hold(&view, el->held_by);
    view.held_by = el->held_by;
    view.is_impatient = el->delay_ends_ms && clock_real_ms() >= el->delay_ends_ms;
    el->led = vote_has_led(&view);
    struct vote_step step = vote_decide(&view);

    if (step.action == VOTE_DELAY && !el->delay_ends_ms)
        el->delay_ends_ms =
            clock_real_ms() +
            (strcmp(el->server->opt->adopt_from, "file") == 0 ? FILE_DELAY_MS : DELAY_MS);
    adoption_publish_failures(el, step.action == VOTE_WAIT);
    buf_init(&state, 0);
    if (step.action == VOTE_WAIT && !step.peer) canvass_explain(el->canvass, &state);
    if (step.action == VOTE_WAIT || step.action == VOTE_DELAY)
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

/* A node whose data does not convert exits, unless the others need it to stay. */
static enum err adoption_withdraw(struct election *el, enum err e, struct why *why)
{
    const uint64_t plain_rank = el->source->snapshot.index;
    const struct vote_view view = canvass_acquire(el->canvass, &el->own);
    /* With -adopt-from, the operator has chosen this node's copy. */
    const bool can_yield =
        !*el->server->opt->adopt_from && vote_can_yield(&view, plain_rank);

    canvass_release(el->canvass);
    if (e == ERR_CANCELLED || (e != ERR_CONFLICT && !can_yield)) return e;
    if (e == ERR_CONFLICT)
        el->own.needs_operator = true;
    else
        el->own.rank = plain_rank;
    fence_abandon(el->server->opt->data_dir);
    logger_error(el->server->logger, "adoption", "%s: %s",
                 e == ERR_CONFLICT
                     ? "rqlite's data was not adopted, and is unchanged"
                     : "this node's copy does not convert, so another node's is tried",
                 why->text);
    return ERR_OK;
}

static enum err adoption_stand(struct election *el, struct why *why)
{
    struct server *s = el->server;
    const char *stage = PATH("%s/" FENCE_STAGE, s->opt->data_dir);
    enum err e = adoption_prepare(s, el->source, el->led, why);

    if (e) return adoption_withdraw(el, e, why);
    el->own.prepared = true;
    if (s->adoption->exchange.needs_proof) e = keyring_create(io_real(), stage, why);
    return e ? e : adoption_keep_role(s->opt, stage, true, why);
}

static enum err adoption_elect(struct election *el, struct why *why)
{
    struct server *s = el->server;
    struct pollfd stop = {.fd = signals_fd(s->signals), .events = POLLIN};
    enum err e = ERR_OK;

    while (!e) {
        switch (adoption_next_action(el)) {
        case VOTE_DELAY:
        case VOTE_WAIT: (void)poll(&stop, 1, WAIT_MS); break;
        case VOTE_PREPARE: e = adoption_stand(el, why); break;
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
    el->own = (struct ballot){.term = source->term, .index = source->index};
    snprintf(el->own.id, sizeof el->own.id, "%s", adoption_node_id(opt));
    memcpy(el->own.term_vote, source->term_vote, sizeof el->own.term_vote);
    el->own.followed = *source->term_vote ? strcmp(source->term_vote, el->own.id) != 0
                                          : source->abstained;
    el->own.rank = vote_rank(&el->own, source->snapshot.index);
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
    if (!e) e = adoption_open_exchange(s, why);
    if (!e)
        e = canvass_start(&el.canvass, &el.own, &s->raft_fd, &s->adoption->exchange,
                          s->node_tls, s->logger, why);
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

/* Adds the secret, or a read replica's key. False if the member needs it, and must retry. */
static bool adoption_add_secret(const struct server *s, const struct raft_member *m,
                                const struct exchange_caller *caller, struct ballot *b)
{
    uint8_t *sealed = NULL;
    size_t len;

    if (caller->proved_key &&
        standing_give_secret(node_standing(s->node), m->id, m->voter, false,
                             caller->public_key, SEAL_KEY_BYTES, &sealed, &len) == ERR_OK)
        b->secret = blob_copy(sealed, len);
    free(sealed);
    return b->secret || !s->adoption->exchange.needs_proof;
}

/* On the node loop. */
static void adoption_on_late_member(struct net_call *call,
                                    const ProtobufCMessage *message)
{
    const struct server *s = net_call_service_arg(call);
    struct exchange_caller caller;
    struct node_progress mine;

    (void)message;
    if (!exchange_accept(&s->adoption->exchange, call, &caller)) return;
    node_progress(s->node, &mine);
    struct ballot b = {.cluster_id = mine.cluster_id,
                       .sqlite = db_sqlite_number(),
                       .has_leader = state_has_leader(node_state(s->node))};

    snprintf(b.id, sizeof b.id, "%s", s->dir.node_id);
    /* Index 1 is the provisional configuration of adoption_follow(). */
    if (state_members(node_state(s->node), &b.members) || b.members.index <= 1) {
        net_call_refuse(call, ERR_NOT_READY, "this node has no data yet");
    } else {
        const struct raft_member *m = raft_config_find(&b.members, caller.id);

        /* The leader lists a member's directory as soon as it has reached that member. */
        const bool is_awaited = m && !m->directory;

        if (!is_awaited) b.members.n = 0;
        if (!is_awaited || adoption_add_secret(s, m, &caller, &b))
            exchange_reply(call, &caller, &b);
        else
            net_call_refuse(call, ERR_NOT_READY, "this node has no cluster secret");
    }
    ballot_fini(&b);
}

enum err adoption_attach(struct server *s, struct why *why)
{
    static const struct net_method get = {.on_call = adoption_on_late_member,
                                          .raw = true};

    if (!s->adoption->is_recorded) return ERR_OK;
    if (s->adoption->on_disk) membership_pass_on_disk(router_membership(s->router));
    enum err e = adoption_open_exchange(s, why);

    if (e) return e;
    return net_server_add(node_server(s->node), &exchange_service, &get, s)
               ? why_set(why, ERR_NOMEM, "out of memory")
               : ERR_OK;
}
