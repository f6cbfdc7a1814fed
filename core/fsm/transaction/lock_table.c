/* SPDX-License-Identifier: MIT */
#include "core/fsm/transaction/lock_table.h"

#include <stdlib.h>
#include <sys/param.h>

#include "core/base/err.h"

enum { CHUNK_LOCKS = 16 };

struct lock_claim {
    struct footprint_range reads, writes;
    bool for_update;
};

struct lock {
    struct lock *next, **link; /* in its bucket; a committed read is in none */
    uint64_t key;
    struct lock_set *set;
    struct lock *next_wanted;
    struct lock_claim held, wanted;
};

struct lock_chunk {
    struct lock_chunk *next;
    size_t n;
    struct lock locks[CHUNK_LOCKS];
};

static struct lock_set *lock_table_set_at(struct list *link)
{
    return LIST_ITEM(link, struct lock_set, link);
}

static bool lock_table_overlap(const struct footprint_range *a,
                               const struct footprint_range *b)
{
    return (a->mask & b->mask) && a->low <= b->high && b->low <= a->high;
}

static bool lock_table_conflict(const struct lock_claim *a, const struct lock_claim *b)
{
    return lock_table_overlap(&a->reads, &b->writes) ||
           lock_table_overlap(&a->writes, &b->reads) ||
           (a->for_update && b->for_update && lock_table_overlap(&a->reads, &b->reads));
}

static void lock_table_widen(struct footprint_range *r, const struct footprint_range *by)
{
    if (!r->mask)
        *r = *by;
    else if (by->mask)
        *r = (struct footprint_range){r->mask | by->mask, MIN(r->low, by->low),
                                      MAX(r->high, by->high)};
}

static void lock_table_link(struct lock *k, struct lock **bucket)
{
    k->next = *bucket;
    k->link = bucket;
    if (k->next) k->next->link = &k->next;
    *bucket = k;
}

static void lock_table_unlink(struct lock *k)
{
    if (!k->link) return;
    *k->link = k->next;
    if (k->next) k->next->link = k->link;
    k->link = NULL;
}

/* --- sets --------------------------------------------------------------------------- */

void lock_table_init(struct lock_table *table, size_t committed_max_bytes)
{
    table->committed_max_bytes = committed_max_bytes;
    list_init(&table->open);
    list_init(&table->committed);
}

struct lock_set *lock_table_open(struct lock_table *table, struct lock_owner *owner)
{
    struct lock_set *set = malloc(sizeof *set);

    if (!set) return NULL;
    *set = (struct lock_set){
        .owner = owner, .bytes = sizeof *set, .opened_at = table->newest};
    list_push_back(&table->open, &set->link);
    return set;
}

static void lock_table_free_set(struct lock_table *table, struct lock_set *set)
{
    for (struct lock_chunk *c = set->chunks, *next; c; c = next) {
        for (struct lock *k = c->locks; k < c->locks + c->n; k++) {
            uint64_t *at = &table->written_at[k->key % LOCK_TABLE_SLOTS];

            if (k->held.writes.mask) *at = MAX(*at, set->committed_at);
            lock_table_unlink(k);
        }
        next = c->next;
        free(c);
    }
    free(set);
}

/* Most commits write the same few prefixes. Searches for a holder need not pass them. */
static void lock_table_keep_writes(struct lock_table *table, const struct lock_set *set)
{
    for (struct lock_chunk *c = set->chunks; c; c = c->next) {
        for (struct lock *k = c->locks; k < c->locks + c->n; k++) {
            lock_table_unlink(k);
            if (k->held.writes.mask)
                lock_table_link(k, &table->committed_writes[k->key % LOCK_TABLE_SLOTS]);
        }
    }
}

/* Committed sets are kept while an open one may have an older snapshot. */
static void lock_table_forget(struct lock_table *table)
{
    uint64_t oldest = list_empty(&table->open)
                          ? UINT64_MAX
                          : lock_table_set_at(table->open.next)->opened_at;

    while (table->n_committed > 0 &&
           (lock_table_set_at(table->committed.next)->committed_at <= oldest ||
            table->n_committed > LOCK_TABLE_COMMITTED_MAX ||
            table->committed_bytes > table->committed_max_bytes)) {
        struct lock_set *set = lock_table_set_at(list_pop_front(&table->committed));

        table->n_committed--;
        table->committed_bytes -= set->bytes;
        lock_table_free_set(table, set);
    }
}

void lock_table_close(struct lock_table *table, struct lock_set *set, uint64_t index)
{
    CHECK(set->owner && (set->holds == SCOPE_ALL) == (table->exclusive == set));
    lock_table_withdraw(table, set);
    list_remove(&set->link);
    if (set->holds == SCOPE_ALL) {
        table->exclusive = NULL;
        table->newest_exclusive = MAX(table->newest_exclusive, index);
    }
    if (index && set->holds) {
        set->owner = NULL;
        set->committed_at = index;
        table->newest = MAX(table->newest, index);
        table->n_committed++;
        table->committed_bytes += set->bytes;
        list_push_back(&table->committed, &set->link);
        lock_table_keep_writes(table, set);
    } else {
        lock_table_free_set(table, set);
    }
    lock_table_forget(table);
}

/* --- requests ----------------------------------------------------------------------- */

/* NULL if the set cannot have another lock. */
static struct lock *lock_table_get(struct lock_table *table, struct lock_set *set,
                                   uint64_t key)
{
    struct lock **bucket = &table->buckets[key % LOCK_TABLE_SLOTS], *k;

    for (k = *bucket; k; k = k->next)
        if (k->set == set && k->key == key) return k;
    if (!set->chunks || set->chunks->n == CHUNK_LOCKS) {
        struct lock_chunk *c = set->n_locks < FOOTPRINT_MAX ? malloc(sizeof *c) : NULL;

        if (!c) return NULL;
        c->next = set->chunks;
        c->n = 0;
        set->chunks = c;
        set->bytes += sizeof *c;
    }
    k = &set->chunks->locks[set->chunks->n++];
    *k = (struct lock){.key = key, .set = set};
    lock_table_link(k, bucket);
    set->n_locks++;
    return k;
}

