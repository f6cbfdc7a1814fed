/* SPDX-License-Identifier: MIT */
#include "core/adoption/evidence.h"

#include <stdio.h>
#include <string.h>

void evidence_move(struct evidence *e, struct tail_position to, struct diff_counts counts)
{
    e->position = to;
    e->is_matched = counts.rows[GRADE_OTHER] == 0;
    e->is_plausible = e->is_matched && counts.rows[GRADE_VOLATILE] == 0;
    e->rest = (struct evidence_rest){0};
    for (size_t i = 0; i < e->n_doubts; i++) e->doubts[i].is_open = false;
}

void evidence_add_doubt(struct evidence *e, uint64_t index, const char *what,
                        bool is_feature)
{
    struct evidence_doubt *d = e->doubts;

    while (d < e->doubts + e->n_doubts && strcmp(d->what, what) != 0) d++;
    if (d == e->doubts + e->n_doubts) {
        CHECK(e->n_doubts < EVIDENCE_DOUBTS_MAX);
        e->n_doubts++;
        snprintf(d->what, sizeof d->what, "%s", what);
    }
    d->index = index;
    d->is_feature = is_feature;
    d->is_current = true;
}

void evidence_add_commit(struct evidence *e, const struct tail_commit *commit,
                         struct diff_counts counts)
{
    const bool is_equal = counts.rows[GRADE_OTHER] == 0;
    const bool is_plausible = is_equal && counts.rows[GRADE_VOLATILE] == 0;
    const uint64_t index = commit->end.index;

    e->read_clock |= commit->read_clock;
    e->drew_random |= commit->drew_random;
    if (commit->has_rejection) e->rest.rejection = index;
    if (counts.has_write && commit->is_partial) e->rest.partial_write = index;
    if (counts.has_write && !commit->is_partial) e->rest.write = index;
    e->rest.uses_random |= commit->uses_random;
    e->rest.has_missed_row |= commit->has_miss && e->rest.uses_random;
    if (is_equal) e->rest.uses_random = e->rest.has_missed_row = false;
    for (struct evidence_doubt *d = e->doubts; d < e->doubts + e->n_doubts; d++) {
        if (d->is_current) {
            const bool has_effect = !d->is_feature || counts.has_write;

            d->is_proven |= d->is_feature && counts.has_witness;
            d->has_effect |= has_effect;
            d->is_open |= has_effect || !is_equal;
        }
        if (d->is_feature && is_plausible) d->is_open = false;
        d->is_current = false;
    }
    /* A later commit is a better match if it removes the last unexpected volatile difference. */
    if (e->is_matched ? is_plausible && !e->is_plausible : is_equal || counts.has_witness)
        evidence_move(e, commit->end, counts);
}

const struct evidence_doubt *evidence_find_open(const struct evidence *e)
{
    for (const struct evidence_doubt *d = e->doubts; d < e->doubts + e->n_doubts; d++)
        if ((d->is_open || d->is_current) && !d->is_proven) return d;
    return NULL;
}

const struct evidence_doubt *evidence_find_suspect(const struct evidence *e)
{
    for (const struct evidence_doubt *d = e->doubts; d < e->doubts + e->n_doubts; d++)
        if (!e->is_matched || (!e->is_plausible && d->has_effect && !d->is_proven))
            return d;
    return NULL;
}
