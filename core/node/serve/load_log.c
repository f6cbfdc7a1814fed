/* SPDX-License-Identifier: MIT */
#include "core/node/serve/load_log.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/crc32c.h"
#include "core/base/mutation.h"
#include "core/base/pb.h"
#include "core/base/process.h"
#include "core/base/progress.h"
#include "core/fsm/apply/command.h"
#include "core/base/rand.h"
#include "core/node/serve/file_job.h"

/* A chunk fits the CPU cache and stays below malloc's mmap threshold, yet is large enough for
 * the log to skip zero-filling its segments. */
enum { CHUNK_BYTES = 256 << 10, CHUNKS_UNDER_WAY = 64, CHUNKS_UNDER_WAY_MIN = 2 };

/* How long a chunk may wait behind others, as would any other write. */
static const uint64_t QUEUE_NS = 100000000;

struct chunk {
    struct request_execute x;
    struct loading *load;
    uint64_t begun_ns;
};

/* Many chunks in flight fill a long link and share syncs. Once they only queue, the window
 * shrinks. Twice the fastest time is normal, because a chunk may just miss a sync. */
static void load_log_adapt(struct loading *l, uint64_t took_ns)
{
    if (!l->fastest_ns || took_ns < l->fastest_ns) l->fastest_ns = took_ns;
    if (took_ns <= 2 * l->fastest_ns + QUEUE_NS || mutation_made(NODE_MUT_LOAD_FILLS_LOG))
        l->allowed += l->allowed < CHUNKS_UNDER_WAY;
    else
        l->allowed -= l->allowed > CHUNKS_UNDER_WAY_MIN;
}

static void load_log_chunk_done(struct request *c)
{
    struct chunk *k = LIST_ITEM(c, struct chunk, x.base);
    struct loading *l = k->load;
    uint64_t took_ns = clock_mono_ns(l->serve->o.node->clock) - k->begun_ns;

    pthread_mutex_lock(&l->lock);
    load_log_adapt(l, took_ns);
    if (c->why.code && !l->why.code) l->why = c->why;
    l->begun |= !c->why.code;
    l->raft_index = c->raft_index;
    l->under_way--;
    pthread_cond_signal(&l->room);
    pthread_mutex_unlock(&l->lock);
    blob_unref(k->x.request);
    free(k);
}

bool load_log_propose(struct loading *l, const ProtobufCMessage *m, uint8_t type,
                      struct row_sink *sink)
{
    struct chunk *k = calloc(1, sizeof *k);
    bool ok;

    if (k) k->x.request = pb_pack(m, REQUEST_SPARE);
    pthread_mutex_lock(&l->lock);
    if (k == NULL || k->x.request == NULL) {
        if (!l->why.code) (void)why_set(&l->why, ERR_NOMEM, "out of memory");
    }
    while (l->under_way >= l->allowed) pthread_cond_wait(&l->room, &l->lock);
    ok = k && k->x.request && (l->why.code == ERR_OK || l->given_up);
    if (ok) l->under_way++;
    pthread_mutex_unlock(&l->lock);
    if (!ok) {
        if (k) blob_unref(k->x.request);
        free(k);
        return false;
    }
    k->load = l;
    k->begun_ns = clock_mono_ns(l->serve->o.node->clock);
    k->x.base.settled = load_log_chunk_done;
    k->x.base.sink = sink;
    k->x.base.parent = &l->request->base;
    k->x.base.must_log = type == COMMAND_LOAD;
    k->x.load_bytes = l->bytes;
    k->x.ends_load = l->given_up;
    l->bytes = 0;
    serve_propose(l->serve, &k->x, type);
    return true;
}

void load_log_init(struct loading *l, struct request_load *c)
{
    memset(l, 0, sizeof *l);
    l->request = c;
    l->serve = c->base.owner;
    l->input = (struct load_input){.fd = c->fd,
                                   .size = c->size,
                                   .scratch_dir = l->serve->o.scratch_dir,
                                   .max_bytes = l->serve->o.node->load_bytes,
                                   .cancelled = c->cancelled};
    l->allowed = 1; /* the first is refused if there is no room for all */
    pthread_mutex_init(&l->lock, NULL);
    clock_cond_init(&l->room);
}

