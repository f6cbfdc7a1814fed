/* SPDX-License-Identifier: MIT */
#include "core/node/snapshotter/wal_release.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "core/base/logger.h"
#include "core/base/text.h"
#include "core/db/engine/snapshot.h"
#include "core/node/repair/heal.h"
#include "core/node/repair/room.h"
#include "core/node/snapshotter/internal.h"

enum {
    AGAIN_MS = 1000,
    READ_LOCKS_AT =
        123, /* in the wal-index: https://www.sqlite.org/walformat.html, 2.3 */
    READ_LOCKS = 5
};

struct wal_release {
    struct way way;
    struct apply_task task;
    struct applier_gate gate;
    atomic_bool stops_follower; /* this follower's WAL is the reason that space is low */
    bool is_running, was_reported;
    uint64_t next_ms;
    uint64_t written; /* db_wal_written() a second ago */

    /* The apply thread's while an attempt runs. */
    enum space_wal need;
    bool is_first;  /* with so urgent a need */
    bool had_other; /* program's reader, when the previous attempt began */
    bool is_empty;
    enum room_reader reader;
    pid_t reader_pid; /* 0: it is in another PID namespace */
    int index_fd;     /* -1 until it is needed */
};

static void wal_release_report(const struct wal_release *w, enum room_reader kind,
                               pid_t pid)
{
    const struct snapshots_options *o = &w->way.s->o;
    char size[TEXT_SIZE_MAX], reader[64] = "a read on this node";

    if (kind == ROOM_READER_OTHER)
        snprintf(reader, sizeof reader, "a reader in another program");
    if (kind == ROOM_READER_OTHER && pid)
        snprintf(reader, sizeof reader, "a reader in another program (process %ld)",
                 (long)pid);
    text_size(size, db_wal_bytes(o->db));
    logger_warn(o->node->logger, "store",
                "%s keeps %s in SQLite's WAL, which grows with each write until that "
                "read ends; see docs/guides/runbooks/out-of-space.md",
                reader, size);
}

/* --- the apply thread ----------------------------------------------------------------- */

/* Closing any descriptor of the wal-index would drop all of this process's locks on it. So this one
 * stays open until the file is replaced. */
static void wal_release_open_index(struct wal_release *w)
{
    struct stat named, opened;
    char path[4200];

    snprintf(path, sizeof path, "%.4096s-shm", w->way.s->o.room->o.db_path);
    if (w->index_fd >= 0) {
        if (stat(path, &named) != 0 || fstat(w->index_fd, &opened) != 0 ||
            named.st_ino == opened.st_ino)
            return;
        close(w->index_fd);
    }
    w->index_fd = open(path, O_RDONLY | O_CLOEXEC);
}

/* F_GETLK ignores this process's own locks. */
static bool wal_release_find_other_reader(struct wal_release *w, pid_t *pid)
{
    struct flock lock = {.l_type = F_WRLCK,
                         .l_whence = SEEK_SET,
                         .l_start = READ_LOCKS_AT,
                         .l_len = READ_LOCKS};

    if (!w->way.s->o.node->on_disk) return false;
    wal_release_open_index(w);
    if (fcntl(w->index_fd, F_GETLK, &lock) != 0 || lock.l_type == F_UNLCK) return false;
    *pid = MAX(lock.l_pid, 0);
    return true;
}

/* Waiting delays writes, so it is not repeated for the same readers. While another program reads,
 * ending this node's reads may gain nothing, so that is only the last step before a refusal. */
static enum db_readers wal_release_choose(struct wal_release *w)
{
    bool has_other = wal_release_find_other_reader(w, &w->reader_pid);
    bool has_left = w->had_other && !has_other;

    w->had_other = has_other;
    if (w->need == SPACE_WAL_IDLE || (!w->is_first && !has_left)) return DB_READERS_SKIP;
    if (w->need == SPACE_WAL_SHORT || (w->need == SPACE_WAL_TIGHT && !has_other))
        return DB_READERS_END;
    return DB_READERS_AWAIT;
}

static enum err wal_release_attempt(struct apply_task *task, struct db *d,
                                    struct why *why)
{
    struct wal_release *w = LIST_ITEM(task, struct wal_release, task);
    bool is_blocked = false;
    enum err e = d ? db_release_wal(d, wal_release_choose(w), &is_blocked, why) : ERR_OK;

    w->is_empty = d && !e && !is_blocked && db_wal_bytes(d) == 0;
    w->reader = !is_blocked                                        ? ROOM_READER_NONE
                : wal_release_find_other_reader(w, &w->reader_pid) ? ROOM_READER_OTHER
                                                                   : ROOM_READER_OWN;
    (void)snapshots_way_home(&w->way, 0);
    return e;
}

/* A follower cannot refuse writes. If it ran out of space inside one, it could not empty the WAL
 * once the reader had gone. So it waits between two entries, also for a snapshot's reader. */
