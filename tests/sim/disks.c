/* SPDX-License-Identifier: MIT */
/*
 * Disks that lose what was on them.  One at a time, and only where others have the same:
 * then no acknowledged write may be lost, and everybody catches up by himself.
 *
 * And disks that are full for a while, also all at once: what waits for room goes on when
 * there is some.
 */
#include <string.h>

#include "core/db/engine/internal.h"
#include "core/node/repair/space.h"
#include "tests/sim/sim.h"

enum {
    VOTERS_LEAST = 3,
    NAMES = 40,
    BLOCK = 4096,
    FILL_IN = 20,
    LEFT_MAX = 32 << 10,
    GROWTH_PAGES = 100
};

void disks_init(struct sim *w)
{
    rand_init(&w->disks, w->seed + 1000003);
    w->rots = w->c.voters >= VOTERS_LEAST && w->c.change == 0 && w->c.meddle < 900 &&
              !w->c.losses && !w->victim && rand_below(&w->disks, 2) == 0;
    if (w->rots) w->c.segment_bytes = 4 << 10;
    rand_init(&w->room, w->seed + 2000003);
    w->c.full = !w->plain && rand_below(&w->room, 4) == 0;
}

static size_t segments(const struct host *h, const char *names[NAMES])
{
    char dir[120];
    const char *name;
    size_t n = 0;

    snprintf(dir, sizeof dir, "%s/wal/", h->dir);
    for (size_t i = 0; n < NAMES && (name = faulty_name(h->disk, i)) != NULL; i++)
        if (strncmp(name, dir, strlen(dir)) == 0 && strstr(name, ".seg"))
            names[n++] = name;
    return n;
}

/* Who has lost all it had, and was told nothing of others, may have been alone, and does
 * not start again without being told. */
static bool knows_others(const struct host *h)
{
    char members[120];
    size_t len;

    snprintf(members, sizeof members, "%s/wal/members", h->dir);
    return faulty_bytes(h->disk, members, &len) != NULL;
}

/* The last block that was written reads as zeroes, or the file ends before it. */
static void lose_end(struct host *h, const char *name)
{
    size_t len, at;
    const uint8_t *data = faulty_bytes(h->disk, name, &len);

    for (at = len; at > 0 && data[at - 1] == 0;) at--;
    at = at > 2 * BLOCK ? (at - 1) / BLOCK * BLOCK : BLOCK;
    faulty_cut(h->disk, name, at);
    if (rand_below(&h->w->disks, 2)) faulty_cut(h->disk, name, len);
}

static void rot(struct host *h)
{
    struct sim *w = h->w;
    const char *names[NAMES];
    size_t all = segments(h, names), n, len;
    bool torn;

    if (all == 0) return;
    h->rotten_to = w->max_commit + 1;
    h->rotten_life = h->life;
    w->stats.rotten++;
    if (h->noted && rand_below(&w->disks, 2)) {
        lose_end(h, names[all - 1]);
        sim_say(w, 1, h, "has lost the end of %s", names[all - 1]);
        return;
    }
    n = (size_t)rand_below(&w->disks, all);
    (void)faulty_bytes(h->disk, names[n], &len);
    /* Of the last record before a loss of power nobody knows more than its CRC, which is
     * enough for one bit. */
    torn = n == all - 1 && !h->noted;
    for (uint64_t times = torn ? 1 : 1 + rand_below(&w->disks, 3); times > 0; times--) {
        size_t at = (size_t)rand_below(&w->disks, len);
        uint8_t bit = (uint8_t)(1 << rand_below(&w->disks, 8));

        faulty_rot(h->disk, names[n], at,
                   torn ? bit : (uint8_t)(bit | rand_below(&w->disks, 256)));
    }
    sim_say(w, 1, h, "has damaged bytes in %s", names[n]);
}

void disks_rot(struct host *h, size_t at)
{
    const char *names[NAMES] = {NULL};

    (void)segments(h, names);
    if (names[0]) faulty_rot(h->disk, names[0], at, 0x55);
}

void disks_truncate(struct host *h)
{
    const char *names[NAMES];
    const size_t n = segments(h, names);

    if (n > 0) faulty_cut(h->disk, names[n - 1], BLOCK);
}

/* It has read its disk since, and has again what was agreed by then. */
static bool is_whole(const struct host *h)
{
    return h->up && h->life > h->rotten_life && !raft_owes(h->raft) &&
           raft_commit(h->raft) + 1 >= h->rotten_to;
}

/* Corruption stays in the log until a snapshot replaces it. One place can destroy the proof
 * that another hides no entry, which a later start may need. */
static bool may_lose_its_log(const struct host *h)
{
    struct wal_stats stats;

    wal_stats(h->node->wal, &stats);
    return stats.damaged > 1;
}

bool disks_are_whole(const struct sim *w)
{
    for (int i = 0; i < HOSTS; i++)
        if (w->hosts[i].rotten_to && !is_whole(&w->hosts[i])) return false;
    return true;
}

