/* SPDX-License-Identifier: MIT */
/*
 * node: what others ask of a node that runs, apart from requests (calls.c).
 */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/fsm/apply/blame.h"
#include "core/node/runtime/parts.h"
#include "core/node/replica/sharing.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/keyring.h"

enum { LATELY_MS = 3000 }; /* an election takes less, mostly */

struct learning {
    struct mail mail;
    const void *sealed;
    size_t len;
    enum err result;
    struct why why;
};

static void node_deliver_learning(struct mail *m, void *node)
{
    struct learning *l = LIST_ITEM(m, struct learning, mail);

    l->result = node_take_secret(node, l->sealed, l->len, &l->why);
}

enum err node_learn_secret(struct node *n, const void *sealed, size_t len,
                           struct why *why)
{
    struct learning l = {
        .mail.deliver = node_deliver_learning, .sealed = sealed, .len = len};
    enum err e = loop_call(n->loop, &l.mail) ? l.result : ERR_CLOSED;

    return e ? why_set(why, e, "%s", l.why.text[0] ? l.why.text : err_name(e)) : ERR_OK;
}

struct bootstrap {
    struct mail mail;
    enum err result;
    const struct raft_config *config;
    uint64_t cluster_id; /* 0: any_id, or the one that is there */
    uint64_t any_id;
};

static void node_deliver_bootstrap(struct mail *m, void *node)
{
    struct bootstrap *b = LIST_ITEM(m, struct bootstrap, mail);
    struct node *n = node;
    uint64_t mine = n->cluster_id; /* also what a start that was cut short left behind */

    if (mine == 0)
        b->result =
            node_set_cluster_id(n, b->cluster_id ? b->cluster_id : b->any_id, NULL);
    else if (b->cluster_id != 0 && b->cluster_id != mine)
        b->result = ERR_EXISTS;
    if (!b->result && b->config->n == 1)
        b->result =
            identity_save(n->o.io, n->o.data_dir, FOUNDED_ID, n->cluster_id, NULL);
    if (!b->result)
        b->result = member_bootstrap_config(n->member, b->config, node_now_ms(n));
    n->founded = !b->result && b->config->n == 1;
    n->founded_ms = node_now_ms(n);
}

enum err node_bootstrap_as(struct node *n, const struct raft_config *c,
                           uint64_t cluster_id, struct why *why)
{
    struct bootstrap b = {.mail.deliver = node_deliver_bootstrap,
                          .config = c,
                          .cluster_id = cluster_id,
                          .any_id = rand_entropy() | 1};
    uint64_t applied, term;
    enum err e;

    blame_last(n->blame, &applied, &term);
    if (applied > 0)
        return why_set(why, ERR_CORRUPT,
                       "entries up to %" PRIu64
                       " were applied in %s, but its log and its "
                       "snapshots are gone: put them back, or let it join if other "
                       "nodes have the data. A new cluster needs an empty directory",
                       applied, n->o.data_dir);
    e = loop_call(n->loop, &b.mail) ? b.result : ERR_CLOSED;
    if (e) return why_set(why, e, "bootstrap: %s", err_name(e));
    return ERR_OK;
}

enum err node_bootstrap(struct node *n, struct why *why)
{
    struct raft_config c;
    enum err e;

    raft_config_init(&c);
    e = raft_config_put(&c, n->o.id, n->o.raft_addr, true);
    (void)raft_config_set_directory(&c, n->o.id, atomic_load(&n->directory));
    if (!e) e = node_bootstrap_as(n, &c, 0, why);
    raft_config_fini(&c);
    return e;
}

bool node_wait_ready(struct node *n, unsigned timeout_ms)
{
    struct timespec until;
    int rc = 0;
    bool ready;

    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += timeout_ms / 1000;
    until.tv_nsec += (long)(timeout_ms % 1000) * 1000000L;
    if (until.tv_nsec >= 1000000000L) {
        until.tv_sec++;
        until.tv_nsec -= 1000000000L;
    }
    pthread_mutex_lock(&n->lock);
    for (;;) {
        ready = atomic_load(&n->has_leader) &&
                (!atomic_load(&n->is_leader) || atomic_load(&n->caught_up));
        if (ready || rc != 0 || atomic_load(&n->failed)) break;
        rc = pthread_cond_timedwait(&n->lock_changed, &n->lock, &until);
    }
    pthread_mutex_unlock(&n->lock);
    return ready;
}

struct event_base *node_base(struct node *n)
{
    return loop_base(n->loop);
}

bool node_wants_to_vote(const struct node *n)
{
    return !n->o.non_voter;
}

struct net *node_net(struct node *n)
{
    return n->net;
}

struct net_server *node_server(struct node *n)
{
    return n->server;
}

