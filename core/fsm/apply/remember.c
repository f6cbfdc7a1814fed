/* SPDX-License-Identifier: MIT */
/*
 * The bytes, little endian:
 *
 *   version      1    2; or 3, which says next. 4 belongs to stored_users.c
 *   forgot to    8    if that is not 0
 *   per answer:  index 8, age 8, print 16, key length 2, answer length 4, key, answer
 *                (an answer that was not kept has the length NOT_KEPT and no bytes)
 *
 * The age is what the answer's is then.  Version 1 had the time of its entry instead.
 */
#include "core/fsm/apply/remember.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/list.h"
#include "core/base/map.h"
#include "core/fsm/apply/clocks.h"
#include "core/base/rand.h"

enum { VERSION = 3, HEAD = 9, RECORD = 38, NOT_KEPT = REMEMBER_ANSWER_MAX + 1 };

struct item {
    struct list link;     /* the oldest first */
    struct list of_owner; /* likewise */
    struct list answered; /* likewise; linked as long as the answer is kept */
    struct owner *owner;
    uint64_t index, age_ns;
    uint8_t print[KEY_PRINT_BYTES];
    uint8_t *answer;     /* owned */
    size_t key_len, len; /* NOT_KEPT: there is no answer */
    uint8_t key[];
};

struct owner { /* whose keys begin alike; lives as long as one of them */
    struct list link, items, answered;
    size_t n, key_bytes, answer_bytes; /* as encoded */
    size_t len;
    uint8_t name[];
};

struct remember {
    struct map by_key, owner_by_name;
    struct list order, owners;
    size_t n, bytes; /* as encoded */
    uint64_t forgot_to;
};

static size_t remember_answer_bytes(size_t len)
{
    return len > REMEMBER_ANSWER_MAX ? 0 : len;
}

enum err remember_new(struct remember **out)
{
    struct remember *r = calloc(1, sizeof *r);

    if (r == NULL) return ERR_NOMEM;
    map_init(&r->by_key, rand_entropy());
    map_init(&r->owner_by_name, rand_entropy());
    list_init(&r->order);
    list_init(&r->owners);
    *out = r;
    return ERR_OK;
}

/* --- whose keys they are ----------------------------------------------------------- */

/* Before the first zero byte stands the user; what nodes do by themselves begins with more
 * of them than a key without a user (once.h). */
static size_t remember_owner_len(const uint8_t *key, size_t len)
{
    static const uint8_t of_nodes[3];
    const uint8_t *zero = len > 0 ? memchr(key, 0, len) : NULL;

    if (len >= sizeof of_nodes && memcmp(key, of_nodes, sizeof of_nodes) == 0)
        return sizeof of_nodes;
    return zero ? (size_t)(zero - key) : len;
}

static struct owner *remember_owner_of(struct remember *r, const uint8_t *key,
                                       size_t key_len)
{
    size_t len = remember_owner_len(key, key_len);
    struct owner *o = map_get(&r->owner_by_name, key, len);

    if (o) return o;
    o = calloc(1, sizeof *o + len);
    if (o == NULL) return NULL;
    o->len = len;
    if (len > 0) memcpy(o->name, key, len);
    if (map_put(&r->owner_by_name, o->name, len, o, NULL) != ERR_OK) {
        free(o);
        return NULL;
    }
    list_init(&o->items);
    list_init(&o->answered);
    list_push_back(&r->owners, &o->link);
    return o;
}

static void remember_owner_end(struct remember *r, struct owner *o)
{
    if (!list_empty(&o->items)) return;
    (void)map_remove(&r->owner_by_name, o->name, o->len);
    list_remove(&o->link);
    free(o);
}

/* --- forgetting -------------------------------------------------------------------- */

static void remember_forget_answer(struct remember *r, struct item *it)
{
    size_t n = remember_answer_bytes(it->len);

    if (it->len == NOT_KEPT) return;
    list_remove(&it->answered);
    it->owner->answer_bytes -= n;
    r->bytes -= n;
    free(it->answer);
    it->answer = NULL;
    it->len = NOT_KEPT;
}

static bool remember_is_of_transaction(const struct item *it)
{
    return it->key_len > 1 && it->key[0] == KEY_TRANSACTION &&
           it->key[it->key_len - 1] == KEY_TRANSACTION;
}

static bool remember_is_of_sender(const struct item *it)
{
    size_t user = it->owner->len;

    return it->key_len > user + 2 && it->key[user + 1] == 0 && it->key[user + 2] != 0;
}

static void remember_remove_item(struct remember *r, struct item *it)
{
    struct owner *o = it->owner;

    remember_forget_answer(r, it);
    (void)map_remove(&r->by_key, it->key, it->key_len);
    list_remove(&it->link);
    list_remove(&it->of_owner);
    r->n--;
    r->bytes -= RECORD + it->key_len;
    o->n--;
    o->key_bytes -= RECORD + it->key_len;
    free(it);
    remember_owner_end(r, o);
}

