/* SPDX-License-Identifier: MIT */
#include "core/node/startup/restart.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/rand.h"
#include "core/base/text.h"
#include "core/fsm/apply/blame.h"
#include "core/fsm/apply/command.h"
#include "core/db/file/dbfile.h"
#include "core/node/startup/belong.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/options.h"
#include "core/node/startup/pages.h"
#include "core/raft/wal/members.h"

enum { COMPRESS_ABOVE = 64 << 10 }; /* bytes of a payload */

/* Raft keeps the newest entries up to the bounds of its cache, and no others are held. */
static enum err restart_replay_entry(const struct raft_entry *e, void *arg,
                                     struct why *why)
{
    return raft_restore(arg, e, why);
}

static void restart_log_log(const struct wal *w, const struct restart_options *o,
                            const struct wal_found *found)
{
    struct wal_stats st;
    char size[TEXT_SIZE_MAX];

    if (found->last < found->first || found->last == 0) {
        logger_info(o->logger, "store",
                    "raft log is 0 bytes at open, no entries present");
        return;
    }
    wal_stats(w, &st);
    text_size(size, st.bytes);
    logger_info(o->logger, "store",
                "raft log is %s, first index is %" PRIu64 ", last index is %" PRIu64,
                size, found->first, found->last);
}

/* Nobody can let a node in again that is alone, but an operator, who is doing so where loss
 * is accepted. */
static void restart_log_other_directory(const struct restarted *out,
                                        const struct restart_options *o, const char *dir)
{
    const struct raft_config *c = raft_config(out->raft);
    const struct raft_member *me = raft_config_find(c, o->raft.id);

    if (o->accept_loss || me == NULL || !me->voter || raft_config_voters(c) > 1 ||
        raft_same_directory(me->directory, out->directory))
        return;
    logger_warn(
        o->logger, "store",
        "%s/" DIRECTORY_ID " has the number of another directory than the log, so "
        "this node has no vote, and there is no leader. If no other node has gone "
        "on with its data, remove that file and start it again",
        dir);
}

/* The number that this directory goes by.  It must be on disk before anything is promised
 * or asked under it.  The log knows it, too. */
static enum err restart_open_identity(struct restarted *out,
                                      const struct restart_options *o, const char *dir,
                                      const struct wal_found *found, struct why *why)
{
    const struct raft_member *me = raft_config_find(raft_config(out->raft), o->raft.id);
    uint64_t id, listed = me && found->used ? me->directory : 0;
    bool used = found->term || found->last || out->snapshot.index;
    struct rand rand;
    enum err e = identity_load(o->io, dir, DIRECTORY_ID, &id, why);

    if (e == ERR_CORRUPT) {
        id = 0;
        e = ERR_OK;
    }
    if (!e && listed && !raft_same_directory(listed, id) &&
        (id == 0 || identity_directory_resembles(id, listed))) {
        logger_warn(o->logger, "store",
                    "%s/" DIRECTORY_ID " is missing or damaged, and written anew", dir);
        id = listed;
        e = identity_save(o->io, dir, DIRECTORY_ID, id, why);
    } else if (!e && id == 0) {
        rand_init(&rand, o->raft.seed + 1);
        id = identity_draw_directory(rand_u64(&rand), used);
        e = identity_save(o->io, dir, DIRECTORY_ID, id, why);
        out->fresh = !used;
    }
    if (e) return e;
    raft_set_directory(out->raft, id);
    out->directory = id;
    restart_log_other_directory(out, o, dir);
    return ERR_OK;
}

/* --- entries that only others can have --------------------------------------------- */

/* Is there a voter besides this node, as far as is known here?  newest: the newest
 * configuration that the log knows of, or an empty one. */
static bool restart_others_vote(const struct restarted *out,
                                const struct raft_config *newest, const char *vote,
                                const char *id)
{
    const struct raft_config *c = newest->n > 0 ? newest : &out->snapshot.config;

    if (vote[0] && strcmp(vote, id) != 0) return true;
    for (size_t i = 0; i < c->n; i++)
        if (c->members[i].voter && strcmp(c->members[i].id, id) != 0) return true;
    return false;
}

