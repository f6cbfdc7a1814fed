/* SPDX-License-Identifier: MIT */
/*
 * server: the threads of the HTTP port, as the transports and the handlers see them.
 *
 * Owner: a gateway thread owns its event_base, its connections and their exchanges;
 * nothing here locks.  Work comes back to a thread as mail: a call's done() runs on any
 * thread and does no more than gateway_post(t, &c->mail) to the exchange's thread.
 *
 * Life: gateway_start() makes all threads, starts the front ends, then lets the
 * threads run. gateway_stop() stops accepting, stops the front ends on thread 0,
 * waits until no request is in flight and nothing is held (at most its grace), then
 * closes every connection; the threads go on delivering mail, so calls that are still
 * under way may end in their own time.  gateway_free() waits for the last hold, ends the
 * threads and frees the front ends.
 */
#ifndef GATEWAY_HTTP_SERVER_H
#define GATEWAY_HTTP_SERVER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/base/list.h"
#include "core/base/mailbox.h"
#include "core/base/budget.h"
#include "gateway/http/gateway.h"
#include "gateway/http/observe.h"

struct hconn_set;  /* gateway/http/conn.h: the connections of one thread */
struct event_base; /* libevent's */
struct listener;   /* gateway/http/server.c, both */
struct worker;

struct gateway_thread {
    struct gateway *gateway;
    unsigned index;
    struct event_base *base;   /* owned */
    struct mailbox *mailbox;   /* owned; see gateway_post() */
    struct hconn_set *conns;   /* owned */
    size_t holds;              /* gateway_hold()s not yet released */
    atomic_size_t connections; /* its own, and those on their way to it */
    atomic_size_t guests;    /* of its own, those that http_conn_welcome() has not seen */
    struct worker *worker;   /* owned */
    struct observe *observe; /* owned; NULL: nothing is counted (tests) */
    struct list slowed;      /* auth.c's: answers that are kept back */
};

/* What strangers at one address have of us: before it is known who asks, or where everybody
 * may, and in connections.  All of them together have half of the memory, an address as
 * much as it leaves to others, and all but an eighth of the connections, so that nobody
 * alone keeps others out.  Addresses may share one: which do is a matter of chance. */
enum { GATEWAY_SOURCES = 1024 };
struct source {
    struct budget memory;
    atomic_size_t connections;
    size_t connections_max; /* 0 = no limit */
};

/* What a user has of the memory once he is let in, and where there are no users whoever
 * asks from one address: at most so many times what he leaves to others.  Users share
 * that only where there are more than GATEWAY_USERS. */
enum { GATEWAY_CALLER_OF_REST = 3, GATEWAY_USERS = 4096 };

struct gateway {
    struct gateway_options options; /* limits: defaults are filled in */
    struct logger *logger;          /* = options.logger, and so on */
    struct metrics *metrics;
    uint64_t started_ns;            /* wall clock */
    struct gateway_thread *threads; /* owned */
    unsigned n_threads;
    const char
        *endpoints[OBSERVE_ENDPOINTS + 1]; /* observe_register(); NULL-terminated */
    struct listener *listener;             /* owned */
    struct asides *aside;                  /* owned; see aside.h */
    struct mailbox *answers;   /* owned; what threads tell the one that stops them */
    atomic_size_t connections; /* of all threads */
    atomic_size_t forwarded;   /* those in transit after a thread declined them */
    _Atomic uint64_t last_backup_ns; /* wall clock; 0 = none since the start */
    atomic_size_t requests;  /* exchanges whose handlers are limited (http_count()) */
    struct budget budget;    /* of memory for clients */
    struct budget strangers; /* its part for those of whom nothing is known yet */
    struct budget disk;      /* of files they upload */
    struct holds holds;      /* how many those are, and backups */
    struct source sources[GATEWAY_SOURCES]; /* see gateway_source() */
    struct budget callers[GATEWAY_SOURCES]; /* see gateway_caller() */
    struct budget users[GATEWAY_USERS];     /* see gateway_user() */
    struct budget logins;                   /* connections on which a user was welcomed */
    struct budget logins_of[GATEWAY_USERS]; /* its parts, as users */
    uint64_t source_seed;
    atomic_bool stopping;
};

/* Any thread.  Hand m to t: m->deliver(m, t) runs there.  Never refused; whoever may
 * still post keeps t alive by gateway_hold() or http_hold(). */
void gateway_post(struct gateway_thread *t, struct mail *m);

/* On t.  Keep the thread running, and gateway_stop() waiting, while something that will
 * post to it is under way.  http_hold() includes it. */
void gateway_hold(struct gateway_thread *t);
void gateway_release(struct gateway_thread *t);

/* Of an address, as auth_from() has it. */
struct source *gateway_source(struct gateway *g, uint64_t from);
/* Of an address, where there are no users. */
struct budget *gateway_caller(struct gateway *g, uint64_t from);
/* Of a user, by his place in their file. */
struct budget *gateway_user(struct gateway *g, size_t place);
/* One connection more, even if false: it has too many.  One fewer; s may be NULL. */
bool server_source_enter(struct source *s);
void server_source_leave(struct source *s);

/* For conn.c: one connection more, one fewer. */
void gateway_connection_opened(struct gateway_thread *t);
void gateway_connection_closed(struct gateway_thread *t);

/* A timer of one thread, set and fired there (or set before the threads run).  Fires once
 * per set. */
struct gateway_timer;
MUST_USE enum err gateway_timer_new(struct gateway_timer **out, struct gateway_thread *t,
                                    void (*on_time)(void *arg), void *arg);
void gateway_timer_set(struct gateway_timer *timer,
                       uint64_t after_ns); /* replaces an earlier setting */
void gateway_timer_cancel(struct gateway_timer *timer);
void gateway_timer_free(struct gateway_timer *timer); /* NULL is allowed */

#endif