/* Or the nodes would keep what they have, and take no snapshot, until they give up waiting.
 * A new load that does not match its length ends the one before, for every version. */
static void load_log_give_up(struct loading *l)
{
    Rqlite__LoadChunk m = RQLITE__LOAD_CHUNK__INIT;

    m.last = true;
    m.size = 1;
    l->given_up = true;
    (void)load_log_propose(l, &m.base, COMMAND_LOAD, NULL);
}

static void load_log_wait_for_all(struct loading *l)
{
    pthread_mutex_lock(&l->lock);
    while (l->under_way > 0) pthread_cond_wait(&l->room, &l->lock);
    pthread_mutex_unlock(&l->lock);
}

void load_log_finish(struct loading *l)
{
    struct request_load *c = l->request;

    load_log_wait_for_all(l);
    /* Not if another load has ended it, or another leader will. */
    if (l->begun && (l->why.code == ERR_NO_SPACE || l->why.code == ERR_NOMEM ||
                     l->why.code == ERR_IO)) {
        load_log_give_up(l);
        load_log_wait_for_all(l);
    }
    if (l->input.size > CHUNK_BYTES) process_trim_memory();
    pthread_cond_destroy(&l->room);
    pthread_mutex_destroy(&l->lock);
    c->base.raft_index = l->raft_index;
    c->base.why = l->why;
    if (!l->why.code) metrics_add(l->serve->o.node->metrics, METRIC_store_num_loads, 1);
    c->base.settled(&c->base);
}

/* The first entry of a load aborts the load before it, so loads must not interleave. */
static pthread_mutex_t proposing = PTHREAD_MUTEX_INITIALIZER;

bool load_log_staged(struct loading *l, const Rqlite__LoadChunk *m)
{
    pthread_mutex_lock(&proposing);
    bool was_proposed = load_log_propose(l, &m->base, COMMAND_LOAD, NULL);

    load_log_wait_for_all(l);
    pthread_mutex_unlock(&proposing);
    return was_proposed;
}

void load_log_chunks(struct loading *l, int fd, uint64_t size,
                     Rqlite__ScriptRequest *script)
{
    Rqlite__LoadChunk m = RQLITE__LOAD_CHUNK__INIT;
    struct progress progress;
    uint32_t crc = 0;

    l->bytes = size;
    m.load = rand_entropy();
    m.data.data = malloc(CHUNK_BYTES);
    if (m.data.data == NULL) {
        (void)why_set(&l->why, ERR_NOMEM, "out of memory");
        return;
    }
    pthread_mutex_lock(&proposing);
    progress_begin(&progress, l->serve->o.node->logger, "replicating the loaded file",
                   size);
    for (uint64_t off = 0; off < size; off += m.data.len) {
        struct why why = {0};

        m.offset = off;
        m.data.len = size - off < CHUNK_BYTES ? (size_t)(size - off) : CHUNK_BYTES;
        if (file_job_read(fd, off, m.data.data, m.data.len, &why) != ERR_OK) {
            pthread_mutex_lock(&l->lock);
            if (!l->why.code) l->why = why;
            pthread_mutex_unlock(&l->lock);
            break;
        }
        crc = crc32c(crc, m.data.data, m.data.len);
        m.last = off + m.data.len == size;
        if (m.last) {
            m.size = script ? 0 : size;
            m.script_size = script ? size : 0;
            m.script = script;
            m.if_empty = l->request->if_empty;
            m.crc32c = crc;
            m.sqlite = l->sqlite;
        }
        if (!load_log_propose(l, &m.base, COMMAND_LOAD,
                              m.script ? l->request->base.sink : NULL))
            break;
        progress_add(&progress, m.data.len);
    }
    progress_end(&progress);
    load_log_wait_for_all(l);
    pthread_mutex_unlock(&proposing);
    free(m.data.data);
}
