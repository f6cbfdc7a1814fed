/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/bootstrap.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/buf.h"
#include "core/base/clock.h"
#include "core/base/logger.h"
#include "core/base/rand.h"
#include "core/cluster/membership/announce.h"
#include "core/cluster/membership/gathering.h"
#include "core/cluster/membership/sighting.h"
#include "core/node/runtime/node.h"
#include "core/raft/consensus/raft.h"

enum {
    PASS_MS = 1000,      /* to twice as long, drawn anew each time */
    PATIENCE_PASSES = 3, /* that targets may be silent before we go on without them */
    LOOK_MS = 50,
    TELL_MS = 10000, /* until the log says who is missing */
    LIST_ROOM = 2048,
    CONNECT_MS = 2000, /* to an address from DNS, */
    LONG_ROUND = 8,    /* and in one of so many passes: */
    LONG_CONNECT_MS = 8000
};

struct group {
    const struct bootstrap_options *o;
    struct join_options all;     /* those of o, with the targets that DNS adds */
    struct address *targets;     /* owned; of all */
    struct sightings *seen;      /* owned; the first of them; NULL without DNS */
    size_t nameless;             /* more nodes, of which DNS has no address */
    struct why lookup;           /* how the last one went */
    struct join_options *join;   /* all, as they are for this pass */
    struct announcer *announcer; /* owned */
    struct address *awake;       /* owned; room for the targets that are not silent */
    struct rand rand;
    uint64_t begun_ms, end_ms;
    bool woken;         /* as many are known as are expected */
    unsigned impatient; /* passes since */
    uint64_t founds; /* the cluster that the others are asked to promise themselves to */
    bool opposed;    /* one of them would not, in the last round */
    bool founded;
    size_t counted;   /* how many were here when the log said so */
    enum err refused; /* the last reason not to, so that it is told once */
    char
        missing[LIST_ROOM]; /* targets that were not reached in the last round, and why */
};

/* Wait for the next pass, or until a leader or enough nodes are known.  False:
 * cancelled, or the node has failed. */
static bool bootstrap_pause_until_pass(struct group *g, uint64_t ms)
{
    uint64_t end = clock_real_ms() + ms;
    struct pollfd fds[] = {
        {.fd = g->join->asker.cancel_fd, .events = POLLIN},
        {.fd = g->woken || !g->o->gathering ? -1 : gathering_fd(g->o->gathering),
         .events = POLLIN},
        {.fd = g->o->failed_fd, .events = POLLIN}};

    for (uint64_t now = clock_real_ms(); now < end; now = clock_real_ms()) {
        (void)poll(fds, 3, end - now < LOOK_MS ? (int)(end - now) : LOOK_MS);
        if (fds[0].revents || fds[2].revents) return false;
        if (fds[1].revents) g->woken = true;
        if (fds[1].revents || state_has_leader(node_state(g->join->asker.node))) break;
    }
    return true;
}

static bool bootstrap_gathers(const struct group *g)
{
    return g->all.voter && !g->o->member;
}

/* --- whom to ask ------------------------------------------------------------------ */

/* What was seen, then those that were given. */
static enum err bootstrap_set_targets(struct group *g, struct why *why)
{
    const struct join_options *given = g->o->join;
    size_t seen = g->seen ? g->seen->n : 0, room = seen + given->n + 1;

    announcer_free(g->announcer); /* its threads look at the targets */
    g->announcer = NULL;
    free(g->targets);
    free(g->awake);
    g->all.targets = g->targets = calloc(room, sizeof *g->targets);
    g->awake = calloc(room, sizeof *g->awake);
    if (!g->targets || !g->awake) return why_set(why, ERR_NOMEM, "out of memory");
    for (size_t i = 0; i < seen; i++)
        snprintf(g->targets[i].at, sizeof g->targets[i].at, "%s", g->seen->all[i].at);
    for (size_t i = 0; i < given->n; i++) g->targets[seen + i] = given->targets[i];
    g->all.n = seen + given->n;
    return announcer_new(&g->announcer, &g->all, g->o->gathering, why);
}

static bool bootstrap_has_leader(void *node)
{
    return state_has_leader(node_state(node));
}

/* That DNS fails is no error: it may be starting, too. */
static enum err bootstrap_look_up(struct group *g, struct why *why)
{
    const struct discover_wait w = {.cancel_fd = g->all.asker.cancel_fd,
                                    .needless = bootstrap_has_leader,
                                    .arg = g->all.asker.node};
    const struct discover_found *found;
    enum err e = discover_find(g->o->discover, &w, &found, &g->lookup);

