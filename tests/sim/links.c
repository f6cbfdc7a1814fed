/* SPDX-License-Identifier: MIT */
#include "tests/sim/links.h"

#include <stdlib.h>
#include <sys/param.h>

enum { HEADER_BYTES = 70 }; /* of IP, TCP and the frame */

struct message {
    struct list link;
    uint64_t connection;
    uint64_t left_us; /* of transmission */
    struct event arrival;
};

struct sim_links {
    uint32_t round_trip_ms, kbit_per_s;
    struct list queues[HOSTS][HOSTS]; /* the first message of each is being transmitted */
};

void links_shape(struct sim *w, uint32_t round_trip_ms, uint32_t kbit_per_s)
{
    if (w->links == NULL) {
        w->links = calloc(1, sizeof *w->links);
        CHECK(w->links != NULL);
        for (int i = 0; i < HOSTS * HOSTS; i++)
            list_init(&w->links->queues[i / HOSTS][i % HOSTS]);
    }
    w->links->round_trip_ms = round_trip_ms;
    w->links->kbit_per_s = kbit_per_s;
}

void links_free(struct sim *w)
{
    for (int i = 0; w->links && i < HOSTS * HOSTS; i++) {
        struct list *l;

        while ((l = list_pop_front(&w->links->queues[i / HOSTS][i % HOSTS])) != NULL) {
            struct message *m = LIST_ITEM(l, struct message, link);

            m->arrival.drop(&m->arrival);
            free(m);
        }
    }
    free(w->links);
}

uint64_t links_round_trip_us(const struct sim *w)
{
    return w->links ? (uint64_t)w->links->round_trip_ms * MS : 0;
}

uint64_t links_transfer_us(const struct sim *w, size_t bytes)
{
    return w->links ? 1 + (bytes + HEADER_BYTES) * 8 * MS / w->links->kbit_per_s : 0;
}

static void move_to_back(struct list *queue, uint64_t connection)
{
    struct list moved, *l;

    list_init(&moved);
    for (struct list *at = queue->next, *next; at != queue; at = next) {
        next = at->next;
        if (LIST_ITEM(at, struct message, link)->connection != connection) continue;
        list_remove(at);
        list_push_back(&moved, at);
    }
    while ((l = list_pop_front(&moved)) != NULL) list_push_back(queue, l);
}

static void on_turn_end(struct sim *w, struct event *e);

static void begin_turn(struct sim *w, struct list *queue)
{
    struct message *m = LIST_ITEM(queue->next, struct message, link);
    const uint64_t turn_us = MIN(m->left_us, LINK_TURN_US);

    m->left_us -= turn_us;
    sim_post(w, turn_us, (struct event){.run = on_turn_end, .arg = queue});
}

static void on_turn_end(struct sim *w, struct event *e)
{
    struct list *queue = e->arg;
    struct message *m = LIST_ITEM(queue->next, struct message, link);

    if (m->left_us > 0) {
        move_to_back(queue, m->connection);
    } else {
        sim_post(w, links_round_trip_us(w) / 2, m->arrival);
        list_remove(&m->link);
        free(m);
    }
    if (!list_empty(queue)) begin_turn(w, queue);
}

void links_send(const struct host *from, const struct host *to, uint64_t connection,
                size_t bytes, struct event arrival)
{
    struct sim *w = from->w;
    struct list *queue = &w->links->queues[from->number - 1][to->number - 1];
    struct message *m = malloc(sizeof *m);
    const bool idle = list_empty(queue);

    CHECK(m != NULL);
    *m = (struct message){.connection = connection,
                          .left_us = links_transfer_us(w, bytes),
                          .arrival = arrival};
    list_push_back(queue, &m->link);
    if (idle) begin_turn(w, queue);
}
