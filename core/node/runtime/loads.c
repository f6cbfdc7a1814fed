/* SPDX-License-Identifier: MIT */
/*
 * loads: whole databases, in and out.  Long work with blocking files, done on reader
 * threads, of which there are more when some are held up (readers.h).
 */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/crc32c.h"
#include "core/base/io.h"
#include "core/base/lane.h"
#include "core/base/pb.h"
#include "core/base/process.h"
#include "core/fsm/apply/command.h"
#include "core/db/file/dbfile.h"
#include "core/node/runtime/elder.h"
#include "core/node/runtime/internal.h"
#include "core/node/runtime/load_input.h"
#include "core/node/runtime/restoring.h"

/* A chunk fits the CPU cache and stays below malloc's mmap threshold, yet is large enough for
 * the log to skip zero-filling its segments. */
enum { CHUNK_BYTES = 256 << 10, CHUNKS_UNDER_WAY = 64, CHUNKS_UNDER_WAY_MIN = 16 };

/* A chunk that took longer than this, from the proposal until it was applied, shows that
 * the disk or a majority of the nodes is busy: then fewer are under way, so that other
 * writes do not wait behind megabytes.  Many otherwise: they share a sync. */
static const uint64_t SLOW_CHUNK_NS = 500000000;

/* A name in the scratch directory that nobody else uses. */
static void loads_scratch_path(struct node *n, char *out, size_t size, const char *what)
{
    static _Atomic unsigned serial;

    (void)io_has_scratch(n->scratch_dir); /* else opening will tell */
    snprintf(out, size, "%.4000s/%s-%u.sqlite", n->scratch_dir, what,
             atomic_fetch_add(&serial, 1));
}

/* --- turns ------------------------------------------------------------------------- */

/* The request itself is settled by now, and may be gone. */
static void loads_end_turn(struct node *n, struct turns *t, uint64_t who)
{
    struct request *next = turns_end(t, who);

    if (next) readers_submit(n->readers, &next->job);
}

/* Each may hold a large row several times, as text or for an index that is checked.  So not
 * all that come together run together [T3]. */
static void loads_submit_job(struct node *n, struct turns *t, struct request *c,
                             void (*run)(struct reader_job *j, struct db_reader *r),
                             void (*refuse)(struct reader_job *j, const char *why))
{
    c->job.kind = READER_FILE;
    c->job.run = run;
    c->job.refuse = refuse;
    if (turns_take(t, c)) readers_submit(n->readers, &c->job);
}

/* --- backup ----------------------------------------------------------------------- */

struct copying {
    struct request_backup *request;
    const char *path;
};

static void loads_on_copied(void *arg, uint64_t bytes, uint64_t size)
{
    const struct copying *w = arg;
    struct request_backup *c = w->request;

    if (c->fd < 0) {
        c->fd = open(w->path, O_RDONLY | O_CLOEXEC);
        c->size = size;
    }
    if (c->fd >= 0) c->on_copied(c, bytes);
}

static void loads_make_backup(struct node *n, struct request_backup *c,
                              struct db_reader *r)
{
    char path[4200];
    struct copying copying = {c, path};
    struct stat st;
    enum err e;

    c->fd = -1;
    if (r == NULL) {
        request_fail(&c->base, ERR_IO, "no read connection");
        return;
    }
    /* Who is disowned has what was written to it. */
    if (!atomic_load(&n->disowned) && calls_refuse_unsound(n, &c->base)) return;
    loads_scratch_path(n, path, sizeof path, "backup");
    backup_heed(r, &c->base.cancelled);
    backup_tell(r, c->on_copied ? loads_on_copied : NULL, &copying);
    backup_place(r, c->placed ? &c->base.raft_index : NULL);
    e = dbfile_backup(r, c->format, c->tables, path, &c->base.why);
    backup_place(r, NULL);
    backup_tell(r, NULL, NULL);
    backup_heed(r, NULL);
    if (!e && c->fd < 0) {
        c->fd = open(path, O_RDONLY | O_CLOEXEC);
        if (c->fd < 0 || fstat(c->fd, &st) != 0)
            e = why_errno(&c->base.why, "open the backup %s", path);
        else
            c->size = (uint64_t)st.st_size;
    }
    unlink(path); /* what is open stays until the answer has been sent */
    if (e && c->fd >= 0) {
        close(c->fd);
        c->fd = -1;
    }
    c->base.why.code = e;
    if (!e) metrics_add(n->o.metrics, METRIC_store_num_backups, 1);
    c->base.settled(&c->base);
}