    g->lookup.code = e;
    if (e == ERR_CANCELLED) return ERR_OK;
    if (e)
        join_say(&g->all, LOGGER_INFO, "cluster-bootstrap", "provider lookup failed %s",
                 g->lookup.text);
    else
        g->nameless = found->nameless;
    /* Who only joins needs one node that is there, and would wait for each that is gone. */
    if (!sighting_update(g->seen, e ? NULL : found, clock_real_ms(),
                         bootstrap_gathers(g) ? SIGHTING_KEEP_MS : 0))
        return ERR_OK;
    return bootstrap_set_targets(g, why);
}

/* How many nodes the targets stand for.  *hidden: how many of those that DNS names were not
 * reached. */
static size_t bootstrap_count_targets(const struct group *g, size_t *hidden)
{
    size_t nodes;

    *hidden = 0;
    if (g->seen == NULL) return g->all.n;
    sighting_count(g->seen, &nodes, hidden);
    *hidden += g->nameless;
    return nodes + g->nameless;
}

/* --- telling the others ----------------------------------------------------------- */

static void bootstrap_add_missing(struct group *g, const char *target,
                                  const struct why *why)
{
    size_t n = strlen(g->missing);

    snprintf(g->missing + n, sizeof g->missing - n, "%s%s (%.120s)", n ? ", " : "",
             target, why->text);
}

/* A node counts once it has announced itself to itself, as to the others. */
static bool bootstrap_lacks_itself(const struct group *g)
{
    return !g->missing[0] && !gathering_has(g->o->gathering, g->join->id);
}

/* Whom this node waits for, where people look: in /readyz, and in the log. */
static void bootstrap_tell_missing(struct group *g, bool last)
{
    size_t here = gathering_count(g->o->gathering), hidden;
    unsigned expect = gathering_expect(g->o->gathering);
    char found[LIST_ROOM], text[2 * LIST_ROOM + 1000], hint[700] = "";

    (void)bootstrap_count_targets(g, &hidden);
    if (g->lookup.code)
        snprintf(hint, sizeof hint, "; %s", g->lookup.text);
    else if (bootstrap_lacks_itself(g))
        snprintf(hint, sizeof hint, "; %s lacks this node's own address",
                 g->seen ? "the DNS response" : "-join");
    else if (here >= expect && hidden >= expect)
        snprintf(hint, sizeof hint,
                 "; %zu more in DNS do not respond, and may be a cluster already: start "
                 "them, or take them out of DNS",
                 hidden);
    gathering_list(g->o->gathering, found, sizeof found);
    snprintf(text, sizeof text,
             "waiting to bootstrap a cluster: %zu of %u nodes are here: [%s]%s%s%s", here,
             expect, found, hint, g->missing[0] ? "; not reached: " : "", g->missing);
    state_set_waiting_for(node_state(g->join->asker.node), text);
    if (last)
        logger_warn(g->join->logger, "cluster-bootstrap", "%s", text);
    else if (clock_real_ms() - g->begun_ms >= TELL_MS)
        join_say(g->join, LOGGER_WARN, "cluster-bootstrap", "%s", text);
    else if (here != g->counted)
        logger_info(g->join->logger, "cluster-bootstrap", "%s", text);
    g->counted = here;
}

/* One that is down, or silent, does not keep the others from hearing of us. */
static void bootstrap_notify_all(struct group *g)
{
    char list[LIST_ROOM], failed[ADDRESS_URL_MAX] = "", target[ADDRESS_URL_MAX];
    struct why first = {0};

    g->missing[0] = '\0';
    g->opposed = false;
    gathering_next_round(g->o->gathering);
    if (g->join->n == 0 || announce_round(g->announcer, g->founds) == ERR_CANCELLED)
        return;
    for (size_t i = 0; i < g->join->n; i++) {
        struct why why;
        enum err e = announce_answer(g->announcer, i, &why);

        if (g->seen && i < g->seen->n) g->seen->all[i].reached = e == ERR_OK;
        if (e == ERR_OK) continue;
        g->opposed |= e == ERR_CONFLICT;
        address_text(&g->join->targets[i], target);
        bootstrap_add_missing(g, target, &why);
        if (first.code) continue;
        first = why;
        memcpy(failed, target, sizeof failed);
    }
    join_list(g->join, list, sizeof list);
    if (first.code)
        join_say(g->join, LOGGER_INFO, "cluster-bootstrap",
                 "failed to notify all targets: %s (failed to notify node at %s: %s, "
                 "will retry)",
                 list, failed, first.text);
    else
        join_say(g->join, LOGGER_INFO, "cluster-bootstrap",
                 "succeeded notifying all targets: %s", list);
}

