/* SPDX-License-Identifier: MIT */
/*
 * Disks that are lost, or set back to an old copy, and the way back in (rule A5).
 *
 * At any time a majority of the voters has the disks that are listed, and none of these holds
 * a database that was hurt; so nothing that was acknowledged may get lost.  Whoever comes back without his asks to be let in (joins.c),
 * and has no vote at first.
 *
 * One limit is in the nature of things: only the leader to which a voter has acknowledged
 * entries can tell it that they are gone.  So a voter whose disk was set back hears that
 * leader first.  If it never does, its disk counts as lost.  A copy of its files it tells from
 * the original by itself, and may hear anybody.
 */
#include <string.h>

#include "core/node/startup/keyring.h"
#include "tests/sim/sim.h"

enum { LOSE_IN = 40, COPY_IN = 50, BACK_IN = 4 };

static bool chance(struct sim *w, uint64_t one_in)
{
    return rand_below(&w->fates, one_in) == 0;
}

/* A founder that has not received the secret cannot vote for a member that joined later
 * (core/node/startup/keyring.h). */
static bool may_distrust(const struct host *h, const struct raft_config *c)
{
    char path[120];
    size_t len;

    snprintf(path, sizeof path, "%s/cluster-secret", h->dir);
    return c->index > 1 && !faulty_bytes(h->disk, path, &len);
}

/* Do most voters of c have the disks that are listed, apart from h (NULL: nobody)?  A copy
 * may yet have to give way to its original.  Who has caught up may be given a vote before the
 * leader notices that his disk is gone. */
static bool most_are_sound(struct sim *w, const struct raft_config *c,
                           const struct host *h)
{
    size_t sound = 0, voters = 0;

    for (size_t i = 0; i < c->n; i++) {
        struct host *m = host_find(w, c->members[i].id);
        uint64_t listed = c->members[i].directory;
        bool is_sound = m != h && !m->hears_only && !m->unproven && !disks_is_victim(m) &&
                        !may_distrust(m, c) &&
                        raft_same_directory(listed, m->directory) &&
                        !raft_is_copy(listed, m->directory);

        voters += c->members[i].voter || !is_sound;
        sound += c->members[i].voter && is_sound;
    }
    return sound > voters / 2;
}

/* A leader that was cut off does not know the members that later ones have made. */
static bool is_outdated(const struct sim *w, const struct host *leader)
{
    for (uint64_t term = raft_term(leader->raft) + 1; term < TERMS_MAX; term++)
        if (w->leader_of[term]) return true;
    return false;
}

/* Would a majority of the voters still have what they had, if one more lost it?  No other
 * configuration may come into force any more. */
static bool may_lose(struct sim *w, const struct host *h)
{
    const struct host *leader = sim_leader(w);
    const struct raft_config *c = leader ? raft_config(leader->raft) : NULL;

    if (c == NULL || !raft_config_find(c, h->id) || w->removals) return false;
    if (is_outdated(w, leader)) return false;
    if (c->index > raft_commit(leader->raft) ||
        raft_noop_index(leader->raft) > raft_commit(leader->raft))
        return false;
    return most_are_sound(w, c, h);
}

/* Those who have to tell it that it differs must have what they had. */
bool losses_may_hurt(struct host *h)
{
    return may_lose(h->w, h);
}

bool losses_may_remove(struct host *leader, const char *id)
{
    struct raft_config c = {0};
    bool may;

    CHECK(raft_config_copy(&c, raft_config(leader->raft)) == ERR_OK);
    (void)raft_config_remove(&c, id);
    may = most_are_sound(leader->w, &c, NULL);
    raft_config_fini(&c);
    return may;
}

static void replace_disk(struct host *h, struct faulty *disk)
{
    if (h->up) host_end(h, HOST_POWER);
    faulty_free(h->disk);
    h->disk = disk;
    faulty_import(disk);
}

void losses_lose(struct host *h)
{
    sim_say(h->w, 0, h, "loses its disk");
    replace_disk(h, faulty_new());
    h->directory = h->cluster = 0;
    h->hears_only = 0;
    h->unproven = false;
    h->w->stats.losses++;
}

