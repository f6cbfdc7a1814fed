/* SPDX-License-Identifier: MIT */
#include "core/fsm/apply/stored_users.h"
#include "core/node/startup/survey.h"

#include <limits.h>
#include <stdio.h>

#include "core/base/arena.h"
#include "core/base/blob.h"
#include "core/base/io.h"
#include "core/fsm/apply/command.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/pages.h"
#include "core/raft/wal/segment.h"
#include "core/raft/wal/wal.h"

struct scan {
    char log_dir[IDENTITY_DIR_MAX];
    struct survey found;
};

/* The whole file; NULL if it cannot be read. */
static struct blob *survey_read(const char *dir, const char *name)
{
    struct io *io = io_real();
    struct io_file *file = NULL;
    struct blob *bytes = NULL;
    char path[PATH_MAX];
    uint64_t size = 0;
    size_t got = 0;

    snprintf(path, sizeof path, "%.4000s/%.90s", dir, name);
    if (io->ops->open(io, &file, path, IO_READ, NULL)) return NULL;
    if (!io->ops->size(file, &size, NULL)) bytes = blob_new(size);
    if (bytes && io->ops->read(file, 0, bytes->data, size, &got, NULL)) {
        blob_unref(bytes);
        bytes = NULL;
    }
    if (bytes) bytes->len = (uint32_t)got;
    io->ops->close(file);
    return bytes;
}

static void survey_snapshot(struct scan *scan, const char *dir)
{
    struct blob *manifest = survey_read(dir, "snapshots/manifest");
    struct snapshot_meta meta;
    struct db_state state;

    snapshot_meta_init(&meta);
    if (manifest && !snapshot_meta_of_manifest(&meta, manifest->data, manifest->len)) {
        pages_state(&state, &meta);
        scan->found.snapshot_index = meta.index;
        scan->found.has_users = stored_users_are_in(meta.extra);
        scan->found.sqlite = db_state_sqlite(&state);
    }
    snapshot_meta_fini(&meta);
    blob_unref(manifest);
}

static void survey_write(struct survey *found, const struct record *r)
{
    struct raft_entry entry;
    struct command command;
    struct arena arena;

    found->has_tail = true;
    if (wal_entry_of_record(&entry, r, NULL)) return;
    arena_init(&arena, 0);
    if (!command_decode(&command, &arena, entry.type, entry.payload, NULL) &&
        command.meter)
        found->meter = command.meter;
    arena_fini(&arena);
    blob_unref(entry.payload);
}

/* Entries that were truncated later count too, which errs on the safe side. So does a barrier. */
static void survey_records(struct scan *scan, const struct blob *segment, uint64_t seq)
{
    const uint32_t seed = segment_record_seed(seq);
    struct record r;

    for (uint64_t at = SEGMENT_HEADER; at < segment->len;) {
        if (!segment_record_decode(&r, seed, segment->data + at, segment->len - at))
            break;
        if (segment_record_is_entry(&r) && r.index > scan->found.snapshot_index &&
            r.type >= RAFT_ENTRY_APP && r.type != COMMAND_QUERY)
            survey_write(&scan->found, &r);
        at += segment_record_size(r.len);
    }
}

static void survey_segment(const char *name, void *arg)
{
    struct scan *scan = arg;
    uint64_t first, seq;

    if (!segment_name_parse(name, &first, &seq)) return;
    struct blob *segment = survey_read(scan->log_dir, name);
    scan->found.has_tail |= !segment;
    if (segment) survey_records(scan, segment, seq);
    blob_unref(segment);
}

struct survey survey_directory(const char *dir)
{
    struct io *io = io_real();
    struct scan scan = {0};

    survey_snapshot(&scan, dir);
    identity_log_dir(scan.log_dir, dir);
    (void)!io->ops->list(io, scan.log_dir, survey_segment, &scan, NULL);
    return scan.found;
}
