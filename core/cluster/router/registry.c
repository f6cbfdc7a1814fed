/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/registry.h"

#include <string.h>

#include "core/base/clock.h"
#include "core/base/sip.h"

enum { REMEMBER_MS = 10000 };
enum { FLAG_OWNED = 1, FLAG_MUST_LOG = 2, FLAG_INTERRUPTED = 4 }; /* on the wire */

/* Odd, so IDs stay distinct. A mistyped ID is then unlikely to name another request. */
#define SCRAMBLE UINT64_C(0x9e3779b97f4a7c15)

void registry_init(struct registry *r, uint64_t seed)
{
    r->seed = seed;
    for (size_t i = 0; i < REGISTRY_SHARDS; i++) {
        pthread_mutex_init(&r->shards[i].lock, NULL);
        list_init(&r->shards[i].requests);
        r->shards[i].counter = sip_hash(seed, &i, sizeof i);
    }
}

void registry_fini(struct registry *r)
{
    for (size_t i = 0; i < REGISTRY_SHARDS; i++)
        pthread_mutex_destroy(&r->shards[i].lock);
}

/* --- identities ----------------------------------------------------------------------- */

uint64_t registry_tag_hash(const char *tag, uint64_t serial)
{
    return sip_hash(serial, tag, strlen(tag)) | 1;
}

static uint64_t registry_tag_of(const struct request *q)
{
    const struct request_identity *i = &q->identity;

    return i->tag && *i->tag ? registry_tag_hash(i->tag, i->serial) : i->tag_hash;
}

static const char *registry_user_of(const struct request *q)
{
    return q->user ? q->user : "";
}

static bool registry_belongs_to(const struct request *q, const char *user)
{
    return !user || (q->identity.owned && strcmp(registry_user_of(q), user) == 0);
}

struct net_activity registry_export(const struct request *q)
{
    return (struct net_activity){
        .id = q->identity.id,
        .tag_hash = registry_tag_of(q),
        .flags = (uint8_t)((q->identity.owned ? FLAG_OWNED : 0) |
                           (q->must_log ? FLAG_MUST_LOG : 0) |
                           (request_is_interrupted(q) ? FLAG_INTERRUPTED : 0))};
}

void registry_import(struct request *q, const struct net_activity *from)
{
    if (!from->id) return;
    q->identity = (struct request_identity){
        .id = from->id, .tag_hash = from->tag_hash, .owned = from->flags & FLAG_OWNED};
    q->must_log = from->flags & FLAG_MUST_LOG;
    atomic_init(&q->interrupted, (from->flags & FLAG_INTERRUPTED) != 0);
}

/* --- cancels -------------------------------------------------------------------------- */

static uint64_t registry_key(const struct registry *r, const char *user, uint64_t name)
{
    return user ? sip_hash(r->seed ^ name, user, strlen(user))
                : sip_hash(~r->seed, &name, sizeof name);
}

static bool registry_remembers(const struct registry *r, const char *user, uint64_t name,
                               uint64_t now_ms)
{
    uint64_t key = registry_key(r, user, name);
    const struct registry_cancel *c = &r->cancels[key % REGISTRY_CANCELS];

    return c->key == key && now_ms < c->until_ms;
}

static bool registry_was_cancelled(const struct registry *r, const struct request *q)
{
    uint64_t now_ms = q->tracking.since_ms, id = q->identity.id;
    const char *user = registry_user_of(q);

    if (now_ms >= r->cancels_until_ms) return false;
    return registry_remembers(r, NULL, id, now_ms) ||
           (q->identity.owned &&
            (registry_remembers(r, user, id, now_ms) ||
             registry_remembers(r, user, registry_tag_of(q), now_ms)));
}

struct search {
    uint64_t name;
    enum registry_match match;
};

static void registry_interrupt(void *arg, const struct request *q)
{
    struct search *s = arg;

    if (q->identity.id != s->name && registry_tag_of(q) != s->name) return;
    atomic_store(&((struct request *)q)->interrupted, true);
    s->match =
        q->tracking.stage == STAGE_FORWARDED ? REGISTRY_FORWARDED : REGISTRY_CANCELLED;
}

/* It remembers before it searches, and registry_enter() does the reverse, so a concurrent
 * request is caught by one of them. */
enum registry_match registry_cancel(struct registry *r, const char *user, uint64_t name)
{
    uint64_t key = registry_key(r, user, name),
             until_ms = clock_coarse_ms() + REMEMBER_MS;
    struct search s = {name, REGISTRY_NONE};

    if (!name) return REGISTRY_NONE;
    r->cancels[key % REGISTRY_CANCELS].key = key;
    r->cancels[key % REGISTRY_CANCELS].until_ms = until_ms;
    r->cancels_until_ms = until_ms;
    (void)registry_visit(r, user, SIZE_MAX, registry_interrupt, &s);
    return s.match;
}

/* --- requests ------------------------------------------------------------------------- */

static struct registry_shard *registry_own_shard(struct registry *r)
{
    static atomic_uint threads;
    static _Thread_local unsigned number;

    if (!number) number = ++threads;
    return &r->shards[number % REGISTRY_SHARDS];
}

static bool registry_runs_sql(const struct request *q)
{
    return q->kind <= REQUEST_TRANSACT ||
           (q->kind == REQUEST_LOAD && ((const struct request_load *)q)->script);
}

void registry_enter(struct registry *r, struct request *q)
{
    struct request_tracking *t = &q->tracking;

    if (!registry_runs_sql(q)) return;
    t->shard = registry_own_shard(r);
    t->since_ms = clock_coarse_ms();
    if (q->kind == REQUEST_EXECUTE) {
        const struct blob *packed = ((struct request_execute *)q)->request;

        t->packed = packed->data;
        t->packed_len = packed->len;
    }
    pthread_mutex_lock(&t->shard->lock);
    while (!q->identity.id) q->identity.id = ++t->shard->counter * SCRAMBLE;
    list_push_back(&t->shard->requests, &t->link);
    pthread_mutex_unlock(&t->shard->lock);
    if (registry_was_cancelled(r, q)) atomic_store(&q->interrupted, true);
}

void registry_leave(struct request *q)
{
    struct request_tracking *t = &q->tracking;

    if (!t->shard) return;
    pthread_mutex_lock(&t->shard->lock);
    list_remove(&t->link);
    pthread_mutex_unlock(&t->shard->lock);
    t->shard = NULL;
}

bool registry_visit(struct registry *r, const char *user, size_t max,
                    void (*visit)(void *arg, const struct request *q), void *arg)
{
    bool complete = true;

    for (struct registry_shard *s = r->shards; s < r->shards + REGISTRY_SHARDS; s++) {
        size_t n = 0;

        pthread_mutex_lock(&s->lock);
        for (struct list *l = s->requests.next; l != &s->requests && n <= max;
             l = l->next) {
            const struct request *q = LIST_ITEM(l, struct request, tracking.link);

            if (registry_belongs_to(q, user) && ++n <= max) visit(arg, q);
        }
        pthread_mutex_unlock(&s->lock);
        complete &= n <= max;
    }
    return complete;
}