void losses_copy(struct host *h)
{
    if (h->copy) faulty_free(h->copy);
    h->copy = faulty_clone(h->disk);
    h->copied = h->directory;
    snprintf(h->copied_at, sizeof h->copied_at, "%s", h->addr);
    h->copied_alone = h->up && raft_config_voters(raft_config(h->raft)) < 2;
    h->copied_config = h->up ? raft_config(h->raft)->index : 0;
    sim_say(h->w, 1, h, "has its disk copied");
}

void losses_restore(struct host *h, bool as_files)
{
    sim_say(h->w, 0, h, "has an old copy of its disk put back");
    replace_disk(h, faulty_clone(h->copy));
    snprintf(h->addr, sizeof h->addr, "%s", h->copied_at);
    if (as_files) faulty_elsewhere(h->disk);
    h->unproven = as_files;
    h->w->stats.set_back++;
}

/* The leader has heard h in its term, and will be heard. */
static void set_back(struct host *h)
{
    struct sim *w = h->w;
    struct host *leader = sim_leader(w);
    struct raft_peer_view p;
    bool heard = false;

    if (!h->copy || h->copied != h->directory || leader == h) return;
    if (h->copied_alone) return; /* who needs nobody's vote hears of nobody */
    for (size_t i = 0; raft_peer(leader->raft, i, &p); i++)
        heard |= strcmp(p.id, h->id) == 0 && p.match > 0;
    if (!heard) return;
    losses_restore(h, false);
    h->hears_only = leader->number;
    h->hears_term = raft_term(leader->raft);
    (void)host_start(h);
}

/* Also the leader's, and no matter who remembers what they lack. */
static void put_files_back(struct host *h)
{
    if (!h->copy || h->copied != h->directory || h->hears_only) return;
    if (h->copied_config != raft_config(sim_leader(h->w)->raft)->index) return;
    losses_restore(h, true);
    (void)host_start(h);
}

void losses_move(struct host *h, bool copied)
{
    sim_say(h->w, 0, h, copied ? "goes on as a copy" : "moves");
    if (copied) faulty_elsewhere(h->disk);
    snprintf(h->addr, sizeof h->addr, "host%d%c:4002", h->number,
             (char)('a' + h->moves++ % 26));
}

static bool finds_all(const struct host *h)
{
    const struct raft_config *c = raft_config(h->raft);

    for (size_t i = 0; i < c->n; i++)
        if (strcmp(c->members[i].addr, host_find(h->w, c->members[i].id)->addr) != 0)
            return false;
    return true;
}

/* Who is somewhere else has nothing to be known by but the secret, and two who are do not
 * find one another. */
static bool may_move(struct sim *w)
{
    const struct host *leader = sim_leader(w);
    const struct raft_config *c = raft_config(leader->raft);

    for (size_t i = 0; i < c->n; i++) {
        const struct host *h = host_find(w, c->members[i].id);

        if (!h->up || !finds_all(h) ||
            keyring_secret_id(h->node->keyring) !=
                keyring_secret_id(leader->node->keyring))
            return false;
    }
    return keyring_level(leader->node->keyring) != KEYRING_NOTHING;
}

static void move(struct host *h)
{
    bool copied = chance(h->w, 2);

    host_end(h, HOST_STOP);
    if (copied) losses_copy(h);
    losses_move(h, copied);
    (void)host_start(h);
}

/* Might what the copy has promised have counted anywhere? */
static bool copy_counts(const struct host *h)
{
    for (int i = 0; i < HOSTS; i++) {
        const struct host *o = &h->w->hosts[i];
        const struct raft_config *c = o->up ? raft_config(o->raft) : NULL;
        const struct raft_member *m = c ? raft_config_find(c, h->id) : NULL;

        if (o->member_of_story && !o->up) return true; /* nobody knows */
        if (m && m->voter && raft_config_counts(c, m, h->directory)) return true;
    }
    return false;
}