/* The log's directory is gone, and with it the number that the member is listed with.  So
 * this node is a stranger until the leader lists it, and nobody counts what the old log
 * voted for: its term need not leap, which would depose that leader.  The new number has
 * to be there before the new log: one without a number passes for the listed one. */
static enum err restart_become_stranger(const struct restarted *out,
                                        const struct restart_options *o,
                                        struct wal_options *wo, struct why *why)
{
    const struct raft_member *me = raft_config_find(&out->snapshot.config, o->raft.id);
    struct rand rand;
    uint64_t id;
    bool bare;
    enum err e;

    if (me == NULL || me->directory == 0) return ERR_OK;
    if (identity_look(o->io, wo->dir, DIRECTORY_ID, &id, &bare, NULL) || id)
        return ERR_OK;
    rand_init(&rand, o->raft.seed + 1);
    e = o->io->ops->mkdir(o->io, wo->dir, why);
    if (!e) e = io_sync_parent(o->io, wo->dir, why);
    if (!e)
        e = identity_save(o->io, wo->dir, DIRECTORY_ID,
                          identity_draw_directory(rand_u64(&rand), false), why);
    wo->voteless = !e;
    return e;
}

static enum err restart_refuse_loss(const struct restart_options *o, const char *cause,
                                    uint64_t from, struct why *why)
{
    return why_set(
        why, ERR_CORRUPT,
        "%.220s: entries from %" PRIu64
        " on are lost.  If other nodes have them, let this one join with an empty "
        "directory.  Else %s%s: "
        "docs/operations.md, \"Damaged data\"",
        cause, from,
        from > 1
            ? "restore a backup if it is newer, or keep all before them by peers.json"
            : "restore a backup",
        o->on_disk ? " (the database file may still have them, and is kept)" : "");
}

static void restart_log_loss(const struct restart_options *o, const char *cause,
                             uint64_t from)
{
    logger_warn(o->logger, "store",
                "%s: entries from %" PRIu64
                " on are lost here; this node waits for a member that has them. If none "
                "has, see \"When a majority is lost\" in docs/operations.md",
                cause, from);
}

/* Is the first entry behind the second in the order by which logs are compared? */
static bool restart_is_later(uint64_t index, uint64_t term, uint64_t other_index,
                             uint64_t other_term)
{
    return term != other_term ? term > other_term : index > other_index;
}

/* A log that is sound may be an older one, which somebody has put back: it lacks what was
 * applied here, and the votes since.  That is a loss like any other, and noted in *found.  c: the
 * members, as far as they are known; who knows none is no member. */
static enum err restart_miss_applied(struct restarted *out,
                                     const struct restart_options *o,
                                     struct wal_found *found, const struct raft_config *c,
                                     struct why *why)
{
    uint64_t index, term, from = raft_last_index(out->raft) + 1;
    char cause[160];

    blame_look(o->io, o->data_dir, &index, &term);
    if (c->n == 0 || index <= out->snapshot.index ||
        !restart_is_later(index, term, from - 1, raft_last_term(out->raft)))
        return ERR_OK;
    out->lacks_applied = index;
    if (o->accept_loss ||
        !restart_is_later(index, term, found->owed_index, found->owed_term))
        return ERR_OK;
    snprintf(cause, sizeof cause,
             "entry %" PRIu64
             " was applied here, but is not in the log (were older files "
             "put back?)",
             index);
    if (from > index) from = index;
    if (!restart_others_vote(out, c, found->vote, o->raft.id))
        return restart_refuse_loss(o, cause, from, why);
    restart_log_loss(o, cause, from);
    found->owed_index = index;
    found->owed_term = term;
    found->vote[0] = '\0';
    return wal_forsake_votes(out->wal, term, &found->term, why);
}

