/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/reap.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/metrics.h"
#include "core/node/runtime/node.h"
#include "core/raft/consensus/raft.h"

enum { LOOK_MS = 250, FORGET_MS = 4 * LOOK_MS };

struct reaper {
    struct reaper_options o;
    struct event *timer;          /* owned */
    uint64_t term;                /* in which this node leads; 0 = it does not */
    uint64_t looked_ms, awake_ms; /* it has looked without a pause since */
    struct {                      /* members that this leader has never heard */
        char id[RAFT_ID_MAX + 1];
        uint64_t since_ms, looked_ms; /* looked_ms 0: free */
    } unheard[RAFT_MEMBERS_MAX];
    struct request_change change; /* one at a time */
    bool changing, voter;
    char id[RAFT_ID_MAX + 1];
};

static void reap_on_removed(struct request *c)
{
    struct reaper *r = LIST_ITEM(c, struct reaper, change.base);
    const char *kind = r->voter ? "voting" : "non-voting";
    enum err e = c->why.code;

    r->changing = false;
    if (e == ERR_OK) {
        metrics_add(r->o.metrics, METRIC_store_nodes_reaped_ok, 1);
        logger_info(r->o.logger, "store", "successfully reaped %s node %s", kind, r->id);
    } else {
        metrics_add(r->o.metrics, METRIC_store_nodes_reaped_failed, 1);
        logger_warn(r->o.logger, "store", "failed to reap %s node %s: %s", kind, r->id,
                    c->why.text);
    }
}

static void reap(struct reaper *r, const struct node_peer *p)
{
    memset(&r->change, 0, sizeof r->change);
    snprintf(r->id, sizeof r->id, "%s", p->id);
    r->voter = p->voter;
    r->change.id = r->id;
    r->change.base.settled = reap_on_removed;
    r->changing = true;
    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) /* it may come back at once */
        if (strcmp(r->unheard[i].id, p->id) == 0) r->unheard[i].looked_ms = 0;
    serve_change(node_serve(r->o.node), &r->change);
}

/* Who has just joined has not been silent for as long as this leader leads. */
static uint64_t reap_unheard_ms(struct reaper *r, const char *id)
{
    uint64_t now = r->looked_ms;
    size_t free = 0;

    for (size_t i = 0; i < RAFT_MEMBERS_MAX; i++) {
        if (now - r->unheard[i].looked_ms > FORGET_MS) r->unheard[i].looked_ms = 0;
        if (r->unheard[i].looked_ms == 0) {
            free = i;
        } else if (strcmp(r->unheard[i].id, id) == 0) {
            r->unheard[i].looked_ms = now;
            return now - r->unheard[i].since_ms;
        }
    }
    snprintf(r->unheard[free].id, sizeof r->unheard[free].id, "%s", id);
    r->unheard[free].since_ms = r->unheard[free].looked_ms = now;
    return 0;
}

static void reap_look_at(void *arg, const struct node_peer *p)
{
    struct reaper *r = arg;
    uint64_t limit = p->voter ? r->o.voter_ms : r->o.replica_ms;
    uint64_t silent =
        p->silent_ms == UINT64_MAX ? reap_unheard_ms(r, p->id) : p->silent_ms;
    uint64_t awake = r->looked_ms - r->awake_ms;

    if (silent > awake) silent = awake;
    if (silent > 2 * LOOK_MS)
        metrics_add(r->o.metrics, METRIC_store_failed_heartbeat_observed, 1);
    if (limit > 0 && silent > limit && !r->changing) reap(r, p);
}

static void reap_look_again(struct reaper *r)
{
    static const struct timeval pause = {.tv_usec = LOOK_MS * 1000};

    (void)event_add(r->timer, &pause);
}

/* Who was paused, or had no time to listen, does not know who has spoken meanwhile. */
static void reap_note_pause(struct reaper *r)
{
    uint64_t now = node_now_ms(r->o.node);

    if (now - r->looked_ms > FORGET_MS) r->awake_ms = now;
    r->looked_ms = now;
}

static void reap_on_timer(evutil_socket_t fd, short what, void *arg)
{
    struct reaper *r = arg;
    struct node_progress now;

    (void)fd;
    (void)what;
    reap_note_pause(r);
    node_progress(r->o.node, &now);
    if (!now.leader) {
        r->term = 0;
    } else {
        if (now.term != r->term) memset(r->unheard, 0, sizeof r->unheard);
        r->term = now.term;
        standing_each_peer(node_standing(r->o.node), reap_look_at, r);
    }
    reap_look_again(r);
}

enum err reaper_new(struct reaper **out, const struct reaper_options *o, struct why *why)
{
    struct reaper *r = calloc(1, sizeof *r);

    if (r) r->timer = evtimer_new(node_base(o->node), reap_on_timer, r);
    if (r == NULL || r->timer == NULL) {
        free(r);
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    r->o = *o;
    reap_look_again(r);
    *out = r;
    return ERR_OK;
}

void reaper_free(struct reaper *r)
{
    if (r == NULL) return;
    event_free(r->timer);
    free(r);
}