static void loads_backup_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_backup *c = LIST_ITEM(j, struct request_backup, base.job);
    struct node *n = c->base.owner;
    uint64_t who = j->who;

    loads_make_backup(n, c, r);
    loads_end_turn(n, &n->backups, who);
}

static void loads_refuse_backup(struct reader_job *j, const char *why)
{
    struct node *n = LIST_ITEM(j, struct request, job)->owner;
    uint64_t who = j->who;

    calls_refuse_late(j, why);
    loads_end_turn(n, &n->backups, who);
}

static void loads_backup_resume(struct request *c, void *owner)
{
    struct node *n = owner;

    loads_submit_job(n, &n->backups, c, loads_backup_on_reader, loads_refuse_backup);
}

static void loads_deliver_backup(struct mail *m, void *arg)
{
    struct node *n = arg;

    member_wait_ready(n->member, LIST_ITEM(m, struct request, mail), 10000,
                      node_now_ms(n));
}

void node_backup(struct node *n, struct request *q)
{
    struct request_backup *c = LIST_ITEM(q, struct request_backup, base);
    c->base.owner = n;
    c->fd = -1;
    if (!atomic_load(&n->open)) {
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
    } else if (c->base.no_leader) {
        if ((atomic_load(&n->disowned) || !calls_refuse_unsound(n, &c->base)) &&
            !calls_refuse_unfilled(n, &c->base))
            loads_backup_resume(&c->base, n);
    } else if (!atomic_load(&n->is_leader)) {
        calls_not_leader(n, &c->base);
    } else if (!restoring_refuse(n, &c->base)) {
        c->base.resume = loads_backup_resume;
        if (!node_post(n, &c->base.mail, loads_deliver_backup))
            request_fail(&c->base, ERR_NOT_OPEN, "store not open");
    }
}

/* --- load ------------------------------------------------------------------------- */

/* The result of the check, for chunks that are logged while it runs. */
enum load_verdict { LOAD_ACCEPTED, LOAD_PENDING, LOAD_DISCARDED };

/* The file's modification time before that check, so that any repair is noticed. */
enum { UNMODIFIED_S = 1000000000 };

/* A load in progress: the reader thread proposes chunk after chunk and waits here for
 * room. */
struct loading {
    struct request_load *request;
    struct node *node;
    struct load_input input;
    pthread_mutex_t lock; /* chunks end on other threads */
    pthread_cond_t room;
    unsigned under_way, allowed;
    enum load_verdict verdict;
    struct why why; /* of the first chunk that failed */
    uint64_t raft_index;
    uint64_t bytes; /* of the whole, if it becomes the database, until the first chunk */
    bool begun;     /* a chunk has been applied */
    bool given_up;  /* the next one tells the nodes so */
};

struct chunk {
    struct request_execute x;
    struct loading *load;
    uint64_t begun_ns;
};

/* Halve what may be under way, or add one. */
static void loads_adapt(struct loading *l, uint64_t took_ns)
{
    if (took_ns > SLOW_CHUNK_NS)
        l->allowed =
            l->allowed > 2 * CHUNKS_UNDER_WAY_MIN ? l->allowed / 2 : CHUNKS_UNDER_WAY_MIN;
    else if (l->allowed < CHUNKS_UNDER_WAY)
        l->allowed++;
}

static void loads_chunk_done(struct request *c)
{
    struct chunk *k = LIST_ITEM(c, struct chunk, x.base);
    struct loading *l = k->load;
    uint64_t took_ns = clock_mono_ns(l->node->o.clock) - k->begun_ns;

    pthread_mutex_lock(&l->lock);
    loads_adapt(l, took_ns);
    if (c->why.code && !l->why.code) l->why = c->why;
    l->begun |= !c->why.code;
    l->raft_index = c->raft_index;
    l->under_way--;
    pthread_cond_signal(&l->room);
    pthread_mutex_unlock(&l->lock);
    blob_unref(k->x.request);
    free(k);
}

