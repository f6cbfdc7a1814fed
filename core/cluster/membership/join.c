/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/join.h"

#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "core/base/clock.h"
#include "core/base/fnv.h"
#include "core/base/logger.h"
#include "core/base/repeats.h"
#include "core/base/text.h"
#include "core/cluster/membership/join_http.h"
#include "core/node/runtime/node.h"

enum {
    REDIRECTS_MAX = 10,
    LIST_ROOM = 2048,
    LINE_ROOM = 2 * LIST_ROOM + 512,
    FIRST_CONNECT_MS = 2000,
    DOUBLINGS = 10
};

void join_say(const struct join_options *o, enum logger_level level,
              const char *component, const char *fmt, ...)
{
    char text[LINE_ROOM], more[REPEATS_MORE] = "";
    va_list args;

    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (o->said &&
        !repeats_tell(o->said, 0, fnv_text(FNV_BEGIN, text), clock_real_ms(), more))
        return;
    logger_log(o->logger, level, component, "%s%s", text, more);
}

bool join_pause(const struct asker *a, uint64_t ms)
{
    uint64_t end = clock_real_ms() + ms;
    struct pollfd fd = {.fd = a->cancel_fd, .events = POLLIN};

    for (;;) {
        uint64_t now = clock_real_ms();

        if (fd.revents) return false;
        if (now >= end) return true;
        (void)poll(&fd, 1, end - now > 60000 ? 60000 : (int)(end - now));
    }
}

void join_list(const struct join_options *o, char *out, size_t cap)
{
    char one[ADDRESS_URL_MAX];
    size_t n = 0;

    for (size_t i = 0; i < o->n && n < cap; i++) {
        address_text(&o->targets[i], one);
        n += (size_t)snprintf(out + n, cap - n, "%s%s", i ? " " : "[", one);
    }
    if (n < cap) snprintf(out + n, cap - n, "%s", o->n ? "]" : "[]");
}

/* Ask the node at addr, and whom it names, until one leads. */
static enum err join_through(const struct join_options *o, const struct address *t,
                             const char *addr, struct why *why)
{
    Rqlite__JoinRequest q = RQLITE__JOIN_REQUEST__INIT;
    char at[ASK_ADDR_MAX], next[ASK_ADDR_MAX];
    struct asker asker = o->asker;
    struct node_progress mine;

    asker.only_to_voters = t->learned;
    node_progress(o->asker.node, &mine);
    q.id = (char *)o->id; /* packed, not changed */
    q.addr = (char *)o->raft_addr;
    q.assignment = mine.assignment;
    q.voter = mine.assignment ? mine.wants_vote : o->voter;
    q.last_index = mine.last_index;
    q.config_index = mine.config_index;
    q.commit_index = mine.commit_index;
    q.commit_term = mine.commit_term;
    q.cluster_id = mine.cluster_id;
    q.directory = mine.directory;
    q.again = o->told_ms > 0;
    q.told_ms = o->told_ms;
    q.served = o->served;
    q.key.data = (uint8_t *)standing_public_key(node_standing(o->asker.node));
    q.key.len = q.key.data ? NODE_KEY_BYTES : 0;
    snprintf(at, sizeof at, "%s", addr);
    for (int i = 0; i <= REDIRECTS_MAX; i++) {
        enum err e = ask_join(&asker, at, &q, next, why);

        if (e == ERR_NO_LEADER) return why_set(why, e, "no leader");
        if (e != ERR_NOT_LEADER) return e;
        memcpy(at, next, sizeof at);
    }
    return why_set(why, ERR_UNREACHABLE, "max redirects exceeded");
}

enum err join_raft_address(const struct join_options *o, const struct address *t,
                           char out[ASK_ADDR_MAX], struct why *why)
{
    if (!t->http) {
        snprintf(out, ASK_ADDR_MAX, "%s", t->at);
        return ERR_OK;
    }
    return join_http_find(o, t, out, why);
}

static enum err join_target(const struct join_options *o, const struct address *t,
                            struct why *why)
{
    char addr[ASK_ADDR_MAX];
    struct address as;
    enum err e = join_raft_address(o, t, addr, why);

    if (!e) e = join_through(o, t, addr, why);
    if (e == ERR_UNSUPPORTED && !t->http && !t->learned && join_http_serves(o, t, &as)) {
        logger_info(o->logger, "cluster-join",
                    "join address %s serves HTTP%s, better give a node's Raft address",
                    t->at, as.https ? "S" : "");
        return join_target(o, &as, why);
    }
    /* Where only the HTTP port can be reached, the old way may still lead in.  It cannot
     * say that somebody only asks again. */
    if (e && e != ERR_CANCELLED && t->http && o->told_ms == 0 &&
        !node_follow_cluster(o->asker.node) && join_http_post(o, t, why) == ERR_OK)
        e = ERR_OK;
    return e;
}