/* What was owed to a cluster that an operator has given up is forgiven. */
static void restart_forgive(const struct restarted *out, struct wal_found *found)
{
    const struct raft_config *c = &out->snapshot.config;

    if (c->origin && (found->owed_term / TERM_STEP < found->term / TERM_STEP ||
                      (found->owed_index > 0 && found->owed_index < c->index)))
        found->owed_index = found->owed_term = 0;
}

/* Has nothing come back yet of what an earlier start found lost? */
static bool restart_still_lacks_all(const struct restarted *out,
                                    const struct wal_found *found)
{
    return found->last < found->first &&
           restart_is_later(found->owed_index, found->owed_term, out->snapshot.index,
                            out->snapshot.term);
}

/* Term, vote, and the entries that the node owes.  newest: the members, as far as they are
 * known without the log's entries; they count if those are lost. */
static enum err restart_restore_duties(struct restarted *out,
                                       const struct restart_options *o,
                                       struct wal_found *found,
                                       const struct raft_config *newest, struct why *why)
{
    const struct raft_config *c;
    enum err e;

    restart_forgive(out, found);
    if (o->accept_loss || !(found->lost_from || restart_still_lacks_all(out, found)))
        newest = NULL;
    c = newest && newest->n > 0 ? newest : raft_config(out->raft);
    e = restart_miss_applied(out, o, found, c, why);
    if (!e && found->term < out->snapshot.term) { /* then, too, the log is an older one */
        found->vote[0] = '\0';
        e = wal_forsake_votes(out->wal, out->snapshot.term, &found->term, why);
    }
    if (!e) e = raft_restore_hard(out->raft, found->term, found->vote, why);
    if (e) return e;
    return raft_restore_owed(out->raft, found->owed_index, found->owed_term, newest, why);
}

/* The log has lost entries that no snapshot here holds.  Others bring them back.  A node
 * that has nobody does nothing without being told.  kept: as restart_recall_members() read
 * them, in case the log's own read of that file has failed. */
static enum err restart_miss_entries(struct restarted *out,
                                     const struct restart_options *o,
                                     struct wal_options *wo, struct wal_found *found,
                                     const struct raft_config *kept, struct why *why)
{
    struct blob *payload = found->config;
    struct raft_config logged;
    const struct raft_config *newest = kept->n > 0 ? kept : &logged;
    struct why cause = *why;
    uint64_t from = found->lost_from;
    enum err e = ERR_OK;

    raft_config_init(&logged);
    if (payload) e = raft_config_decode(&logged, payload->data, payload->len, why);
    blob_unref(payload);
    found->config = NULL;
    if (e == ERR_CORRUPT) e = ERR_OK;
    if (!e && !restart_others_vote(out, newest, found->vote, o->raft.id)) {
        e = restart_refuse_loss(o, cause.text, from, why);
    } else if (!e) {
        wo->loss = WAL_LOSS_OWED;
        if (!found->used) e = restart_become_stranger(out, o, wo, why);
        if (!e) e = wal_open(&out->wal, wo, found, restart_replay_entry, out->raft, why);
        blob_unref(found->config);
        if (!e) e = restart_restore_duties(out, o, found, newest, why);
        if (e || found->lost_from) restart_log_loss(o, cause.text, from);
    }
    raft_config_fini(&logged);
    return e;
}

/* Nobody has done so yet if an older version wrote the log. */
static void restart_keep_members(const struct restarted *out)
{
    const struct raft_config *c = raft_config(out->raft);
    struct blob *members = c->n > 0 ? raft_config_encode(c) : NULL;

    if (members) wal_keep_members(out->wal, members);
    blob_unref(members);
}

/* --- the log ------------------------------------------------------------------------ */

/* *kept: the members that are noted beside the log, or none.  A node that they list as a
 * voter has voted, whatever its flags say; one that they do not may have been promoted
 * without hearing of it, unless it has never asked for that. */