/* Propose one message; waits until fewer than most are under way.  False when the load
 * has failed. */
static bool loads_propose(struct loading *l, const ProtobufCMessage *m, uint8_t type,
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
    ok = l->why.code == ERR_OK || (l->given_up && k && k->x.request);
    if (ok) l->under_way++;
    pthread_mutex_unlock(&l->lock);
    if (!ok) {
        if (k) blob_unref(k->x.request);
        free(k);
        return false;
    }
    k->load = l;
    k->begun_ns = clock_mono_ns(l->node->o.clock);
    k->x.base.settled = loads_chunk_done;
    k->x.base.sink = sink;
    k->x.load_bytes = l->bytes;
    k->x.ends_load = l->given_up;
    l->bytes = 0;
    node_propose(l->node, &k->x, type);
    return true;
}

static void loads_loading_init(struct loading *l, struct request_load *c)
{
    memset(l, 0, sizeof *l);
    l->request = c;
    l->node = c->base.owner;
    l->input = (struct load_input){.fd = c->fd,
                                   .size = c->size,
                                   .scratch_dir = l->node->scratch_dir,
                                   .max_bytes = l->node->o.load_bytes,
                                   .cancelled = c->cancelled};
    l->allowed = 1; /* the first is refused if there is no room for all */
    pthread_mutex_init(&l->lock, NULL);
    clock_cond_init(&l->room);
}

/* Or the nodes would keep what they have, and take no snapshot, until they give up waiting.
 * A new load that does not match its length ends the one before, for every version. */
static void loads_give_up(struct loading *l)
{
    Rqlite__LoadChunk m = RQLITE__LOAD_CHUNK__INIT;

    m.last = true;
    m.size = 1;
    l->given_up = true;
    (void)loads_propose(l, &m.base, COMMAND_LOAD, NULL);
}

static void loads_wait_for_all(struct loading *l)
{
    pthread_mutex_lock(&l->lock);
    while (l->under_way > 0) pthread_cond_wait(&l->room, &l->lock);
    pthread_mutex_unlock(&l->lock);
}

/* Wait for what is under way, then answer. */
static void loads_loading_finish(struct loading *l)
{
    struct request_load *c = l->request;

    loads_wait_for_all(l);
    /* Not if another load has ended it, or another leader will. */
    if (l->begun && (l->why.code == ERR_NO_SPACE || l->why.code == ERR_NOMEM ||
                     l->why.code == ERR_IO)) {
        loads_give_up(l);
        loads_wait_for_all(l);
    }
    if (l->input.size > CHUNK_BYTES) process_trim_memory();
    pthread_cond_destroy(&l->room);
    pthread_mutex_destroy(&l->lock);
    c->base.raft_index = l->raft_index;
    c->base.why = l->why;
    if (!l->why.code) metrics_add(l->node->o.metrics, METRIC_store_num_loads, 1);
    c->base.settled(&c->base);
}

static enum err loads_read_at(int fd, uint64_t off, void *out, size_t len,
                              struct why *why)
{
    int64_t got = io_read_all(fd, (int64_t)off, out, len);

    if (got < 0) return why_errno(why, "read the loaded file");
    if ((size_t)got < len) return why_set(why, ERR_IO, "the loaded file became shorter");
    return ERR_OK;
}

/* wait: for a pending verdict.  An unfinished load blocks snapshots and other loads, so a
 * very slow check forfeits its early chunks. */
static bool loads_is_discarded(struct loading *l, bool wait)
{
    enum { WAIT_S = 30 };
    struct timespec until;

    clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += WAIT_S;
    pthread_mutex_lock(&l->lock);
    while (wait && l->verdict == LOAD_PENDING)
        if (pthread_cond_timedwait(&l->room, &l->lock, &until) != 0 &&
            l->verdict == LOAD_PENDING)
            l->verdict = LOAD_DISCARDED;
    bool discarded = l->verdict == LOAD_DISCARDED;
    pthread_mutex_unlock(&l->lock);
    return discarded;
}

