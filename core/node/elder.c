/* SPDX-License-Identifier: MIT */
#include "core/node/elder.h"

#include <stdio.h>
#include <string.h>

#include "core/db/db.h"
#include "core/heal/heal.h"
#include "core/start/identity.h"
#include "core/node/internal.h"
#include "core/transport/peers.h"

enum {
    LOOK_MS = 1000,
    AGAIN_MS = 300000, /* after one that did not come to lead: writes wait for each try */
    HEARD_MS = 1000,
    NEAR_ENTRIES = 1024 /* it has nearly all */
};

uint32_t elder_number(const char *sqlite)
{
    unsigned major = 0, minor = 0, patch = 0;

    if (sscanf(sqlite, "%3u.%3u.%3u", &major, &minor, &patch) < 2) return 0;
    return major * 1000000 + minor * 1000 + patch;
}

uint32_t elder_rules(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    uint32_t least = DB_RULES;

    for (size_t i = 0; i < c->n && n->peers; i++) {
        const char *id = c->members[i].id;
        uint32_t its = strcmp(id, n->o.id) == 0 ? DB_RULES : peers_rules(n->peers, id);

        if (its == 0) its = n->rules.known;
        if (its < least) least = its;
    }
    return least;
}

void elder_recall_rules(struct node *n)
{
    uint64_t known;

    if (identity_load(n->o.io, n->o.data_dir, RULES_KNOWN, &known, NULL) || known == 0)
        known = DB_RULES_UNTOLD;
    n->rules.known = known < DB_RULES ? (uint32_t)known : DB_RULES;
}

void elder_keep_rules(struct node *n)
{
    uint64_t now = node_now_ms(n);
    uint32_t known;

    if (now < n->rules.look_ms || raft_config(n->raft)->n == 0) return;
    n->rules.look_ms = now + LOOK_MS;
    known = elder_rules(n);
    if (known == n->rules.known) return;
    if (identity_save(n->o.io, n->o.data_dir, RULES_KNOWN, known, NULL) == ERR_OK)
        n->rules.known = known;
}

/* The voter with the oldest SQLite, if that is older than ours; NULL: there is none. */
static const char *elder_oldest(const struct node *n, uint64_t now_ms)
{
    uint32_t least = elder_number(db_sqlite_version());
    struct raft_peer_view p;
    const char *id = NULL;

    for (size_t i = 0; raft_peer(n->raft, i, &p); i++) {
        uint32_t its = elder_number(peers_sqlite(n->peers, p.id));

        if (!p.voter || its == 0 || its >= least || room_is_full_at(&n->room, p.id))
            continue;
        if (p.last_contact_ms == 0 || now_ms - p.last_contact_ms > HEARD_MS) continue;
        if (p.match + NEAR_ENTRIES < raft_last_index(n->raft)) continue;
        least = its;
        id = p.id;
    }
    return id;
}

void elder_hand_over(struct node *n)
{
    uint64_t now = node_now_ms(n);
    char id[RAFT_ID_MAX + 1];
    const char *to;

    if (raft_role(n->raft) != RAFT_LEADER || n->peers == NULL) return;
    if (now < n->elder_ms || !member_caught_up(n->member)) return;
    n->elder_ms = now + LOOK_MS;
    to = elder_oldest(n, now);
    if (to == NULL) return;
    snprintf(id, sizeof id, "%s", to);
    n->elder_ms = now + AGAIN_MS;
    logger_info(
        n->o.logger, "raft",
        "node %s has an older SQLite (%s) than this one (%s), and is to lead until "
        "all have the same",
        id, peers_sqlite(n->peers, id), db_sqlite_version());
    room_displace(&n->room, id);
}
