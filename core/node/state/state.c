/* SPDX-License-Identifier: MIT */
/* Publishes the node loop's facts and member list to other threads. */
#include "core/node/state/internal.h"

#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/clock.h"

enum { ELECTION_MS = 3000 }; /* most elections take less */

enum err state_new(struct node_state **out, const struct state_options *o,
                   struct why *why)
{
    struct node_state *s = *out = calloc(1, sizeof *s);

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    s->o = *o;
    s->wants_vote = o->wants_vote;
    s->conditions = 1u << NODE_CLOSED;
    raft_config_init(&s->members);
    pthread_mutex_init(&s->lock, NULL);
    clock_cond_init(&s->leader_changed);
    return ERR_OK;
}

void state_free(struct node_state *s)
{
    if (!s) return;
    raft_config_fini(&s->members);
    pthread_cond_destroy(&s->leader_changed);
    pthread_mutex_destroy(&s->lock);
    free(s);
}

uint64_t state_now_ms(const struct node_state *s)
{
    return clock_mono_ns(s->o.clock) / 1000000;
}

struct node_identity *state_identity(struct node_state *s)
{
    return &s->identity;
}

/* --- facts ------------------------------------------------------------------------ */

static void state_store_latest(struct node_state *s)
{
    uint64_t sequence = atomic_load_explicit(&s->sequence, memory_order_relaxed);

    atomic_store_explicit(&s->sequence, sequence + 1, memory_order_relaxed);
#pragma GCC unroll 16
    for (size_t i = 0; i < FACT_WORDS; i++) {
        uint64_t word;

        memcpy(&word, (const char *)&s->latest + i * sizeof word, sizeof word);
        atomic_store_explicit(&s->words[i], word, memory_order_release);
    }
    atomic_store(&s->sequence, sequence + 2);
}

void state_read(const struct node_state *s, struct node_facts *out)
{
    for (;; sched_yield()) {
        uint64_t sequence = atomic_load(&s->sequence);

#pragma GCC unroll 16
        for (size_t i = 0; i < FACT_WORDS; i++) {
            uint64_t word = atomic_load_explicit(&s->words[i], memory_order_acquire);

            memcpy((char *)out + i * sizeof word, &word, sizeof word);
        }
        if (sequence % 2 == 0 && sequence == atomic_load(&s->sequence)) return;
    }
}

/* The awaited index stays until it is applied, since under load there is always a newer one.
 * state_data_ms() relies on the order of the stores. */
static void state_advance_data_age(struct node_state *s, const struct node_facts *f)
{
    if (state_applied_index(s) < atomic_load(&s->awaited_commit)) return;
    atomic_store(&s->data_ms, atomic_load(&s->awaited_ms));
    atomic_store(&s->awaited_commit, f->leader_commit);
    atomic_store(&s->awaited_ms, f->leader_commit_ms);
}

uint64_t state_data_ms(const struct node_state *s)
{
    uint64_t awaited_ms = atomic_load(&s->awaited_ms);
    bool applied = state_applied_index(s) >= atomic_load(&s->awaited_commit);

    return applied ? awaited_ms : atomic_load(&s->data_ms);
}

void state_reset_data_age(struct node_state *s)
{
    atomic_store(&s->data_ms, 0);
    atomic_store(&s->awaited_ms, 0);
    atomic_store(&s->awaited_commit, 0);
}

void state_publish(struct node_state *s, const struct node_facts *facts)
{
    const struct node_facts before = s->latest;

    if (before.has_leader && !facts->has_leader)
        atomic_store(&s->leader_lost_ms, state_now_ms(s));
    if (!before.has_leader && facts->has_leader) s->leader_found_ms = state_now_ms(s);
    s->latest = *facts;
    if (facts->turned_away) { /* heartbeats without entries make nothing fresh */
        s->latest.last_contact_ms = before.last_contact_ms;
        s->latest.in_touch_ms = before.in_touch_ms;
    }
    state_store_latest(s);
    if (facts->has_leader && facts->leader_commit_ms && !atomic_load(&s->first_commit))
        atomic_store(&s->first_commit, facts->leader_commit);
    if (!facts->turned_away) state_advance_data_age(s, facts);
    if (facts->caught_up == before.caught_up) return;
    pthread_mutex_lock(&s->lock);
    pthread_cond_broadcast(&s->leader_changed);
    pthread_mutex_unlock(&s->lock);
}