static enum err restart_recall_members(struct raft_config *kept, struct wal_options *wo,
                                       const struct restart_options *o, struct why *why)
{
    const struct raft_member *me;
    struct blob *payload;
    enum err e = members_load(&payload, o->io, wo->dir, NULL);

    raft_config_init(kept);
    if (payload) e = raft_config_decode(kept, payload->data, payload->len, NULL);
    blob_unref(payload);
    if (e == ERR_NOMEM) return why_set(why, e, "out of memory");
    me = raft_config_find(kept, o->raft.id);
    wo->never_votes = o->non_voter && !(me && me->voter);
    wo->one_of_two = me && me->voter && raft_config_voters(kept) == 2;
    return ERR_OK;
}

struct log_copy {
    struct io *io;
    const char *from;
    char to[IDENTITY_DIR_MAX];
    struct why why;
};

static void restart_copy_segment(const char *name, void *arg)
{
    struct log_copy *c = arg;
    struct why why = {0};

    if (c->why.code == ERR_NO_SPACE || !strstr(name, ".seg")) return;
    why.code = io_copy_file(c->io, c->from, name, c->to, &why);
    if (why.code) c->why = why;
}

/* A recovery goes on with what stands before the damage, and then drops the log.  What stands
 * behind it may be nowhere else.  Room can be made for it; what cannot be read is lost anyway. */
static enum err restart_keep_log(const struct restart_options *o, const char *dir,
                                 uint64_t from, struct why *why)
{
    struct log_copy c = {.io = o->io, .from = dir};
    enum err e;

    snprintf(c.to, sizeof c.to, "%.4000s/wal-found", o->data_dir);
    e = o->io->ops->mkdir(o->io, c.to, &c.why);
    if (!e) e = o->io->ops->list(o->io, dir, restart_copy_segment, &c, &c.why);
    if (!e) e = o->io->ops->sync_dir(o->io, c.to, &c.why);
    if (!e) e = io_sync_parent(o->io, c.to, &c.why);
    if (e || c.why.code == ERR_NO_SPACE)
        return why_set(why, e ? e : c.why.code,
                       "it is damaged, and no copy of it can be kept before the recovery "
                       "drops it: %.250s. Make room, and start again",
                       c.why.text);
    logger_warn(o->logger, "store",
                "the log is damaged: entries from %" PRIu64
                " on are lost here, and writes that were "
                "acknowledged may be among them. What is left of it %s: %s",
                from, c.why.code ? "is kept only in part" : "is kept",
                c.why.code ? c.why.text : c.to);
    return ERR_OK;
}

/* An operator who accepts the loss goes on with the snapshot, and with what of the log follows
 * it. */
static enum err restart_hold_together(const struct restarted *out,
                                      const struct restart_options *o,
                                      struct wal_found *found, struct why *why)
{
    enum err e = belong_together(out, o, found, why);

    if (!e || !o->accept_loss) return e;
    if (raft_log_is_older(out->raft)) found->lost_from = found->first;
    return ERR_OK;
}

