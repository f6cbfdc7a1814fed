/* SPDX-License-Identifier: MIT */
#include "core/base/fnv.h"
#include "core/cluster/membership/gathering.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "core/raft/consensus/raft.h"

struct gathering {
    unsigned expect;
    int fd;               /* owned */
    pthread_mutex_t lock; /* guards the rest: written by the node thread, read by main */
    struct raft_config known; /* as a sorted list of IDs and addresses */
    struct heard { /* what nodes have said of themselves, members of known or not */
        char id[RAFT_ID_MAX + 1];
        uint64_t cluster_id; /* 0 = they belong to none */
        bool told;           /* in this round, that we are there */
        uint64_t promised;   /* in this round, to help us with this cluster alone */
        uint64_t founds, founds_ms; /* what we have promised it, and when; 0 = nothing */
    } *heard;                       /* owned */
    size_t n_heard;
    bool closed;
};

enum err gathering_new(struct gathering **out, unsigned expect, struct why *why)
{
    struct gathering *g = calloc(1, sizeof *g);

    if (g == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    g->expect = expect;
    g->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (g->fd < 0) {
        free(g);
        return why_errno(why, "make an event descriptor");
    }
    pthread_mutex_init(&g->lock, NULL);
    raft_config_init(&g->known);
    *out = g;
    return ERR_OK;
}

void gathering_free(struct gathering *g)
{
    if (g == NULL) return;
    raft_config_fini(&g->known);
    free(g->heard);
    pthread_mutex_destroy(&g->lock);
    close(g->fd);
    free(g);
}

bool gathering_open(struct gathering *g)
{
    bool open;

    pthread_mutex_lock(&g->lock);
    open = !g->closed;
    pthread_mutex_unlock(&g->lock);
    return open;
}

void gathering_close(struct gathering *g)
{
    pthread_mutex_lock(&g->lock);
    g->closed = true;
    pthread_mutex_unlock(&g->lock);
}

/* With the lock held.  NULL: there is no room. */
static struct heard *gathering_heard_of(struct gathering *g, const char *id)
{
    struct heard *h;