/* script: the options of SQL text; NULL for a SQLite file. */
static void loads_load_chunks(struct loading *l, int fd, uint64_t size,
                              Rqlite__ScriptRequest *script)
{
    /* A first chunk aborts the load before it, so loads must not interleave. */
    static pthread_mutex_t proposing = PTHREAD_MUTEX_INITIALIZER;
    Rqlite__LoadChunk m = RQLITE__LOAD_CHUNK__INIT;
    uint32_t crc = 0;

    l->bytes = size;
    m.load = rand_entropy();
    m.data.data = malloc(CHUNK_BYTES);
    if (m.data.data == NULL) {
        (void)why_set(&l->why, ERR_NOMEM, "out of memory");
        return;
    }
    pthread_mutex_lock(&proposing);
    for (uint64_t off = 0; off < size; off += m.data.len) {
        struct why why = {0};

        m.offset = off;
        m.data.len = size - off < CHUNK_BYTES ? (size_t)(size - off) : CHUNK_BYTES;
        if (loads_read_at(fd, off, m.data.data, m.data.len, &why) != ERR_OK) {
            pthread_mutex_lock(&l->lock);
            if (!l->why.code) l->why = why;
            pthread_mutex_unlock(&l->lock);
            break;
        }
        crc = crc32c(crc, m.data.data, m.data.len);
        m.last = off + m.data.len == size;
        if (loads_is_discarded(l, m.last)) break;
        if (m.last) {
            m.size = script ? 0 : size;
            m.script_size = script ? size : 0;
            m.script = script;
            m.crc32c = crc;
            m.sqlite = elder_number(db_sqlite_version());
        }
        if (!loads_propose(l, &m.base, COMMAND_LOAD,
                           m.script ? l->request->base.sink : NULL))
            break;
    }
    if (loads_is_discarded(l, true)) loads_give_up(l);
    pthread_mutex_unlock(&proposing);
    free(m.data.data);
}

static void loads_propose_script(struct loading *l, struct load_text *text)
{
    enum { WORKING_BYTES = 128 << 20 };
    Rqlite__ScriptRequest m = RQLITE__SCRIPT_REQUEST__INIT;

    m.max_steps = l->request->options.max_steps;
    if (text->len > REQUEST_SCRIPT_INLINE_MAX &&
        l->node->rules.known >= DB_RULES_CHUNKED_SCRIPTS) {
        /* The applier maps the text, beside a database that may grow in memory. */
        size_t needed = text->len * (l->node->room.o.on_disk ? 1 : 2) + WORKING_BYTES;

        file_map_close(&text->map);
        if (load_text_check_address_space(needed, &l->why) == ERR_OK)
            loads_load_chunks(l, text->fd, text->len, &m);
    } else if (text->len > REQUEST_ENTRY_MAX) {
        (void)why_set(&l->why, ERR_TOO_BIG,
                      "SQL text of more than %d MiB cannot be loaded at once; load a "
                      "SQLite file, or upgrade all nodes",
                      REQUEST_ENTRY_MAX >> 20);
    } else {
        m.sql = (ProtobufCBinaryData){text->len, (uint8_t *)text->data};
        (void)loads_propose(l, &m.base, COMMAND_SCRIPT, l->request->base.sink);
    }
}

static void loads_load_script(struct loading *l)
{
    struct load_text *text;
    l->request->options.cluster_keys =
        db_setting_is_on(l->node->db, "foreign_keys", l->node->o.foreign_keys);
    enum err e = load_text_read(&text, &l->input, &l->request->options, &l->why);

    load_input_fini(&l->input);
    if (!e) loads_propose_script(l, text);
    load_text_free(text);
}

/* The body is an unlinked file, which SQLite cannot open by name; the checker needs one.
 */
static enum err loads_name_file(int fd, uint64_t size, const char *path, struct why *why)
{
    char proc[64];
    uint8_t *piece;
    int out;
    enum err e = ERR_OK;

