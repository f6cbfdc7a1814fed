/* SPDX-License-Identifier: MIT */
#include "core/node/restoring.h"

#include "core/apply/command.h"
#include "core/node/internal.h"

enum { READ_BYTES = 4 << 20 };

static bool restoring_ends_a_load(const struct raft_entry *e)
{
    struct command c;
    struct arena a;
    bool ends;

    arena_init(&a, 0);
    ends = command_decode(&c, &a, e->type, e->payload, NULL) || c.u.load->last;
    arena_fini(&a);
    return ends;
}

static enum err restoring_look(const struct raft_entry *e, void *next, struct why *why)
{
    (void)why;
    *(uint64_t *)next = e->index + 1;
    if (e->type < RAFT_ENTRY_APP || e->type == COMMAND_QUERY) return ERR_OK;
    return e->type == COMMAND_LOAD && !restoring_ends_a_load(e) ? ERR_OK : ERR_EXISTS;
}

bool node_holds_data(struct node *n)
{
    uint64_t last = wal_last(n->wal), next = wal_first(n->wal);
    struct why why;

    if (db_changed_index(n->db) > 0 || n->no_snapshot.code) return true;
    while (last > 0 && next <= last)
        if (wal_read(n->wal, next, last, READ_BYTES, restoring_look, &next, &why))
            return true; /* what cannot be read is something, too */
    return false;
}

void node_set_restoring(struct node *n, bool restoring)
{
    atomic_store(&n->restoring, restoring);
}

uint64_t node_changed_index(const struct node *n)
{
    return db_changed_index(n->db);
}

bool restoring_refuse(struct node *n, struct request *c)
{
    if (!atomic_load_explicit(&n->restoring, memory_order_relaxed)) return false;
    request_fail(c, ERR_NOT_READY, "store not ready: " NODE_RESTORING);
    return true;
}

enum err restoring_may_load(struct node *n, struct why *why)
{
    if (!atomic_load(&n->restoring)) return ERR_OK;
    if (!atomic_load(&n->caught_up) || atomic_load(&n->unsound))
        return why_set(why, ERR_NOT_LEADER, "not leader");
    if (db_changed_index(n->db) > 0)
        return why_set(why, ERR_EXISTS, "the cluster has data");
    return ERR_OK;
}