static enum err restart_open_log(struct restarted *out, const struct restart_options *o,
                                 const char *dir, struct why *why)
{
    const struct snapshot_meta *snap = &out->snapshot;
    struct wal_options wo = {.io = o->io,
                             .logger = o->logger,
                             .dir = dir,
                             .segment_bytes = o->segment_bytes,
                             .compress_above = COMPRESS_ABOVE,
                             .plain_type = COMMAND_LOAD, /* deflating would take longer
                                                            than all the rest of a load */
                             .prepare_in_background = o->prepare_in_background,
                             .held_to = snap->index,
                             .held_term = snap->term,
                             .loss =
                                 o->accept_loss ? WAL_LOSS_ACCEPTED : WAL_LOSS_REFUSED};
    struct raft_restored restored = {.hard_later = true,
                                     .snapshot_index = snap->index,
                                     .snapshot_term = snap->term,
                                     .config = snap->index ? &snap->config : NULL};
    struct wal_found found = {0};
    struct raft_config kept;
    enum err e = raft_new(&out->raft, &o->raft, &restored, why);

    if (!e) e = restart_recall_members(&kept, &wo, o, why);
    if (e) return err_wrap(why, e, "open log in %s", dir);
    /* A log that ends before the snapshot, or holds another history there, was about to
     * be dropped when the node stopped: raft does that in its first step. */
    e = wal_open(&out->wal, &wo, &found, restart_replay_entry, out->raft, why);
    if (e == ERR_CORRUPT && found.lost_from > 0) {
        e = restart_miss_entries(out, o, &wo, &found, &kept, why);
    } else {
        if (!e) e = belong_log_to_cluster(o, &found, why);
        if (!e) e = restart_hold_together(out, o, &found, why);
        out->lossy = found.lost_from > 0;
        if (!e && out->lossy) e = restart_keep_log(o, dir, found.lost_from, why);
        blob_unref(found.config);
        if (!e) e = restart_restore_duties(out, o, &found, &kept, why);
    }
    raft_config_fini(&kept);
    if (!e) restart_keep_members(out);
    if (!e) e = restart_open_identity(out, o, dir, &found, why);
    if (e) return err_wrap(why, e, "open log in %s", dir);
    restart_log_log(out->wal, o, &found);
    return ERR_OK;
}

static enum err restart_open_store(struct restarted *out, const struct restart_options *o,
                                   const char *dir, struct why *why)
{
    enum err e = snapshot_store_open(&out->store, o->io, dir, o->logger, why);

    if (e) return e;
    e = snapshot_newest(out->store, &out->snapshot);
    if (e && e != ERR_NOT_FOUND)
        return why_set(why, e, "cannot read the newest snapshot");
    return ERR_OK;
}

/* What the manifest does not list goes, unless it may have more than manifest and log.  Where
 * no other node can have sent that, or will bring it back, a copy is kept of it and of the
 * files that it builds on: those are soon replaced. */
static enum err restart_tidy_store(struct restarted *out, const struct restart_options *o,
                                   struct why *why)
{
    const struct raft_config *c = raft_config(out->raft);
    const struct raft_member *me = raft_config_find(c, o->raft.id);
    bool alone = me && me->voter && raft_config_voters(c) == 1;
    char dir[IDENTITY_DIR_MAX];
    enum err e;

    if ((o->accept_loss || alone) &&
        snapshot_store_has_later(out->store, wal_last(out->wal))) {
        snprintf(dir, sizeof dir, "%.4000s/snapshots-found", o->data_dir);
        e = snapshot_store_copy(out->store, dir, why);
        if (e) {
            err_wrap(why, e,
                     "files in snapshots/ are newer than its manifest and the log, and "
                     "cannot be kept (make room, or move the newest elsewhere)");
            if (!o->accept_loss) logger_warn(o->logger, "store", "%s", why->text);
            return o->accept_loss ? e : ERR_OK;
        }
        logger_warn(o->logger, "store",
                    "some snapshot files are newer than the manifest and the log (were "
                    "older files put back?): all are copied to %s. Remove that if no "
                    "data are missed",
                    dir);
    } else if (out->lacks_applied || out->lossy) {
        return ERR_OK;
    }
    snapshot_store_tidy(out->store);
    return ERR_OK;
}

static enum err restart_open_both(struct restarted *out, const struct restart_options *o,
                                  struct why *why)
{
    struct snapshot_stats st;
    char dir[IDENTITY_DIR_MAX];
    enum err e;

    memset(out, 0, sizeof *out);
    snprintf(dir, sizeof dir, "%.4000s/snapshots", o->data_dir);
    e = restart_open_store(out, o, dir, why);
    if (e) return e;
    snapshot_stats(out->store, &st);
    logger_info(o->logger, "store", "%zu preexisting snapshots present", st.snapshots);
    identity_log_dir(dir, o->data_dir);
    e = belong_snapshot_to_cluster(out, o, why);
    if (!e) e = restart_open_log(out, o, dir, why);
    if (e == ERR_NO_SPACE) snapshot_store_tidy(out->store); /* for the next start */
    return e ? e : restart_tidy_store(out, o, why);
}

