/* SPDX-License-Identifier: MIT */
#include "core/server/adoption.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/adoption/handover.h"
#include "core/adoption/source.h"
#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/text.h"
#include "core/server/options.h"
#include "core/server/seed.h"
#include "core/server/server.h"

/* The log's first segment and the reserve. */
enum { NODE_BYTES = 48 << 20 };

/* Is -on-disk still true if it is the default? The last of repeated flags wins. */
static bool adoption_allows_disk(const struct server *s)
{
    struct options_end end;
    struct options o;
    int argc = 0;

    while (s->argv[argc]) argc++;
    const char **argv = calloc((size_t)argc + 2, sizeof *argv);

    if (!argv) return true;
    argv[0] = s->argv[0];
    argv[1] = "-on-disk";
    for (int i = 1; i < argc; i++) argv[i + 1] = s->argv[i];
    options_end_init(&end);
    bool allowed = options_parse(&o, argc + 1, argv, &end) != ERR_OK || o.on_disk;

    options_end_fini(&end);
    free(argv);
    return allowed;
}

/* As in rqlite. */
static const char *adoption_node_id(const struct options *opt)
{
    return *opt->node_id ? opt->node_id : opt->raft_adv_addr;
}

/* May this node's copy begin the new cluster? In a larger cluster, another node may have
 * acknowledged writes that this one lacks. */
static enum err adoption_decide(const struct adoption_source *source,
                                const struct options *opt, struct why *why)
{
    const struct raft_config *c = &source->members;

    if (c->n != 1)
        return why_set(why, ERR_UNSUPPORTED,
                       "its cluster has %zu members, and only a single node is adopted",
                       c->n);
    if (strcmp(c->members[0].id, adoption_node_id(opt)) != 0)
        return why_set(why, ERR_INVALID,
                       "its node ID is \"%.60s\", not \"%.60s\": set -node-id",
                       c->members[0].id, adoption_node_id(opt));
    if (!c->members[0].voter || opt->raft_non_voter)
        return why_set(why, ERR_INVALID, "a read replica cannot begin a cluster");
    if (path_exists(PATH("%s/raft/peers.json", opt->data_dir)))
        return why_set(why, ERR_UNSUPPORTED,
                       "raft/peers.json is present: let rqlite finish that recovery");
    return ERR_OK;
}

static enum err adoption_check_space(const char *dir, uint64_t bytes, struct why *why)
{
    char size[TEXT_SIZE_MAX];
    uint64_t wanted = bytes + bytes / 16 + NODE_BYTES;

    if (io_ask_room(dir, wanted, NULL) == ERR_OK) return ERR_OK;
    text_size(size, wanted);
    return why_set(why, ERR_NO_SPACE, "it needs at least %s of free disk space", size);
}

static enum err adoption_prepare(struct server *s, const struct adoption_source *source,
                                 struct why *why)
{
    const struct options *opt = s->opt;
    const char *dir = opt->data_dir, *work = PATH("%s/" HANDOVER_WORK, dir);
    const char *stage = PATH("%s/" HANDOVER_STAGE, dir), *file = PATH("%s/image", work);
    struct seed seed;
    enum err e = seed_open(&seed, stage, adoption_node_id(opt), opt, s->logger, why);
    const struct tail_options replay = {.path = file,
                                        .foreign_keys = opt->fk,
                                        .extensions = seed.node.extensions,
                                        .n_extensions = seed.node.n_extensions,
                                        .logger = s->logger};

    if (!e) e = server_step_end(s, source_convert(source, replay, why), why);
    if (!e) e = adoption_check_space(dir, path_bytes(file), why);
    if (!e && source->index > source->snapshot.index)
        source_compare(file,
                       *opt->on_disk_path ? opt->on_disk_path : PATH("%s/db.sqlite", dir),
                       work, s->logger);
    if (!e) e = seed_write(&seed, file, source->index, source->term, why);
    seed_close(&seed);
    return server_step_end(s, e, why);
}

/* Up to and including the fence. */
static enum err adoption_commit(struct server *s, int log_fd, struct why *why)
{
    const struct options *opt = s->opt;
    const char *dir = opt->data_dir;
    struct adoption_source source;