/* The copy is gone, and its original comes back, which has heard of nothing. */
static void bring_original_back(struct host *h)
{
    if (!h->copy || !raft_is_copy(h->copied, h->directory) || copy_counts(h)) return;
    losses_restore(h, false);
    (void)host_start(h);
}

/* Who was to be heard first does not lead any more: nobody knows what is missing. */
void losses_give_up(struct sim *w)
{
    for (int i = 0; i < HOSTS; i++) {
        struct host *h = &w->hosts[i],
                    *leader = &w->hosts[h->hears_only - !!h->hears_only];

        /* An original that returns may itself be an unconfirmed copy. A node reports that
         * only once it knows the members. */
        if (h->up && raft_config(h->raft)->n)
            h->unproven = strcmp(raft_unproven(h->raft), h->id) == 0;
        if (!h->hears_only) continue;
        if (leader->up && raft_role(leader->raft) == RAFT_LEADER &&
            raft_term(leader->raft) == h->hears_term)
            continue;
        losses_lose(h);
    }
}

void losses_heard(struct host *h, const struct host *from, const struct raft_message *m)
{
    if (h->hears_only != from->number || m->type != RAFT_MSG_APPEND) return;
    /* A leader of an earlier term proves only the loss of a committed entry. */
    if (m->term < raft_term(h->raft) && m->last_index > m->commit) return;
    h->hears_only = 0;
    if (h->up && raft_same_directory(m->listed, h->directory) &&
        m->last_index > raft_commit(h->raft) &&
        raft_term_of(h->raft, m->last_index) != m->last_term)
        sim_violated(h->w, "%s lacks %" PRIu64 ", which it had promised, and goes on",
                     h->id, m->last_index);
}

bool losses_cut(const struct host *a, const struct host *b)
{
    return (a->hears_only && a->hears_only != b->number) ||
           (b->hears_only && b->hears_only != a->number);
}

/* --- the way back -------------------------------------------------------------- */

/* Who hears the leader knows whether its disk is the one that is listed: else it would not
 * ask to be let in. */
static void check_that_it_knows(const struct host *leader, const struct host *h,
                                const struct raft_member *m)
{
    if (m->directory == 0 || raft_same_directory(m->directory, h->directory)) return;
    /* The leader sends nothing more to a former address, where an older message may arrive last. */
    if (strcmp(m->addr, h->addr) != 0) return;
    const uint64_t index = raft_config(leader->raft)->index;

    /* The change may still be on its way to that node. */
    if (index > raft_commit(leader->raft) &&
        raft_term_of(h->raft, index) != raft_term_of(leader->raft, index))
        return;
    if (raft_term(h->raft) != raft_term(leader->raft) ||
        strcmp(raft_leader(h->raft), leader->id) != 0 || raft_is_replaced(h->raft))
        return;
    sim_violated(h->w, "%s does not know that it was replaced", h->id);
}

void losses_check(struct sim *w)
{
    const struct host *leader = sim_leader(w);
    const struct raft_config *c = leader ? raft_config(leader->raft) : NULL;

    for (size_t i = 0; c && i < c->n; i++) {
        const struct host *h = host_find(w, c->members[i].id);

        if (h->up && h != leader && !h->hears_only)
            check_that_it_knows(leader, h, &c->members[i]);
    }
}

void losses_chaos(struct sim *w)
{
    struct host *h = &w->hosts[rand_below(&w->fates, HOSTS)];

    if (!w->c.losses) return;
    losses_check(w);
    losses_give_up(w);
    if (h->up && chance(w, BACK_IN)) bring_original_back(h);
    if (h->up && chance(w, COPY_IN)) losses_copy(h);
    if (!chance(w, LOSE_IN) || !may_lose(w, h)) return;
    if (h->up && h->paused_until <= w->now && !h->hears_only && chance(w, 3) &&
        may_move(w))
        move(h);
    else if (chance(w, 2))
        losses_lose(h);
    else if (chance(w, 2))
        set_back(h);
    else
        put_files_back(h);
}
