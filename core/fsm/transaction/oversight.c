/* SPDX-License-Identifier: MIT */
/* Lists and cancels open transactions. Other modules' mutexes are taken inside the table's. */
#include <string.h>
#include <sys/param.h>

#include "core/fsm/transaction/internal.h"

static bool transactions_is_visible(const struct transaction *t, const char *user)
{
    return !t->cancelled && (!user || strcmp(t->user, user) == 0);
}

void transactions_visit(struct transactions *ts, const char *user,
                        void (*visit)(void *arg, const struct transaction_view *t),
                        void *arg)
{
    pthread_mutex_lock(&ts->lock);
    uint64_t now_ms = ts->o.now_ms(ts->o.host);

    for (struct list *l = ts->open.next; l != &ts->open; l = l->next) {
        const struct transaction *t = LIST_ITEM(l, struct transaction, link);

        if (!transactions_is_visible(t, user)) continue;
        visit(arg, &(struct transaction_view){
                       .id = t->activity_id,
                       .user = t->user,
                       .sql = t->busy ? "" : t->last_sql,
                       .elapsed_ms = now_ms - t->begun_ms,
                       .blocked_by = row_locks_blocker(ts->locks, t->activity_id),
                       .active = t->busy,
                       .lease = lease_is_held_by(ts->o.lease, t->id)});
    }
    pthread_mutex_unlock(&ts->lock);
}

struct transactions_usage transactions_usage(struct transactions *ts)
{
    struct transactions_usage usage = {0};

    pthread_mutex_lock(&ts->lock);
    uint64_t now_ms = ts->o.now_ms(ts->o.host);

    for (struct list *l = ts->open.next; l != &ts->open; l = l->next) {
        const struct transaction *t = LIST_ITEM(l, struct transaction, link);

        usage.has_open = true;
        /* Without its running request, which may be a COMMIT that waits for a slow disk. */
        usage.longest_ms = MAX(usage.longest_ms, t->used_ms - t->begun_ms);
        if (!t->busy)
            usage.longest_idle_ms = MAX(usage.longest_idle_ms, now_ms - t->used_ms);
    }
    pthread_mutex_unlock(&ts->lock);
    /* Last, because a transaction stores these before it ends. */
    usage.has_temp = !temp_store_is_empty(&ts->temps);
    usage.has_snapshots = kept_views_count(ts->kept) > 0;
    return usage;
}

bool transactions_cancel(struct transactions *ts, const char *user, uint64_t id)
{
    bool found = false;

    pthread_mutex_lock(&ts->lock);
    for (struct list *l = ts->open.next; l != &ts->open && !found; l = l->next) {
        struct transaction *t = LIST_ITEM(l, struct transaction, link);

        found = t->activity_id == id && transactions_is_visible(t, user);
        if (!found) continue;
        t->cancelled = true;
        if (t->running) atomic_store(&t->running->interrupted, true);
        lease_release(ts->o.lease, t->id);
        row_locks_cancel(ts->locks, id);
    }
    pthread_mutex_unlock(&ts->lock);
    return found;
}