    for (size_t i = 0; i < g->n_heard; i++)
        if (strcmp(g->heard[i].id, id) == 0) return &g->heard[i];
    if (g->n_heard == RAFT_MEMBERS_MAX) return NULL;
    h = realloc(g->heard, (g->n_heard + 1) * sizeof *h);
    if (h == NULL) return NULL;
    g->heard = h;
    h += g->n_heard++;
    *h = (struct heard){0};
    snprintf(h->id, sizeof h->id, "%s", id);
    return h;
}

bool gathering_add(struct gathering *g, const char *id, const char *addr,
                   uint64_t directory, uint64_t cluster_id)
{
    struct heard *h;
    size_t before;
    bool ok = true;

    pthread_mutex_lock(&g->lock);
    before = g->known.n;
    if (!g->closed) {
        h = gathering_heard_of(g, id);
        ok = h && raft_config_put(&g->known, id, addr, true) == ERR_OK;
        if (h) h->cluster_id = cluster_id;
        if (ok) (void)raft_config_set_directory(&g->known, id, directory);
    }
    if (g->known.n > before && g->known.n == g->expect)
        CHECK(eventfd_write(g->fd, 1) == 0); /* the only write to it */
    pthread_mutex_unlock(&g->lock);
    return ok;
}

bool gathering_knows(struct gathering *g, const char *id, const char *addr,
                     uint64_t directory)
{
    const struct raft_member *m;
    bool knows;

    pthread_mutex_lock(&g->lock);
    m = raft_config_find(&g->known, id);
    knows = m && strcmp(m->addr, addr) == 0 && m->directory == directory;
    pthread_mutex_unlock(&g->lock);
    return knows;
}

bool gathering_other(struct gathering *g, const char *id, uint64_t directory, char *addr,
                     uint64_t *other)
{
    const struct raft_member *m;
    bool differs;

    pthread_mutex_lock(&g->lock);
    m = raft_config_find(&g->known, id);
    differs = m && m->directory != directory;
    if (differs) {
        snprintf(addr, RAFT_ADDR_MAX + 1, "%s", m->addr);
        *other = m->directory;
    }
    pthread_mutex_unlock(&g->lock);
    return differs;
}

void gathering_met(struct gathering *g, const char *id, uint64_t cluster_id, bool told)
{
    struct heard *h;

    pthread_mutex_lock(&g->lock);
    h = gathering_heard_of(g, id);
    if (h) { /* else it is met again */
        h->cluster_id = cluster_id;
        h->told |= told;
    }
    pthread_mutex_unlock(&g->lock);
}

enum err gathering_promise(struct gathering *g, const char *id, uint64_t founds,
                           uint64_t now_ms, struct why *why)
{
    enum err e = ERR_OK;
    struct heard *asker;

    pthread_mutex_lock(&g->lock);
    asker = gathering_heard_of(g, id);
    if (asker) asker->founds = 0;
    if (founds && !asker) e = why_set(why, ERR_CONFLICT, "too many nodes are known");
    for (size_t i = 0; founds && !e && i < g->n_heard; i++) {
        const struct heard *h = &g->heard[i];

        if (h->cluster_id && h->cluster_id != founds)
            e = why_set(why, ERR_CONFLICT, "node %s belongs to a cluster already", h->id);
        else if (h->founds && h->founds != founds &&
                 now_ms - h->founds_ms < GATHERING_PROMISE_MS)
            e = why_set(why, ERR_CONFLICT,
                        "node %s is bootstrapping a cluster with others", h->id);
    }
    if (asker && !e) {
        asker->founds = founds;
        asker->founds_ms = now_ms;
    }
    pthread_mutex_unlock(&g->lock);
    return e;
}

void gathering_promised(struct gathering *g, const char *id, uint64_t founds)
{
    struct heard *h;

    pthread_mutex_lock(&g->lock);
    h = gathering_heard_of(g, id);
    if (h) h->promised = founds;
    pthread_mutex_unlock(&g->lock);
}

bool gathering_agreed(struct gathering *g, const struct raft_config *c)
{
    uint64_t id = gathering_cluster_id(c);
    size_t n = 0;

    pthread_mutex_lock(&g->lock);
    for (size_t i = 0; i < g->n_heard; i++)
        n += g->heard[i].promised == id && raft_config_find(c, g->heard[i].id);
    pthread_mutex_unlock(&g->lock);
    return n == c->n;
}

/* With the lock held. */
static bool gathering_has_cluster(const struct gathering *g, uint64_t id)
{
    for (size_t i = 0; i < g->n_heard; i++)
        if (g->heard[i].cluster_id == id) return true;
    return false;
}

bool gathering_founded(struct gathering *g, const struct raft_config *c)
{
    bool founded;

    pthread_mutex_lock(&g->lock);
    founded = gathering_has_cluster(g, gathering_cluster_id(c));
    pthread_mutex_unlock(&g->lock);
    return founded;
}

void gathering_next_round(struct gathering *g)
{
    pthread_mutex_lock(&g->lock);
    for (size_t i = 0; i < g->n_heard; i++) {
        g->heard[i].told = false;
        g->heard[i].promised = 0;
    }
    pthread_mutex_unlock(&g->lock);
}

size_t gathering_count(struct gathering *g)
{
    size_t n;

    pthread_mutex_lock(&g->lock);
    n = g->known.n;
    pthread_mutex_unlock(&g->lock);
    return n;
}

unsigned gathering_expect(const struct gathering *g)
{
    return g->expect;
}

void gathering_list(struct gathering *g, char *out, size_t size)
{
    size_t len = 0;

    out[0] = '\0';
    pthread_mutex_lock(&g->lock);
    for (size_t i = 0; i < g->known.n && len < size; i++)
        len += (size_t)snprintf(out + len, size - len, "%s%s at %s", i ? ", " : "",
                                g->known.members[i].id, g->known.members[i].addr);
    pthread_mutex_unlock(&g->lock);
}

bool gathering_has(struct gathering *g, const char *id)
{
    bool has;

    pthread_mutex_lock(&g->lock);
    has = raft_config_find(&g->known, id) != NULL;
    pthread_mutex_unlock(&g->lock);
    return has;
}

int gathering_fd(const struct gathering *g)
{
    return g->fd;
}

/* Nobody that was met may belong to another cluster, and all of c's must know of us. */
static enum err gathering_check_heard(const struct gathering *g,
                                      const struct raft_config *c, struct why *why)
{
    uint64_t id = gathering_cluster_id(c);
    enum err e = ERR_OK;

    for (size_t i = 0; i < g->n_heard; i++) {
        const struct heard *h = &g->heard[i];

        if (h->cluster_id != 0 && h->cluster_id != id)
            return why_set(why, ERR_EXISTS, "node %s belongs to a cluster already",
                           h->id);
        if (!h->told && raft_config_find(c, h->id))
            e = why_set(why, ERR_NOT_READY, "node %s cannot be reached", h->id);
    }
    return gathering_has_cluster(g, id) ? ERR_OK : e;
}

enum err gathering_config(struct gathering *g, struct raft_config *out, struct why *why)
{
    enum err e;

    raft_config_init(out);
    pthread_mutex_lock(&g->lock);
    e = g->known.n < g->expect ? ERR_NOT_FOUND : raft_config_copy(out, &g->known);
    if (!e && out->n > g->expect) out->n = g->expect;
    if (!e) e = gathering_check_heard(g, out, why);
    pthread_mutex_unlock(&g->lock);
    if (e) raft_config_fini(out);
    return e;
}

/* --- the cluster's id ------------------------------------------------------------- */

uint64_t gathering_cluster_id(const struct raft_config *c)
{
    uint64_t h = FNV_BEGIN;
    char directory[17];

    for (size_t i = 0; i < c->n; i++) {
        snprintf(directory, sizeof directory, "%016" PRIx64, c->members[i].directory);
        h = fnv_text(fnv_text(fnv_text(h, c->members[i].id), c->members[i].addr),
                     directory);
    }
    h ^= h >> 32; /* FNV's low bits know little of the last bytes' high ones */
    h *= UINT64_C(0x9e3779b97f4a7c15);
    return h ? h : 1;
}