enum err restart_put_aside(struct restart_aside *a, struct io *io, const char *data_dir)
{
    enum err e = ERR_EXISTS;

    a->io = io;
    snprintf(a->store, sizeof a->store, "%.4000s/snapshots", data_dir);
    snprintf(a->now, sizeof a->now, "%s-damaged", a->store);
    for (int i = 2; i < 10 && (e = io->ops->rename(io, a->store, a->now, NULL)); i++)
        snprintf(a->now, sizeof a->now, "%s-damaged-%d", a->store, i); /* not the first */
    return e;
}

void restart_put_back(const struct restart_aside *a)
{
    char manifest[4110];

    snprintf(manifest, sizeof manifest, "%s/manifest", a->store);
    (void)a->io->ops->unlink(a->io, manifest, NULL); /* of the empty one that was made */
    (void)a->io->ops->unlink(a->io, a->store, NULL);
    (void)a->io->ops->rename(a->io, a->now, a->store, NULL);
}

/* Nobody knows what the store holds.  Without it the log may lack its beginning, which
 * only others can bring back; if there are none, everything is put back as it was. */
static enum err restart_do_without_store(struct restarted *out,
                                         const struct restart_options *o, struct why *why)
{
    struct restart_aside aside;
    struct why cause = *why;
    enum err e;

    if (restart_put_aside(&aside, o->io, o->data_dir)) return why->code;
    e = restart_open_both(out, o, why);
    if (!e) {
        logger_warn(o->logger, "store", "%s; it is in %s now", cause.text, aside.now);
        return ERR_OK;
    }
    restart_close(out);
    restart_put_back(&aside);
    *why = cause;
    return e;
}

enum err restart_open(struct restarted *out, const struct restart_options *o,
                      struct why *why)
{
    struct why local = {0};
    enum err e = restart_open_both(out, o, &local);

    if (e == ERR_CORRUPT && out->store == NULL)
        e = restart_do_without_store(out, o, &local);
    if (e) restart_close(out);
    if (e && why) *why = local;
    return e;
}

void restart_close(struct restarted *r)
{
    raft_free(r->raft);
    wal_close(r->wal);
    snapshot_store_close(r->store);
    snapshot_meta_fini(&r->snapshot);
    memset(r, 0, sizeof *r);
}

/* --- the database ----------------------------------------------------------------- */

/* Is the file at o->path that snapshot, by the marker that was left with it? */
static bool restart_may_reuse(const struct db_options *o, struct snapshot_store *s,
                              const struct db_pages *from)
{
    uint8_t marker[SNAPSHOT_MARKER_MAX];
    size_t len = snapshot_marker(s, marker);
    struct why why = {0};

    if (o->path == NULL) return false;
    if (len == 0)
        (void)why_set(&why, ERR_NOT_FOUND, "nothing is known about the database file");
    else if (dbfile_can_reuse(o, marker, len, from, &why))
        return true;
    logger_info(o->logger, "store",
                "clean snapshot check failed (%s), full restore needed", why.text);
    return false;
}

void restart_database_file(const struct node_options *o, char *out, size_t size)
{
    if (o->on_disk && o->on_disk_path)
        snprintf(out, size, "%s", o->on_disk_path);
    else
        snprintf(out, size, "%.4000s/db.sqlite", o->data_dir);
}

enum err restart_keep_file(const char *path, struct logger *logger, const char *cause,
                           struct why *why)
{
    char kept[DB_ASIDE_MAX];
    struct stat st;
    enum err e;

    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size == 0) return ERR_OK;
    e = dbfile_put_aside(path, kept, why);
    if (!e)
        logger_warn(logger, "store",
                    "%s: %s, so it was renamed to %s. To have its data, load a copy that "
                    "sqlite3 makes (.backup) with /db/load; else remove it",
                    path, cause, kept);
    return e;
}

