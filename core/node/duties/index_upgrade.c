/* SPDX-License-Identifier: MIT */
#include "core/node/duties/index_upgrade.h"

#include <stdlib.h>

#include "core/base/list.h"
#include "core/base/pb.h"
#include "core/db/engine/snapshot.h"
#include "core/fsm/apply/command.h"
#include "core/node/schedule/schedule.h"
#include "core/node/serve/serve.h"
#include "core/node/state/state.h"
#include "core/node/versions/versions.h"

enum { RETRY_MS = 1000 };

struct index_upgrade {
    struct index_upgrade_options o;
    uint64_t retry_ms;
    atomic_bool proposing; /* execute is in use */
    struct request_execute execute;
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

uint64_t index_upgrade_run(void *upgrade, uint64_t now_ms)
{
    struct index_upgrade *u = upgrade;

    if (!db_renew_is_pending(u->o.db) || !state_is_caught_up(u->o.state) ||
        versions_current(u->o.versions) < DB_RULES_EXACT_FUNCTIONS)
        return SCHEDULE_NEVER;
    if (now_ms < u->retry_ms) return u->retry_ms;
    if (!atomic_load(&u->proposing)) index_upgrade_propose(u);
    u->retry_ms = now_ms + RETRY_MS;
    return u->retry_ms;
}
