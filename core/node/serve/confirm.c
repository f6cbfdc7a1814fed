/* SPDX-License-Identifier: MIT */
/*
 * Withholds the responses that a majority of the nodes might contradict.
 *
 * Stack use decides whether deeply nested SQL is too complex, so near that limit builds can
 * disagree. The comparison of effect hashes then repairs the minority (heal.h), which may be the
 * leader. From such an entry on, writes are therefore acknowledged only once a majority has the
 * leader's state. Otherwise their outcome is unknown.
 */
#include "core/node/serve/internal.h"

#include "core/node/repair/heal.h"

enum { CONFIRM_WAIT_MS = 60000, POLL_MS = 100 };

static void confirm_fail(struct request *c)
{
    request_fail(c, ERR_LEADERSHIP_LOST,
                 "a majority of the nodes has not confirmed the result of a very deeply "
                 "nested statement: the outcome is unknown; check the data, and simplify "
                 "that statement");
}

static void confirm_deliver(struct mail *m, void *host)
{
    struct serve *s = serve_of(m);
    struct request *c = LIST_ITEM(m, struct request, mail);

    (void)host;
    c->wait_until_ms = s->closing ? 0 : serve_now_ms(s) + CONFIRM_WAIT_MS;
    c->next = s->unconfirmed;
    s->unconfirmed = c;
    (void)serve_run_confirmations(s, serve_now_ms(s));
}

/* Mostly on the apply thread. */
static void confirm_on_settled(struct request *c)
{
    struct serve *s = c->owner;
    uint64_t index = db_deep_index(s->o.db);

    c->settled = LIST_ITEM(c, struct request_execute, base)->respond;
    if (c->why.code || index <= s->confirmed_index) {
        c->settled(c);
        return;
    }
    c->wait_index = index;
    c->mail.deliver = confirm_deliver;
    if (!loop_post(s->o.loop, &c->mail)) confirm_fail(c);
}

void confirm_watch(struct request_execute *c)
{
    c->respond = c->base.settled;
    c->base.settled = confirm_on_settled;
}

uint64_t serve_run_confirmations(void *serve, uint64_t now_ms)
{
    struct serve *s = serve;

    for (struct request **at = &s->unconfirmed, *c; (c = *at) != NULL;) {
        bool sound = heal_is_sound(s->o.heal);
        bool agreed = sound && heal_is_agreed(s->o.heal, c->wait_index);

        if (sound && !agreed && now_ms < c->wait_until_ms) {
            at = &c->next;
            continue;
        }
        *at = c->next;
        if (agreed && c->wait_index > s->confirmed_index)
            s->confirmed_index = c->wait_index;
        if (agreed)
            c->settled(c);
        else
            confirm_fail(c);
    }
    return s->unconfirmed ? now_ms + POLL_MS : SCHEDULE_NEVER;
}

void confirm_close(struct serve *s)
{
    s->closing = true;
    (void)serve_run_confirmations(s, UINT64_MAX);
}
