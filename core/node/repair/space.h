/* SPDX-License-Identifier: MIT */
/*
 * space: is there room for what clients write, on the disk and where the database is?
 *
 * A leader takes no more writes while there is still room for what is under way, and
 * takes them again, by itself, when there is more: reads go on meanwhile.
 *
 * For the time when others have filled the disk there is a reserve, a file that has its
 * blocks.  It is given back when the log or a snapshot meets a full disk, so that rows
 * can be deleted and the snapshot written that lets the log go, and made again when there
 * is room.  File systems that cannot set blocks aside have none.
 *
 * The next snapshot has to fit, or nothing could ever let the log go.  So the reserve
 * grows with what that would write, and where it cannot, the rest must be free.
 *
 * The database is in memory, or in a file that may be on another disk, and may not grow
 * for ever (ulimit -f).  There is no reserve there but what counts as low: it is for rows
 * to be deleted, and for the node to start again.  What deleted rows have left inside the
 * database is room, too.
 *
 * Owner: one thread, but for space_give().
 */
#ifndef CORE_HEAL_SPACE_H
#define CORE_HEAL_SPACE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

enum {
    SPACE_LOOK_MS = 1000
}; /* the disk is asked so often; more, if it has little room */

struct space {
    const char *dir; /* borrowed; on the disk that is meant */
    uint64_t look_ms;
    uint64_t free_bytes;     /* UINT64_MAX: not known */
    uint64_t least;          /* less is low */
    uint64_t snapshot_bytes; /* the next one would take; the owner's to set */
    uint64_t set_aside;      /* of free_bytes for that, as the reserve lacks it */
    uint64_t reserve;        /* bytes of the reserve, if it is there */
    bool low;
    bool lent; /* to a snapshot: no reserve is made meanwhile; the owner's to set */
    atomic_bool reserved; /* it is */
    atomic_bool given;    /* back, since the latest look */
    struct {              /* where the database is */
        const char *path; /* borrowed; NULL: in memory */
        uint64_t look_ms;
        uint64_t measured_bytes; /* bytes at the latest measurement */
        uint64_t bytes,
            unused; /* it has, and of these nothing is in; the owner's to set */
        uint64_t wal_bytes, wal_growth; /* db_measure_wal(); the owner's to set */
        uint64_t left;                  /* to take; UINT64_MAX: not known */
        uint64_t least;                 /* less is low */
        uint64_t heap;                  /* free there, and counted while it is low */
        uint64_t free;                  /* on its disk, however large a file may be */
        bool beside;                    /* it is on the disk of dir */
        bool low;
    } database;
};

/* Where next to nothing is left, the reserve of an earlier start is given back: starting
 * needs some room, too. */
void space_init(struct space *s, const char *dir, const char *db_path);

/* How large segments of the log may be there: several must fit into what counts as low.
 */
uint64_t space_segment_bytes(const char *dir);
/* The most that the feed may take there: a quarter of the disk. */
uint64_t space_for_changes(const char *dir);

/* Too little?  *changed: since the last call it has become so, or ended. */
bool space_low(struct space *s, uint64_t now_ms, bool *changed);

/* The same of where the database is. */
bool space_database_low(struct space *s, uint64_t now_ms, bool *changed);

/* How urgently SQLite's WAL should be emptied, in ascending order. */
enum space_wal {
    SPACE_WAL_AMPLE, /* not at all, or its new pages would not fit into the main file */
    SPACE_WAL_IDLE, /* once writes pause: it lowers the limits of large writes and loads */
    SPACE_WAL_LARGE, /* readers have kept it growing */
    SPACE_WAL_TIGHT, /* it has taken two thirds of the space that was left for writes */
    SPACE_WAL_SHORT  /* space is low, and would not be without it */
};
/* Pure, as of the latest measurement. */
enum space_wal space_wal_need(const struct space *s);

/* In bytes, as of the latest look; UINT64_MAX: any number.  What one entry may change of a
 * database on disk, and the largest file that can be loaded. */
uint64_t space_to_change(const struct space *s);
uint64_t space_to_load(const struct space *s);
uint64_t space_to_stage(const struct space *s); /* the same for a staged load */
/* And what a VACUUM may copy to a temporary file: half of what is free for that. */
uint64_t space_to_copy(const struct space *s);

/* The disk is full: is there a reserve?  Then there is room now.  Any thread. */
bool space_give(struct space *s);

/* Pure: by how much is left of so many bytes in all, and by what was so. */
bool space_is_low(bool was_low, uint64_t free_bytes, uint64_t all_bytes);

/* Pure: how many pages one entry may add to the database where so much is free, never 0.
 * A quarter, since what is added lies in SQLite's WAL as well, and in the next snapshot.
 */
uint32_t space_growth(uint64_t free_bytes);
/* Pure: the same on a disk, two fifths. The pages are in the file, and in either the WAL or the
 * snapshot, because a snapshot that is short of space checkpoints first. */
uint32_t space_growth_on_disk(uint64_t free_bytes);
/* Pure: the same of how many it may change, by space_to_change(); 0: any number. */
uint32_t space_changes(uint64_t bytes);
/* Pure: and how many it may copy, by space_to_copy(); the same. */
uint32_t space_copies(uint64_t bytes);

#endif
