/* SPDX-License-Identifier: MIT */
#include "core/node/repair/space.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "core/base/process.h"
#include "core/base/reclaim.h"
#include "core/db/engine/snapshot.h"

/* Three segments of the log, one of them being filled, one made ready. */
enum { SEGMENT_BYTES = 16 << 20, SEGMENT_BYTES_LEAST = 1 << 20, LOW_SEGMENTS = 3 };
static const uint64_t LOW_BYTES = LOW_SEGMENTS * SEGMENT_BYTES,
                      LOW_PARTS = 10 /* or a tenth of a small disk */;
/* Twice as much of the memory, or a quarter of little: what many clients write at once lies
 * in SQLite's WAL and in the database when the first of them is refused. */
static const uint64_t LOW_MEMORY_BYTES = 2 * LOW_SEGMENTS * SEGMENT_BYTES,
                      LOW_MEMORY_PARTS = 4;

static uint64_t space_low_bytes(uint64_t all_bytes)
{
    return all_bytes / LOW_PARTS < LOW_BYTES ? all_bytes / LOW_PARTS : LOW_BYTES;
}

static uint64_t space_low_memory(uint64_t all_bytes)
{
    uint64_t part = all_bytes / LOW_MEMORY_PARTS;

    return part < LOW_MEMORY_BYTES ? part : LOW_MEMORY_BYTES;
}

static bool space_is_below(bool was_low, uint64_t free_bytes, uint64_t low)
{
    return free_bytes < low + (was_low ? low / 4 : 0);
}

/* A segment of the log, and as much for a snapshot.  Less than what counts as low: given
 * back, it lets no other write in. */
static uint64_t space_reserve_bytes(uint64_t all_bytes)
{
    return space_low_bytes(all_bytes) / 3 * 2;
}

static void space_reserve_path(const struct space *s, char path[4200])
{
    snprintf(path, 4200, "%.4000s/reserve", s->dir);
}

/* It is there already?  Then only its size changes; unless it is given back meanwhile. */
static void space_set_reserve(struct space *s, uint64_t bytes)
{
    bool there = atomic_load(&s->reserved);
    char path[4200];
    int fd;

    space_reserve_path(s, path);
    fd = open(path, O_WRONLY | O_CLOEXEC | (there ? 0 : O_CREAT), 0600);
    if (fd < 0) return;
    if (there && bytes < s->reserve) {
        if (ftruncate(fd, (off_t)bytes) == 0) s->reserve = bytes;
    } else if (fallocate(fd, 0, 0, (off_t)bytes) == 0) {
        s->reserve = bytes;
        if (!there) atomic_store(&s->reserved, true);
    } else if (!there) {
        (void)unlink(path);
    } else {
        (void)!ftruncate(fd, (off_t)s->reserve);
    }
    close(fd);
}

static bool space_is_beside(const char *dir, const char *db_path)
{
    struct stat mine, its;
    char above[4200];

    snprintf(above, sizeof above, "%s", db_path);
    return stat(dir, &mine) != 0 || stat(dirname(above), &its) != 0 ||
           mine.st_dev == its.st_dev;
}

void space_init(struct space *s, const char *dir, const char *db_path)
{
    struct statvfs st;
    struct stat reserve;
    char path[4200];

    *s = (struct space){.dir = dir, .free_bytes = UINT64_MAX};
    s->database.path = db_path;
    s->database.left = UINT64_MAX;
    s->database.beside = db_path && space_is_beside(dir, db_path);
    space_reserve_path(s, path);
    if (stat(path, &reserve) != 0 || statvfs(dir, &st) != 0) return;
    s->reserve = (uint64_t)reserve.st_size;
    atomic_store(&s->reserved, true);
    if ((uint64_t)st.f_bavail * st.f_frsize <
        space_reserve_bytes((uint64_t)st.f_blocks * st.f_frsize) / 2)
        (void)space_give(s);
}

uint64_t space_segment_bytes(const char *dir)
{
    struct statvfs st;
    uint64_t bytes = SEGMENT_BYTES;

    if (statvfs(dir, &st) == 0)
        bytes = space_low_bytes((uint64_t)st.f_blocks * st.f_frsize) / LOW_SEGMENTS;
    return bytes < SEGMENT_BYTES_LEAST ? SEGMENT_BYTES_LEAST : bytes;
}