const uint8_t *node_public_key(const struct node *n)
{
    return n->keyring ? keyring_public(n->keyring) : NULL;
}

enum err node_give_secret(struct node *n, const char *id, bool votes, bool bound,
                          const void *key, size_t key_len, uint8_t **out, size_t *len)
{
    return keyring_give(n->keyring, id, votes, bound, key, key_len, out, len);
}

enum err node_take_secret(struct node *n, const void *sealed, size_t len, struct why *why)
{
    return sharing_take(n->sharing, sealed, len, why);
}

bool node_may_vote(struct node *n, const char *id)
{
    return n->peers == NULL || sharing_may_vote(n->sharing, id);
}

uint64_t node_now_ms(const struct node *n)
{
    return clock_mono_ns(n->o.clock) / 1000000;
}

const char *node_scratch_dir(const struct node *n)
{
    return n->scratch_dir;
}

bool node_hears_leader(const struct node *n)
{
    return node_now_ms(n) - atomic_load(&n->last_contact_ms) <= n->o.heartbeat_ms / 2;
}

void node_on_leader(struct node *n, void (*on_leader)(void *arg), void *arg)
{
    n->on_leader = on_leader;
    n->on_leader_arg = arg;
}

bool node_leader(struct node *n, char *id, size_t id_size, char *addr, size_t addr_size)
{
    pthread_mutex_lock(&n->lock);
    snprintf(id, id_size, "%s", n->leader_id);
    snprintf(addr, addr_size, "%s", n->leader_addr);
    pthread_mutex_unlock(&n->lock);
    return id[0] != '\0';
}

enum err node_members(struct node *n, struct raft_config *out)
{
    enum err e;

    raft_config_init(out);
    pthread_mutex_lock(&n->lock);
    e = raft_config_copy(out, &(struct raft_config){.members = n->view.members,
                                                    .n = n->view.n,
                                                    .index = n->view.index});
    pthread_mutex_unlock(&n->lock);
    if (e) raft_config_fini(out);
    return e;
}

void node_progress(struct node *n, struct node_progress *out)
{
    memset(out, 0, sizeof *out);
    out->term = atomic_load(&n->term);
    out->commit_index = atomic_load(&n->commit);
    out->commit_term = atomic_load(&n->commit_term);
    out->config_index = atomic_load(&n->committed_config);
    out->last_index = atomic_load(&n->last_index);
    out->cluster_id = atomic_load(&n->cluster_id);
    out->directory = atomic_load(&n->directory);
    applier_progress(n->applier, &out->applied_index, &out->effect_hash);
    out->leader = atomic_load(&n->is_leader);
    out->caught_up = atomic_load(&n->caught_up);
    out->replaced = atomic_load(&n->replaced);
    out->disowned = atomic_load(&n->disowned);
    out->filled = node_is_filled(n);
    pthread_mutex_lock(&n->lock);
    for (size_t i = 0; i < n->view.n && !out->replaced; i++) {
        if (strcmp(n->view.members[i].id, n->o.id) != 0) continue;
        out->member = true;
        out->voter = n->view.members[i].voter;
        out->moved = strcmp(n->view.members[i].addr, n->o.raft_addr) != 0 ||
                     raft_is_heir(n->view.members[i].directory, out->directory);
    }
    pthread_mutex_unlock(&n->lock);
}

bool node_lacks_entry(const struct node *n, uint64_t index, uint64_t term)
{
    uint64_t ours = raft_term_of(n->raft, index);

    return index > raft_last_index(n->raft) || (term && ours && ours != term);
}

void node_each_peer(struct node *n, void (*each)(void *arg, const struct node_peer *p),
                    void *arg)
{
    struct raft_peer_view v;
    uint64_t now = node_now_ms(n);

    for (size_t i = 0; raft_peer(n->raft, i, &v); i++) {
        struct node_peer p = {
            .id = v.id, .addr = v.addr, .voter = v.voter, .match = v.match};

        p.silent_ms = UINT64_MAX;
        if (v.last_contact_ms)
            p.silent_ms = now > v.last_contact_ms ? now - v.last_contact_ms : 0;
        each(arg, &p);
    }
}

bool node_has_leader(const struct node *n)
{
    return atomic_load(&n->open) && atomic_load(&n->has_leader);
}

bool node_had_leader(const struct node *n)
{
    uint64_t lost = atomic_load(&n->leader_lost_ms);

    return atomic_load(&n->open) && lost > 0 && node_now_ms(n) < lost + LATELY_MS;
}

bool node_is_leader(const struct node *n)
{
    return atomic_load(&n->is_leader);
}

uint64_t node_commit_index(const struct node *n)
{
    return atomic_load(&n->commit);
}

uint32_t node_known_rules(const struct node *n)
{
    return atomic_load(&n->rules.known);
}
