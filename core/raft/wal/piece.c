/* SPDX-License-Identifier: MIT */
#include "core/raft/wal/piece.h"

#include <stdlib.h>
#include <string.h>

enum { GAP_LEAST = 64 }; /* what stands right before a gap may have been taken back */

void pieces_fini(struct pieces *p)
{
    free(p->all);
    memset(p, 0, sizeof *p);
}

enum err pieces_add(struct pieces *p, const struct piece *piece)
{
    if (p->n == p->cap) {
        size_t cap = p->cap == 0 ? 64 : p->cap * 2;
        struct piece *bigger = realloc(p->all, cap * sizeof *bigger);

        if (bigger == NULL) return ERR_NOMEM;
        p->all = bigger;
        p->cap = cap;
    }
    p->all[p->n++] = *piece;
    return ERR_OK;
}

static int piece_compare(const void *a, const void *b)
{
    const struct piece *x = a, *y = b;

    if (x->index != y->index) return x->index < y->index ? -1 : 1;
    return x->term < y->term ? -1 : x->term > y->term;
}

/* The place of the first piece that is not before that entry. */
static size_t pieces_place(const struct pieces *p, uint64_t index, uint64_t term)
{
    const struct piece wanted = {.index = index, .term = term};
    size_t lo = 0, hi = p->sorted;

    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;

        if (piece_compare(&p->all[mid], &wanted) < 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    return lo;
}

static bool pieces_is_at(const struct pieces *p, size_t i, uint64_t index, uint64_t term)
{
    return i < p->sorted && p->all[i].index == index && p->all[i].term == term;
}

bool pieces_have(const struct pieces *p, const struct piece *piece)
{
    for (size_t i = pieces_place(p, piece->index, piece->term);
         pieces_is_at(p, i, piece->index, piece->term); i++)
        if (p->all[i].sum == piece->sum &&
            (piece->before_term == 0 || piece->before_term == p->all[i].before_term))
            return true;
    return false;
}

/* All that the copies of an entry tell together. */
static enum err pieces_merge(const struct pieces *p, uint64_t index, uint64_t term,
                             struct piece *out)
{
    size_t i = pieces_place(p, index, term);

    if (!pieces_is_at(p, i, index, term)) return ERR_NOT_FOUND;
    for (*out = p->all[i]; pieces_is_at(p, i, index, term); i++) {
        const struct piece *copy = &p->all[i];

        if (out->before_term == 0) out->before_term = copy->before_term;
        if (out->sum == 0) out->sum = copy->sum;
        if (copy->before_term != 0 && copy->before_term != out->before_term)
            return ERR_CONFLICT;
        if (copy->sum != 0 && copy->sum != out->sum) return ERR_CONFLICT;
    }
    return out->before_term > term ? ERR_CONFLICT : ERR_OK;
}

/* The term of the entry before that one. */
static enum err pieces_step_back(const struct pieces *p, const struct piece_span *span,
                                 const struct piece *piece, uint64_t *term)
{
    uint64_t index = piece->index - 1;

    *term = piece->before_term ? piece->before_term : piece->term;
    if (index == span->after_index) {
        if (index == 0 || *term == span->after_term) return ERR_OK;
        return piece->before_term ? ERR_CONFLICT : ERR_NOT_FOUND;
    }
    if (piece->before_term) return ERR_OK;
    return pieces_is_at(p, pieces_place(p, index, *term), index, *term) ? ERR_OK
                                                                        : ERR_NOT_FOUND;
}

/* The entry behind the gap is asked for, too: it may tell the term before it. */
static void pieces_tell_gap(const struct pieces *p, const struct piece_span *span,
                            uint64_t index, struct piece_gap *gap)
{
    size_t i = pieces_place(p, index, 0);
    uint64_t below = i > 0 ? p->all[i - 1].index : 0;

    if (index - below < GAP_LEAST) below = index > GAP_LEAST ? index - GAP_LEAST : 0;
    if (below < span->after_index) below = span->after_index;
    gap->index = index > span->after_index ? index : span->after_index + 1;
    gap->from = below + 1;
    gap->to = index < span->last_index ? index + 1 : index;
}

/* chosen, if not NULL, gets the entries. */
static enum err pieces_walk(const struct pieces *p, const struct piece_span *span,
                            struct piece *chosen, struct piece_gap *gap)
{
    uint64_t index = span->last_index, term = span->last_term;
    enum err e = ERR_OK;

    while (!e && index > span->after_index) {
        struct piece piece;

        e = pieces_merge(p, index, term, &piece);
        if (e) break;
        e = pieces_step_back(p, span, &piece, &term);
        index--;
        if (chosen) chosen[index - span->after_index] = piece;
    }
    if (e) pieces_tell_gap(p, span, index, gap);
    return e;
}

enum err pieces_chain(struct pieces *p, const struct piece_span *span,
                      struct piece_gap *gap)
{
    struct piece *chosen;
    size_t n;
    enum err e;

    *gap = (struct piece_gap){.index = span->last_index};
    if (span->last_index <= span->after_index) return ERR_CONFLICT;
    if (p->n > p->sorted) qsort(p->all, p->n, sizeof *p->all, piece_compare);
    p->sorted = p->n;
    e = pieces_walk(p, span, NULL, gap);
    if (e) return e;
    n = (size_t)(span->last_index - span->after_index);
    chosen = calloc(n, sizeof *chosen);
    if (chosen == NULL) return ERR_NOMEM;
    e = pieces_walk(p, span, chosen, gap);
    CHECK(e == ERR_OK);
    free(p->all);
    *p = (struct pieces){.all = chosen, .n = n, .cap = n, .sorted = n};
    return ERR_OK;
}
