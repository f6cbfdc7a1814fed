/* SPDX-License-Identifier: MIT */
#include "core/node/duties/index_upgrade.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/pb.h"
#include "core/base/text.h"
#include "core/db/engine/snapshot.h"
#include "core/db/sql/newer.h"
#include "core/fsm/apply/command.h"
#include "core/node/repair/room.h"
#include "core/node/replica/readers.h"
#include "core/node/schedule/schedule.h"
#include "core/node/serve/serve.h"
#include "core/node/startup/options.h"
#include "core/node/state/state.h"
#include "core/node/versions/versions.h"

enum { RETRY_MS = 1000, POLL_MS = 10 };
/* A plan stays valid for so many times its duration, so that plans take little CPU time. */
enum { PLAN_LIFETIMES = 10 };

#define CHECKING "see store.rules.action on the leader, once it has checked the indexes"

struct index_upgrade {
    struct index_upgrade_options o;
    uint64_t retry_ms;
    atomic_bool proposing; /* execute is in use */
    struct request_execute execute;

    atomic_bool planning; /* the job owns the rest */
    struct reader_job job;
    struct {
        uint32_t rules; /* 0: there is no plan */
        uint64_t term, started_ms, max_bytes;
        uint64_t expires_ms; /* 0: it has just finished */
        struct db_renew_plan result;
        struct why why;
        bool is_logged;
    } plan;
};

struct index_upgrade *index_upgrade_new(const struct index_upgrade_options *o)
{
    struct index_upgrade *u = calloc(1, sizeof *u);

    if (!u) return NULL;
    u->o = *o;
    return u;
}

static void index_upgrade_on_settled(struct request *request)
{
    struct index_upgrade *u = LIST_ITEM(request, struct index_upgrade, execute.base);

    blob_unref(u->execute.request);
    atomic_store(&u->proposing, false);
}

static void index_upgrade_propose(struct index_upgrade *u)
{
    Rqlite__Statement statement = RQLITE__STATEMENT__INIT, *statements = &statement;
    Rqlite__ExecuteRequest request = RQLITE__EXECUTE_REQUEST__INIT;
    /* No index can have this name. Unlike a read, the statement counts as a change, so the
     * snapshot before a rollback covers its entry. */
    char sql[] = "DROP INDEX IF EXISTS sqlite_index_upgrade";

    statement.sql = sql;
    request.statements = &statements;
    request.n_statements = 1;
    u->execute = (struct request_execute){.base.settled = index_upgrade_on_settled};
    u->execute.request = pb_pack(&request.base, REQUEST_SPARE);
    if (!u->execute.request) return;
    atomic_store(&u->proposing, true);
    serve_propose(u->o.serve, &u->execute, COMMAND_EXECUTE);
}

static void index_upgrade_on_reader(struct reader_job *job, struct db_reader *r)
{
    struct index_upgrade *u = LIST_ITEM(job, struct index_upgrade, job);

    u->plan.why.code =
        r ? db_renew_plan(r, u->plan.rules, u->plan.max_bytes, &u->plan.result,
                          &u->plan.why)
          : why_set(&u->plan.why, ERR_BUSY, "no connection to the database");
    atomic_store(&u->planning, false);
}

/* Starts a plan for this version, unless a current one exists. */
static bool index_upgrade_has_plan(struct index_upgrade *u, uint32_t rules,
                                   uint64_t now_ms)
{
    uint64_t term = state_term(u->o.state);
    const char *whose;

    if (atomic_load(&u->planning)) return false;
    if (u->plan.expires_ms == 0)
        u->plan.expires_ms =
            now_ms + RETRY_MS + PLAN_LIFETIMES * (now_ms - u->plan.started_ms);
    if (u->plan.rules == rules && u->plan.term == term && now_ms < u->plan.expires_ms)
        return true;
    u->plan.rules = rules;
    u->plan.term = term;
    u->plan.started_ms = now_ms;
    u->plan.expires_ms = 0;
    u->plan.max_bytes = room_to_rebuild(u->o.room, &whose);
    u->job = (struct reader_job){.kind = READER_FIRST, .run = index_upgrade_on_reader};
    atomic_store(&u->planning, true);
    readers_submit(*u->o.readers, &u->job);
    return false;
}

static void index_upgrade_hold(struct index_upgrade *u, uint32_t limit, uint64_t room,
                               const char *whose)
{
    char reason[600], needed[TEXT_SIZE_MAX], fits[TEXT_SIZE_MAX];

    text_size(needed, u->plan.result.bytes);
    text_size(fits, room);
    if (u->plan.why.code)
        snprintf(reason, sizeof reason, "none yet: cannot check the indexes: %.300s",
                 u->plan.why.text);
    else
        snprintf(
            reason, sizeof reason,
            "free %s on node %.60s, or drop these indexes and recreate them afterwards: "
            "%s. State machine version %u rebuilds them, and needs three times their "
            "size "
            "of about %s on every voter; now only %s would fit. Writes continue "
            "meanwhile "
            "(docs/guides/upgrades.md)",
            u->o.node->on_disk ? "disk space" : "disk space or memory", whose,
            u->plan.result.names, u->plan.rules, needed, fits);
    versions_hold(u->o.versions, limit, reason);
    if (!u->plan.is_logged && !u->plan.why.code)
        logger_warn(u->o.node->logger, "store", "the upgrade waits: %s", reason);
    u->plan.is_logged |= !u->plan.why.code;
}

/* Returns when to look again. */
static uint64_t index_upgrade_decide(struct index_upgrade *u, uint32_t limit,
                                     uint32_t rules, uint64_t now_ms)
{
    if (!index_upgrade_has_plan(u, rules, now_ms)) return now_ms + POLL_MS;
    const char *whose;
    uint64_t room = room_to_rebuild(u->o.room, &whose);

    if (u->plan.why.code || u->plan.result.bytes > room) {
        index_upgrade_hold(u, limit, room, whose);
        return now_ms + RETRY_MS;
    }
    versions_allow(u->o.versions, rules, CHECKING);
    return now_ms;
}

uint64_t index_upgrade_run(void *upgrade, uint64_t now_ms)
{
    struct index_upgrade *u = upgrade;
    struct versions *versions = u->o.versions;
    /* Only a leader that has applied its log knows the schema. */
    bool knows = state_is_caught_up(u->o.state);
    uint32_t limit = knows ? db_renew_limit(u->o.db) : NEWER_BASE_VERSION;

    if (!knows || limit == DB_RULES || versions_supported(versions) <= limit) {
        versions_allow(versions, limit, CHECKING);
        return SCHEDULE_NEVER;
    }
    if (now_ms < u->retry_ms) return u->retry_ms;
    if (versions_current(versions) <= limit) {
        uint32_t rules = versions_supported(versions);

        /* The last rebuild is decided alone, so that it holds back no earlier version. */
        if (limit < DB_RULES_INDEXED_CORRECTIONS - 1)
            rules = MIN(rules, DB_RULES_INDEXED_CORRECTIONS - 1);
        u->retry_ms = index_upgrade_decide(u, limit, rules, now_ms);
        return u->retry_ms;
    }
    if (!atomic_load(&u->proposing)) index_upgrade_propose(u);
    u->retry_ms = now_ms + RETRY_MS;
    return u->retry_ms;
}