bool restart_witness_file(const struct node_options *o, char *out, size_t size)
{
    if (!o->on_disk || o->on_disk_path == NULL) return false;
    snprintf(out, size, "%.4096s-applied", o->on_disk_path);
    return true;
}

/* All of the data directory may be an old image, which knows of no loss.  A database that
 * lies elsewhere was not put back with it. */
static enum err restart_keep_newer(const struct restarted *r,
                                   const struct node_options *o, struct why *why)
{
    uint64_t index, term;
    char witness[4200];
    enum err e;

    if (!restart_witness_file(o, witness, sizeof witness)) return ERR_OK;
    blame_ask_witness(o->io, witness, &index, &term);
    /* It goes on saying so, also through a run that applies nothing. */
    if (index <= r->snapshot.index || raft_term_of(r->raft, index) == term) return ERR_OK;
    e = restart_keep_file(o->on_disk_path, o->logger,
                          "it has entries that the log lacks (was an older data "
                          "directory put back?)",
                          why);
    if (!e) (void)!o->io->ops->unlink(o->io, witness, NULL);
    return e;
}

enum err restart_keep_lost(const struct restarted *r, const struct node_options *o,
                           struct why *why)
{
    uint64_t kept = 0;
    char file[4200];
    enum err e = restart_keep_newer(r, o, why);

    if (e || (!r->lossy && r->lacks_applied == 0)) return e;
    (void)!identity_load(o->io, o->data_dir, KEPT_FOR, &kept, NULL);
    if (kept != 0 && kept == r->lacks_applied) return ERR_OK; /* made anew since */
    restart_database_file(o, file, sizeof file);
    e = restart_keep_file(file, o->logger, "it may have what the log has lost", why);
    if (!e && r->lacks_applied) /* at worst one more is kept */
        (void)!identity_save(o->io, o->data_dir, KEPT_FOR, r->lacks_applied, NULL);
    return e;
}

/* Another file is to come to the name.  The marker must not speak of it: that would be
 * taken for somebody else's if the node ended before the next marker. */
static enum err restart_make_way(const struct db_options *o, struct snapshot_store *s,
                                 uint64_t index, const struct db_pages *from,
                                 struct why *why)
{
    uint8_t marker[SNAPSHOT_MARKER_MAX];
    size_t len = snapshot_marker(s, marker);
    enum err e = ERR_OK;

    if (o->path == NULL || access(o->path, F_OK) != 0) return ERR_OK;
    if (dbfile_is_foreign(o->path, marker, len, from)) {
        dbfile_drop_old_wal(o->path);
        e = restart_keep_file(o->path, o->logger, "this node did not write what is there",
                              why);
    }
    if (!e)
        (void)!snapshot_set_marker(s, index, NULL, 0, NULL); /* at worst one is kept */
    return e;
}

/* Nobody can make it anew, and the sums of its pages are lost with the snapshot: what SQLite
 * can tell is all there is.  Before its WAL is emptied, for people may need that. */
static bool restart_may_use_unchecked(struct restarted_database *out,
                                      const struct db_options *o,
                                      struct snapshot_store *s,
                                      const struct db_pages *from, struct why *why)
{
    struct why fault;

    if (o->path == NULL || access(o->path, F_OK) != 0) return false;
    if (dbfile_check_left(o->path, &fault) != ERR_OK) {
        (void)why_set(why, ERR_CORRUPT, "%.100s; and %.140s", why->text, fault.text);
        return false;
    }
    out->unchecked = restart_may_reuse(o, s, from);
    if (out->unchecked) logger_warn(o->logger, "store", RESTART_UNCHECKED);
    return out->unchecked;
}

/* r is NULL if the snapshot is damaged.  The file is used then only if there is nothing
 * else. */
