/* SPDX-License-Identifier: MIT */
/* A set of page numbers. It starts zeroed. Without memory it becomes unknown, instead of failing. */
#ifndef CORE_DB_ENGINE_PAGE_SET_H
#define CORE_DB_ENGINE_PAGE_SET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct page_set {
    uint64_t *bits; /* owned; bit n is page n */
    size_t words;
    uint32_t added; /* since it was cleared */
    bool unknown;   /* it may hold any page */
};

void page_set_fini(struct page_set *s);
void page_set_clear(struct page_set *s);
void page_set_add(struct page_set *s, uint32_t page);
bool page_set_has(const struct page_set *s, uint32_t page);
/* Adds the pages of `from` to s. */
void page_set_merge(struct page_set *s, const struct page_set *from);
/* The same, and clears `from`. */
void page_set_take(struct page_set *s, struct page_set *from);
/* The first member from `page` on; 0 if there is none. */
uint32_t page_set_next(const struct page_set *s, uint32_t page);
/* The number of members up to `pages`. */
uint32_t page_set_count(const struct page_set *s, uint32_t pages);

#endif