void state_end_lease(struct node_state *s)
{
    s->latest.lease_end_ms = 0;
    state_store_latest(s);
}

/* The flags share the last word, so reading one of them needs no retry. */
static struct node_facts state_flags(const struct node_state *s)
{
    uint64_t word = atomic_load(&s->words[FACT_WORDS - 1]);
    struct node_facts f = {0};

    _Static_assert(offsetof(struct node_facts, leader) == sizeof f - sizeof word,
                   "the flags must fit the last word");
    memcpy((char *)&f + sizeof f - sizeof word, &word, sizeof word);
    return f;
}

bool state_is_leader(const struct node_state *s)
{
    return state_flags(s).leader;
}

bool state_is_caught_up(const struct node_state *s)
{
    return state_flags(s).caught_up;
}

bool state_has_leader(const struct node_state *s)
{
    return !state_is_set(s, NODE_CLOSED) && state_flags(s).has_leader;
}

uint64_t state_term(const struct node_state *s)
{
    struct node_facts f;

    state_read(s, &f);
    return f.term;
}

uint64_t state_commit_index(const struct node_state *s)
{
    struct node_facts f;

    state_read(s, &f);
    return f.commit;
}

bool state_awaits_successor(const struct node_state *s)
{
    struct node_facts f;

    state_read(s, &f);
    return f.handed_over && state_had_leader(s);
}

bool state_had_leader(const struct node_state *s)
{
    uint64_t lost_ms = atomic_load(&s->leader_lost_ms);

    return !state_is_set(s, NODE_CLOSED) && lost_ms > 0 &&
           state_now_ms(s) < lost_ms + ELECTION_MS;
}

bool state_hears_leader(const struct node_state *s)
{
    struct node_facts f;

    state_read(s, &f);
    return state_now_ms(s) - f.last_contact_ms <= s->o.heartbeat_ms / 2;
}

uint64_t state_leader_found_ms(const struct node_state *s)
{
    return s->leader_found_ms;
}

/* --- members ---------------------------------------------------------------------- */

void state_publish_members(struct node_state *s, const struct raft_config *config,
                           const char *leader_id, const char *leader_addr)
{
    const struct raft_member *me = raft_config_find(config, s->o.id);
    struct raft_config copy;

    raft_config_init(&copy);
    (void)!raft_config_copy(
        &copy, &(struct raft_config){.members = config->members, .n = config->n});
    copy.index = config->index;
    atomic_store(&s->voter, me && me->voter);
    pthread_mutex_lock(&s->lock);
    snprintf(s->leader_id, sizeof s->leader_id, "%s", leader_id);
    snprintf(s->leader_addr, sizeof s->leader_addr, "%s", leader_addr);
    raft_config_fini(&s->members);
    s->members = copy;
    pthread_cond_broadcast(&s->leader_changed);
    pthread_mutex_unlock(&s->lock);
}

bool state_leader(struct node_state *s, char *id, size_t id_size, char *addr,
                  size_t addr_size)
{
    pthread_mutex_lock(&s->lock);
    snprintf(id, id_size, "%s", s->leader_id);
    snprintf(addr, addr_size, "%s", s->leader_addr);
    pthread_mutex_unlock(&s->lock);
    return id[0] != '\0';
}

enum err state_members(struct node_state *s, struct raft_config *out)
{
    raft_config_init(out);
    pthread_mutex_lock(&s->lock);
    enum err e = raft_config_copy(out, &s->members);
    pthread_mutex_unlock(&s->lock);
    if (e) raft_config_fini(out);
    return e;
}

bool state_own_member(struct node_state *s, struct raft_member *out)
{
    pthread_mutex_lock(&s->lock);
    const struct raft_member *me = raft_config_find(&s->members, s->o.id);
    if (me) *out = *me;
    pthread_mutex_unlock(&s->lock);
    return me != NULL;
}

bool state_is_voter(const struct node_state *s)
{
    return atomic_load(&s->voter);
}

bool state_wants_to_vote(const struct node_state *s)
{
    return atomic_load(&s->wants_vote);
}

