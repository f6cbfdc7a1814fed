/* SPDX-License-Identifier: MIT */
/*
 * images: the pages of an image out of a store: those of its base, then those of each delta
 * up to it.  Blocks, as the store does.
 */
#ifndef CORE_HISTORY_IMAGES_H
#define CORE_HISTORY_IMAGES_H

#include "core/backup/incremental/catalog.h"
#include "core/backup/incremental/object.h"

struct images_source {
    struct store *store;
    const char *name;    /* of the backup */
    uint64_t timeout_ns; /* for each object; 0 = none */
};

struct images_fetched { /* all zero at first */
    uint64_t bytes;
    bool damaged; /* the error was that of an object */
};

/* Call with the result e of downloading l.  Marks l as damaged if it is missing or its
 * ciphertext is corrupt, but not for a wrong key.  Returns e. */
MUST_USE enum err images_note_download(const struct images_source *from, struct link *l,
                                       enum err e, struct why *why);

/* image is whole.  The sink gets the head of each object, then its pages.  One that cannot be
 * read, and never will, is marked as damaged, for catalog_judge(). */
MUST_USE enum err images_fetch(struct images_fetched *out,
                               const struct images_source *from,
                               const struct catalog_chain *h, struct link *image,
                               const struct object_sink *sink, struct why *why);

#endif
