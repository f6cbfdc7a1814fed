/* SPDX-License-Identifier: MIT */
/* Creates the component, and follows Raft's changes of leader and membership. */
#include "core/node/standing/internal.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/metrics.h"
#include "core/base/rand.h"
#include "core/node/startup/restart.h"
#include "core/raft/transport/peers.h"

static enum err standing_settle_cluster_id(struct standing *s,
                                           const struct restarted *found, struct why *why)
{
    const struct snapshot_meta *snapshot = &found->snapshot;

    /* This completes a manual recovery (recover.c). */
    if (snapshot->cluster_id && snapshot->cluster_id != s->identity->cluster_id &&
        !recovered_has_gone_over(s, &snapshot->config))
        return standing_set_cluster_id(s, snapshot->cluster_id, why);
    /* The file is lost, and there is no peer to learn the ID from. */
    if (s->identity->cluster_id == 0 && !found->fresh && raft_config(s->o.raft)->n == 1)
        return standing_set_cluster_id(s, rand_entropy() | 1, why);
    return ERR_OK;
}

enum err standing_open(struct standing **out, const struct standing_options *o,
                       const struct restarted *found, uint64_t cluster_id,
                       struct why *why)
{
    struct standing *s = *out = calloc(1, sizeof *s);

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    s->o = *o;
    s->identity = state_identity(o->state);
    s->identity->directory = found->directory;
    s->identity->cluster_id = found->fresh ? 0 : cluster_id;
    recovered_load(s);
    if (!found->fresh) removals_load(s);
    enum err e = standing_settle_cluster_id(s, found, why);
    return e ? e : directory_load(s, found->fresh, why);
}

void standing_attach(struct standing *s, const struct standing_parts *parts)
{
    s->parts = *parts;
    publish_members(s);
}

void standing_free(struct standing *s)
{
    if (s) recovered_close(s);
    free(s);
}

static void standing_log_leader(struct standing *s)
{
    const char *id = raft_leader(s->o.raft);

    metrics_add(s->o.node->metrics, METRIC_store_leader_changes_observed, 1);
    if (id[0] == '\0')
        logger_info(s->o.node->logger, "store", "Leader is now unknown");
    else if (strcmp(id, s->o.node->id) == 0)
        logger_info(s->o.node->logger, "store",
                    "this node (ID=%s, addr=%s) is now Leader", id, s->o.node->raft_addr);
    else
        logger_info(s->o.node->logger, "store", "node %s at %s is now Leader", id,
                    publish_address_of(s, id));
}

void standing_on_raft_change(struct standing *s, const struct raft_effects *fx)
{
    if (fx->quorum_lost)
        logger_warn(s->o.node->logger, "raft",
                    "no majority of the voters responds: this node steps down as leader");
    if (fx->leader_changed) standing_log_leader(s);
    if (fx->truncate_from)
        logger_info(s->o.node->logger, "raft",
                    "this node gives up entries from %llu on: the leader has others, and "
                    "they were not known to be committed",
                    (unsigned long long)fx->truncate_from);
    s->succeeds |= fx->proven;
    if (raft_leader(s->o.raft)[0]) directory_take_place(s);
    if (fx->config_changed) {
        removals_forget_members(s);
        assignments_accept(s);
    }
    standing_publish(s);
    if (fx->leader_changed || fx->config_changed) {
        publish_members(s);
        standing_diagnose(s);
    }
}

/* With -raft-remove-shutdown, a node stops for good once its removal is committed, so that it
 * cannot lead an outdated configuration. */
uint64_t standing_run_halt(void *standing, uint64_t now_ms)
{
    struct standing *s = standing;
    const struct raft_config *c = raft_config(s->o.raft), none = {0};
    bool member = raft_config_find(c, s->o.node->id) != NULL;

    (void)now_ms;
    if (member) s->was_member = true;
    if (!s->o.node->shutdown_on_remove || member || !s->was_member || s->halted)
        return SCHEDULE_NEVER;
    if (c->index > raft_commit(s->o.raft)) return SCHEDULE_NEVER;
    logger_info(s->o.node->logger, "raft",
                "this node was removed from the cluster, Raft stops");
    s->halted = true;
    member_halt(s->parts.member);
    standing_publish(s);
    publish_members(s);
    if (s->parts.peers) (void)!peers_set(s->parts.peers, &none, false);
    return SCHEDULE_NEVER;
}

bool standing_is_halted(const struct standing *s)
{
    return s->halted;
}

bool standing_lacks_entry(const struct standing *s, uint64_t index, uint64_t term)
{
    uint64_t ours = raft_term_of(s->o.raft, index);

    return index > raft_last_index(s->o.raft) || (term && ours && ours != term);
}

void standing_each_peer(struct standing *s,
                        void (*each)(void *arg, const struct node_peer *p), void *arg)
{
    struct raft_peer_view v;
    uint64_t now = state_now_ms(s->o.state);

    for (size_t i = 0; raft_peer(s->o.raft, i, &v); i++) {
        struct node_peer p = {
            .id = v.id, .addr = v.addr, .voter = v.voter, .match = v.match};

        p.silent_ms = UINT64_MAX;
        if (v.last_contact_ms)
            p.silent_ms = now > v.last_contact_ms ? now - v.last_contact_ms : 0;
        each(arg, &p);
    }
}
