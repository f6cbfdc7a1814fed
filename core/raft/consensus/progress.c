/* SPDX-License-Identifier: MIT */
/* What a leader knows of one peer: how far its log agrees, what is on the way, when it
 * was heard. */
#include <stdlib.h>
#include <string.h>

#include "core/raft/consensus/internal.h"

static int progress_compare(const void *id, const void *peer)
{
    return strcmp(id, ((const struct progress *)peer)->id);
}

/* Peers are in the configuration's order. */
struct progress *progress_find(struct raft *r, const char *id)
{
    if (r->peers.n == 0) return NULL;
    return bsearch(id, r->peers.at, r->peers.n, sizeof *r->peers.at, progress_compare);
}

static void progress_init(struct progress *p, const struct raft *r,
                          const struct raft_member *m)
{
    memset(p, 0, sizeof *p);
    raft_copy_id(p->id, m->id);
    p->mode = PROGRESS_PROBE;
    p->mode_ms = r->now_ms;
    p->next = r->log.last + 1; /* a guess; most followers are nearly up to date */
}

void progress_rebuild(struct raft *r)
{
    const struct raft_config *c = member_config(r);
    struct progress *at = calloc(c->n + 1, sizeof *at);
    size_t n = 0;

    if (!at) {
        r->failed = true;
        return;
    }
    for (size_t i = 0; i < c->n; i++) {
        const struct raft_member *m = &c->members[i];
        struct progress *known = progress_find(r, m->id);
        if (strcmp(m->id, r->id) == 0) continue;
        if (known && raft_same_directory(known->listed, m->directory) &&
            !raft_is_copy(known->listed, m->directory)) /* it may have less */
            at[n] = *known;
        else
            progress_init(&at[n], r, m);
        at[n].listed = m->directory;
        at[n++].voter = m->voter;
    }
    read_lease_outlast_dropped(r);
    free(r->peers.at);
    r->peers.at = at;
    r->peers.n = n;
    read_lease_configure(r);
}

static void progress_clear_flight(struct progress *p)
{
    p->flight_head = p->flight_n = p->flight_bytes = 0;
}

void progress_probe(const struct raft *r, struct progress *p, uint64_t next, bool bare)
{
    p->mode = PROGRESS_PROBE;
    p->mode_ms = r->now_ms;
    p->next = next > p->match ? next : p->match + 1;
    p->retry_ms = 0; /* the pause was for what did not work before */
    p->waiting = false;
    p->bare = bare;
    progress_clear_flight(p);
}

void progress_pipeline(const struct raft *r, struct progress *p)
{
    p->mode = PROGRESS_PIPELINE;
    p->mode_ms = r->now_ms;
    p->waiting = p->bare = false;
}

bool progress_window_open(const struct raft *r, const struct progress *p)
{
    return p->flight_n < INFLIGHT_MAX && p->flight_bytes < r->o.max_inflight_bytes;
}

void progress_sent(const struct raft *r, struct progress *p, uint64_t last, size_t bytes)
{
    p->flight[(p->flight_head + p->flight_n) % INFLIGHT_MAX] =
        (struct inflight){last, bytes, r->now_ms};
    p->flight_n++;
    p->flight_bytes += bytes;
    p->next = last + 1;
}

void progress_match(struct progress *p, uint64_t match)
{
    if (match > p->match) {
        p->match = match;
        p->failed_sends = 0;
    }
    if (p->next <= p->match) p->next = p->match + 1;
    while (p->flight_n > 0 && p->flight[p->flight_head].last <= p->match) {
        p->flight_bytes -= p->flight[p->flight_head].bytes;
        p->flight_head = (p->flight_head + 1) % INFLIGHT_MAX;
        p->flight_n--;
    }
}

bool progress_answers(const struct raft *r, const struct progress *p)
{
    return r->now_ms - p->heard_ms <= r->o.heartbeat_ms;
}

