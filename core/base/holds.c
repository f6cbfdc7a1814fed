/* SPDX-License-Identifier: MIT */
#include "core/base/holds.h"

#include <sys/resource.h>

#include "core/base/io.h"

enum { PARTS = 16, LEAST = 4 };

static const struct {
    unsigned most;
    const char *name;
} kinds[] = {[HOLD_LOAD] = {HOLDS_LOADS, "loads"},
             [HOLD_BACKUP] = {HOLDS_BACKUPS, "backups"},
             [HOLD_STREAM] = {HOLDS_STREAMS, "streams of changes"}};

static unsigned holds_most(enum hold_kind kind)
{
    unsigned most = kinds[kind].most;
    struct rlimit r;

    if (getrlimit(RLIMIT_NOFILE, &r) != 0 || r.rlim_cur / PARTS >= most) return most;
    return r.rlim_cur / PARTS > LEAST ? (unsigned)(r.rlim_cur / PARTS) : LEAST;
}

enum err holds_take(struct holds *h, struct hold *out, enum hold_kind kind, uint64_t who,
                    struct why *why)
{
    unsigned most = holds_most(kind), all = 0, own = 0, place = 0;
    bool may;

    pthread_mutex_lock(&h->lock);
    for (unsigned i = 0; i < sizeof h->places / sizeof *h->places; i++) {
        if (h->places[i].kind == HOLD_NONE) place = i;
        if (h->places[i].kind != kind) continue;
        all++;
        own += h->places[i].who == who;
    }
    may = all + own < most &&
          (kind != HOLD_BACKUP || !h->of_users || own < HOLDS_BACKUPS_EACH);
    if (may) {
        h->places[place].who = who;
        h->places[place].kind = kind;
        *out = (struct hold){h, place, own > 0};
    }
    pthread_mutex_unlock(&h->lock);
    if (may) return ERR_OK;
    return why_set(why, ERR_BUSY,
                   "too many %s are under way, %u of them this client's: try again when "
                   "one is over",
                   kinds[kind].name, own);
}

void holds_give(struct hold *hold)
{
    struct holds *h = hold->holds;

    if (h == NULL) return;
    pthread_mutex_lock(&h->lock);
    h->places[hold->place].kind = HOLD_NONE;
    pthread_mutex_unlock(&h->lock);
    *hold = (struct hold){0};
}

enum err holds_leave_room(const struct hold *hold, const char *dir, uint64_t bytes,
                          struct why *why)
{
    if (!hold->further || dir == NULL || io_ask_room(dir, bytes, NULL) == ERR_OK)
        return ERR_OK;
    return why_set(why, ERR_BUSY,
                   "free disk space allows only one backup per client: try again when "
                   "the other has finished");
}
