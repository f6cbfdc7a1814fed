/* SPDX-License-Identifier: MIT */
#include "clients/run/common/known_cluster.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>

#include "clients/run/common/config.h"
#include "core/base/clock.h"

enum { RIVAL_MS = 15000 }; /* the launcher looks again within that time */

static struct {
    pthread_mutex_t mutex;
    struct lineage newest;
    struct lineage_rivals rivals;
    struct lineage probed; /* last, on an old server */
    uint64_t rival_id, rival_until_ms;
    const char *record;
    atomic_bool servers_are_old;
    void (*on_change)(void);
} known = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static void known_cluster_lock(void)
{
    pthread_mutex_lock(&known.mutex);
}

static void known_cluster_unlock(void)
{
    pthread_mutex_unlock(&known.mutex);
}

__attribute__((constructor)) static void known_cluster_init(void)
{
    pthread_atfork(known_cluster_lock, known_cluster_unlock, known_cluster_unlock);
}

struct lineage known_cluster_get(void)
{
    known_cluster_lock();
    struct lineage newest = known.newest;

    known_cluster_unlock();
    return newest;
}

void known_cluster_note(struct lineage seen)
{
    if (!seen.recoveries || config.any_cluster) return;
    known_cluster_lock();
    bool changed = lineage_advance(&known.newest, &known.rivals, seen);

    if (lineage_is_rival(&known.rivals, seen) &&
        seen.cluster_id != known.newest.cluster_id) {
        known.rival_id = seen.cluster_id;
        known.rival_until_ms = clock_real_ms() + RIVAL_MS;
    }
    known_cluster_unlock();
    if (changed && known.on_change) known.on_change();
}

void known_cluster_adopt(struct lineage chosen)
{
    if (!chosen.recoveries || config.any_cluster) return;
    known_cluster_lock();
    bool changed = lineage_adopt(&known.newest, chosen);

    known_cluster_unlock();
    if (changed && known.on_change) known.on_change();
}

struct lineage_rivals known_cluster_rivals(void)
{
    known_cluster_lock();
    const struct lineage_rivals rivals = known.rivals;

    known_cluster_unlock();
    return rivals;
}

void known_cluster_add_rivals(const struct lineage_rivals *rivals)
{
    known_cluster_lock();
    for (size_t i = LINEAGE_RIVALS; i-- > 0;)
        lineage_add_rival(&known.rivals, rivals->ids[i]);
    known_cluster_unlock();
}

const char *known_cluster_refusal(struct lineage seen)
{
    known_cluster_lock();
    const char *refusal = lineage_refusal(known.newest, &known.rivals, seen);

    known_cluster_unlock();
    return refusal;
}

bool known_cluster_is_candidate(struct lineage seen)
{
    known_cluster_lock();
    const bool is_candidate = lineage_is_candidate(known.newest, &known.rivals, seen);

    known_cluster_unlock();
    return is_candidate;
}

void known_cluster_compare(struct lineage kept, struct lineage seen)
{
    known_cluster_lock();
    lineage_compare(known.newest, &known.rivals, kept, seen);
    known_cluster_unlock();
}

bool known_cluster_has_rival(void)
{
    known_cluster_lock();
    bool has_rival = known.rival_id != known.newest.cluster_id &&
                     clock_real_ms() < known.rival_until_ms;

    known_cluster_unlock();
    return has_rival;
}

void known_cluster_set_record(const char *path)
{
    known.record = path;
}

void known_cluster_explain(struct lineage refused, const char *cause, struct why *why)
{
    const bool is_replaced = lineage_is_older(refused, known_cluster_get());
    char text[sizeof why->text];

    snprintf(text, sizeof text, "%.120s%s%s%s%s", cause ? cause : "",
             cause ? "; another responds: " : "",
             is_replaced ? LINEAGE_REFUSAL : LINEAGE_CONTESTED_REFUSAL,
             is_replaced ? "; the recovery is recorded in " : "",
             !is_replaced   ? ""
             : known.record ? known.record
                            : "the launcher, until it restarts");
    why_set(why, ERR_UNREACHABLE, "%s", text);
}

void known_cluster_observe(void (*on_change)(void))
{
    known.on_change = on_change;
}

void known_cluster_expect_old_servers(bool are_old)
{
    known.servers_are_old = are_old;
}

bool known_cluster_has_old_servers(void)
{
    return known.servers_are_old;
}

static bool known_cluster_on_identity(void *identity, const void *message)
{
    *(Pb__IdentifyResponse *)identity = *(const Pb__IdentifyResponse *)message;
    return true;
}

static bool known_cluster_on_position(void *position, const void *message)
{
    *(uint64_t *)position = ((const Pb__ChangesResponse *)message)->position;
    return false;
}

/* An old server shows its log index only at the start of a change stream, which needs no leader.
 * Cancelling that stream ends its channel. 0 if the server has no change streams. */
static bool known_cluster_read_index(const struct channel *channel, uint64_t *index,
                                     struct call_outcome *outcome)
{
    Pb__ChangesRequest request = PB__CHANGES_REQUEST__INIT;
    struct call call = {.method = CHANNEL_METHOD("Changes"),
                        .request = &request.base,
                        .response_type = &pb__changes_response__descriptor,
                        .context = index,
                        .on_response = known_cluster_on_position};
    struct channel *second = channel_open_another(channel, &call.outcome.why);

    *index = 0;
    if (second) {
        channel_call(second, &call);
        channel_close(second);
    }
    if (call.outcome.status == GRPC_CANCELLED ||
        call.outcome.failure == PB__FAILURE__REJECTED)
        return true;
    *outcome = (struct call_outcome){.status = GRPC_UNAVAILABLE,
                                     .failure = PB__FAILURE__NOT_EXECUTED,
                                     .why = call.outcome.why};
    return false;
}

bool known_cluster_probe(struct channel *channel, struct lineage *out,
                         struct call_outcome *outcome)
{
    Pb__IdentifyRequest request = PB__IDENTIFY_REQUEST__INIT;
    Pb__IdentifyResponse identity = PB__IDENTIFY_RESPONSE__INIT;
    struct call call = {.method = CHANNEL_METHOD("Identify"),
                        .request = &request.base,
                        .response_type = &pb__identify_response__descriptor,
                        .context = &identity,
                        .on_response = known_cluster_on_identity};
    uint64_t index;

    *out = (struct lineage){0};
    bool is_usable = channel_call(channel, &call);

    *outcome = call.outcome;
    if (outcome->failure != PB__FAILURE__REJECTED)
        outcome->failure = PB__FAILURE__NOT_EXECUTED;
    if (!is_usable) outcome->status = GRPC_NO_STATUS;
    if (outcome->status != GRPC_OK) return outcome->status == GRPC_UNIMPLEMENTED;
    if (identity.generation) {
        *out = (struct lineage){identity.cluster_id, identity.generation - 1};
        return true;
    }
    known_cluster_lock();
    *out = identity.cluster_id == known.newest.cluster_id ? known.newest : known.probed;
    known_cluster_unlock();
    if (out->cluster_id == identity.cluster_id) return true;
    if (!known_cluster_read_index(channel, &index, outcome)) return false;
    *out = lineage_at(index ? identity.cluster_id : 0, index);
    known_cluster_lock();
    known.probed = *out;
    known_cluster_unlock();
    return true;
}