    handover_abandon(dir);
    enum err e = source_inspect(&source, dir, log_fd, why);

    if (!e) e = adoption_decide(&source, opt, why);
    if (!e) e = adoption_check_space(dir, 2 * chain_bytes(&source.snapshot), why);
    if (!e) e = handover_begin(dir, why);
    if (!e) {
        logger_info(s->logger, "adoption",
                    "adopting rqlite's data: snapshot at index %" PRIu64
                    ", log up to %" PRIu64,
                    source.snapshot.index, source.index);
        e = adoption_prepare(s, &source, why);
    }
    if (!e)
        e = handover_fence(dir,
                           source.snapshot.release != TAIL_V7 && adoption_allows_disk(s),
                           opt->on_disk_path, why);
    source_close(&source);
    return e;
}

static enum err adoption_refuse(const char *dir, enum err e, struct why *why)
{
    const struct why cause = *why;
    bool is_entry = strncmp(cause.text, "log entry", strlen("log entry")) == 0;

    return why_set(
        why, e, DATADIR_FOREIGN ". It was not adopted, and is unchanged: %.220s%s", dir,
        cause.text, is_entry ? ". Or have rqlite take a snapshot, and retry" : "");
}

static enum err adoption_take(struct server *s, struct why *why)
{
    const char *dir = s->opt->data_dir;
    /* Locked until the process exits: an rqlite that already waits for it would start. */
    int log_fd;
    enum err e = handover_lock(&log_fd, dir, why);

    if (e == ERR_BUSY) return e;
    if (handover_state(dir) == HANDOVER_FENCED) return e ? e : handover_finish(dir, why);
    if (e) return adoption_refuse(dir, e, why);
    e = adoption_commit(s, log_fd, why);
    if (e && handover_state(dir) == HANDOVER_THEIRS) {
        handover_abandon(dir);
        return e == ERR_CANCELLED ? e : adoption_refuse(dir, e, why);
    }
    if (!e) e = handover_finish(dir, why);
    if (e) return err_wrap(why, e, "adoption was interrupted; start again to resume it");
    logger_info(s->logger, "adoption",
                "adopted rqlite's data. Its files are in %s/" HANDOVER_KEPT
                ", for `rqlited revert`; delete that to free the space",
                dir);
    return ERR_OK;
}

enum err adoption_run(struct server *s, struct options *opt, struct why *why)
{
    const char *dir = opt->data_dir;
    enum handover_state state = handover_state(dir);
    bool on_disk = false;

    if (state == HANDOVER_NONE && source_has_snapshots(dir))
        logger_warn(s->logger, "adoption",
                    "%s has snapshots of rqlite's but no raft.db, so their data is not "
                    "used. To adopt it, put raft.db back into a copy of rqlite's files",
                    dir);
    /* datadir_open() explains a directory that has both kinds of data. */
    if (state == HANDOVER_THEIRS && path_exists(PATH("%s/wal", dir))) return ERR_OK;
    enum err e = state == HANDOVER_NONE ? ERR_OK : adoption_take(s, why);

    if (e) return e;
    e = handover_read_mode(dir, &on_disk, why);
    if (e && e != ERR_NOT_FOUND && state != HANDOVER_NONE)
        logger_warn(s->logger, "adoption", "%s; the flags decide the storage mode",
                    why->text);
    if (on_disk && adoption_allows_disk(s)) opt->on_disk = true;
    return ERR_OK;
}

int adoption_revert(const char *dir)
{
    char aside[PATH_MAX];
    struct why why = {0};

    if (handover_revert(dir, aside, &why)) {
        fprintf(stderr, "rqlited revert: %s\n", why.text);
        return 1;
    }
    printf("%s is rqlite's again, as it was before the adoption. Later writes are not in "
           "it.\nrqlited's files, and any others added since, are in %s.\nTo carry those "
           "writes over, start rqlited on that directory, save /db/backup?fmt=delete,\n"
           "and send the file to rqlite's /db/load.\n",
           dir, aside);
    return 0;
}