uint64_t space_for_changes(const char *dir)
{
    struct statvfs st;

    return statvfs(dir, &st) == 0 && st.f_blocks > 0
               ? (uint64_t)st.f_blocks * st.f_frsize / 4
               : UINT64_MAX;
}

bool space_is_low(bool was_low, uint64_t free_bytes, uint64_t all_bytes)
{
    return space_is_below(was_low, free_bytes, space_low_bytes(all_bytes));
}

/* Before a quick disk can be filled from here on: 1 MiB takes a millisecond. */
static uint64_t space_look_again_ms(const struct space *s, uint64_t low)
{
    uint64_t ms = (s->free_bytes - low) >> 20;

    return s->low || ms > SPACE_LOOK_MS ? SPACE_LOOK_MS : ms;
}

/* Half of the least reserve is for a snapshot; this is what the next one takes besides,
 * in steps, so that it does not change each time. */
static uint64_t space_besides(const struct space *s, uint64_t least)
{
    uint64_t step = least / 4 + 1, half = least / 2;

    return s->snapshot_bytes > half ? (s->snapshot_bytes - half + step - 1) / step * step
                                    : 0;
}

/* As much of what is wanted as leaves enough to write. */
static void space_keep_reserve(struct space *s, uint64_t all)
{
    enum { ROUTINE_SNAPSHOT_BYTES = 64 << 20 };
    uint64_t least = space_reserve_bytes(all), wanted = least + space_besides(s, least),
             have = atomic_load(&s->reserved) ? s->reserve : 0,
             enough = space_low_bytes(all), spare;

    enough += enough / 4;
    spare = s->free_bytes > enough ? s->free_bytes - enough : 0;
    if (wanted > have + spare) wanted = have + spare;
    if (wanted < least || wanted == have) return;
    if (wanted < have && reclaim_is_deferred(have, s->free_bytes)) {
        /* Steady writes need as much again soon, and freed blocks keep the disk busy. */
        if (have <= least + ROUTINE_SNAPSHOT_BYTES) return;
        /* Truncating would wait for the disk, so the file is replaced. */
        (void)space_give(s);
    }
    if (wanted < have || wanted - have > least / 4 || wanted == least)
        space_set_reserve(s, wanted);
}

/* What the next snapshot would take of what is free. */
static uint64_t space_not_reserved(const struct space *s, uint64_t all)
{
    uint64_t least = space_reserve_bytes(all), more = space_besides(s, least),
             kept =
                 atomic_load(&s->reserved) && s->reserve > least ? s->reserve - least : 0;

    return more > kept ? more - kept : 0;
}

bool space_low(struct space *s, uint64_t now_ms, bool *changed)
{
    struct statvfs st;
    bool was = s->low;
    uint64_t all, rest;

    *changed = false;
    if (atomic_load(&s->given) && atomic_exchange(&s->given, false))
        s->look_ms = s->database.look_ms = 0;
    if (now_ms < s->look_ms) return s->low;
    s->look_ms = now_ms + SPACE_LOOK_MS;
    if (statvfs(s->dir, &st) != 0) { /* then the log will tell */
        s->free_bytes = UINT64_MAX;
        return s->low = false;
    }
    s->free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    all = (uint64_t)st.f_blocks * st.f_frsize;
    s->least = space_low_bytes(all);
    rest = s->set_aside = space_not_reserved(s, all);
    s->low = s->free_bytes < rest || space_is_low(was, s->free_bytes - rest, all);
    *changed = s->low != was;
    if (*changed) s->database.look_ms = 0; /* what that has seen is past, too */
    s->look_ms = now_ms + space_look_again_ms(s, space_low_bytes(all) + rest);
    if (!s->lent) space_keep_reserve(s, all);
    return s->low;
}

/* --- the database --------------------------------------------------------------------- */