struct join_options join_in_round(const struct join_options *o, unsigned round)
{
    uint32_t ms = FIRST_CONNECT_MS << (round < DOUBLINGS ? round : DOUBLINGS);
    struct join_options now = *o;

    if (o->n > 1 && ms < (o->asker.connect_ms ? o->asker.connect_ms : ASK_CONNECT_MS))
        now.asker.connect_ms = ms;
    return now;
}

enum err join_round(const struct join_options *o, char via[ADDRESS_URL_MAX],
                    struct why *why)
{
    struct why told = {.code = ERR_UNREACHABLE};

    for (size_t i = 0; i < o->n; i++) {
        struct why cause = {0};
        const char *hint = "";
        enum err e;

        address_text(&o->targets[i], via);
        e = join_target(o, &o->targets[i], &cause);
        if (!e) return ERR_OK;
        if (e == ERR_CANCELLED) return why_set(why, e, "join operation canceled");
        if (e == ERR_NOT_FOUND && o->told_ms && !o->targets[i].http)
            return why_set(why, e, "%s", cause.text);
        /* A certificate that was refused is ERR_UNREACHABLE. */
        if (cause.code == ERR_UNAUTHORIZED && o->asker.user == NULL)
            hint = " (did you forget to set -join-as?)";
        join_say(o, LOGGER_INFO, "cluster-join", "failed to join via node at %s: %s%s",
                 via, cause.text, hint);
        if (told.code == ERR_NO_LEADER) continue;
        /* Prefer a target that has lost its quorum to those that only wait as we do. */
        (void)why_set(&told,
                      cause.code == ERR_NO_MAJORITY ? ERR_NO_LEADER : ERR_UNREACHABLE,
                      "failed to join via node at %s: %s%s", via, cause.text, hint);
    }
    if (o->n > 0 && node_follow_cluster(o->asker.node))
        return why_set(why, ERR_CANCELLED, "join operation canceled");
    return why_set(why, told.code, "%s", told.text);
}

/* Waits for one interval. A member that has a leader keeps trying meanwhile, because its
 * attempt may only have met an election. ERR_TIMEOUT: the next attempt is due. */
static enum err join_between_attempts(const struct join_options *o, bool was_led,
                                      char via[ADDRESS_URL_MAX])
{
    enum { LOOK_MS = 50, RETRY_MS = 1000 };
    uint64_t now = clock_real_ms(), retry = was_led ? now + RETRY_MS : now;
    const uint64_t end = now + o->interval_ns / 1000000;

    for (; now < end; now = clock_real_ms()) {
        if (now >= retry && state_has_leader(node_state(o->asker.node))) {
            enum err e = join_round(o, via, NULL);

            if (!e || e == ERR_CANCELLED) return e;
            retry = clock_real_ms() + RETRY_MS;
        } else if (!join_pause(&o->asker, end - now < LOOK_MS ? end - now : LOOK_MS)) {
            return ERR_CANCELLED;
        }
    }
    return ERR_TIMEOUT;
}

enum err join_cluster(const struct join_options *o, struct why *why)
{
    char via[ADDRESS_URL_MAX], list[LIST_ROOM], pause[TEXT_DURATION_MAX] = "";
    struct why told = {.text = "no attempt was to be made"};

    join_list(o, list, sizeof list);
    text_duration(pause, (int64_t)o->interval_ns);
    for (unsigned i = 1; i <= o->attempts; i++) {
        struct join_options now = join_in_round(o, i - 1);
        const bool was_led = state_has_leader(node_state(o->asker.node));
        enum err e;

        told = (struct why){0};
        e = join_round(&now, via, &told);
        if (e && e != ERR_CANCELLED) {
            state_set_waiting_for(node_state(o->asker.node), told.text);
            if (i == o->attempts) break;
            join_say(o, LOGGER_INFO, "cluster-join",
                     "failed to join cluster at %s, sleeping %s before retry", list,
                     pause);
            e = join_between_attempts(&now, was_led, via);
        }
        if (!e) {
            logger_info(o->logger, "rqlited", "successfully joined cluster at %s", via);
            return ERR_OK;
        }
        if (e == ERR_CANCELLED) return why_set(why, e, "join operation canceled");
    }
    logger_info(o->logger, "cluster-join",
                "failed to join cluster at %s, after %u attempt(s)", list, o->attempts);
    return why_set(why, ERR_UNREACHABLE, "%s", told.text);
}
