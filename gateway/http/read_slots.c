/* SPDX-License-Identifier: MIT */
#include "gateway/http/read_slots.h"

#include "gateway/http/conn.h"

void read_slots_acquire(struct http_exchange *x, bool may_write,
                        read_slots_callback *start, void *arg)
{
    struct exchange *e = LIST_ITEM(x, struct exchange, x);
    struct hconn *c = e->conn;

    if (c && x->request.major == 2 && !e->read.has_slot) {
        if (c->n_reads == READ_SLOTS) {
            e->read.start = start;
            e->read.arg = arg;
            e->read.may_write = may_write;
            c->n_queued_writes += may_write;
            list_push_back(&c->queued_reads, &e->read.link);
            return;
        }
        c->n_reads++;
        e->read.has_slot = true;
    }
    start(x, arg);
}

bool read_slots_hold_writes(struct http_exchange *x)
{
    const struct hconn *c = LIST_ITEM(x, struct exchange, x)->conn;

    return c && c->n_queued_writes > 0;
}

void read_slots_release(struct exchange *e)
{
    struct hconn *c = e->conn;
    struct exchange *next = e;

    if (e->read.has_slot) {
        /* On a closed connection, each queued read is about to be cancelled. */
        if (c->closed || list_empty(&c->queued_reads)) {
            c->n_reads--;
            return;
        }
        next = LIST_ITEM(c->queued_reads.next, struct exchange, read.link);
        next->read.has_slot = true;
    } else if (!list_linked(&e->read.link)) {
        return;
    }
    list_remove(&next->read.link);
    c->n_queued_writes -= next->read.may_write;
    next->read.start(&next->x, next->read.arg);
}
