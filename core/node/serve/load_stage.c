/* SPDX-License-Identifier: MIT */
#include "core/node/serve/load_stage.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/crc32c.h"
#include "core/base/io.h"
#include "core/base/progress.h"
#include "core/base/rand.h"
#include "core/node/serve/file_job.h"
#include "core/node/snapshotter/staged.h"

enum {
    MIN_BYTES = 8 << 20, /* a smaller file is not worth a snapshot */
    PIECE_BYTES = 256 << 10
};

struct staging {
    struct mail mail;
    struct loading *load;
    uint64_t size;
    bool was_proposed;
    enum err admission;
};

static void load_stage_deliver_begin(struct mail *m, void *host)
{
    struct staging *g = LIST_ITEM(m, struct staging, mail);
    struct loading *l = g->load;

    (void)host;
    g->admission =
        staged_begin(l->serve->o.snapshots, g->size, l->request->boot, &l->why);
}

static void load_stage_deliver_end(struct mail *m, void *host)
{
    struct staging *g = LIST_ITEM(m, struct staging, mail);

    (void)host;
    staged_end(g->load->serve->o.snapshots, g->was_proposed);
}

/* Computes the checksum, and syncs `to`. Unless that is `from`, it receives a copy. */
static enum err load_stage_write(const struct staging *g, int from, int to, uint32_t *crc,
                                 struct why *why)
{
    uint8_t *piece = malloc(PIECE_BYTES);
    enum err e = piece ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
    struct progress progress;

    progress_begin(&progress, g->load->serve->o.node->logger, "storing the loaded file",
                   g->size);
    for (uint64_t at = 0; at < g->size && !e; at += PIECE_BYTES) {
        size_t len = (size_t)MIN(g->size - at, PIECE_BYTES);

        e = file_job_read(from, at, piece, len, why);
        if (e) break;
        *crc = crc32c(*crc, piece, len);
        if (to != from && !io_write_all(to, (int64_t)at, piece, len))
            e = why_errno(why, "write the loaded file");
        progress_add(&progress, len);
    }
    if (!e && fdatasync(to) != 0) e = why_errno(why, "sync the loaded file");
    progress_end(&progress);
    free(piece);
    return e;
}

/* Snapshots will modify the file, so one that has another name is copied. */
static enum err load_stage_store(const struct staging *g, int fd, const char *path,
                                 bool is_shared, uint32_t *crc, struct why *why)
{
    const struct serve_options *o = &g->load->serve->o;
    const char *staged = applier_staged_path(o->applier);
    enum err e;

    if (!is_shared && rename(path, staged) == 0) {
        e = load_stage_write(g, fd, fd, crc, why);
    } else {
        if (io_ask_room(o->node->data_dir, g->size, why)) return why->code;
        int to = open(staged, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

        if (to < 0) return why_errno(why, "create %s", staged);
        e = load_stage_write(g, fd, to, crc, why);
        close(to);
    }
    return e ? e : io_sync_parent(io_real(), staged, why);
}

bool load_stage(struct loading *l, int fd, const char *path)
{
    struct staging g = {.mail.deliver = load_stage_deliver_begin, .load = l};
    Rqlite__LoadChunk m = RQLITE__LOAD_CHUNK__INIT;
    struct stat st;

    if (fstat(fd, &st) != 0 || st.st_size < MIN_BYTES) return false;
    g.size = (uint64_t)st.st_size;
    if (!loop_call(l->serve->o.loop, &g.mail) || g.admission == ERR_BUSY) return false;
    if (g.admission) return true;
    if (load_stage_store(&g, fd, path, st.st_nlink > 1, &m.crc32c, &l->why) == ERR_OK) {
        m.load = rand_entropy();
        m.last = true;
        m.size = g.size;
        m.if_empty = l->request->if_empty;
        m.sqlite = l->sqlite;
        g.was_proposed = load_log_staged(l, &m);
    }
    g.mail.deliver = load_stage_deliver_end;
    (void)!loop_call(l->serve->o.loop,
                     &g.mail); /* else the next start sees to the file */
    return true;
}