/* What its file may grow by, and of how much in all. */
static uint64_t space_left_to_file(struct space *s, uint64_t *all)
{
    uint64_t left = UINT64_MAX, bytes = s->database.bytes;
    struct rlimit limit;
    struct statvfs st;
    char dir[4200];

    *all = UINT64_MAX;
    snprintf(dir, sizeof dir, "%s", s->database.path);
    if (statvfs(dirname(dir), &st) == 0) {
        left = (uint64_t)st.f_bavail * st.f_frsize;
        *all = (uint64_t)st.f_blocks * st.f_frsize;
    }
    s->database.free = left < UINT64_MAX / 2 ? left : UINT64_MAX / 2;
    if (getrlimit(RLIMIT_FSIZE, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY)
        return left;
    bytes = limit.rlim_cur > bytes ? limit.rlim_cur - bytes : 0;
    if (bytes >= left) return left;
    *all = limit.rlim_cur;
    return bytes;
}

static uint64_t space_above(uint64_t bytes, uint64_t least)
{
    return bytes > least ? bytes - least : 0;
}

/* A checkpoint needs space for the WAL's new pages before it frees any. Beside the data directory,
 * the reserve holds that. */
static uint64_t space_left_after_checkpoint(const struct space *s)
{
    uint64_t left = s->database.left, growth = s->database.wal_growth;

    if (s->database.beside || left == UINT64_MAX) return left;
    return MIN(left, space_above(s->database.path ? s->database.free : left, growth));
}

/* New rows take what is unused, but what they go through on their way there takes some of
 * what is left, too. */
static bool space_database_is_below(const struct space *s)
{
    uint64_t left = space_left_after_checkpoint(s), least = s->database.least;

    return left != UINT64_MAX &&
           (left < least / 4 ||
            space_is_below(s->database.low, left + s->database.unused + s->database.heap,
                           least));
}

/* A request that has caused a shortage under ulimit -v may never return the addresses that it
 * frees. They cannot hold the database, so they count only towards the margin for resuming. */
static uint64_t space_heap_margin(const struct space *s, uint64_t all_bytes)
{
    if (!s->database.low || s->database.path || all_bytes != process_address_space())
        return 0;
    const uint64_t unused = process_heap_unused();

    return MIN(unused, s->database.least / 4);
}

/* Has the file used up the margin of the latest measurement? On a small disk, the writes
 * of a few milliseconds could otherwise leave too little to recover by deleting rows. */
static bool space_file_outgrew_margin(const struct space *s)
{
    const uint64_t margin = s->database.left - MIN(s->database.left, s->database.least);

    return s->database.path && s->database.bytes > s->database.measured_bytes &&
           s->database.bytes - s->database.measured_bytes > margin;
}

bool space_database_low(struct space *s, uint64_t now_ms, bool *changed)
{
    enum { LOOK_LEAST_MS = 10 }; /* to ask for the memory takes more than for a disk */
    bool was = s->database.low;
    uint64_t all, left, ms;

    *changed = false;
    if (space_file_outgrew_margin(s)) s->database.look_ms = 0;
    /* Pages that a DELETE has freed count at once. */
    if (now_ms < s->database.look_ms && (!was || space_database_is_below(s))) return was;
    left = s->database.path ? space_left_to_file(s, &all) : process_memory_left(&all);
    s->database.left = left;
    s->database.measured_bytes = s->database.bytes;
    s->database.least = s->database.path ? space_low_bytes(all) : space_low_memory(all);
    s->database.heap = space_heap_margin(s, all);
    s->database.low = space_database_is_below(s);
    *changed = s->database.low != was;
    ms = left > s->database.least ? (left - s->database.least) >> 20 : 0;
    if (s->database.low || ms > SPACE_LOOK_MS) ms = SPACE_LOOK_MS;
    s->database.look_ms = now_ms + (ms < LOOK_LEAST_MS ? LOOK_LEAST_MS : ms);
    return s->database.low;
}

/* --- SQLite's WAL ---------------------------------------------------------------------- */

enum space_wal space_wal_need(const struct space *s)
{
    enum { IDLE_PARTS = 16, LARGE_BYTES = 512 << 20 };
    const uint64_t wal = s->database.wal_bytes, growth = s->database.wal_growth,
                   least = s->database.least;
    const bool beside = s->database.beside;
    uint64_t free = s->database.path ? s->database.free : s->database.left;
    uint64_t reserve = beside && atomic_load(&s->reserved) ? s->reserve : 0;
    uint64_t aside = beside ? s->set_aside : growth;

    if (wal == 0 || s->database.left == UINT64_MAX || growth > free + reserve)
        return SPACE_WAL_AMPLE;
    if (s->database.low || (beside && s->low))
        return free + wal >= least + least / 4 + aside ? SPACE_WAL_SHORT : SPACE_WAL_IDLE;
    if (wal >= least / 4 && wal / 2 > space_above(free, least + aside))
        return SPACE_WAL_TIGHT;
    if (wal >= LARGE_BYTES) return SPACE_WAL_LARGE;
    return wal > free / IDLE_PARTS ? SPACE_WAL_IDLE : SPACE_WAL_AMPLE;
}

/* --- one entry ------------------------------------------------------------------------ */

enum { LEAST_PAGES = (4 << 20) / DB_PAGE }; /* small writes are taken unless it is low */

/* Rounded down to four significant bits: entries with the same limit can share a transaction. */
static uint32_t space_round_growth(uint64_t bytes)
{
    uint64_t pages = MIN(MAX(bytes / DB_PAGE, LEAST_PAGES), UINT64_C(1) << 31), step = 1;

    while (pages / step >= 16) step *= 2;
    return (uint32_t)(pages / step * step);
}

uint32_t space_growth(uint64_t free_bytes)
{
    return space_round_growth(free_bytes / 4);
}

uint32_t space_growth_on_disk(uint64_t free_bytes)
{
    return space_round_growth(free_bytes / 5 * 2);
}

uint32_t space_changes(uint64_t bytes)
{
    uint64_t pages = bytes / DB_PAGE;

    return pages > UINT32_MAX ? 0 : pages < LEAST_PAGES ? LEAST_PAGES : (uint32_t)pages;
}

/* A third: as much of earlier entries may be in the WAL, and a VACUUM has its copy. */
uint64_t space_to_change(const struct space *s)
{
    bool reserve = s->database.beside && atomic_load(&s->reserved);

    if (s->database.path == NULL || s->database.left == UINT64_MAX) return UINT64_MAX;
    return (s->database.free + (reserve ? s->reserve : 0)) / 3;
}

/* The reserve is given to a database on disk only (room_for_database()). */
uint64_t space_to_copy(const struct space *s)
{
    bool reserve = s->database.path && atomic_load(&s->reserved);

    if (s->free_bytes == UINT64_MAX) return UINT64_MAX;
    return (s->free_bytes + (reserve ? s->reserve : 0)) / 2;
}

uint32_t space_copies(uint64_t bytes)
{
    uint64_t pages = bytes / DB_PAGE;

    return pages > UINT32_MAX ? 0 : pages == 0 ? 1 : (uint32_t)pages;
}

/* A load may have to go through the WAL, into the place of the database. */
uint64_t space_to_stage(const struct space *s)
{
    if (s->database.path == NULL || s->database.left == UINT64_MAX) return UINT64_MAX;
    uint64_t there = space_above(s->database.free, s->database.least);

    return there < s->database.bytes ? there : (there + s->database.bytes) / 2;
}

/* Besides, a file lies in the log, and beside it, first in the scratch directory and then in a
 * snapshot. */
uint64_t space_to_load(const struct space *s)
{
    uint64_t free = space_above(s->free_bytes, s->least);

    if (s->free_bytes == UINT64_MAX) return UINT64_MAX;
    if (s->database.beside && s->database.left != UINT64_MAX)
        return MIN(free / 3, (free + s->database.bytes) / 4);
    return MIN(free / 2, space_to_stage(s));
}

/* --- the reserve ---------------------------------------------------------------------- */

bool space_give(struct space *s)
{
    char path[4200];

    if (!atomic_exchange(&s->reserved, false)) return false;
    space_reserve_path(s, path);
    if (reclaim_remove(path) != 0) return false;
    atomic_store(&s->given, true);
    return true;
}
