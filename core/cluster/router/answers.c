/* SPDX-License-Identifier: MIT */
#include "core/cluster/router/answers.h"

#include <stdlib.h>

#include "core/base/rand.h"

enum { SERIAL_SHIFT = 24, REPEAT_SHIFT = 23 };

enum answers_load { LOAD_SESSIONS, LOAD_ANSWERS, LOAD_BYTES, LOADS };

struct answers_owner { /* as long as he has a session */
    struct list link;
    uint64_t key;
    struct list recent; /* sessions, the most recent last */
    struct list order;  /* answered entries, oldest first */
    size_t has[LOADS];
};

struct answers_session {
    uint64_t key;
    struct answers_owner *owner;
    struct list recent;
    struct list entries; /* by serial, but for repeats that had never arrived */
    /* A repeat below this that is not in the table may have been run: it was dropped to
     * make room, or because nobody wants its answer any more, or it began before this
     * session was known here. */
    uint64_t known_from;
    uint64_t next;    /* highest serial seen + 1 */
    uint64_t turn;    /* if it is ordered: the only serial that may start next */
    uint64_t refused; /* and the lowest that was refused, or UINT64_MAX */
};

/* --- ids -------------------------------------------------------------------------- */

void answers_id_put(uint64_t out[2], const struct answers_id *id)
{
    uint64_t back = id->serial - id->oldest;

    CHECK(back <= ANSWERS_BACK_MAX);
    out[0] = id->session;
    out[1] = id->serial << SERIAL_SHIFT | (uint64_t)id->repeat << REPEAT_SHIFT | back;
}

bool answers_id_get(struct answers_id *out, const uint64_t in[2])
{
    uint64_t back = in[1] & ANSWERS_BACK_MAX;

    if (in[0] == 0 && in[1] == 0) return false;
    out->session = in[0];
    out->serial = in[1] >> SERIAL_SHIFT;
    out->repeat = (in[1] >> REPEAT_SHIFT & 1) != 0;
    out->oldest = back < out->serial ? out->serial - back : 0;
    return true;
}

/* --- the table -------------------------------------------------------------------- */

void answers_init(struct answers *a, void (*on_drop)(struct answers_entry *e))
{
    *a = (struct answers){.on_drop = on_drop};
    map_init(&a->sessions, rand_entropy());
    list_init(&a->owners);
}

static struct answers_owner *answers_owner_of(struct answers *a, uint64_t key)
{
    struct answers_owner *o;

    for (struct list *l = a->owners.next; l != &a->owners; l = l->next) {
        o = LIST_ITEM(l, struct answers_owner, link);
        if (o->key == key) return o;
    }
    o = calloc(1, sizeof *o);
    if (o == NULL) return NULL;
    o->key = key;
    list_init(&o->recent);
    list_init(&o->order);
    list_push_back(&a->owners, &o->link);
    return o;
}

static void answers_release_owner(struct answers_owner *o)
{
    if (o->has[LOAD_SESSIONS] > 0) return;
    list_remove(&o->link);
    free(o);
}

/* There is one. */
static struct answers_owner *answers_has_most(const struct answers *a,
                                              enum answers_load what)
{
    struct answers_owner *most = LIST_ITEM(a->owners.next, struct answers_owner, link);

    for (struct list *l = most->link.next; l != &a->owners; l = l->next) {
        struct answers_owner *o = LIST_ITEM(l, struct answers_owner, link);

        if (o->has[what] > most->has[what]) most = o;
    }
    return most;
}

static bool answers_answered(const struct answers_entry *e)
{
    return list_linked(&e->in_order);
}

void answers_remove(struct answers *a, struct answers_entry *e)
{
    if (e->session == NULL) return;
    if (answers_answered(e)) {
        a->n_answered--;
        a->bytes -= e->bytes;
        e->session->owner->has[LOAD_ANSWERS]--;
        e->session->owner->has[LOAD_BYTES] -= e->bytes;
        list_remove(&e->in_order);
    }
    list_remove(&e->in_session);
    e->session = NULL;
}

static void answers_drop(struct answers *a, struct answers_entry *e)
{
    bool told = answers_answered(e);

    answers_remove(a, e);
    if (told) a->on_drop(e); /* else whoever carries it out still has it */
}

static void answers_drop_session(struct answers *a, struct answers_session *s)
{
    while (!list_empty(&s->entries))
        answers_drop(a, LIST_ITEM(s->entries.next, struct answers_entry, in_session));
    (void)map_remove(&a->sessions, &s->key, sizeof s->key);
    list_remove(&s->recent);
    a->n_sessions--;
    s->owner->has[LOAD_SESSIONS]--;
    answers_release_owner(s->owner);
    free(s);
}

void answers_fini(struct answers *a)
{
    while (!list_empty(&a->owners)) {
        struct answers_owner *o = LIST_ITEM(a->owners.next, struct answers_owner, link);

        answers_drop_session(a,
                             LIST_ITEM(o->recent.next, struct answers_session, recent));
    }
    map_fini(&a->sessions);
}

/* One with a write under way stays: its repeat must find it. */
static bool answers_busy(const struct answers_session *s)
{
    for (const struct list *l = s->entries.next; l != &s->entries; l = l->next)
        if (!answers_answered(LIST_ITEM(l, struct answers_entry, in_session)))
            return true;
    return false;
}

