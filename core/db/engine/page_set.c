/* SPDX-License-Identifier: MIT */
#include "core/db/engine/page_set.h"

#include <stdlib.h>
#include <string.h>

enum { WORD_BITS = 64 };

void page_set_fini(struct page_set *s)
{
    free(s->bits);
    *s = (struct page_set){0};
}

bool page_set_has(const struct page_set *s, uint32_t page)
{
    return page / WORD_BITS < s->words &&
           s->bits[page / WORD_BITS] >> page % WORD_BITS & 1;
}

static bool page_set_reserve(struct page_set *s, uint32_t page)
{
    size_t need = (size_t)page / WORD_BITS + 1;
    uint64_t *grown;

    if (need <= s->words) return true;
    need += need / 2;
    grown = realloc(s->bits, need * sizeof *grown);
    if (!grown) return false;
    memset(grown + s->words, 0, (need - s->words) * sizeof *grown);
    s->bits = grown;
    s->words = need;
    return true;
}

void page_set_add(struct page_set *s, uint32_t page)
{
    uint64_t bit = UINT64_C(1) << page % WORD_BITS;

    if (s->unknown) return;
    if (!page_set_reserve(s, page)) {
        s->unknown = true;
        return;
    }
    s->added += (s->bits[page / WORD_BITS] & bit) == 0;
    s->bits[page / WORD_BITS] |= bit;
}

void page_set_clear(struct page_set *s)
{
    if (s->words > 0) memset(s->bits, 0, s->words * sizeof *s->bits);
    s->added = 0;
    s->unknown = false;
}

void page_set_merge(struct page_set *s, const struct page_set *from)
{
    if (from->unknown || (from->words > 0 &&
                          !page_set_reserve(s, (uint32_t)(from->words - 1) * WORD_BITS)))
        s->unknown = true;
    for (size_t i = 0; i < from->words && !s->unknown; i++) s->bits[i] |= from->bits[i];
}

void page_set_take(struct page_set *s, struct page_set *from)
{
    page_set_merge(s, from);
    page_set_clear(from);
}

uint32_t page_set_next(const struct page_set *s, uint32_t page)
{
    for (size_t w = page / WORD_BITS; w < s->words; w++) {
        uint64_t bits = s->bits[w];

        if (w == page / WORD_BITS) bits &= UINT64_MAX << page % WORD_BITS;
        if (bits) return (uint32_t)(w * WORD_BITS) + (uint32_t)__builtin_ctzll(bits);
    }
    return 0;
}

uint32_t page_set_count(const struct page_set *s, uint32_t pages)
{
    uint32_t n = 0;

    for (size_t w = 0; w < s->words && w <= pages / WORD_BITS; w++) {
        uint64_t bits = s->bits[w];

        if (w == pages / WORD_BITS && pages % WORD_BITS != WORD_BITS - 1)
            bits &= (UINT64_C(2) << pages % WORD_BITS) - 1;
        n += (uint32_t)__builtin_popcountll(bits);
    }
    return n;
}
