/* SPDX-License-Identifier: MIT */
/* Lists and cancels open transactions. The lease's lock is taken inside the table's. */
#include <string.h>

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
        visit(arg,
              &(struct transaction_view){.id = t->activity_id,
                                         .user = t->user,
                                         .sql = t->busy ? "" : t->last_sql,
                                         .elapsed_ms = now_ms - t->begun_ms,
                                         .active = t->busy,
                                         .lease = lease_is_held_by(ts->o.lease, t->id)});
    }
    pthread_mutex_unlock(&ts->lock);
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
    }
    pthread_mutex_unlock(&ts->lock);
    return found;
}