static enum err restart_make_database(struct restarted_database *out,
                                      const struct db_options *o,
                                      struct snapshot_reader *r, struct snapshot_store *s,
                                      const struct snapshot_meta *m, const char *id,
                                      enum restart_spare spare, struct why *why)
{
    struct db_pages from = {.n = m->pages};
    struct db_state state;
    enum err e;

    if (r) from = pages_of(r);
    pages_state(&state, m);
    out->reused =
        r ? restart_may_reuse(o, s, &from)
          : spare == SPARE_NONE && restart_may_use_unchecked(out, o, s, &from, why);
    if (out->reused) {
        e = db_open_existing(&out->db, o, &state, why);
        if (!e) db_know(out->db, &from);
        if (!e || e == ERR_NOMEM || r == NULL) return e;
        logger_warn(o->logger, "store", "%s: the database file is made anew", why->text);
        out->reused = false;
    }
    if (r == NULL) return why->code;
    out->rebuilt = true;
    logger_info(o->logger, "store", "initiating node restore on node ID %s", id);
    e = restart_make_way(o, s, m->index, &from, why);
    if (!e) e = db_open(&out->db, o, why);
    if (!e) e = dbfile_rebuild(out->db, &from, &state, why);
    return e ? err_wrap(why, e, "restore snapshot %s", m->id) : ERR_OK;
}

static enum err restart_from_snapshot(struct restarted_database *out,
                                      const struct db_options *o,
                                      struct snapshot_store *s,
                                      const struct snapshot_meta *m, const char *id,
                                      enum restart_spare spare, struct why *why)
{
    struct snapshot_reader *r = NULL;
    enum err e = snapshot_reader_open(s, &r, why);

    out->damaged = e == ERR_CORRUPT;
    if (out->damaged) {
        logger_warn(o->logger, "store", "%s", why->text);
        if (snapshot_count_sums(s, NULL) == ERR_OK) e = snapshot_reader_open(s, &r, why);
    }
    if (!e || e == ERR_CORRUPT)
        e = restart_make_database(out, o, r, s, m, id, spare, why);
    snapshot_reader_close(r);
    if (e == ERR_CORRUPT) out->damaged = true;
    return e;
}

/* That the file had been synced says nothing any more, once it is written to again: that has
 * to be forgotten first.  A marker that is missing only makes the next start longer. */
enum err restart_mark(const struct restarted_database *d, struct snapshot_store *s,
                      const struct snapshot_meta *m, struct why *why)
{
    uint8_t marker[DB_FINGERPRINT_MAX];
    size_t len = dbfile_fingerprint(d->db, false, marker);
    enum err e;

    if (m->index == 0 || d->lost.code) return ERR_OK;
    e = snapshot_set_marker(s, m->index, marker, len, why);
    return d->reused ? e : ERR_OK;
}

static enum err restart_open_empty(struct restarted_database *out,
                                   const struct db_options *o, struct why *why)
{
    db_close(out->db);
    out->db = NULL;
    out->rebuilt = false;
    return db_open(&out->db, o, why);
}

enum err restart_database(struct restarted_database *out, const struct db_options *o,
                          struct snapshot_store *s, const struct snapshot_meta *m,
                          const char *id, enum restart_spare spare, struct why *why)
{
    struct why local = {0};
    enum err e;

    memset(out, 0, sizeof *out);
    if (m->index == 0) {
        e = restart_make_way(o, s, 0, &(struct db_pages){0}, &local);
        if (!e) e = db_open(&out->db, o, &local);
    } else {
        e = restart_from_snapshot(out, o, s, m, id, spare, &local);
        if (e == ERR_CORRUPT && spare == SPARE_OTHERS) {
            out->lost = local;
            e = restart_open_empty(out, o, &local);
        }
    }
    if (!e) e = applier_new(&out->applier, out->db, o->scratch_dir, o->logger, &local);
    if (!e && out->lost.code)
        applier_distrust(out->applier);
    else if (!e && m->index)
        e = applier_begin_at(out->applier, m->index, m->time_ns, m->extra, &local);
    if (e && why) *why = local;
    return e;
}
