/* SPDX-License-Identifier: MIT */
#include "core/node/serve/intake.h"

void intake_init(struct intake *in)
{
    *in = (struct intake){0};
    for (size_t i = 0; i < INTAKE_QUEUES; i++) {
        pthread_mutex_init(&in->queues[i].lock, NULL);
        list_init(&in->queues[i].requests);
    }
}

void intake_fini(struct intake *in)
{
    for (size_t i = 0; i < INTAKE_QUEUES; i++) pthread_mutex_destroy(&in->queues[i].lock);
}

static struct intake_queue *intake_queue_of(struct intake *in, const struct request *c)
{
    return &in->queues[request_user(c) % INTAKE_QUEUES];
}

bool intake_is_clear(struct intake *in, const struct request *c)
{
    return intake_queue_of(in, c)->n == 0;
}

void intake_enter(struct intake *in, struct request *c)
{
    struct intake_queue *q = intake_queue_of(in, c);

    c->resume = NULL;
    pthread_mutex_lock(&q->lock);
    list_push_back(&q->requests, &c->ticket.by_arrival);
    q->n++;
    pthread_mutex_unlock(&q->lock);
}

/* Under the lock. */
static void intake_drain(struct intake_queue *q)
{
    if (q->draining) return;
    q->draining = true;
    while (!list_empty(&q->requests)) {
        struct request *c =
            LIST_ITEM(q->requests.next, struct request, ticket.by_arrival);

        if (!c->resume) break;
        list_remove(&c->ticket.by_arrival);
        pthread_mutex_unlock(&q->lock);
        c->resume(c, c->owner);
        pthread_mutex_lock(&q->lock);
        q->n--;
    }
    q->draining = false;
}

void intake_leave(struct intake *in, struct request *c)
{
    struct intake_queue *q = intake_queue_of(in, c);

    pthread_mutex_lock(&q->lock);
    list_remove(&c->ticket.by_arrival);
    q->n--;
    intake_drain(q);
    pthread_mutex_unlock(&q->lock);
}

void intake_proceed(struct intake *in, struct request *c,
                    void (*resume)(struct request *c, void *owner))
{
    struct intake_queue *q = intake_queue_of(in, c);

    pthread_mutex_lock(&q->lock);
    c->resume = resume;
    intake_drain(q);
    pthread_mutex_unlock(&q->lock);
}