static void remember_forget_item(struct remember *r, struct item *it)
{
    if (it->index > r->forgot_to &&
        (remember_is_of_transaction(it) || remember_is_of_sender(it)))
        r->forgot_to = it->index;
    remember_remove_item(r, it);
}

static struct item *remember_oldest(struct remember *r)
{
    return list_empty(&r->order) ? NULL : LIST_ITEM(r->order.next, struct item, link);
}

/* How much of the table is an owner's, whichever bound he is nearer to. */
static size_t remember_keys_share(const struct owner *o)
{
    size_t by_number = o->n * (REMEMBER_BYTES_MAX / REMEMBER_MAX);

    return by_number > o->key_bytes ? by_number : o->key_bytes;
}

static size_t remember_answers_share(const struct owner *o)
{
    return o->answer_bytes;
}

static uint64_t remember_oldest_index(const struct owner *o)
{
    return LIST_ITEM(o->items.next, struct item, of_owner)->index;
}

/* Who has the most; of equals the one with the oldest key, as the order of the list is not
 * the same on a node that has opened a snapshot. */
static struct owner *remember_greatest(struct remember *r,
                                       size_t (*share)(const struct owner *))
{
    struct owner *most = NULL;

    for (struct list *l = r->owners.next; l != &r->owners; l = l->next) {
        struct owner *o = LIST_ITEM(l, struct owner, link);

        if (most == NULL || share(o) > share(most) ||
            (share(o) == share(most) &&
             remember_oldest_index(o) < remember_oldest_index(most)))
            most = o;
    }
    return most;
}

static bool remember_is_full(const struct remember *r)
{
    return r->n > REMEMBER_MAX || r->bytes > REMEMBER_BYTES_MAX;
}

/* Nobody's keys go for those of somebody who has more; and that a request was carried out
 * is known for longer than what it was answered. */
static void remember_make_room(struct remember *r)
{
    struct owner *o;

    while (r->bytes > REMEMBER_BYTES_MAX &&
           (o = remember_greatest(r, remember_answers_share)) != NULL &&
           o->answer_bytes > 0)
        remember_forget_answer(r, LIST_ITEM(o->answered.next, struct item, answered));
    while (remember_is_full(r)) {
        o = remember_greatest(r, remember_keys_share);
        remember_forget_item(r, LIST_ITEM(o->items.next, struct item, of_owner));
    }
}

static void remember_forget_all(struct remember *r)
{
    for (struct item *it; (it = remember_oldest(r)) != NULL;) remember_forget_item(r, it);
    r->forgot_to = 0;
}

void remember_free(struct remember *r)
{
    if (r == NULL) return;
    remember_forget_all(r);
    map_fini(&r->by_key);
    map_fini(&r->owner_by_name);
    free(r);
}

static void remember_forget_old(struct remember *r, uint64_t age_ns)
{
    for (struct item *it; (it = remember_oldest(r)) != NULL;) {
        if (clocks_log_time_since(age_ns, it->age_ns) < (int64_t)REMEMBER_LIFETIME_NS)
            return;
        remember_forget_item(r, it);
    }
}

void remember_went_back(struct remember *r, uint64_t age_ns)
{
    const uint64_t latest_ns = age_ns + REMEMBER_AHEAD_NS;

    for (struct list *l = r->order.next; l != &r->order; l = l->next) {
        struct item *it = LIST_ITEM(l, struct item, link);

        if (clocks_log_time_since(latest_ns, it->age_ns) < 0) it->age_ns = latest_ns;
    }
}

bool remember_find(struct remember *r, const void *key, size_t len, uint64_t age_ns,
                   struct remembered *out)
{
    const struct item *it;

    remember_forget_old(r, age_ns);
    it = map_get(&r->by_key, key, len);
    if (it == NULL) return false;
    out->index = it->index;
    out->age_ns = it->age_ns;
    memcpy(out->print, it->print, sizeof out->print);
    out->len = it->len;
    out->answer = it->answer;
    return true;
}

/* Without an owner yet.  NULL: out of memory. */
static struct item *remember_item_new(const void *key, size_t key_len,
                                      const struct remembered *m)
{
    size_t kept = remember_answer_bytes(m->len);
    struct item *it = malloc(sizeof *it + key_len);

    if (it == NULL) return NULL;
    *it = (struct item){.index = m->index, .age_ns = m->age_ns, .key_len = key_len};
    it->len = m->len > REMEMBER_ANSWER_MAX ? NOT_KEPT : m->len;
    memcpy(it->print, m->print, sizeof it->print);
    if (key_len > 0) memcpy(it->key, key, key_len);
    if (kept == 0) return it;
    it->answer = malloc(kept);
    if (it->answer == NULL) {
        free(it);
        return NULL;
    }
    memcpy(it->answer, m->answer, kept);
    return it;
}

