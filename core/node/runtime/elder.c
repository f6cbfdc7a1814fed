/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/elder.h"

#include <stdio.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/base/fnv.h"
#include "core/db/engine/db.h"
#include "core/node/repair/heal.h"
#include "core/node/startup/identity.h"
#include "core/node/runtime/internal.h"
#include "core/raft/transport/peers.h"

enum {
    LOOK_MS = 1000,
    AGAIN_MS = 300000, /* after one that did not come to lead: writes wait for each try */
    HEARD_MS = 1000,
    QUIET_MS = 60000, /* between lines about the rules */
    NAMES_MAX = 300,
    NEAR_ENTRIES = 1024 /* it has nearly all */
};

uint32_t elder_number(const char *sqlite)
{
    unsigned major = 0, minor = 0, patch = 0;

    if (sscanf(sqlite, "%3u.%3u.%3u", &major, &minor, &patch) < 2) return 0;
    return major * 1000000 + minor * 1000 + patch;
}

/* The newest rules that a member knows, as far as we do. */
static uint32_t elder_word_of(const struct node *n, const struct raft_member *m)
{
    return strcmp(m->id, n->o.id) == 0 ? DB_RULES : peers_rules(n->peers, m->id);
}

/* Those that it lets entries have. */
static uint32_t elder_allowed_by(const struct node *n, const struct raft_member *m)
{
    uint32_t its = elder_word_of(n, m);
    uint32_t reached = n->rules.told > n->rules.known ? n->rules.told : n->rules.known;

    return its == 0 || (!m->voter && its < reached) ? reached : its;
}

uint32_t elder_rules(const struct node *n)
{
    const struct raft_config *c = raft_config(n->raft);
    uint32_t least = DB_RULES;

    for (size_t i = 0; i < c->n && n->peers; i++) {
        uint32_t its = elder_allowed_by(n, &c->members[i]);

        if (its < least) least = its;
    }
    return db_rules_are_unreleased(least) ? DB_RULES_UNTOLD : least;
}

bool elder_is_older(const struct node *n, const char *id, uint32_t rules)
{
    uint32_t its = n->peers ? peers_rules(n->peers, id) : 0;

    return its != 0 && its < rules;
}

/* The handshake has refused peers whose SQLite is patched otherwise (settings_fit()). */
bool elder_supports_connections(const struct node *n)
{
    return elder_rules(n) >= DB_RULES_CONNECTIONS && !db_sqlite_warning();
}

void elder_tell_rules(const struct node *n, struct raft_message *messages, size_t count)
{
    if (raft_role(n->raft) != RAFT_LEADER) return;
    for (size_t i = 0; i < count; i++) messages[i].rules = n->rules.known;
}

void elder_hear_rules(struct node *n, const struct raft_message *m)
{
    if (m->type == RAFT_MSG_APPEND && m->term >= raft_term(n->raft))
        n->rules.told = m->rules < DB_RULES ? m->rules : DB_RULES;
}

/* A list of those who keep entries from newer rules, or else of those who cannot apply
 * them; false if there are none. */
static bool elder_name(const struct node *n, bool too_old, char out[NAMES_MAX])
{
    const struct raft_config *c = raft_config(n->raft);
    uint32_t rules = elder_rules(n);
    size_t len = 0;

    out[0] = '\0';
    for (size_t i = 0; i < c->n && n->peers && len < NAMES_MAX; i++) {
        const struct raft_member *m = &c->members[i];
        uint32_t its = elder_word_of(n, m);

        if (too_old ? its != 0 && its < rules
                    : rules < DB_RULES && elder_allowed_by(n, m) == rules)
            len += (size_t)snprintf(out + len, NAMES_MAX - len, "%s%s", len ? ", " : "",
                                    m->id);
    }
    return len > 0;
}

void elder_status(const struct node *n, struct doc *store)
{
    struct doc *d = doc_add_object(store, "rules");
    char names[NAMES_MAX];

    doc_add_uint(d, "in_use", elder_rules(n));
    doc_add_uint(d, "newest", DB_RULES);
    if (elder_name(n, false, names)) doc_add_text(d, "held_back_by", names);
    if (elder_name(n, true, names)) doc_add_text(d, "too_old", names);
}

/* As the leader, of what has been so for two looks: nobody is reached at once. */
static void elder_log_rules(struct node *n, uint64_t now_ms)
{
    char old[NAMES_MAX], holding[NAMES_MAX];
    bool are_old = elder_name(n, true, old), hold = elder_name(n, false, holding);
    uint64_t state = 0, before = n->rules.seen;

    if (are_old || hold)
        state = fnv_text(fnv_text(FNV_BEGIN + n->rules.known, old), holding);
    n->rules.seen = state;
    if (state != before || state == n->rules.logged) return;
    if (state && now_ms < n->rules.quiet_ms) return;
    n->rules.logged = state;
    if (state) n->rules.quiet_ms = now_ms + QUIET_MS;
    if (are_old)
        logger_warn(n->o.logger, "store",
                    "read-only node %s is too old for the writes of this cluster, which "
                    "follow rules %u: upgrade it, or remove it",
                    old, n->rules.known);
    if (hold)
        logger_warn(n->o.logger, "store",
                    "writes follow rules %u, not the newest (%d), as node %s is older or "
                    "has not been reached: upgrade it, or remove it",
                    n->rules.known, DB_RULES, holding);
    if (state == 0)
        logger_info(n->o.logger, "store", "all nodes know the newest rules for writes");
}

void elder_recall_rules(struct node *n)
{
    uint64_t known;

    if (identity_load(n->o.io, n->o.data_dir, RULES_KNOWN, &known, NULL) || known == 0)
        known = DB_RULES_UNTOLD;
    n->rules.known = known < DB_RULES ? (uint32_t)known : DB_RULES;
}

/* What is reached is noted at once: the next one to join may say less. */
void elder_keep_rules(struct node *n)
{
    uint64_t now = node_now_ms(n);
    bool looks = now >= n->rules.look_ms;
    uint32_t known;

    if (raft_config(n->raft)->n == 0 || (!looks && n->rules.known == DB_RULES)) return;
    known = elder_rules(n);
    if (known != n->rules.known) n->rules.unsaved = true;
    n->rules.known = known;
    if (raft_role(n->raft) == RAFT_LEADER) n->rules.told = 0;
    if (n->rules.unsaved && (looks || known == DB_RULES))
        n->rules.unsaved =
            identity_save(n->o.io, n->o.data_dir, RULES_KNOWN, known, NULL) != ERR_OK;
    if (!looks) return;
    n->rules.look_ms = now + LOOK_MS;
    if (raft_role(n->raft) == RAFT_LEADER) elder_log_rules(n, now);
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