/* False: all sessions of who has most are busy. */
static bool answers_drop_a_session(struct answers *a)
{
    struct answers_owner *o = answers_has_most(a, LOAD_SESSIONS);

    for (struct list *l = o->recent.next; l != &o->recent; l = l->next) {
        struct answers_session *s = LIST_ITEM(l, struct answers_session, recent);

        if (answers_busy(s)) continue;
        answers_drop_session(a, s);
        return true;
    }
    return false;
}

static struct answers_session *answers_add_session(struct answers *a,
                                                   const struct answers_id *id)
{
    struct answers_session *s = calloc(1, sizeof *s);

    if (s == NULL) return NULL;
    while (a->n_sessions >= ANSWERS_SESSIONS_MAX)
        if (!answers_drop_a_session(a)) break;
    s->key = id->session;
    s->known_from = id->serial;
    s->turn = ANSWERS_ORDERED;
    s->refused = UINT64_MAX;
    s->owner = answers_owner_of(a, id->owner);
    list_init(&s->entries);
    if (s->owner == NULL || map_put(&a->sessions, &s->key, sizeof s->key, s, NULL)) {
        if (s->owner) answers_release_owner(s->owner);
        free(s);
        return NULL;
    }
    list_push_back(&s->owner->recent, &s->recent);
    s->owner->has[LOAD_SESSIONS]++;
    a->n_sessions++;
    return s;
}

static struct answers_entry *answers_find_entry(const struct answers_session *s,
                                                uint64_t serial)
{
    for (struct list *l = s->entries.prev; l != &s->entries; l = l->prev) {
        struct answers_entry *e = LIST_ITEM(l, struct answers_entry, in_session);

        if (e->serial == serial) return e;
    }
    return NULL;
}

static void answers_drop_unwanted(struct answers *a, struct answers_session *s,
                                  uint64_t oldest)
{
    for (struct list *l = s->entries.next, *next; l != &s->entries; l = next) {
        struct answers_entry *e = LIST_ITEM(l, struct answers_entry, in_session);

        next = l->next;
        if (e->serial >= oldest) break;
        answers_drop(a, e);
    }
    if (s->known_from < oldest) s->known_from = oldest;
}

enum err answers_find(struct answers *a, const struct answers_id *id,
                      enum answers_found *found, struct answers_entry **out)
{
    struct answers_session *s = map_get(&a->sessions, &id->session, sizeof id->session);

    *out = NULL;
    *found = ANSWERS_FORGOTTEN;
    if (s == NULL && id->repeat) return ERR_OK;
    if (s == NULL) s = answers_add_session(a, id);
    if (s == NULL) return ERR_NOMEM;
    list_remove(&s->recent);
    list_push_back(&s->owner->recent, &s->recent);
    answers_drop_unwanted(a, s, id->oldest);
    if (id->repeat) *out = answers_find_entry(s, id->serial);
    if (*out)
        *found = ANSWERS_KNOWN;
    else if (id->serial >= (id->repeat ? s->known_from : s->next))
        *found = ANSWERS_NEW;
    if (*found == ANSWERS_NEW && id->serial >= ANSWERS_ORDERED &&
        (id->serial != s->turn || s->refused != UINT64_MAX)) {
        *found = ANSWERS_OUT_OF_TURN;
        if (id->serial < s->refused) s->refused = id->serial;
    }
    if (id->serial >= s->next) s->next = id->serial + 1;
    return ERR_OK;
}

void answers_add(struct answers *a, const struct answers_id *id, struct answers_entry *e)
{
    e->session = map_get(&a->sessions, &id->session, sizeof id->session);
    CHECK(e->session != NULL);
    e->session->turn = id->serial + 1;
    e->serial = id->serial;
    e->bytes = 0;
    list_init(&e->in_order);
    list_push_back(&e->session->entries, &e->in_session);
}

void answers_refused(struct answers_entry *e)
{
    if (e->session && e->serial < e->session->refused) e->session->refused = e->serial;
}

bool answers_is_out_of_turn(const struct answers_entry *e)
{
    return e->session && e->serial >= ANSWERS_ORDERED && e->serial > e->session->refused;
}

void answers_done(struct answers *a, struct answers_entry *e, size_t bytes)
{
    if (e->session == NULL) return;
    e->bytes = bytes;
    a->bytes += bytes;
    a->n_answered++;
    e->session->owner->has[LOAD_ANSWERS]++;
    e->session->owner->has[LOAD_BYTES] += bytes;
    list_push_back(&e->session->owner->order, &e->in_order);
    while (a->n_answered > ANSWERS_MAX || a->bytes > ANSWERS_BYTES_MAX) {
        struct answers_owner *o =
            answers_has_most(a, a->n_answered > ANSWERS_MAX ? LOAD_ANSWERS : LOAD_BYTES);
        struct answers_entry *oldest =
            LIST_ITEM(o->order.next, struct answers_entry, in_order);

        if (oldest->serial >= oldest->session->known_from)
            oldest->session->known_from = oldest->serial + 1;
        answers_drop(a, oldest);
    }
}
