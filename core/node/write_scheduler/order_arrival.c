/* SPDX-License-Identifier: MIT */
/*
 * The default order: each user's writes keep their order, and users take turns.
 *
 * A user's tickets form a ring, and only the oldest, its head, can be chosen. Turns follow
 * start-time fair queueing, so an estimate decides only which user goes next.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "core/base/err.h"
#include "core/node/write_scheduler/write_order.h"

enum {
    TURNS_AFTER_MS = 200,    /* in a shorter backlog, all users share one order */
    MAX_CHARGE_US = 1000000, /* a long write costs its user at most this wait */
    USERS = 251
};

struct arrival {
    const struct write_backlog *backlog;
    struct list heads;
    uint64_t last_position;
    uint64_t turn_us; /* virtual time: the latest turn that was taken */
    uint64_t
        next_turn_us[USERS]; /* for a user that returns; a collision costs one turn */
};

bool arrival_must_wait(uint64_t later_user, uint64_t earlier_user)
{
    if (later_user == earlier_user || earlier_user == TICKET_NODE) return true;
    if (later_user == TICKET_NODE || later_user == TICKET_LAUNCHER ||
        earlier_user == TICKET_LAUNCHER)
        return false;
    return later_user == TICKET_SHARED || earlier_user == TICKET_SHARED;
}

static void *arrival_create(const struct write_backlog *backlog)
{
    struct arrival *a = calloc(1, sizeof *a);

    if (!a) return NULL;
    a->backlog = backlog;
    list_init(&a->heads);
    return a;
}

static void arrival_added(void *order, struct ticket *t, bool new_flow)
{
    struct arrival *a = order;

    (void)new_flow;
    t->position = ++a->last_position;
    list_init(&t->in_heads);
    for (struct list *l = a->heads.next; l != &a->heads; l = l->next) {
        struct ticket *head = LIST_ITEM(l, struct ticket, in_heads);

        if (head->user != t->user) continue;
        list_push_back(&head->of_user, &t->of_user);
        return;
    }
    t->turn_us = MAX(a->turn_us, a->next_turn_us[t->user % USERS]);
    list_init(&t->of_user);
    list_push_back(&a->heads, &t->in_heads);
}

static void arrival_removed(void *order, struct ticket *t)
{
    struct arrival *a = order;
    struct ticket *next = LIST_ITEM(t->of_user.next, struct ticket, of_user);

    if (list_linked(&t->in_heads) && next != t) {
        next->turn_us = t->turn_us;
        list_push_back(&a->heads, &next->in_heads);
    }
    list_remove(&t->in_heads);
    list_remove(&t->of_user);
}

static bool arrival_is_blocked(const struct arrival *a, const struct ticket *t)
{
    for (struct list *l = a->heads.next; l != &a->heads; l = l->next) {
        const struct ticket *head = LIST_ITEM(l, struct ticket, in_heads);

        if (head->position < t->position && arrival_must_wait(t->user, head->user))
            return true;
    }
    return false;
}

static struct ticket *arrival_choose(void *order, uint64_t now_ms)
{
    const struct arrival *a = order;
    struct ticket *best = ticket_of(a->backlog->waiting.next);

    if (now_ms < best->arrival_ms + TURNS_AFTER_MS) return best;
    for (struct list *l = a->heads.next; l != &a->heads; l = l->next) {
        struct ticket *head = LIST_ITEM(l, struct ticket, in_heads);

        if (head->turn_us < best->turn_us && !arrival_is_blocked(a, head)) best = head;
    }
    return best;
}

static void arrival_admitted(void *order, struct ticket *t, bool overtakes,
                             uint64_t now_ms)
{
    struct arrival *a = order;

    (void)overtakes, (void)now_ms;
    CHECK(list_linked(&t->in_heads) && !arrival_is_blocked(a, t));
    a->turn_us = MAX(a->turn_us, t->turn_us);
    t->turn_us = a->turn_us + MIN(t->cost_us, MAX_CHARGE_US);
    a->next_turn_us[t->user % USERS] = t->turn_us;
    arrival_removed(a, t);
}

const struct write_order order_arrival = {.create = arrival_create,
                                          .added = arrival_added,
                                          .choose = arrival_choose,
                                          .admitted = arrival_admitted,
                                          .removed = arrival_removed};