bool progress_is_current(const struct raft *r, const struct progress *p)
{
    if (p->mode != PROGRESS_PIPELINE || p->next <= r->log.last || !progress_answers(r, p))
        return false;
    return !p->flight_n ||
           r->now_ms - p->flight[p->flight_head].sent_ms < r->o.election_ms;
}

/* Silence also counts: the connection may still hold entries that a change of mode or term
 * has removed from the flight, or TCP may be retransmitting. */
bool progress_is_backlogged(const struct raft *r, const struct progress *p)
{
    const uint64_t heard_ms = p->heard_ms > r->since_ms ? p->heard_ms : r->since_ms;

    /* A path that drops large packets passes heartbeats, which must not keep this node leading. */
    if (p->failed_sends >= FAILED_SENDS_MAX || raft_mutated(RAFT_MUT_NO_EXPRESS))
        return false;
    return p->flight_bytes > BACKLOG_BYTES ||
           r->now_ms - heard_ms >= 2 * (uint64_t)r->interval_ms;
}

/* A transfer can overflow a router's queue, which stalls every connection through it until TCP
 * has retransmitted. */
uint32_t progress_grace_ms(const struct raft *r, const struct progress *p)
{
    if (p->flight_bytes <= BACKLOG_BYTES || p->heard_ms <= p->contact_ms) return 0;
    const uint64_t round_trip_ms = p->heard_ms - p->contact_ms;

    return GRACE_ROUND_TRIPS * (uint32_t)(round_trip_ms < r->o.heartbeat_ms
                                              ? round_trip_ms
                                              : r->o.heartbeat_ms);
}

uint64_t progress_due_ms(const struct raft *r, const struct progress *p)
{
    uint64_t commit = read_lease_commit_for(r, p);
    uint64_t usable = p->next - 1 < commit ? p->next - 1 : commit;

    /* A commit index that the peer could already use is not kept back for a whole
     * interval. */
    const bool commits = p->mode != PROGRESS_SNAPSHOT && p->commit_sent < usable;
    /* Reads at a lease holder wait for it. */
    const uint32_t commit_ms = p->lease.until_ms ? 0 : r->o.commit_ms;
    /* Behind a backlog they would only pile up, and express heartbeats renew the lease. */
    const uint32_t interval_ms =
        p->flight_bytes > BACKLOG_BYTES ? r->interval_ms : read_lease_interval_ms(r, p);

    return p->sent_ms + (commits && commit_ms < interval_ms ? commit_ms : interval_ms);
}

/* Express heartbeats have their own timer, because appends postpone the ordinary ones. */
uint64_t progress_prompt_due_ms(const struct raft *r, const struct progress *p)
{
    const uint64_t read_ms = read_due_ms(r, p);

    if (!progress_is_backlogged(r, p)) return read_ms;
    const uint64_t due_ms = p->prompt_ms + read_lease_interval_ms(r, p);

    return read_ms < due_ms ? read_ms : due_ms;
}

bool raft_peer(const struct raft *r, size_t i, struct raft_peer_view *out)
{
    const struct progress *p;
    const struct raft_member *m;

    if (r->role != RAFT_LEADER || i >= r->peers.n) return false;
    p = &r->peers.at[i];
    m = raft_config_find(member_config(r), p->id);
    *out = (struct raft_peer_view){.id = p->id,
                                   .addr = m ? m->addr : "",
                                   .voter = p->voter,
                                   .match = p->match,
                                   .next = p->next,
                                   .last_contact_ms = p->heard_ms,
                                   .round_trip_ms = p->heard_ms - p->contact_ms,
                                   .fitness = p->fitness,
                                   .current = progress_is_current(r, p),
                                   .answers = progress_answers(r, p),
                                   .snapshotting = p->mode == PROGRESS_SNAPSHOT,
                                   .lease = {p->lease.until_ms, p->lease.expiries,
                                             p->lease.rounds, p->lease.delay_ms}};
    return true;
}
