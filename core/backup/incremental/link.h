/* SPDX-License-Identifier: MIT */
/*
 * link: one object of an incremental backup, as its name describes it [backup-config#incremental].
 *
 * A history is a chain of objects, each of which leads from the state after one entry of the
 * log to that after another.  All that is needed to choose among them stands in their names,
 * so one listing tells what there is.  A name has its object's checksum: other bytes never
 * get the same one, and two who write at once cannot be in each other's way.
 *
 * Pure; any thread.
 */
#ifndef CORE_HISTORY_LINK_H
#define CORE_HISTORY_LINK_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

enum link_kind {
    LINK_BASE,  /* an image: all pages */
    LINK_DELTA, /* an image: the pages that are not as in the image before */
    LINK_LOG    /* the entries from + 1 .. to; none, if it only vouches for its parent */
};

enum { LINK_NAME_MAX = 220 };

struct link {
    uint64_t history; /* origin_new_history() */
    uint64_t number;  /* in the history, from catalog_first_number() */
    /* It ends with all that was acknowledged by then, and with nothing that came later. */
    uint64_t time_ns;
    uint64_t from, to; /* where its parent ends, and itself */
    uint64_t image;    /* the newest image before it, or a base in progress; 0 = none */
    uint64_t hash;     /* of all effects up to its end; 0 = there is none */
    uint32_t print;    /* of the entry at its end; 0 = not known */
    uint32_t made;     /* checksum of SQLite, extensions and recipients */
    uint64_t sum, parent; /* the first bytes of its checksum, and of its predecessor's */
    enum link_kind kind;

    uint64_t size; /* not in the name */
    bool removed;  /* from the store, since it was listed */
    bool unlisted; /* the running scan has not found it yet */
    /* What catalog_judge() finds, but for the first. */
    bool damaged; /* it could not be read */
    bool stray;   /* the history went on from another of this number */
    bool whole;   /* an image, and all that it builds on is there */
    bool good;    /* the state at its end can be restored */
    bool inside;  /* and so can all between its parent's and that */
};

void link_name(char out[LINK_NAME_MAX], const struct link *l);
/* False: it is none of ours. */
bool link_parse(struct link *out, const char *name);
const char *link_kind_name(enum link_kind kind);

/* Was the clock set back between these two times?  Clocks that are a second apart agree. */
static inline bool link_goes_back(uint64_t first_ns, uint64_t then_ns)
{
    return first_ns > then_ns && first_ns - then_ns > UINT64_C(1000000000);
}

struct link_until { /* where a restore ends */
    enum { UNTIL_NEWEST, UNTIL_TIME, UNTIL_INDEX } kind;
    uint64_t value;   /* ns since 1970, or the last entry */
    uint64_t history; /* 0 = whichever has that */
    uint64_t now_ns;  /* by the clock of who restores; 0 = not known */
};

/* until: "", a time of RFC 3339, or an index.  history: "", or as names begin.  ERR_INVALID. */
MUST_USE enum err link_parse_until(struct link_until *out, const char *until,
                                   const char *history, struct why *why);

#endif