/* Others fill a disk, and later there is room again.  Nobody ends for it [A4]. */
static void fill(struct sim *w)
{
    struct host *h = &w->hosts[rand_below(&w->room, HOSTS)];

    if (!h->member_of_story || rand_below(&w->room, FILL_IN) > 0) return;
    if (faulty_full(h->disk)) {
        faulty_make_room(h->disk);
        sim_say(w, 1, h, "has room on its disk");
        return;
    }
    faulty_fill(h->disk, (int64_t)rand_below(&w->room, LEFT_MAX));
    w->stats.full++;
    sim_say(w, 1, h, "has a disk that is nearly full");
}

void disks_chaos(struct sim *w)
{
    struct host *h = &w->hosts[rand_below(&w->disks, HOSTS)];

    if (w->c.full) fill(w);
    if (!w->rots || rand_below(&w->disks, 10) > 0) return;
    if (w->max_commit == 0) return; /* nobody else has the same yet */
    for (struct host *other = w->hosts; other < w->hosts + HOSTS; other++) {
        if (other->rotten_to == 0) continue;
        if (!is_whole(other) || (other != h && may_lose_its_log(other))) return;
        if (!may_lose_its_log(other)) other->rotten_to = 0;
    }
    if (h->member_of_story && knows_others(h)) rot(h);
}

/* --- room on the disk, in the place of core/node/repair/space.c ----------------------- */

static struct host *host_of(const struct space *s)
{
    return LIST_ITEM(s, struct node, room.space)->o.on_fatal_arg;
}

void space_init(struct space *s, const char *dir, const char *db_path)
{
    *s = (struct space){.dir = dir, .free_bytes = UINT64_MAX};
    s->database.path = db_path;
    s->database.left = UINT64_MAX;
}

uint64_t space_segment_bytes(const char *dir)
{
    (void)dir;
    return 0;
}

uint64_t space_for_changes(const char *dir)
{
    (void)dir;
    return 0;
}

bool space_low(struct space *s, uint64_t now_ms, bool *changed)
{
    bool was = s->low;

    *changed = false;
    if (now_ms < s->look_ms) return was;
    s->look_ms = now_ms + SPACE_LOOK_MS;
    s->low = faulty_full(host_of(s)->disk);
    *changed = s->low != was;
    return s->low;
}

/* Where writes go wrong, what an entry may add differs from node to node, and the leader
 * decides. */
bool space_database_low(struct space *s, uint64_t now_ms, bool *changed)
{
    const struct host *h = host_of(s);

    (void)now_ms;
    *changed = false;
    if (h->w->c.wrong) s->database.left = GROWTH_PAGES * (uint64_t)h->number;
    return false;
}

/* The WAL is in memory, so emptying it never helps. A full host still holds writes for one attempt. */
enum space_wal space_wal_need(const struct space *s)
{
    return s->low && s->database.wal_bytes > 0 ? SPACE_WAL_SHORT : SPACE_WAL_AMPLE;
}

bool space_give(struct space *s)
{
    (void)s;
    return false;
}

bool space_is_low(bool was_low, uint64_t free_bytes, uint64_t all_bytes)
{
    (void)was_low;
    return free_bytes < all_bytes / 10;
}

uint32_t space_growth(uint64_t left)
{
    return left < UINT32_MAX ? (uint32_t)left : UINT32_MAX;
}

uint32_t space_growth_on_disk(uint64_t left)
{
    return space_growth(left);
}

/* Its databases are in memory, and none is loaded. */
uint64_t space_to_change(const struct space *s)
{
    (void)s;
    return UINT64_MAX;
}

uint32_t space_changes(uint64_t bytes)
{
    (void)bytes;
    return 0;
}

uint64_t space_to_copy(const struct space *s)
{
    return s->free_bytes == UINT64_MAX ? UINT64_MAX : s->free_bytes / 2;
}

uint32_t space_copies(uint64_t bytes)
{
    (void)bytes;
    return 0;
}

uint64_t space_to_stage(const struct space *s)
{
    return space_to_load(s);
}

uint64_t space_to_load(const struct space *s)
{
    (void)s;
    return UINT64_MAX;
}

/* --- damage -------------------------------------------------------------------- */

/* What no client sees, but this entry and every later one shows: as if it had had another
 * effect. */
void disks_hurt_now(struct host *h)
{
    h->to_hurt = false;
    if (h->w->calm || !applier_is_trusted(h->applier) || disks_is_hurt(h)) return;
    CHECK(dbconn_exec(h->db->w, "CREATE TABLE hurt(x); INSERT INTO hurt VALUES(1)") ==
          SQLITE_OK);
    h->db->schema.stale = true;
    h->db->schema.reload = RELOAD_ALL;
    h->db->effect.hash ^= 0x5bd1e995;
    h->w->stats.hurts++;
    sim_say(h->w, 0, h, "is hurt after %" PRIu64, applier_index(h->applier));
}

void disks_hurt(struct host *h)
{
    h->to_hurt = true;
}

bool disks_is_hurt(struct host *h)
{
    return dbconn_int(h->db->w, "SELECT count(*) FROM sqlite_schema WHERE name='hurt'") !=
           0;
}

/* Who is down may come back as it was. */
bool disks_is_victim(struct host *h)
{
    return h == h->w->victim &&
           (!h->up || h->to_hurt || !heal_is_sound(h->heal) || disks_is_hurt(h));
}
