/* SPDX-License-Identifier: MIT */
/*
 * The page list: a file that names every page in which the durable database file may differ from the
 * newest snapshot. After a crash, startup restores only those pages [storage#the-page-list].
 *
 * The list is optional. Any failure removes it, which costs a full rebuild at the next crash.
 *
 * Threads: any; a mutex guards it. Every function accepts NULL, for a database in memory.
 */
#ifndef CORE_DB_ENGINE_PAGE_LIST_H
#define CORE_DB_ENGINE_PAGE_LIST_H

#include "core/base/err.h"
#include "core/db/engine/page_set.h"

#define PAGE_LIST_SUFFIX "-dirty"

struct io;
struct page_list; /* opaque */

/* There is no list until page_list_reset(). Returns NULL when out of memory. */
struct page_list *page_list_new(struct io *io, const char *database);
void page_list_free(struct page_list *l);

/* Durably adds these pages, and those between the database's previous size and `size`. Call it
 * before they are written to the file, and before a snapshot that has them is committed. */
void page_list_extend(struct page_list *l, const struct page_set *pages, uint32_t size);

/* Durably removes the list. Call it before the file changes in unknown pages. */
void page_list_drop(struct page_list *l);
/* The same after a failed sync. Later syncs prove nothing, so no list is started again. */
void page_list_disable(struct page_list *l);

/* Changes with each of the calls above. */
uint64_t page_list_epoch(struct page_list *l);

struct page_list_base {
    uint64_t inode; /* of the database file */
    uint64_t index; /* of a snapshot */
};

/* The file had `size` pages and equalled that snapshot, the newest, at `epoch`. It has been synced
 * since. Empties or starts the list, unless the epoch has changed. */
void page_list_reset(struct page_list *l, uint64_t epoch, struct page_list_base base,
                     uint32_t size);

/* The index of the latest reset, or 0 without a list. Each snapshot's marker records it. */
uint64_t page_list_since(struct page_list *l);

/* Reads the list for the newest snapshot, whose marker has `since`. Pages beyond `size` are left out.
 * ERR_STALE: it belongs to another file or snapshot. The caller frees *out, also after an error. */
MUST_USE enum err page_list_load(struct page_set *out, struct io *io,
                                 const char *database, struct page_list_base newest,
                                 uint64_t since, uint32_t size, struct why *why);

#endif
