/* SPDX-License-Identifier: MIT */
#include "core/node/runtime/restoring.h"

#include "core/fsm/apply/blame.h"
#include "core/fsm/apply/command.h"
#include "core/node/runtime/internal.h"

enum { READ_BYTES = 4 << 20 };

/* One that is given up has a last chunk, too, which does not match its length. */
static bool restoring_ends_a_load(const struct raft_entry *e)
{
    struct command c;
    struct arena a;
    bool ends;

    arena_init(&a, 0);
    ends = command_decode(&c, &a, e->type, e->payload, NULL) ||
           (c.u.load->last && c.u.load->offset + c.u.load->data.len == c.u.load->size);
    arena_fini(&a);
    return ends;
}

struct looking {
    uint64_t next;
    uint64_t committed; /* a load that ends later may still be taken back */
};

static enum err restoring_look(const struct raft_entry *e, void *arg, struct why *why)
{
    struct looking *l = arg;

    (void)why;
    l->next = e->index + 1;
    if (e->type < RAFT_ENTRY_APP || e->type == COMMAND_QUERY) return ERR_OK;
    if (e->type != COMMAND_LOAD) return ERR_EXISTS;
    return e->index <= l->committed && restoring_ends_a_load(e) ? ERR_EXISTS : ERR_OK;
}

bool node_holds_data(struct node *n)
{
    struct looking l = {.next = wal_first(n->wal), .committed = UINT64_MAX};
    uint64_t last = wal_last(n->wal), term;
    struct why why;

    if (n->blame) blame_last(n->blame, &l.committed, &term);
    if (db_changed_index(n->db) > 0 || n->no_snapshot.code) return true;
    while (last > 0 && l.next <= last)
        if (wal_read(n->wal, l.next, last, READ_BYTES, restoring_look, &l, &why))
            return true; /* what cannot be read is something, too */
    return false;
}

void node_set_restoring(struct node *n, bool restoring)
{
    atomic_store(&n->restoring, restoring);
}

bool node_leader_restores(const struct node *n)
{
    return atomic_load(&n->leader_restores);
}

void restoring_tell(struct node *n, struct raft_message *messages, size_t count)
{
    if (!atomic_load_explicit(&n->restoring, memory_order_relaxed)) return;
    for (size_t i = 0; i < count; i++)
        messages[i].restoring = messages[i].type == RAFT_MSG_APPEND;
}

void restoring_hear(struct node *n, const struct raft_message *m)
{
    if (m->type == RAFT_MSG_APPEND && m->term >= raft_term(n->raft))
        atomic_store_explicit(&n->leader_restores, m->restoring, memory_order_relaxed);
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