static bool lock_table_want_key(struct lock_table *table, struct lock_set *set,
                                const struct footprint_access *a)
{
    if (!a->range.mask) return true; /* an UPDATE that assigns a column to itself */
    struct lock *k = lock_table_get(table, set, a->key);

    if (!k) return false;
    CHECK(a->reads || a->writes);
    if (!k->wanted.reads.mask && !k->wanted.writes.mask) {
        k->next_wanted = set->wanted;
        set->wanted = k;
    }
    if (a->reads) lock_table_widen(&k->wanted.reads, &a->range);
    if (a->writes) lock_table_widen(&k->wanted.writes, &a->range);
    k->wanted.for_update |= a->for_update;
    return true;
}

void lock_table_want(struct lock_table *table, struct lock_set *set,
                     const struct footprint *f)
{
    bool listed = !f->unbounded && set->holds != SCOPE_ALL;

    CHECK(set->owner && !set->wants && !set->wanted);
    for (size_t i = 0; i < f->n && listed; i++)
        listed = lock_table_want_key(table, set, &f->items[i]);
    set->wants = listed ? SCOPE_KEYS : SCOPE_ALL;
    set->ticket = ++table->tickets;
    table->n_wanting_all += !listed;
}

void lock_table_withdraw(struct lock_table *table, struct lock_set *set)
{
    for (struct lock *k = set->wanted; k; k = k->next_wanted)
        k->wanted = (struct lock_claim){0};
    table->n_wanting_all -= set->wants == SCOPE_ALL;
    set->wanted = NULL;
    set->wants = SCOPE_NOTHING;
}

void lock_table_grant(struct lock_table *table, struct lock_set *set)
{
    CHECK(set->wants && (!table->exclusive || table->exclusive == set));
    for (struct lock *k = set->wanted; k; k = k->next_wanted) {
        lock_table_widen(&k->held.reads, &k->wanted.reads);
        lock_table_widen(&k->held.writes, &k->wanted.writes);
        k->held.for_update |= k->wanted.for_update;
    }
    set->holds = set->wants;
    if (set->holds == SCOPE_ALL) table->exclusive = set;
    lock_table_withdraw(table, set);
}

/* --- conflicts ---------------------------------------------------------------------- */

/* A holder must not yield, because the earlier one may be waiting for it. */
static bool lock_table_yields(const struct lock_set *set, const struct lock_set *other)
{
    return !set->holds && other->wants && other->ticket < set->ticket;
}

static bool lock_table_excludes(const struct lock_set *set, const struct lock_set *other)
{
    if (set->wants == SCOPE_ALL) return other->holds || lock_table_yields(set, other);
    return other->wants == SCOPE_ALL && lock_table_yields(set, other);
}

static bool lock_table_blocks(const struct lock *mine, const struct lock *other)
{
    return other->key == mine->key && other != mine &&
           ((lock_table_conflict(&mine->wanted, &other->held) &&
             !(mine->set->is_ordered && other->set->is_ordered)) ||
            (lock_table_yields(mine->set, other->set) &&
             lock_table_conflict(&mine->wanted, &other->wanted)));
}

struct lock_owner *lock_table_find_blocker(const struct lock_table *table,
                                           const struct lock_set *set,
                                           lock_table_test test, void *arg)
{
    CHECK(set->wants);
    if (table->exclusive == set) return NULL;
    if (table->exclusive && (!test || test(arg, table->exclusive->owner)))
        return table->exclusive->owner;
    for (const struct lock *mine = set->wanted; mine; mine = mine->next_wanted)
        for (const struct lock *k = table->buckets[mine->key % LOCK_TABLE_SLOTS]; k;
             k = k->next)
            if (lock_table_blocks(mine, k) && (!test || test(arg, k->set->owner)))
                return k->set->owner;
    if (table->n_wanting_all == 0) return NULL;
    for (struct list *at = table->open.next; at != &table->open; at = at->next) {
        const struct lock_set *other = lock_table_set_at(at);

        if (other != set && lock_table_excludes(set, other) &&
            (!test || test(arg, other->owner)))
            return other->owner;
    }
    return NULL;
}

static bool lock_table_was_written(const struct lock_table *table, uint64_t key,
                                   const struct footprint_range *range, uint64_t base)
{
    const size_t slot = key % LOCK_TABLE_SLOTS;

    if (table->written_at[slot] > base) return true;
    for (const struct lock *k = table->committed_writes[slot]; k; k = k->next)
        if (k->key == key && k->set->committed_at > base &&
            lock_table_overlap(range, &k->held.writes))
            return true;
    return false;
}

bool lock_table_is_outdated(const struct lock_table *table, const struct lock_set *set,
                            uint64_t base)
{
    CHECK(set->wants);
    if (base >= table->newest) return false;
    if (set->wants == SCOPE_ALL || base < table->newest_exclusive) return true;
    for (const struct lock *mine = set->wanted; mine; mine = mine->next_wanted)
        if (mine->wanted.reads.mask &&
            lock_table_was_written(table, mine->key, &mine->wanted.reads, base))
            return true;
    return false;
}

bool lock_table_has_changed(const struct lock_table *table,
                            const struct footprint_access *reads, size_t n, uint64_t base)
{
    for (size_t i = 0; i < n; i++)
        if (lock_table_was_written(table, reads[i].key, &reads[i].range, base))
            return true;
    return false;
}
