/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/announce.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "core/base/clock.h"
#include "core/cluster/membership/gathering.h"
#include "core/cluster/membership/join_http.h"
#include "core/node/runtime/node.h"

enum { ROUND_MS = 2000 }; /* that a target may take to hold up the others */

struct told { /* one target */
    struct announcer *announcer;
    const struct address *target;
    uint64_t founds; /* what the thread says */
    pthread_t thread;
    bool running;     /* the thread is there, and has to be joined */
    atomic_bool done; /* it has written what follows, and ends */
    struct why result;
    struct why answer; /* the latest; ERR_TIMEOUT while it is silent */
    bool silent;
};

struct announcer {
    struct join_options o; /* its cancel_fd is stop_fd */
    struct gathering *gathering;
    int cancel_fd;
    int stop_fd; /* readable: every thread gives up */
    int done_fd; /* counts those that are done */
    size_t n;
    struct told told[];
};

/* --- a thread for each ------------------------------------------------------------ */

static enum err announce_to(struct announcer *a, const struct address *t, uint64_t founds,
                            struct why *why)
{
    const struct join_options *o = &a->o;
    Rqlite__NotifyRequest q = RQLITE__NOTIFY_REQUEST__INIT;
    struct asker asker = o->asker;
    struct net_hello who = {0};
    struct node_progress mine;
    char addr[ASK_ADDR_MAX];
    enum err e = ERR_OK;

    if (t->http)
        e = join_http_own(o, t, addr, why);
    else
        snprintf(addr, sizeof addr, "%s", t->at);
    node_progress(o->asker.node, &mine);
    q.id = (char *)o->id; /* packed, not changed */
    q.addr = (char *)o->raft_addr;
    q.directory = mine.directory;
    q.founds = founds;
    asker.only_to_voters = t->learned;
    if (!e) e = ask_notify(&asker, addr, &q, &who, why);
    if (who.node_id[0])
        gathering_met(a->gathering, who.node_id, who.cluster_id, e == ERR_OK);
    if (!e) gathering_promised(a->gathering, who.node_id, founds);
    if (e && e != ERR_CANCELLED && e != ERR_CONFLICT && t->http &&
        join_http_notify(o, t, why) == ERR_OK)
        e = ERR_OK;
    return e;
}

static void *announce_main(void *arg)
{
    struct told *t = arg;

    t->result = (struct why){0};
    t->result.code = announce_to(t->announcer, t->target, t->founds, &t->result);
    atomic_store(&t->done, true);
    CHECK(eventfd_write(t->announcer->done_fd, 1) == 0);
    return NULL;
}

static void announce_start(struct told *t, uint64_t founds)
{
    t->founds = founds;
    atomic_store(&t->done, false);
    t->running = pthread_create(&t->thread, NULL, announce_main, t) == 0;
    if (!t->running) (void)why_set(&t->answer, ERR_NOMEM, "cannot start a thread");
}

/* Take the answers that are there; how many of this round's are not? */
static size_t announce_collect(struct announcer *a)
{
    size_t left = 0;

    for (size_t i = 0; i < a->n; i++) {
        struct told *t = &a->told[i];

        if (t->running && atomic_load(&t->done)) {
            (void)pthread_join(t->thread, NULL);
            t->running = false;
            /* That it could not be reached after all is no answer. */
            if (t->silent && t->result.code) continue;
            t->silent = false;
            t->answer = t->result;
        }
        left += t->running && !t->silent;
    }
    return left;
}

/* --- rounds ----------------------------------------------------------------------- */

enum err announce_round(struct announcer *a, uint64_t founds)
{
    struct pollfd fds[] = {{.fd = a->done_fd, .events = POLLIN},
                           {.fd = a->cancel_fd, .events = POLLIN}};
    uint64_t now = clock_mono_ns(clock_real()) / 1000000, end = now + ROUND_MS, n;

    (void)announce_collect(a);
    for (size_t i = 0; i < a->n; i++)
        if (!a->told[i].running) announce_start(&a->told[i], founds);
    while (announce_collect(a) > 0 && now < end) {
        (void)poll(fds, 2, (int)(end - now));
        if (fds[1].revents) return ERR_CANCELLED;
        if (fds[0].revents) (void)!read(a->done_fd, &n, sizeof n);
        now = clock_mono_ns(clock_real()) / 1000000;
    }
    for (size_t i = 0; i < a->n; i++) {
        struct told *t = &a->told[i];

        if (!t->running || t->silent) continue;
        t->silent = true;
        (void)why_set(&t->answer, ERR_TIMEOUT, "it does not respond");
    }
    return ERR_OK;
}

enum err announce_answer(const struct announcer *a, size_t i, struct why *why)
{
    *why = a->told[i].answer;
    return why->code;
}

bool announce_silent(const struct announcer *a, size_t i)
{
    return a->told[i].silent;
}

enum err announcer_new(struct announcer **out, const struct join_options *o,
                       struct gathering *g, struct why *why)
{
    struct announcer *a = calloc(1, sizeof *a + o->n * sizeof a->told[0]);

    *out = NULL;
    if (a == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    a->o = *o;
    a->gathering = g;
    a->cancel_fd = o->asker.cancel_fd;
    a->stop_fd = a->o.asker.cancel_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    a->done_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (a->stop_fd < 0 || a->done_fd < 0) {
        enum err e = why_errno(why, "make an event descriptor");

        announcer_free(a);
        return e;
    }
    a->n = o->n;
    for (size_t i = 0; i < a->n; i++) {
        a->told[i].announcer = a;
        a->told[i].target = &o->targets[i];
    }
    *out = a;
    return ERR_OK;
}

void announcer_free(struct announcer *a)
{
    if (a == NULL) return;
    if (a->stop_fd >= 0) CHECK(eventfd_write(a->stop_fd, 1) == 0);
    for (size_t i = 0; i < a->n; i++)
        if (a->told[i].running) (void)pthread_join(a->told[i].thread, NULL);
    if (a->stop_fd >= 0) close(a->stop_fd);
    if (a->done_fd >= 0) close(a->done_fd);
    free(a);
}