/* --- founding --------------------------------------------------------------------- */

static void bootstrap_log_founded(struct group *g, const struct raft_config *c)
{
    struct buf b;

    buf_init(&b, 0);
    for (size_t i = 0; i < c->n; i++)
        buf_printf(&b, "%s{Voter %s %s}", i ? " " : "", c->members[i].id,
                   c->members[i].addr);
    if (!buf_error(&b))
        logger_info(g->join->logger, "store",
                    "cluster bootstrap successful, servers: [%.*s]", (int)b.len,
                    (const char *)b.data);
    buf_fini(&b);
}

static void bootstrap_log_refused(struct group *g, const struct why *why)
{
    if (why->code != g->refused && why->code != ERR_NOT_READY)
        logger_warn(g->join->logger, "store", "cluster bootstrap failed: %s", why->text);
    g->refused = why->code;
}

/* Two who ask for different sets at the same time may both fail: their next passes come at
 * different times. */
static bool bootstrap_agree(struct group *g, const struct raft_config *c)
{
    g->founds = gathering_cluster_id(c);
    if (gathering_founded(g->o->gathering, c)) return true;
    bootstrap_notify_all(g);
    if (!g->opposed && gathering_agreed(g->o->gathering, c)) return true;
    g->founds = 0;
    (void)!announce_round(g->announcer, 0); /* they are free again */
    return false;
}

static void bootstrap_found(struct group *g, const struct raft_config *c)
{
    struct why why = {0};
    enum err e;

    if (!raft_config_find(c, g->join->id)) return; /* others form it; then we join */
    if (!bootstrap_agree(g, c)) return;
    logger_info(g->join->logger, "store",
                "reached expected bootstrap count of %zu, starting cluster bootstrap",
                c->n);
    e = standing_bootstrap_as(node_standing(g->join->asker.node), c,
                              gathering_cluster_id(c), &why);
    if (e) {
        bootstrap_log_refused(g, &why);
        g->founds = 0;
        return;
    }
    bootstrap_log_founded(g, c);
    g->founded = true;
    gathering_close(g->o->gathering);
}

static void bootstrap_consider_founding(struct group *g)
{
    size_t known = gathering_count(g->o->gathering), hidden;
    size_t nodes = bootstrap_count_targets(g, &hidden);
    struct raft_config c;
    struct why why = {0};
    enum err e;

    if (g->founded || g->o->member || !g->woken) return;
    if (hidden >= gathering_expect(g->o->gathering)) return;
    /* With more targets than are expected the set is not settled before all were heard.
     */
    if (known < nodes && g->impatient++ < PATIENCE_PASSES) return;
    e = gathering_config(g->o->gathering, &c, &why);
    if (e) {
        bootstrap_log_refused(g, &why);
        return;
    }
    bootstrap_found(g, &c);
    raft_config_fini(&c);
}

/* --- the loop --------------------------------------------------------------------- */

static bool bootstrap_led(struct group *g)
{
    if (!state_has_leader(node_state(g->join->asker.node))) return false;
    logger_info(g->join->logger, "cluster-bootstrap", "boot operation marked done");
    return true;
}

/* Ask to be let in, but not those who are silent: each would be waited for. */
static enum err bootstrap_ask_awake(struct group *g, char via[ADDRESS_URL_MAX],
                                    struct why *why)
{
    struct join_options o = *g->join;

    o.targets = g->awake;
    o.n = 0;
    for (size_t i = 0; i < g->join->n; i++)
        if (!announce_silent(g->announcer, i)) g->awake[o.n++] = g->join->targets[i];
    if (o.n == 0 && g->lookup.code)
        return why_set(why, ERR_UNREACHABLE, "%s", g->lookup.text);
    return join_round(&o, via, why);
}