    snprintf(proc, sizeof proc, "/proc/self/fd/%d", fd);
    if (linkat(AT_FDCWD, proc, AT_FDCWD, path, AT_SYMLINK_FOLLOW) == 0) return ERR_OK;
    out = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (out < 0) return why_errno(why, "create %s", path);
    piece = malloc(CHUNK_BYTES);
    if (piece == NULL) e = why_set(why, ERR_NOMEM, "out of memory");
    for (uint64_t off = 0; off < size && !e;) {
        size_t len = size - off < CHUNK_BYTES ? (size_t)(size - off) : CHUNK_BYTES;

        e = loads_read_at(fd, off, piece, len, why);
        if (!e && !io_write_all(out, (int64_t)off, piece, len))
            e = why_errno(why, "write %s", path);
        off += len;
    }
    free(piece);
    close(out);
    return e;
}

/* Validates the file, and may repair it in place. */
static enum err loads_check(const struct loading *l, struct db_reader *r,
                            const char *path, struct why *why)
{
    char warning[DB_WARNING_MAX] = "";
    struct row_sink *sink = l->request->base.sink;
    enum err e = dbfile_check(path, r, l->node->o.read_memory, l->request->cancelled,
                              l->node->o.logger, warning, why);

    /* The last moment: what is in the log goes on. */
    if (!e && atomic_load(l->request->cancelled))
        e = why_set(why, ERR_CANCELLED, "the client left");
    if (!e) e = restoring_may_load(l->node, why);
    if (!e && *warning && sink && sink->ops->warned)
        sink->ops->warned(sink, warning, strlen(warning));
    return e;
}

static void loads_boot_loaded(struct request *c);

static void *loads_log_early(void *arg)
{
    struct loading *l = arg;

    loads_load_chunks(l, l->input.fd, l->input.size, NULL);
    return NULL;
}

/* A large boot writes all chunks but the last to the log during the check.  Only the last
 * changes the database.  Other loads do not, as they would replicate files that are then
 * rejected.  The disk must have space for a second attempt after a repair. */
static bool loads_start_early(struct loading *l, const char *path, pthread_t *thread)
{
    enum { MIN_BYTES = 8 << 20, COPIES = 8 };
    const struct timespec times[2] = {{.tv_sec = UNMODIFIED_S}, {.tv_sec = UNMODIFIED_S}};

    if (l->request->base.settled != loads_boot_loaded || l->input.size < MIN_BYTES ||
        io_ask_room(l->node->scratch_dir, COPIES * l->input.size, NULL) != ERR_OK ||
        utimensat(AT_FDCWD, path, times, 0) != 0)
        return false;
    l->verdict = LOAD_PENDING;
    if (lane_thread(thread, "boot", 0, loads_log_early, l, NULL) == ERR_OK) return true;
    l->verdict = LOAD_ACCEPTED;
    return false;
}

/* False: the early chunks were discarded, and l is ready for another attempt. */
static bool loads_finish_early(struct loading *l, const char *path, pthread_t thread,
                               bool valid)
{
    struct stat st;
    bool keep = valid && stat(path, &st) == 0 && st.st_mtime == UNMODIFIED_S;

    pthread_mutex_lock(&l->lock);
    keep &= l->verdict == LOAD_PENDING;
    l->verdict = keep ? LOAD_ACCEPTED : LOAD_DISCARDED;
    pthread_cond_signal(&l->room);
    pthread_mutex_unlock(&l->lock);
    pthread_join(thread, NULL);
    if (keep) {
        /* Frees the upload while the last chunk is applied.  A boot is never retried. */
        (void)!truncate(path, 0);
        return true;
    }
    loads_wait_for_all(l);
    l->why = (struct why){0};
    l->verdict = LOAD_ACCEPTED;
    l->begun = l->given_up = false;
    l->allowed = 1;
    return false;
}

static void loads_check_and_log(struct loading *l, struct db_reader *r, const char *path)
{
    struct why why = {0};
    struct stat st;
    pthread_t thread;
    bool early = loads_start_early(l, path, &thread);
    enum err e = loads_check(l, r, path, &why);

    if (early && loads_finish_early(l, path, thread, !e)) return;
    if (e) {
        (void)why_set(&l->why, e, "%s", why.text);
        return;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0 || fstat(fd, &st) != 0)
        (void)why_errno(&l->why, "open %s", path);
    else
        loads_load_chunks(l, fd, (uint64_t)st.st_size, NULL);
    if (fd >= 0) close(fd);
}