static void wal_release_wait(struct applier_gate *gate)
{
    struct wal_release *w = LIST_ITEM(gate, struct wal_release, gate);
    struct snapshots *s = w->way.s;
    bool is_blocked;
    struct why why;
    pid_t pid;

    while (!atomic_load(&s->hurry)) {
        const bool has_other = wal_release_find_other_reader(w, &pid);

        if (db_release_wal(s->o.db, has_other ? DB_READERS_AWAIT : DB_READERS_END,
                           &is_blocked, &why) ||
            !is_blocked || !atomic_load(&w->stops_follower))
            break;
        if (has_other && !atomic_load(&s->o.room->database_waits))
            wal_release_report(w, ROOM_READER_OTHER, pid);
        room_await_database(s->o.room);
    }
    room_database_goes_on(s->o.room);
    atomic_store(&gate->is_closed, false);
}

void snapshots_release_wal_soon(struct snapshots *s)
{
    atomic_store(&s->wal_release->gate.is_closed, true);
}

/* --- the node thread ------------------------------------------------------------------ */

static void wal_release_end(struct way *way)
{
    struct wal_release *w = LIST_ITEM(way, struct wal_release, way);
    struct room *room = way->s->o.room;
    bool matters = w->need > SPACE_WAL_IDLE;

    w->is_running = false;
    w->next_ms = snapshots_now_ms(way->s) + AGAIN_MS;
    if (matters && w->reader != ROOM_READER_NONE && (!w->was_reported || w->is_first)) {
        wal_release_report(w, w->reader, w->reader_pid);
        w->was_reported = true;
    }
    if (w->is_empty && w->was_reported)
        logger_info(way->s->o.node->logger, "store", "SQLite's WAL is empty again");
    w->was_reported &= !w->is_empty;
    room_note_wal(room, w->is_empty ? SPACE_WAL_AMPLE : MAX(w->need, room->wal.tried),
                  matters ? w->reader : ROOM_READER_NONE);
}

/* A checkpoint could not pass a snapshot's reader. One right after a snapshot might not change the
 * file's times, which its marker records. */
static bool wal_release_may_begin(const struct snapshots *s, uint64_t now_ms)
{
    return !s->taking && !s->receiving && now_ms >= s->marked_ms + FILE_TICK_MS &&
           heal_is_sound(s->o.heal) && !room_hangs(s->o.room) && !room_awaited(s->o.room);
}

static void wal_release_begin(struct wal_release *w, enum space_wal need)
{
    struct snapshots *s = w->way.s;
    struct apply_job *job = apply_job_new(0);

    if (!job) return;
    w->need = need;
    w->is_first = need > s->o.room->wal.tried;
    w->is_running = true;
    job->task = &w->task;
    member_pin(s->o.member, job);
}

/* While writes arrive, their own checkpoints empty a WAL that is not urgent. */
static bool wal_release_is_idle(struct wal_release *w)
{
    uint64_t before = w->written;

    w->written = db_wal_written(w->way.s->o.db);
    return w->written == before;
}

uint64_t wal_release_run(struct wal_release *w, uint64_t now_ms)
{
    struct snapshots *s = w->way.s;
    struct room *room = s->o.room;
    enum space_wal need = room->wal.need;
    const bool stops = need == SPACE_WAL_SHORT && s->o.node->on_disk &&
                       raft_role(s->o.raft) != RAFT_LEADER;

    /* This runs after each turn, and a store would take the gate's cache line. */
    if (stops != atomic_load(&w->stops_follower)) atomic_store(&w->stops_follower, stops);
    if (stops) snapshots_release_wal_soon(s);
    if (need == SPACE_WAL_AMPLE) return UINT64_MAX;
    uint64_t hold_ms = room_limit_hold(room, now_ms);
    bool is_new = need > room->wal.tried && need > SPACE_WAL_IDLE;

    if (w->is_running) return hold_ms;
    if (!is_new && now_ms < w->next_ms) return MIN(hold_ms, w->next_ms);
    if (!wal_release_may_begin(s, now_ms))
        return MIN(hold_ms, now_ms + (is_new ? FILE_TICK_MS : AGAIN_MS));
    w->next_ms = now_ms + AGAIN_MS;
    if (need > SPACE_WAL_IDLE || wal_release_is_idle(w)) wal_release_begin(w, need);
    return MIN(hold_ms, w->next_ms);
}

bool wal_release_stops_follower(const struct wal_release *w)
{
    return atomic_load(&w->stops_follower);
}

struct wal_release *wal_release_new(struct snapshots *s)
{
    struct wal_release *w = calloc(1, sizeof *w);

    if (!w) return NULL;
    w->way = (struct way){.s = s, .go = wal_release_end};
    w->task.run = wal_release_attempt;
    w->gate.wait = wal_release_wait;
    w->index_fd = -1;
    applier_gate(s->o.applier, &w->gate);
    return w;
}

void wal_release_free(struct wal_release *w)
{
    if (w && w->index_fd >= 0) close(w->index_fd);
    free(w);
}
