/* SPDX-License-Identifier: MIT */
/* Warns before the command starts if the cluster cannot keep snapshots for a connection. */
#include <inttypes.h>
#include <stdio.h>

#include "clients/run/common/nodes.h"
#include "clients/run/forward/launch/launch.h"
#include "core/base/rand.h"

static bool server_check_on_response(void *context, const void *message)
{
    const Pb__Response *response = message;
    bool *is_old = context;

    if (response->connection) *is_old = response->connection->read_index == 0;
    return true;
}

void server_check(void)
{
    Pb__Statement statement = PB__STATEMENT__INIT, *statements = &statement;
    Pb__RunRequest request = PB__RUN_REQUEST__INIT;
    bool is_old = false;
    char id[17];
    struct call call = {.method = CHANNEL_METHOD("Run"),
                        .request = &request.base,
                        .response_type = &pb__response__descriptor,
                        .context = &is_old,
                        .on_response = server_check_on_response};

    snprintf(id, sizeof id, "%016" PRIx64, rand_entropy());
    statement.sql = (char *)UNCOUNTED "SELECT 1 FROM sqlite_master LIMIT 0";
    request.statements = &statements;
    request.n_statements = 1;
    request.connection_id = id;
    request.serial = 1;
    request.snapshot_index = 1; /* requests read_index, without keeping a snapshot */
    if (nodes_call(&call) && is_old)
        fputs("rqlite-run: warning: the servers are too old for SQLite's locking, so a "
              "write during a SELECT can "
              "overwrite another client's change; upgrade all nodes to v1.1.0 or later\n",
              stderr);
}
