/* SPDX-License-Identifier: MIT */
/*
 * recover: what the bytes of a segment mean for the log.  A pure scan: it changes nothing
 * and allocates in proportion to what it reads.
 *
 * Damage does not end it.  What follows is read on, from the next record that is whole or
 * the next batch, and the log begins anew there if a snapshot holds all that may be
 * missing.  Else the log ends before the damage, and what is readable behind it only says
 * how far the log once went.
 */
#ifndef CORE_WAL_RECOVER_H
#define CORE_WAL_RECOVER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/raft/wal/index.h"
#include "core/raft/wal/segment.h"
#include "core/raft/wal/synced.h"

enum { MENDED_MAX = 16 }; /* a disk that flips more has other faults, too */

struct mended { /* a byte in which one bit was wrong, as it was written */
    uint64_t seq, offset;
    uint8_t byte;
};

struct recovered { /* the log as the segments scanned so far tell it */
    /* To be set after recovered_init(). */
    uint64_t held_to;        /* a snapshot holds the entries up to here */
    struct synced_to synced; /* so much was there once, at least */
    /* Called for every entry that can be read, wherever it stands; may be NULL.
     * before_term: of the entry before it; 0 if that is not known, as behind damage. */
    void (*met)(const struct record *r, uint64_t before_term, void *arg);
    void *arg;

    struct log_index index;
    uint64_t term;
    char vote[RAFT_ID_MAX + 1];
    uint64_t owed_index, owed_term; /* as in wal_found */
    uint64_t entries;               /* met, whether or not they were truncated later */
    uint64_t seq;                   /* last segment; 0 = none yet */
    bool closed;    /* it is not what it was: nothing should be added to it */
    uint64_t end;   /* where its valid records end */
    uint64_t batch; /* last batch record in it: all before is known to be synced */
    uint64_t junk;  /* bytes after end, up to the last that is not zero */

    unsigned damaged;                 /* places */
    struct mended mended[MENDED_MAX]; /* some of them, and they cost nothing */
    size_t n_mended;
    bool vote_lost; /* what the log last said of term and vote may be damaged */
    bool gap;       /* entries after the last may be missing */
    struct {        /* the newest damage that a gap begins with */
        uint64_t seq;
        bool one;       /* a single record is bad, and nothing has been met since */
        bool vote_lost; /* so it was before */
        struct why why; /* "offset 8192: ..." */
    } damage;
    /* Where the log ended, as far as that can be told, whatever is missing in it. */
    uint64_t end_index, end_term;
    uint64_t end_unsure; /* damaged bytes since, which may have held entries */
    /* The same for certain, with no damage since; else term 0. */
    uint64_t sure_index, sure_term;
};

void recovered_init(struct recovered *r);
void recovered_fini(struct recovered *r);

struct segment_bytes { /* a segment's file, as far as it could be read */
    const void *data;
    uint8_t *mend;      /* the same, if flipped bits are to be turned back; else NULL */
    size_t len;         /* may be less than its size */
    uint64_t unread_to; /* end of the last piece that could not be read, and is filled
                           with what is no record; 0 = all could */
    const char *unread; /* why */
};

struct segment_place {            /* among the others */
    struct segment_header header; /* if it is damaged: what the file's name says */
    const struct why *bad;        /* then why; else NULL */
    uint64_t end; /* where its records must end if a later segment says so; else 0 */
    bool last;    /* there is no later one: its end may have been torn by a crash */
};

/* The next segment, oldest first.  ERR_OK, also for damage and a torn tail: then r->junk
 * > 0.  ERR_NOMEM. */
MUST_USE enum err recover_segment(struct recovered *r, const struct segment_place *at,
                                  const struct segment_bytes *b);

/* After the last one: is there none behind it that was synced?  If there is a gap still,
 * the log that can be used ends before it, and end_index is no less than what the log once
 * reached; end_term is its term, 0 if that is not known. */
void recover_end(struct recovered *r);

#endif
