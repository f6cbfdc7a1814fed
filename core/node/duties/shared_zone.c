/* SPDX-License-Identifier: MIT */
#include "core/node/duties/shared_zone.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/pb.h"
#include "core/db/engine/db.h"
#include "core/db/engine/zones.h"
#include "core/fsm/apply/command.h"
#include "core/node/schedule/schedule.h"
#include "core/node/serve/serve.h"
#include "core/node/startup/options.h"
#include "core/node/state/state.h"
#include "core/raft/transport/peers.h"

enum { RETRY_MS = 1000, QUIET_MS = 600000 };

struct shared_zone {
    struct shared_zone_options o;
    struct zone_id own;
    uint64_t retry_ms;
    uint64_t quiet_ms;     /* no warning before then */
    atomic_bool proposing; /* execute is in use */
    struct request_execute execute;
};

struct comparison {
    enum zones_sharing sharing;
    const char *other_voter, *other_name; /* a voter that has reported another zone */
    bool has_other_replica;
};

struct shared_zone *shared_zone_new(const struct shared_zone_options *o)
{
    struct shared_zone *s = calloc(1, sizeof *s);

    if (!s) return NULL;
    s->o = *o;
    s->own = zone_identify(o->node->zone);
    return s;
}

static struct comparison shared_zone_compare(const struct shared_zone *s)
{
    const struct raft_config *config = raft_config(s->o.raft);
    struct comparison c = {.sharing = ZONES_SAME_TABLE};

    /* The handshake refuses a node with another -time-zone. */
    if (s->o.node->zone_is_named) return c;
    if (config->n == 0) c.sharing = ZONES_DIFFER;
    for (const struct raft_member *m = config->members; m < config->members + config->n;
         m++) {
        if (strcmp(m->id, s->o.node->id) == 0) continue;
        const struct zone_id *its = peers_zone(s->o.peers, m->id);
        bool differs = strcmp(its->name, s->own.name) != 0;

        c.has_other_replica |=
            differs && *its->name && peers_is_non_voter(s->o.peers, m->id);
        if (!m->voter) continue;
        if (differs)
            c.sharing = ZONES_DIFFER;
        else if (its->digest != s->own.digest && c.sharing == ZONES_SAME_TABLE)
            c.sharing = ZONES_SAME_NAME;
        if (differs && *its->name) c.other_voter = m->id, c.other_name = its->name;
    }
    return c;
}

static void shared_zone_on_settled(struct request *request)
{
    struct shared_zone *s = LIST_ITEM(request, struct shared_zone, execute.base);

    blob_unref(s->execute.request);
    atomic_store(&s->proposing, false);
}

static void shared_zone_propose(struct shared_zone *s, bool has_data)
{
    Rqlite__Statement statement = RQLITE__STATEMENT__INIT, *statements = &statement;
    Rqlite__ExecuteRequest request = RQLITE__EXECUTE_REQUEST__INIT;
    /* No index can have this name. The drop counts as a change, so the snapshot at a
     * clean stop covers its entry. An empty database must stay unchanged, or it would be backed up
     * instead of restored. */
    char drop[] = "DROP INDEX IF EXISTS sqlite_time_zone", read[] = "SELECT 1";

    statement.sql = has_data ? drop : read;
    request.statements = &statements;
    request.n_statements = 1;
    s->execute = (struct request_execute){.base.settled = shared_zone_on_settled};
    s->execute.request = pb_pack(&request.base, REQUEST_SPARE);
    if (!s->execute.request) return;
    atomic_store(&s->proposing, true);
    serve_propose(s->o.serve, &s->execute, COMMAND_EXECUTE);
}

/* Returns whether the stored zone has yet to change. */
static bool shared_zone_store(struct shared_zone *s, const struct comparison *c,
                              uint64_t now_ms)
{
    bool has_data = db_changed_index(s->o.db) > 0;

    /* An empty cluster may still gain voters in other zones. */
    if (!zones_is_outdated(s->o.db) || !(has_data || c->has_other_replica)) return false;
    if (now_ms < s->retry_ms || atomic_load(&s->proposing)) return true;
    s->retry_ms = now_ms + RETRY_MS;
    logger_info(s->o.node->logger, "store",
                "storing the time zone %s, which all voters have, for 'localtime'",
                s->own.name);
    shared_zone_propose(s, has_data);
    return true;
}

static void shared_zone_warn(struct shared_zone *s, const struct comparison *c,
                             uint64_t now_ms)
{
    if (now_ms < s->quiet_ms || !c->other_voter) return;
    s->quiet_ms = now_ms + QUIET_MS;
    logger_warn(s->o.node->logger, "store",
                "'localtime' stays in %s, because the voters' time zones differ: this "
                "node has %s, and node %s has %s. Give all hosts one zone, or pass "
                "-time-zone (docs/guides/time-zone.md)",
                zone_name(zones_stored(s->o.db)), s->own.name, c->other_voter,
                c->other_name);
}

uint64_t shared_zone_run(void *shared_zone, uint64_t now_ms)
{
    struct shared_zone *s = shared_zone;
    const struct comparison c = shared_zone_compare(s);

    zones_share(s->o.db, c.sharing);
    if (raft_role(s->o.raft) != RAFT_LEADER) return SCHEDULE_NEVER;
    if (!state_is_caught_up(s->o.state)) return now_ms + RETRY_MS;
    shared_zone_warn(s, &c, now_ms);
    return shared_zone_store(s, &c, now_ms) ? now_ms + RETRY_MS : SCHEDULE_NEVER;
}
