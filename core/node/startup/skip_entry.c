/* SPDX-License-Identifier: MIT */
#include "core/node/startup/skip_entry.h"

#include <inttypes.h>
#include <stdlib.h>

#include "core/base/arena.h"
#include "core/base/buf.h"
#include "core/fsm/apply/blame.h"
#include "core/fsm/apply/command.h"
#include "core/node/startup/options.h"
#include "core/node/startup/restart.h"
#include "core/fsm/apply/skip.h"

struct found {
    struct buf *said;
    struct arena arena;
    uint64_t term;
    uint8_t type;
};

static enum err skip_look(const struct raft_entry *e, void *arg, struct why *why)
{
    struct found *f = arg;

    (void)why;
    f->term = e->term;
    f->type = e->type;
    if (command_is_write(e->type)) command_describe(f->said, &f->arena, e, 0);
    return ERR_OK;
}

static enum err skip_find(struct found *f, struct restarted *r, uint64_t index,
                          struct why *why)
{
    const uint64_t last = wal_last(r->wal);

    if (index <= r->snapshot.index)
        return why_set(why, ERR_INVALID,
                       "this node's snapshot at %" PRIu64 " holds what entry %" PRIu64
                       " did: it is not applied any more, and cannot be skipped",
                       r->snapshot.index, index);
    if (index > last) /* any write might come to stand there */
        return why_set(why, ERR_INVALID,
                       "there is no entry %" PRIu64 ": the log ends at %" PRIu64 "%s",
                       index, last,
                       raft_config(r->raft)->n > 1
                           ? ". If the others have it, start this node as it is"
                           : "");
    return wal_read(r->wal, index, index, 1, skip_look, f, why);
}

/* What it did was acknowledged, and something else than the entry keeps the node from doing
 * it again.  Whoever wants to lose that has to say so twice. */
static enum err skip_refuse_applied(const struct node_options *o,
                                    const struct restarted *r, uint64_t index,
                                    struct why *why)
{
    uint64_t last, term;

    if (blame_is_damaged(o->io, o->data_dir))
        return why_set(why, ERR_INVALID,
                       "%.200s/applied is corrupt, so it is unknown whether this node "
                       "has applied entry %" PRIu64
                       " before. If no other node refuses the command, remove that file, "
                       "and give it again",
                       o->data_dir, index);
    blame_look(o->io, o->data_dir, &last, &term);
    if (index > last || raft_term_of(r->raft, last) != term) return ERR_OK;
    return why_set(
        why, ERR_INVALID,
        "this node has applied entry %" PRIu64
        " before, and it may have been acknowledged to a client: if it cannot now, its "
        "disk, its memory or its version is the reason. Nodes that have accepted the "
        "command would outvote it: put their file skipped back as it was. To lose what "
        "the entry did all the same, remove %.200s/applied first",
        index, o->data_dir);
}

static enum err skip(const struct node_options *o, struct restarted *r, uint64_t index,
                     struct buf *said, struct why *why)
{
    struct skips *s = malloc(sizeof *s);
    struct found f = {.said = said};
    enum err e;

    if (s == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    arena_init(&f.arena, 0);
    buf_printf(said, "Entry %" PRIu64 " is ", index);
    e = skip_find(&f, r, index, why);
    if (!e) e = skips_load(s, o->io, o->data_dir, why);
    if (!e && !command_is_write(f.type))
        e = why_set(why, ERR_INVALID, "entry %" PRIu64 " does nothing to the database",
                    index);
    if (!e) e = skip_refuse_applied(o, r, index, why);
    if (!e) e = skips_add(s, o->io, o->data_dir, index, f.term, why);
    arena_fini(&f.arena);
    free(s);
    if (e) return e;
    buf_append_str(said,
                   "\nThis node will skip it.  Stop all others and run the same command "
                   "on them before you start them again.\nThat means voters that are "
                   "down, too: one of them may have acknowledged it.\n");
    return buf_error(said) ? why_set(why, ERR_NOMEM, "out of memory") : ERR_OK;
}

enum err skip_entry_at(const struct node_options *o, uint64_t index, struct buf *said,
                       struct why *why)
{
    struct restart_options ro = {
        .on_disk = o->on_disk,
        .io = o->io,
        .data_dir = o->data_dir,
        .raft = {.id = o->id, .heartbeat_ms = 1000, .election_ms = 1000}};
    struct restarted r;
    enum err e = restart_open(&r, &ro, why);

    if (e) return e;
    if (wal_last(r.wal) == 0 && r.snapshot.index == 0)
        e = why_set(why, ERR_INVALID, "%s holds no log", o->data_dir);
    else
        e = skip(o, &r, index, said, why);
    restart_close(&r);
    return e;
}