void state_set_wants_to_vote(struct node_state *s, bool wants)
{
    atomic_store(&s->wants_vote, wants);
}

bool state_wait_ready(struct node_state *s, unsigned timeout_ms)
{
    struct timespec until;
    int rc = 0;
    bool ready;

    clock_gettime(CLOCK_MONOTONIC, &until);
    uint64_t ns = (uint64_t)until.tv_nsec + (uint64_t)timeout_ms * 1000000;
    until.tv_sec += (time_t)(ns / 1000000000);
    until.tv_nsec = (long)(ns % 1000000000);
    pthread_mutex_lock(&s->lock);
    for (;;) {
        const struct node_facts f = state_flags(s);

        ready = f.has_leader && (!f.leader || f.caught_up);
        if (ready || rc != 0 || state_is_set(s, NODE_FAILED)) break;
        rc = pthread_cond_timedwait(&s->leader_changed, &s->lock, &until);
    }
    pthread_mutex_unlock(&s->lock);
    return ready;
}

/* --- the cluster's health ---------------------------------------------------------- */

void state_publish_vitals(struct node_state *s, const struct node_vitals *vitals)
{
    pthread_mutex_lock(&s->lock);
    s->vitals = *vitals;
    pthread_mutex_unlock(&s->lock);
}

bool state_vitals(struct node_state *s, struct node_vitals *out)
{
    pthread_mutex_lock(&s->lock);
    *out = s->vitals;
    pthread_mutex_unlock(&s->lock);
    const uint64_t now_ms = state_now_ms(s);

    out->time_unix_ms =
        (int64_t)((uint64_t)out->time_unix_ms + now_ms - out->published_ms);
    if (now_ms >= out->valid_until_ms) *out = (struct node_vitals){0};
    out->split |= state_is_split(s);
    return out->voters > 0;
}

void state_set_split(struct node_state *s, bool split)
{
    atomic_store(&s->split, split);
}

bool state_is_split(const struct node_state *s)
{
    return atomic_load(&s->split);
}

void state_renew_kept_quorum(struct node_state *s, uint64_t until_ms)
{
    atomic_store(&s->quorum_kept_until_ms, until_ms);
}

bool state_has_kept_quorum(struct node_state *s)
{
    const uint64_t until_ms = atomic_load(&s->quorum_kept_until_ms);

    return until_ms && state_now_ms(s) < until_ms;
}

void state_set_certificate_expiry(struct node_state *s, int64_t at_unix)
{
    atomic_store(&s->certificate_expiry_unix, at_unix);
}

int64_t state_certificate_expiry(const struct node_state *s)
{
    return atomic_load(&s->certificate_expiry_unix);
}

struct lineage state_lineage(const struct node_state *s)
{
    struct node_facts f;

    state_read(s, &f);
    return lineage_at(s->identity.cluster_id, f.last_index);
}

/* --- why there is no leader ------------------------------------------------------- */

static void state_copy_text(struct node_state *s, char *to, size_t size, const char *from)
{
    pthread_mutex_lock(&s->lock);
    size_t len = strnlen(from, size - 1);

    memcpy(to, from, len);
    to[len] = '\0';
    pthread_mutex_unlock(&s->lock);
}

void state_set_diagnosis(struct node_state *s, const char *text)
{
    state_copy_text(s, s->diagnosis, sizeof s->diagnosis, text);
}

void state_diagnosis(struct node_state *s, char *out, size_t size)
{
    state_copy_text(s, out, size, s->diagnosis);
}

void state_set_waiting_for(struct node_state *s, const char *text)
{
    state_copy_text(s, s->waiting_for, sizeof s->waiting_for, text);
}

void state_why_no_leader(struct node_state *s, char *out, size_t size)
{
    state_diagnosis(s, out, size);
    if (!out[0]) state_copy_text(s, out, size, s->waiting_for);
}

void state_explain_no_leader(struct node_state *s, struct why *why)
{
    char reason[sizeof why->text];

    if (why->code != ERR_NO_LEADER) return;
    state_why_no_leader(s, reason, sizeof reason);
    if (reason[0]) (void)why_set(why, ERR_NO_LEADER, "leader not found: %.490s", reason);
}
