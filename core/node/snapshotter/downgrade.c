/* SPDX-License-Identifier: MIT */
/*
 * Snapshots for a member that was rolled back to an older release.
 *
 * Such a member stops at the first entry of the newer state machine version, and needs a snapshot
 * that covers all of them. v1.3.0 can lose that entry's index, and then requests no snapshot or
 * one that is too old. So the leader offers one while the member reports that it has no hash.
 *
 * Thread: node thread only.
 */
#include "core/node/snapshotter/internal.h"

#include "core/node/repair/heal.h"
#include "core/raft/transport/peers.h"

enum { OFFER_MS = 2000 };

void snapshots_serve_downgraded(struct snapshots *s, const struct raft_message *m,
                                uint64_t now_ms)
{
    const struct snapshots_options *o = &s->o;
    const uint32_t rules = *o->rules;

    if (rules != s->downgrade.rules) {
        s->downgrade.index = rules < s->downgrade.rules ? raft_last_index(o->raft) : 0;
        s->downgrade.rules = rules;
        s->downgrade.served = 0;
    }
    if (!s->downgrade.index || !o->peers || raft_role(o->raft) != RAFT_LEADER) return;
    if (m->type != RAFT_MSG_APPEND_REPLY || m->term != raft_term(o->raft) ||
        !m->hash_index || m->hash || peers_rules(o->peers, m->from) != rules)
        return;
    if (now_ms < s->downgrade.offer_ms || m->directory == s->downgrade.served ||
        !heal_is_sound(o->heal) || applier_index(o->applier) < s->downgrade.index)
        return;
    s->downgrade.offer_ms = now_ms + OFFER_MS;
    snapshots_send(s, m->from, s->downgrade.index);
}

/* The member has no hash until it has caught up, but a second snapshot would not help. */
void downgrade_on_sent(struct snapshots *s, const char *peer, uint64_t index)
{
    const struct raft_member *m = raft_config_find(raft_config(s->o.raft), peer);

    if (m && index >= s->downgrade.index) s->downgrade.served = m->directory;
}
