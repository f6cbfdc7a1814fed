/* SPDX-License-Identifier: MIT */
#include "gateway/http/read_slots.h"

#include <string.h>

#include "gateway/http/auth.h"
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

static const char *read_slots_user(struct exchange *e)
{
    const char *user, *password;

    auth_credentials(&e->x, &user, &password);
    return user ? user : "";
}

void read_slots_order_write(struct http_exchange *x, read_slots_callback *start,
                            void *arg)
{
    struct exchange *e = LIST_ITEM(x, struct exchange, x);
    struct hconn *c = e->conn;

    if (c && c->n_queued_writes > 0 && !e->read.has_slot) {
        for (struct list *l = c->queued_reads.prev; l != &c->queued_reads; l = l->prev) {
            struct exchange *earlier = LIST_ITEM(l, struct exchange, read.link);

            if (!earlier->read.may_write ||
                strcmp(read_slots_user(earlier), read_slots_user(e)) != 0)
                continue;
            e->read.start = start;
            e->read.arg = arg;
            e->read.may_write = e->read.is_write = true;
            c->n_queued_writes++;
            list_insert(l, &e->read.link, l->next);
            return;
        }
    }
    start(x, arg);
}

static void read_slots_dequeue(struct hconn *c, struct exchange *e)
{
    list_remove(&e->read.link);
    c->n_queued_writes -= e->read.may_write;
    e->read.is_write = false;
    e->read.start(&e->x, e->read.arg);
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
    read_slots_dequeue(c, next);
    while (!c->closed && !list_empty(&c->queued_reads)) {
        next = LIST_ITEM(c->queued_reads.next, struct exchange, read.link);
        if (!next->read.is_write) break;
        read_slots_dequeue(c, next);
    }
}
