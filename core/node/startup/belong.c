/* SPDX-License-Identifier: MIT */
#include "core/node/startup/belong.h"

#include <inttypes.h>

#include "core/fsm/apply/blame.h"
#include "core/net/rpc/frame.h"
#include "core/node/startup/identity.h"

#define SEE "docs/guides/runbooks/corruption.md. Copy this directory first"

/* What a file says that is in the data directory, or beside its log; 0: nothing. */
static uint64_t belong_number(struct io *io, const char *data_dir, bool of_log,
                              const char *name)
{
    char dir[IDENTITY_DIR_MAX];
    uint64_t id;
    bool bare;

    identity_log_dir(dir, data_dir);
    return identity_look(io, of_log ? dir : data_dir, name, &id, &bare, NULL) ? 0 : id;
}

static enum err belong_note(struct io *io, const char *data_dir, const char *name,
                            uint64_t id, struct why *why)
{
    char dir[IDENTITY_DIR_MAX];

    identity_log_dir(dir, data_dir);
    return identity_save(io, dir, name, id, why);
}

/* A recovery by hand gives a cluster another number, but one of the same kin. */
static bool belong_are_strangers(uint64_t cluster, uint64_t other)
{
    return cluster != 0 && other != 0 && !frame_are_kin(cluster, other);
}

uint64_t belong_cluster_of_log(struct io *io, const char *data_dir)
{
    return belong_number(io, data_dir, true, CLUSTER_ID);
}

enum err belong_to(struct io *io, const char *data_dir, uint64_t cluster, struct why *why)
{
    enum err e = belong_note(io, data_dir, CLUSTER_ID, cluster, why);

    return e ? e : identity_save(io, data_dir, CLUSTER_ID, cluster, why);
}

enum err belong_announce(struct io *io, const char *data_dir, uint64_t index,
                         struct why *why)
{
    return belong_note(io, data_dir, ANNOUNCED, index, why);
}

enum err belong_snapshot_to_cluster(const struct restarted *r,
                                    const struct restart_options *o, struct why *why)
{
    uint64_t cluster = belong_cluster_of_log(o->io, o->data_dir);

    if (cluster == 0) cluster = belong_number(o->io, o->data_dir, false, CLUSTER_ID);
    if (!belong_are_strangers(cluster, r->snapshot.cluster_id)) return ERR_OK;
    return why_set(why, ERR_INVALID,
                   "%.150s/snapshots is of cluster %016" PRIx64
                   ", and the log of %016" PRIx64
                   ". Nothing was changed. Put this node's own snapshots/ and wal/ back; "
                   "to have the other data, load a backup of them (/db/load)",
                   o->data_dir, r->snapshot.cluster_id, cluster);
}

enum err belong_log_to_cluster(const struct restart_options *o,
                               const struct wal_found *found, struct why *why)
{
    uint64_t cluster = belong_number(o->io, o->data_dir, false, CLUSTER_ID),
             of_log = belong_cluster_of_log(o->io, o->data_dir);

    if (found->last == 0) return ERR_OK;
    if (cluster != 0 && of_log == 0) /* if that fails, the next start tries again */
        (void)!belong_note(o->io, o->data_dir, CLUSTER_ID, cluster, NULL);
    if (!belong_are_strangers(cluster, of_log)) return ERR_OK;
    return why_set(why, ERR_INVALID,
                   "it is of cluster %016" PRIx64 ", and the file " CLUSTER_ID
                   " beside it says %016" PRIx64
                   ". Put this node's own wal/ back; if it is its own, remove that file",
                   of_log, cluster);
}

enum err belong_together(const struct restarted *r, const struct restart_options *o,
                         const struct wal_found *found, struct why *why)
{
    const struct snapshot_meta *snap = &r->snapshot;
    uint64_t applied, term, in_log;
    bool has_applied, of_snapshot;

    if (found->last < found->first ||
        (snap->index > 0 &&
         belong_number(o->io, o->data_dir, true, ANNOUNCED) >= snap->index))
        return ERR_OK;
    blame_look(o->io, o->data_dir, &applied, &term);
    in_log = raft_term_of(r->raft, applied);
    has_applied = term != 0 && in_log == term;
    /* A log goes on in a later term only with all that was committed before. */
    if ((applied > snap->index || in_log != 0) && term != 0 && !has_applied &&
        raft_last_term(r->raft) > term)
        return why_set(
            why, ERR_INVALID,
            "entry %" PRIu64 " was applied here, but the log has gone on without it: it "
            "is that of a copy. Put this node's own back, let it join with an empty "
            "directory, or accept the loss: " SEE,
            applied);
    /* Then the log is an older one, or damaged; restart.c sees if anything is lost. */
    of_snapshot = applied == snap->index
                      ? term == snap->term
                      : applied > snap->index && !has_applied && term >= snap->term;
    if (!raft_log_is_older(r->raft) || of_snapshot) return ERR_OK;
    return why_set(why, ERR_INVALID,
                   "it ends at entry %" PRIu64 " and does not lead to the snapshot of "
                   "entry %" PRIu64 ": they are of different times or copies. Put back "
                   "what belongs together, let the node join with an empty directory, or "
                   "go on with the snapshot alone: " SEE,
                   found->last, snap->index);
}
