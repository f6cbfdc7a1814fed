/* SPDX-License-Identifier: MIT */
/*
 * What the cluster has of a file: a hash per page, and which pages may now differ.
 * One owner. A zeroed map describes an empty file.
 */
#ifndef CLIENTS_RUN_PAGES_COMMIT_PAGE_MAP_H
#define CLIENTS_RUN_PAGES_COMMIT_PAGE_MAP_H

#include "clients/run/pages/commit/format.h"
#include "core/base/err.h"

/* The first 128 bits of SHA-256, as two little-endian words. */
struct page_hash {
    uint64_t words[2];
};

struct content {
    uint32_t page_size, pages;
    /* For each word, the sum over all pages of that word times (2 * page + 1). */
    struct page_hash checksum;
};

bool page_content_equal(const struct content *a, const struct content *b);

/* Bytes that a file is about to get. */
struct page_patch {
    uint64_t offset;
    size_t len;
    uint8_t *data;
};

/* A database, as a database file with some of its pages replaced by those of a log. */
struct page_view {
    uint32_t page_size, pages;
    int db_fd;
    struct file_reader log;
    /* The page's offset in the log, or 0. NULL if there is no log. */
    uint64_t (*find)(const void *index, uint32_t page);
    const void *index;
    uint64_t end;            /* unless 0, the file counts as ending here */
    bool may_have_holes;     /* and no log; it is then worth looking for them */
    struct page_patch patch; /* it replaces what db_fd has, and must lie before `end` */
};

/* How much of the page is before the view's end. */
uint32_t page_view_bytes(const struct page_view *view, uint32_t page);

/* Receives each page that a comparison reads. `data` is NULL if the page is unchanged. */
typedef enum err (*page_callback)(void *context, const struct page_view *view,
                                  uint32_t page, const uint8_t *data, struct why *why);

struct page_map {
    struct content content;

    struct page_hash *hashes; /* by page number */
    uint8_t *is_touched;
    uint32_t *touched;
    size_t hashes_capacity, flags_capacity, touched_capacity, n_touched;
    bool all_touched;
    struct content compared; /* with `changes`: the result of the last comparison */
    struct page_change *changes;
    size_t changes_capacity, n_changes;
};

void page_map_clear(struct page_map *map);
/* Pages beyond the map need no touch. */
void page_map_touch(struct page_map *map, uint64_t page);
void page_map_touch_all(struct page_map *map);

/* Reads the touched and the new pages. Sets map->compared. on_page may be NULL. */
MUST_USE enum err page_map_compare(struct page_map *map, const struct page_view *view,
                                   page_callback on_page, void *context, struct why *why);
/* Reads one page of the map. A page that cannot be read does not differ. */
bool page_map_differs(const struct page_map *map, const struct page_view *view,
                      uint32_t page);
/* The cluster now has what the last comparison found. */
void page_map_accept(struct page_map *map);

/* For a copy that follows the cluster. Another page size empties the map. */
MUST_USE enum err page_map_resize(struct page_map *map, uint32_t page_size,
                                  uint32_t pages, struct why *why);
MUST_USE enum err page_map_set(struct page_map *map, uint32_t page, const uint8_t *data,
                               struct why *why);

#endif
