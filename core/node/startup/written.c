/* SPDX-License-Identifier: MIT */
#include "core/node/startup/written.h"

#include "core/base/arena.h"
#include "core/fsm/apply/blame.h"
#include "core/fsm/apply/command.h"
#include "core/raft/wal/wal.h"

enum { READ_BYTES = 4 << 20 };

/* One that is given up has a last chunk, too, which does not match its length. */
static bool written_ends_a_load(const struct raft_entry *e)
{
    struct command c;
    struct arena a;
    bool ends;

    arena_init(&a, 0);
    ends = command_decode(&c, &a, e->type, e->payload, NULL) || command_is_staged(&c) ||
           (c.u.load->last && c.u.load->offset + c.u.load->data.len == c.u.load->size);
    arena_fini(&a);
    return ends;
}

struct looking {
    uint64_t next;
    uint64_t committed; /* a load that ends later may still be taken back */
};

static enum err written_look(const struct raft_entry *e, void *arg, struct why *why)
{
    struct looking *l = arg;

    (void)why;
    l->next = e->index + 1;
    if (!command_is_write(e->type)) return ERR_OK;
    if (e->type != COMMAND_LOAD) return ERR_EXISTS;
    return e->index <= l->committed && written_ends_a_load(e) ? ERR_EXISTS : ERR_OK;
}

bool written_log_has_writes(struct wal *wal, struct blame *blame)
{
    struct looking l = {.next = wal_first(wal), .committed = UINT64_MAX};
    uint64_t last = wal_last(wal), term;
    struct why why;

    if (blame) blame_last(blame, &l.committed, &term);
    while (last > 0 && l.next <= last)
        if (wal_read(wal, l.next, last, READ_BYTES, written_look, &l, &why))
            return true; /* what cannot be read is something, too */
    return false;
}