static void loads_load_file(struct loading *l, struct db_reader *r)
{
    char path[4200], side[4300];
    enum err e;

    loads_scratch_path(l->node, path, sizeof path, "load");
    e = loads_name_file(l->input.fd, l->input.size, path, &l->why);
    if (!e) e = dbfile_check_half(r, path, &l->why);
    if (!e) loads_check_and_log(l, r, path);
    unlink(path);
    snprintf(side, sizeof side, "%s-wal", path);
    unlink(side);
    snprintf(side, sizeof side, "%s-shm", path);
    unlink(side);
}

static void loads_load_on_reader(struct reader_job *j, struct db_reader *r)
{
    struct request_load *c = LIST_ITEM(j, struct request_load, base.job);
    struct node *n = c->base.owner;
    uint64_t who = j->who;
    struct loading l;

    loads_loading_init(&l, c);
    enum err e = load_input_decompress(&l.input, &l.why);
    if (!e && c->script) loads_load_script(&l);
    if (!e && !c->script) loads_load_file(&l, r);
    load_input_fini(&l.input);
    loads_loading_finish(&l);
    loads_end_turn(n, &n->loads, who);
}

static void loads_refuse_load(struct reader_job *j, const char *why)
{
    struct node *n = LIST_ITEM(j, struct request, job)->owner;
    uint64_t who = j->who;

    calls_refuse_late(j, why);
    loads_end_turn(n, &n->loads, who);
}

void node_restore(struct node *n, struct request *q)
{
    struct request_load *c = LIST_ITEM(q, struct request_load, base);
    c->base.owner = n;
    if (!c->cancelled) c->cancelled = &c->base.cancelled;
    snprintf(c->base.served_by, sizeof c->base.served_by, "%s", n->o.http_addr);
    if (!atomic_load(&n->open)) {
        request_fail(&c->base, ERR_NOT_OPEN, "store not open");
    } else if (!atomic_load(&n->is_leader)) {
        calls_not_leader(n, &c->base);
    } else if (!calls_refuse_disowned(n, &c->base)) {
        loads_submit_job(n, &n->loads, &c->base, loads_load_on_reader, loads_refuse_load);
    }
}

void node_load(struct node *n, struct request *q)
{
    if (atomic_load(&n->restoring) && !atomic_load(&n->is_leader))
        calls_not_leader(n, q);
    else if (!restoring_refuse(n, q))
        node_restore(n, q);
}

/* --- boot ------------------------------------------------------------------------- */

static void loads_boot_snapshot_done(struct request *c)
{
    struct request_boot *b = LIST_ITEM(c, struct request_boot, snapshot.base);

    b->base.settled(
        &b->base); /* the load is in the log, whatever became of the snapshot */
}

static void loads_boot_loaded(struct request *c)
{
    struct request_boot *b = LIST_ITEM(c, struct request_boot, load.base);

    b->base.why = c->why;
    if (c->why.code) {
        b->base.settled(&b->base);
        return;
    }
    metrics_add(((struct node *)b->base.owner)->o.metrics, METRIC_store_num_boots, 1);
    b->snapshot.base.settled = loads_boot_snapshot_done;
    b->snapshot.trailing = 1;
    node_snapshot(b->base.owner, &b->snapshot.base);
}

void node_boot(struct node *n, struct request *q)
{
    struct request_boot *c = LIST_ITEM(q, struct request_boot, base);
    struct raft_config members;
    size_t count = 0;

    c->base.owner = n;
    if (!atomic_load(&n->is_leader)) {
        request_fail(&c->base, ERR_STALE, "not leader");
        return;
    }
    if (node_members(n, &members) == ERR_OK) {
        count = members.n;
        raft_config_fini(&members);
    }
    if (count != 1) {
        request_fail(&c->base, ERR_EXISTS,
                     "not single-node: /db/load fills a cluster of several");
        return;
    }
    c->load.base.settled = loads_boot_loaded;
    c->load.cancelled = &c->base.cancelled;
    c->load.base.timeout_ns = c->base.timeout_ns;
    c->load.fd = c->fd;
    c->load.size = c->size;
    node_load(n, &c->load.base);
}
