/* SPDX-License-Identifier: MIT */
/*
 * changed: how many of the database's pages an entry may change.
 *
 * On disk each of them lies in SQLite's WAL, too, until the entry has ended.  One that found
 * no room there would stop every node, at each start anew [A4].  So the leader says how many
 * a majority has room for, and all nodes refuse more at the same place: a page counts once,
 * when SQLite asks to write to it, whatever its cache does.  New pages have a limit of their
 * own (core/db/engine/growth.c).
 *
 * Owner: the thread that applies.
 */
#ifndef CORE_SQL_CHANGED_H
#define CORE_SQL_CHANGED_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/buf.h"
#include "core/base/err.h"

struct db_changed { /* zeroes are one without a limit */
    uint32_t most;  /* 0: any number */
    uint32_t n;
    uint32_t pages;   /* that the database had when the first was changed */
    bool over;        /* the entry wanted more, and changes nothing from then on */
    uint8_t *bits;    /* owned; one for each page */
    uint32_t n_bytes; /* of these */
    struct buf set;   /* the numbers of the n pages, to clear their bits by */
};

/* Before each entry, also if it runs again. */
void changed_begin(struct db_changed *c, uint32_t most);
void changed_fini(struct db_changed *c);

/* This page is to be written, in a database of so many.  ERR_NO_SPACE: it is one too many;
 * ERR_NOMEM. */
MUST_USE enum err changed_add(struct db_changed *c, uint32_t page, uint32_t pages);

#endif
