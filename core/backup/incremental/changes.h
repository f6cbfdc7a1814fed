/* SPDX-License-Identifier: MIT */
/*
 * changes: which pages are not as in the newest image in a store, by a hash of each.
 *
 * The deltas of a node's own snapshots would not do: they are folded when the node likes, and
 * another node has others.  Nor would their CRCs, at which a client can aim.  Eight bytes of
 * memory a page.  One owner.
 */
#ifndef CORE_HISTORY_CHANGES_H
#define CORE_HISTORY_CHANGES_H

#include "core/backup/incremental/images.h"

struct changes_known { /* all zero: of no image */
    uint64_t *of_page; /* owned */
    uint32_t pages;
    uint64_t seed;
    uint64_t image_sum; /* of its link */
};

/* Have s be those of that image: unless it is, they are read from the store, which takes as
 * long as to download it.  Errors as images_fetch(). */
MUST_USE enum err changes_learn(struct changes_known *s, const struct images_source *from,
                                const struct catalog_chain *h, struct link *image,
                                struct why *why);

/* Put into w the pages of r that are not as before says (NULL: all).  Whatever comes of it,
 * *out is the caller's to end.  ERR_CANCELLED soon after stop is set. */
MUST_USE enum err changes_put(struct changes_known *out, struct object_writer *w,
                              struct snapshot_reader *r,
                              const struct changes_known *before, const atomic_bool *stop,
                              struct why *why);

void changes_forget(struct changes_known *s);

#endif