/* ERR_OK: this node is a member of a working cluster. */
static enum err bootstrap_one_pass(struct group *g, struct why *why)
{
    bool gathers = bootstrap_gathers(g);
    char via[ADDRESS_URL_MAX];
    enum err e = ERR_NO_LEADER;

    if (!g->founded) e = bootstrap_ask_awake(g, via, why);
    if (!e) {
        logger_info(g->join->logger, "cluster-bootstrap",
                    "succeeded directly joining cluster via node at %s as %s", via,
                    g->join->voter ? "voter" : "non-voter");
        return ERR_OK;
    }
    if (e == ERR_CANCELLED) return e;
    /* What is known of a cluster that there was says more than who is missing. */
    if (!g->founded && (e == ERR_NO_LEADER || !gathers))
        state_set_waiting_for(node_state(g->join->asker.node), why->text);
    if (!gathers) return e;
    bootstrap_notify_all(g);
    bootstrap_consider_founding(g); /* right away: what they have just said still holds */
    if (!g->founded && e != ERR_NO_LEADER) bootstrap_tell_missing(g, false);
    return e;
}

static enum err bootstrap_give_up(struct group *g, struct why *why)
{
    if (!bootstrap_gathers(g) || g->founded)
        return why_set(why, ERR_TIMEOUT,
                       "boot timeout: the cluster has no leader. Start its other nodes, "
                       "and this one again");
    bootstrap_tell_missing(g, true);
    if (bootstrap_lacks_itself(g) && g->seen == NULL)
        return why_set(why, ERR_TIMEOUT,
                       "boot timeout: -join lacks this node's own address, %s. Start "
                       "every node with the addresses of all",
                       g->join->raft_addr);
    return why_set(why, ERR_TIMEOUT,
                   "boot timeout: not all nodes were there in time (the line above says "
                   "which were). Start them all, and this one again; "
                   "-bootstrap-expect-timeout is how long they wait for one another");
}

/* Addresses from DNS may be of nodes that are gone, also after hours, and even the only one:
 * seldom is one of them waited for longer. */
static struct join_options bootstrap_in_pass(const struct group *g, unsigned pass)
{
    struct join_options o = g->all;
    uint32_t ms = pass % LONG_ROUND == LONG_ROUND - 1 ? LONG_CONNECT_MS : CONNECT_MS;

    if (g->seen == NULL) return join_in_round(&g->all, pass);
    if (o.asker.connect_ms == 0 || o.asker.connect_ms > ms) o.asker.connect_ms = ms;
    return o;
}

static enum err bootstrap_run_passes(struct group *g, struct why *why)
{
    struct pollfd failed = {.fd = g->o->failed_fd, .events = POLLIN};
    uint64_t pause = 1;
    unsigned pass = 0;

    for (;;) {
        if (!bootstrap_pause_until_pass(g, pause) &&
            !state_has_leader(node_state(g->o->join->asker.node)))
            return poll(&failed, 1, 0) == 1
                       ? why_set(why, ERR_CLOSED, "the node has failed")
                       : why_set(why, ERR_CANCELLED, "boot canceled");
        if (bootstrap_led(g)) return ERR_OK;
        if (clock_real_ms() >= g->end_ms) return bootstrap_give_up(g, why);
        if (g->seen && bootstrap_look_up(g, why)) return why->code;
        *g->join = bootstrap_in_pass(g, pass++);
        g->join->asker.until_led = g->o->member; /* that is all it waits for */
        if (bootstrap_one_pass(g, why) == ERR_OK) return ERR_OK;
        pause = PASS_MS + rand_below(&g->rand, PASS_MS);
    }
}

enum err bootstrap_group(const struct bootstrap_options *o, struct why *why)
{
    struct join_options join = *o->join;
    struct group g = {.o = o, .all = join, .join = &join, .begun_ms = clock_real_ms()};
    enum err e;

    rand_init(&g.rand, rand_entropy());
    g.end_ms = o->timeout_ns ? g.begun_ms + o->timeout_ns / 1000000 : UINT64_MAX;
    if (o->member && o->gathering) gathering_close(o->gathering);
    if (o->discover) g.seen = calloc(1, sizeof *g.seen);
    e = g.seen || !o->discover ? bootstrap_set_targets(&g, why)
                               : why_set(why, ERR_NOMEM, "out of memory");
    if (!e) e = bootstrap_run_passes(&g, why);
    announcer_free(g.announcer);
    free(g.awake);
    free(g.targets);
    free(g.seen);
    return e;
}