static void remember_add(struct remember *r, struct owner *o, struct item *it)
{
    size_t kept = remember_answer_bytes(it->len);

    it->owner = o;
    list_push_back(&r->order, &it->link);
    list_push_back(&o->items, &it->of_owner);
    if (it->len != NOT_KEPT) list_push_back(&o->answered, &it->answered);
    r->n++;
    r->bytes += RECORD + it->key_len + kept;
    o->n++;
    o->key_bytes += RECORD + it->key_len;
    o->answer_bytes += kept;
}

enum err remember_put(struct remember *r, const void *key, size_t key_len,
                      const struct remembered *m)
{
    struct item *it = remember_item_new(key, key_len, m);
    struct owner *o = it ? remember_owner_of(r, it->key, key_len) : NULL;

    if (o == NULL || map_put(&r->by_key, it->key, key_len, it, NULL) != ERR_OK) {
        if (o) remember_owner_end(r, o);
        if (it) free(it->answer);
        free(it);
        return ERR_NOMEM;
    }
    remember_add(r, o, it);
    remember_make_room(r);
    return ERR_OK;
}

void remember_forget(struct remember *r, const void *key, size_t len)
{
    struct item *it = map_get(&r->by_key, key, len);

    if (it && remember_is_of_transaction(it))
        remember_forget_item(r, it);
    else if (it) /* a sender's next request replaces it */
        remember_remove_item(r, it);
}

size_t remember_count(const struct remember *r)
{
    return r->n;
}

uint64_t remember_forgot_to(const struct remember *r)
{
    return r->forgot_to;
}

/* --- bytes ------------------------------------------------------------------------ */

enum err remember_encode(const struct remember *r, uint64_t age_ns, struct blob **out)
{
    struct blob *b;
    uint8_t *p;

    *out = NULL;
    if (r->n == 0 && r->forgot_to == 0) return ERR_OK;
    b = blob_new(HEAD + r->bytes);
    if (b == NULL) return ERR_NOMEM;
    p = b->data;
    *p++ = r->forgot_to ? VERSION : VERSION - 1;
    if (r->forgot_to) {
        put_le64(p, r->forgot_to);
        p += 8;
    }
    for (const struct list *l = r->order.next; l != &r->order; l = l->next) {
        const struct item *it = LIST_ITEM(l, const struct item, link);
        size_t n = remember_answer_bytes(it->len);

        put_le64(p, it->index);
        put_le64(p + 8, age_ns - it->age_ns);
        memcpy(p + 16, it->print, KEY_PRINT_BYTES);
        put_le16(p + 32, (uint16_t)it->key_len);
        put_le32(p + 34, (uint32_t)it->len);
        p += RECORD;
        memcpy(p, it->key, it->key_len);
        p += it->key_len;
        if (n > 0) memcpy(p, it->answer, n);
        p += n;
    }
    b->len = (uint32_t)(p - b->data);
    *out = b;
    return ERR_OK;
}

static enum err remember_decode_one(struct remember *r, struct reader *in,
                                    uint8_t version, uint64_t age_ns, struct why *why)
{
    struct remembered m;
    const uint8_t *print, *key;
    size_t key_len;

    memset(&m, 0, sizeof m);
    m.index = read_le64(in);
    m.age_ns = read_le64(in);
    if (version > 1) m.age_ns = age_ns - m.age_ns;
    print = read_bytes(in, KEY_PRINT_BYTES);
    key_len = read_le16(in);
    m.len = read_le32(in);
    key = read_bytes(in, key_len);
    if (!in->failed && m.len <= NOT_KEPT)
        m.answer = read_bytes(in, remember_answer_bytes(m.len));
    if (in->failed || m.len > NOT_KEPT || key_len > REMEMBER_KEY_MAX ||
        map_get(&r->by_key, key, key_len) != NULL)
        return why_set(why, ERR_CORRUPT, "the snapshot's stored responses are corrupt");
    memcpy(m.print, print, sizeof m.print);
    if (remember_put(r, key, key_len, &m) != ERR_OK)
        return why_set(why, ERR_NOMEM, "out of memory");
    return ERR_OK;
}

enum err remember_decode(struct remember *r, const struct blob *b, uint64_t age_ns,
                         struct why *why)
{
    struct reader in;
    uint8_t version;
    enum err e = ERR_OK;

    remember_forget_all(r);
    if (b == NULL) return ERR_OK;
    reader_init(&in, b->data, b->len);
    version = read_u8(&in);
    if (version == 0 || version > VERSION)
        return why_set(why, ERR_UNSUPPORTED,
                       "the snapshot's stored responses are of a later version");
    if (version > 2) r->forgot_to = read_le64(&in);
    if (version > 2 && r->forgot_to == 0)
        e = why_set(why, ERR_CORRUPT, "the snapshot's stored responses are corrupt");
    while (reader_left(&in) > 0 && e == ERR_OK)
        e = remember_decode_one(r, &in, version, age_ns, why);
    if (e) remember_forget_all(r);
    return e;
}
