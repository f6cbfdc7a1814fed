/* SPDX-License-Identifier: MIT */
/*
 * catalog: what a store holds of incremental backups, which moments can be restored from
 * that, and what is needed no more.  All by the names of the objects.
 *
 * Pure, but for catalog_list() and catalog_put().  One owner.
 */
#ifndef CORE_HISTORY_CATALOG_H
#define CORE_HISTORY_CATALOG_H

#include <stddef.h>

#include "core/backup/store/store.h"
#include "core/backup/incremental/link.h"

struct buf;

enum { CATALOG_LINKS_MAX = 4 << 20 };

struct catalog {        /* all zero is an empty one */
    struct link *links; /* owned; by history and number, the strays last */
    size_t n, cap;
    size_t chained; /* those that are not strays */
};

struct catalog_chain { /* one history; valid until its catalog changes */
    struct link *links;
    size_t n;
};

/* The object's whole name in a store, for a backup that is called name there. */
void catalog_path(char out[STORE_NAME_MAX + 1], const char *name, const struct link *l);

/* In place of what it held, and judged. */
MUST_USE enum err catalog_list(struct catalog *c, struct store *s, const char *name,
                               struct why *why);
/* Upload the object l, whose bytes are in fd. Errors as store_put(). */
MUST_USE enum err catalog_put(struct store *s, const char *name, const struct link *l,
                              int fd, struct why *why);
/* ERR_NOMEM, ERR_TOO_BIG. */
MUST_USE enum err catalog_add(struct catalog *c, const struct link *l, struct why *why);
/* As catalog_add() and catalog_judge(), but quick for a log that extends its history. */
MUST_USE enum err catalog_insert(struct catalog *c, const struct link *l,
                                 struct why *why);
/* The link of the same object in a judged catalog, or NULL. */
struct link *catalog_search(const struct catalog *c, const struct link *l);
/* After links were added, or found to be damaged. */
void catalog_judge(struct catalog *c);
/* Drop the links that are marked as removed, and judge the rest. */
void catalog_forget_removed(struct catalog *c);
void catalog_fini(struct catalog *c);

/* For a history that begins now: beyond all that are there, which tells without a clock that
 * it came after them. */
uint64_t catalog_first_number(const struct catalog *c);

/* The history after *h, or the first if that is all zero.  False: there is none. */
bool catalog_next(const struct catalog *c, struct catalog_chain *h);

static inline struct link *catalog_last(const struct catalog_chain *h)
{
    return &h->links[h->n - 1];
}
/* NULL: it is not there. */
struct link *catalog_find(const struct catalog_chain *h, uint64_t number);

/* May a delta be added? Not if a log names an image that is missing and may yet arrive, nor if
 * one has arrived between a delta and the image that this builds on. */
bool catalog_images_are_linear(const struct catalog_chain *h);

/* A restore takes an image and those that it builds on, then the good logs up to last. */
struct catalog_plan {
    struct catalog_chain chain;
    struct link *image, *last;
};

/* ERR_NOT_FOUND: the store has no backup.  ERR_INVALID: not of that moment, and why names the
 * gap and the last good moment.  ERR_CONFLICT: several histories may be meant, or the
 * clock was set back around it. */
MUST_USE enum err catalog_plan(struct catalog_plan *out, const struct catalog *c,
                               const struct link_until *until, struct why *why);

/* For people: the histories, what can be restored of each, and its gaps. */
void catalog_describe(const struct catalog *c, struct buf *out);

struct catalog_keep {
    uint64_t for_ns;    /* all moments that are not older; 0: none for their age */
    uint64_t bases;     /* and all since so many bases, at least 1 */
    uint64_t rested_ns; /* the history has not grown for so long, by a monotonic clock */
    uint64_t base_sum;  /* if not 0: all, unless this base may be the oldest kept */
};

/* Calls drop() for what who writes the history own may remove, the oldest of each history
 * first, until that says false.  Returns the checksum of the oldest kept base; 0: all is kept. */
uint64_t catalog_expire(const struct catalog *c, const struct catalog_chain *own,
                        const struct catalog_keep *keep, uint64_t now_ns,
                        bool (*drop)(void *arg, const struct link *l), void *arg);

#endif
