/* SPDX-License-Identifier: MIT */
#include "core/server/seed.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "core/adoption/path.h"
#include "core/base/clock.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/progress.h"
#include "core/base/rand.h"
#include "core/db/engine/zones.h"
#include "core/db/file/dbfile.h"
#include "core/db/sql/rules.h"
#include "core/node/startup/belong.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/pages.h"
#include "core/node/startup/settings.h"
#include "core/node/versions/versions.h"
#include "core/server/options.h"

enum { TIMEOUT_MS = 1000 }; /* Raft needs one, but never steps here */

enum err seed_open(struct seed *s, const char *dir, const char *id,
                   const struct options *opt, struct logger *logger, struct why *why)
{
    *s = (struct seed){.node = {.id = id,
                                .data_dir = dir,
                                .raft_addr = opt->raft_adv_addr,
                                .foreign_keys = opt->fk,
                                .io = io_real(),
                                .logger = logger}};
    enum err e = datadir_open(&s->dir, dir, why);

    if (!e) e = datadir_claim(&s->dir, id, opt->raft_adv_addr, why);
    if (!e) e = datadir_keep_id(&s->dir, why);
    if (!e) e = extensions_open(&s->extensions, dir, opt->extensions_path, why);
    s->node.extensions = (const char *const *)s->extensions.paths;
    s->node.n_extensions = s->extensions.n;
    s->node.zone = opt->zone;
    if (!e) e = settings_read(&s->settings, &s->node, why);
    if (e) return e;
    if (asprintf(&s->db_path, "%s/scratch/seed.sqlite", dir) < 0) {
        s->db_path = NULL;
        return why_set(why, ERR_NOMEM, "out of memory");
    }
    const struct db_options o = {.path = s->db_path,
                                 .scratch_dir = s->dir.scratch,
                                 .foreign_keys = opt->fk,
                                 .zone = opt->zone,
                                 .extensions = s->node.extensions,
                                 .n_extensions = s->node.n_extensions,
                                 .extensions_id = s->settings.extensions,
                                 .logger = logger};

    return db_open(&s->db, &o, why);
}

/* As /db/load does. */
static enum err seed_load(struct seed *s, const char *file, const struct snapshot_meta *m,
                          struct why *why)
{
    const struct db_context ctx = {
        .index = m->index, .term = m->term, .seed = rand_entropy(), .rules = DB_RULES};
    struct db_reader *r = NULL;
    bool has_wrong_index = false;
    enum err e = db_reader_open(s->db, &r, why);

    if (!e)
        e = dbfile_check(file, r, 0, NULL, s->node.logger, s->warning, &has_wrong_index,
                         why);
    db_reader_close(r);
    if (!e)
        e = dbfile_apply_replace(s->db, &ctx, file, NULL,
                                 has_wrong_index ? 0 : db_sqlite_number(), why);
    unlink(file);
    return e;
}

struct writing {
    struct snapshot_writer *writer;
    struct progress progress;
};

static enum err seed_put_pages(void *arg, uint32_t first, uint32_t n, const void *data,
                               struct why *why)
{
    struct writing *w = arg;

    progress_add(&w->progress, (uint64_t)n * SNAPSHOT_PAGE);
    return snapshot_put(w->writer, first, n, data, why);
}

static enum err seed_write_snapshot(struct seed *s, struct snapshot_store *store,
                                    struct snapshot_meta *m, struct why *why)
{
    struct writing w = {0};
    struct db_reader *r = NULL;
    struct db_state state;
    uint32_t changed;
    enum err e = db_capture_begin(s->db, &state, &changed, why);

    if (e) return e;
    pages_describe(m, &state, 0);
    progress_begin(&w.progress, s->node.logger, "writing the first snapshot",
                   (uint64_t)m->pages * SNAPSHOT_PAGE);
    e = db_snapshot_pin(s->db, &r, why);
    if (!e)
        e = snapshot_begin_base(store, &w.writer, m,
                                clock_wall_ns(clock_real()) / 1000000, why);
    if (!e) e = db_reader_pages(r, seed_put_pages, &w, why);
    if (e)
        snapshot_abort(w.writer);
    else
        e = snapshot_commit(w.writer, why);
    db_reader_close(r);
    progress_end(&w.progress);
    return e;
}

enum err seed_write(struct seed *s, const char *file, uint64_t index, uint64_t term,
                    const struct raft_config *members, struct why *why)
{
    const struct node_options *o = &s->node;
    const struct restart_options ro = {.io = o->io,
                                       .data_dir = o->data_dir,
                                       .raft = {.id = o->id,
                                                .seed = rand_entropy(),
                                                .heartbeat_ms = TIMEOUT_MS,
                                                .election_ms = TIMEOUT_MS}};
    struct restarted found = {0};
    struct snapshot_meta m;
    uint64_t since;

    snapshot_meta_init(&m);
    if (raft_config_copy(&m.config, members))
        return why_set(why, ERR_NOMEM, "out of memory");
    m.index = m.config.index = index;
    m.term = term;
    m.cluster_id = rand_entropy() | 1;
    enum err e = seed_load(s, file, &m, why);

    /* rqlite's zone then stays, also while a voter is missing. */
    if (!e && o->zone) e = zones_store(s->db, o->zone->bytes, o->zone->len, why);
    if (!e) e = restart_open(&found, &ro, why);
    if (!e && (raft_config_put(&m.config, o->id, o->raft_addr, true) ||
               !raft_config_set_directory(&m.config, o->id, found.directory)))
        e = why_set(why, ERR_INVALID, "the node's ID or address is too long");
    if (!e) e = settings_keep(&s->settings, o, found.wal, 0, &since, why);
    if (!e) e = belong_to(o->io, o->data_dir, m.cluster_id, why);
    /* Or a member that is still missing would count as one of the oldest release. */
    if (!e) e = identity_save(o->io, o->data_dir, RULES_KNOWN, DB_RULES, why);
    if (!e) e = seed_write_snapshot(s, found.store, &m, why);
    if (!e) e = wal_reset(found.wal, index, term, why);
    if (!e) e = wal_save_hard(found.wal, term, "", why);
    if (!e) e = wal_sync(found.wal, why);
    if (!e) identity_keep_place(o->io, PATH("%s/wal", o->data_dir));
    restart_close(&found);
    snapshot_meta_fini(&m);
    return e ? e : o->io->ops->sync_dir(o->io, o->data_dir, why);
}

void seed_close(struct seed *s)
{
    static const char *const recreated[] = {"scratch", "extensions", "raft", "lock"};

    db_close(s->db);
    free(s->db_path);
    extensions_close(&s->extensions);
    datadir_close(&s->dir);
    for (size_t i = 0; i < sizeof recreated / sizeof *recreated; i++)
        path_remove_tree(PATH("%s/%s", s->node.data_dir, recreated[i]));
}
