/* SPDX-License-Identifier: MIT */
#include "gateway/common/subscriber.h"

#include "gateway/http/stream.h"

static void subscriber_read(struct aside *a)
{
    struct subscriber *s = LIST_ITEM(a, struct subscriber, aside);

    s->changes.cursor.hurries = !s->reading;
    subscription_read(&s->changes, STREAM_PIECE);
    s->encode(s);
}

static void subscriber_on_read(struct aside *a)
{
    struct subscriber *s = LIST_ITEM(a, struct subscriber, aside);
    struct subscription *changes = &s->changes;

    s->reading = false;
    if (buf_error(&changes->records) || buf_error(&s->out))
        why_set(&changes->why, ERR_NOMEM, "%s", s->no_memory);
    subscription_free_batch(changes);
    budget_share_end(&changes->memory); /* the stream accounts for what is sent */
    if (s->ended)
        subscriber_end(&s->events);
    else if (changes->why.code)
        events_fail(&s->events, changes->why.code, changes->why.text);
    else if (s->send)
        s->send(s);
    else
        events_send(&s->events, &s->out);
    if (changes->cursor.at_end)
        events_await(&s->events, changes->cursor.news);
    else
        events_again(&s->events);
}

void subscriber_turn(struct events *events)
{
    struct subscriber *s = (struct subscriber *)events;

    if (s->reading) return;
    if (s->changes.phase != SUBSCRIPTION_ROWS) {
        subscriber_read(&s->aside);
        if (s->changes.why.code != ERR_BUSY) {
            subscriber_on_read(&s->aside);
            return;
        }
    }
    s->reading = true;
    s->aside = (struct aside){
        .x = events->x, .work = subscriber_read, .then = subscriber_on_read};
    events_aside(&s->aside);
}

void subscriber_end(struct events *events)
{
    struct subscriber *s = (struct subscriber *)events;

    s->ended = true;
    if (s->reading) return;
    subscription_fini(&s->changes);
    buf_fini(&s->out);
}
