/* SPDX-License-Identifier: MIT */
#include "core/node/duties/keys_reset.h"

#include <stdlib.h>

#include "core/base/list.h"
#include "core/base/logger.h"
#include "core/base/pb.h"
#include "core/db/engine/db.h"
#include "core/fsm/apply/command.h"
#include "core/node/schedule/schedule.h"
#include "core/node/serve/serve.h"
#include "core/node/startup/options.h"
#include "core/node/state/state.h"

enum { RETRY_MS = 1000 };

struct keys_reset {
    struct keys_reset_options o;
    bool due;
    uint64_t retry_ms;
    atomic_bool proposing; /* execute is in use */
    atomic_bool applied;
    struct request_execute execute;
};

struct keys_reset *keys_reset_new(const struct keys_reset_options *o)
{
    struct keys_reset *k = calloc(1, sizeof *k);

    if (!k) return NULL;
    k->o = *o;
    k->due = o->node->foreign_keys;
    return k;
}

static void keys_reset_on_settled(struct request *request)
{
    struct keys_reset *k = LIST_ITEM(request, struct keys_reset, execute.base);

    blob_unref(k->execute.request);
    atomic_store(&k->applied, !request->why.code);
    atomic_store(&k->proposing, false);
}

static void keys_reset_propose(struct keys_reset *k)
{
    Rqlite__Statement statement = RQLITE__STATEMENT__INIT, *statements = &statement;
    Rqlite__ExecuteRequest request = RQLITE__EXECUTE_REQUEST__INIT;
    char sql[] = "PRAGMA foreign_keys=ON";

    statement.sql = sql;
    request.statements = &statements;
    request.n_statements = 1;
    k->execute = (struct request_execute){.base.settled = keys_reset_on_settled};
    k->execute.request = pb_pack(&request.base, REQUEST_SPARE);
    if (!k->execute.request) return;
    atomic_store(&k->proposing, true);
    logger_info(k->o.node->logger, "store",
                "turning foreign keys on again for all clients, because this node has "
                "started with -fk after a client had turned them off");
    serve_propose(k->o.serve, &k->execute, COMMAND_EXECUTE);
}

static void keys_reset_consider(struct keys_reset *k, uint64_t now_ms)
{
    if (atomic_load(&k->proposing) || !state_is_filled(k->o.state)) return;
    k->due =
        !atomic_load(&k->applied) && !db_setting_is_on(k->o.db, "foreign_keys", true);
    if (!k->due || now_ms < k->retry_ms) return;
    if (!state_is_caught_up(k->o.state)) return;
    k->retry_ms = now_ms + RETRY_MS;
    keys_reset_propose(k);
}

uint64_t keys_reset_run(void *keys_reset, uint64_t now_ms)
{
    struct keys_reset *k = keys_reset;

    if (k->due) keys_reset_consider(k, now_ms);
    return k->due ? now_ms + RETRY_MS : SCHEDULE_NEVER;
}
