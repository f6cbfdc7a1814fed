/* SPDX-License-Identifier: MIT */
#include "gateway/http/aside.h"

#include <stdlib.h>

#include "core/base/lane.h"
#include "core/base/list.h"
#include "gateway/http/server.h"

struct asides {
    struct lane *lane;   /* owned; the rest is its thread's */
    struct list waiting; /* in the order of their turns */
    struct aside *done;  /* in the last turn */
};

static void aside_deliver(struct mail *m, void *thread)
{
    struct aside *a = LIST_ITEM(m, struct aside, mail);
    struct http_exchange *x = a->x;

    (void)thread;
    a->then(a);
    http_release(x);
}

static bool aside_same_client(const struct http_exchange *a,
                              const struct http_exchange *b)
{
    if (a->proved != b->proved) return false;
    return a->proved ? a->user_place == b->user_place : a->from == b->from;
}

/* All that the client of x still has waiting goes behind what the others have. */
static void aside_let_others_pass(struct asides *s, const struct http_exchange *x)
{
    struct list his;

    list_init(&his);
    for (struct list *l = s->waiting.next, *next; l != &s->waiting; l = next) {
        next = l->next;
        if (!aside_same_client(LIST_ITEM(l, struct aside, link)->x, x)) continue;
        list_remove(l);
        list_push_back(&his, l);
    }
    while (!list_empty(&his)) list_push_back(&s->waiting, list_pop_front(&his));
}

/* One piece of work in each turn.  It is handed back in the next, when it is known who has come
 * meanwhile. */
static int aside_turn(void *owner, struct mail *mail)
{
    struct asides *s = owner;

    for (; mail; mail = mail->next)
        list_push_back(&s->waiting, &LIST_ITEM(mail, struct aside, mail)->link);
    if (s->done) {
        aside_let_others_pass(s, s->done->x);
        s->done->mail.deliver = aside_deliver;
        gateway_post(s->done->x->thread, &s->done->mail);
        s->done = NULL;
    }
    if (list_empty(&s->waiting)) return LANE_NO_MATTER;
    s->done = LIST_ITEM(list_pop_front(&s->waiting), struct aside, link);
    if (!s->done->x->gone) s->done->work(s->done);
    return 0;
}

enum err aside_start(struct asides **out, const char *name, struct why *why)
{
    struct asides *s = *out = calloc(1, sizeof *s);
    const struct lane_options o = {.name = name, .turn = aside_turn, .owner = s};
    enum err e;

    if (s == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    list_init(&s->waiting);
    e = lane_new(&s->lane, &o, why);
    return e ? e : lane_start(s->lane, why);
}

void aside_end(struct asides *s)
{
    if (s == NULL) return;
    lane_stop(s->lane);
    lane_free(s->lane);
    free(s);
}

void aside_submit(struct asides *s, struct aside *a)
{
    http_hold(a->x);
    CHECK(lane_post(s->lane, &a->mail));
}
