/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/enroll.h"

#include <string.h>

#include "core/node/runtime/node.h"

enum {
    FIRST_PAUSE_MS = 50, /* who has just set the key leads a moment later */
    LAST_PAUSE_MS = 3000,
    CONNECT_MS = 5000 /* then the key may name another */
};

struct enrolment {
    struct join_options o; /* its one target is leader */
    struct discover *d;
    const struct discover_self *self;
    struct address leader;
    bool first;
};

static enum err enroll_read(struct enrolment *n, const struct discover_found **found,
                            struct why *why)
{
    const struct discover_wait w = {.cancel_fd = n->o.asker.cancel_fd};
    enum err e = discover_find(n->d, &w, found, why);

    return e ? err_wrap(why, e, "failed to get leader") : ERR_OK;
}

static enum err enroll_join(struct enrolment *n, const char *at, struct why *why)
{
    char via[ADDRESS_URL_MAX];
    enum err e;

    /* It has led, and lost its data: the others may be about to elect one of them. */
    if (strcmp(at, n->o.raft_addr) == 0)
        return why_set(
            why, ERR_NO_LEADER,
            "the key names this node's own address, %s, but its data directory "
            "is new: waiting for another leader to be put there. Check /readyz on the "
            "other "
            "nodes, and keep their data directories. If that cluster "
            "is gone for good, delete the key or choose another -disco-key",
            at);
    if (!address_parse(&n->leader, at, strlen(at)))
        return why_set(why, ERR_INVALID, "%s is an invalid join address", at);
    join_say(&n->o, LOGGER_INFO, "rqlited",
             "discovery service returned %s as join address", at);
    e = join_round(&n->o, via, why);
    if (!e) logger_info(n->o.logger, "rqlited", "successfully joined cluster at %s", via);
    return e ? err_wrap(why, e, "failed to join cluster at %s", at) : ERR_OK;
}

static enum err enroll_try(struct enrolment *n, struct why *why)
{
    const struct discover_found *found;
    enum err e = enroll_read(n, &found, why);

    if (!e && found->n == 0 && n->o.voter) {
        e = discover_claim(n->d, n->self, n->o.asker.cancel_fd, why);
        if (e) return err_wrap(why, e, "failed to initialize as Leader");
        e = enroll_read(n, &found, why);
    }
    if (e) return e;
    if (found->n == 0)
        return why_set(why, ERR_NO_LEADER,
                       "no voter has registered with the discovery service yet");
    n->first = n->o.voter && found->founder == n->self->directory;
    return n->first ? ERR_OK : enroll_join(n, found->at[0], why);
}

enum err enroll_node(const struct join_options *o, struct discover *d,
                     const struct discover_self *self, bool *first, struct why *why)
{
    struct enrolment n = {.o = *o, .d = d, .self = self};
    uint64_t pause = FIRST_PAUSE_MS;
    struct why cause = {0};
    enum err e;

    n.o.targets = &n.leader;
    n.o.n = 1;
    if (o->asker.connect_ms == 0 || o->asker.connect_ms > CONNECT_MS)
        n.o.asker.connect_ms = CONNECT_MS;
    while ((e = enroll_try(&n, &cause)) != ERR_OK) {
        if (state_has_leader(node_state(o->asker.node)))
            break; /* only the answer was lost */
        if (e != ERR_CANCELLED) {
            join_say(o, LOGGER_INFO, "disco", "%s", cause.text);
            state_set_waiting_for(node_state(o->asker.node), cause.text);
        }
        if (!join_pause(&o->asker, pause))
            return why_set(why, ERR_CANCELLED, "join operation canceled");
        pause = 2 * pause < LAST_PAUSE_MS ? 2 * pause : LAST_PAUSE_MS;
    }
    *first = n.first;
    return ERR_OK;
}
