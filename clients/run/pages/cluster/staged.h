/* SPDX-License-Identifier: MIT */
/*
 * Reads back the rows that an interrupted import has staged, so that the next one sends only those
 * that are missing or differ. Reading a row costs far less than replicating it.
 *
 * One owner. A zeroed reader with a source is ready. Errors are those of batch.h.
 */
#ifndef CLIENTS_RUN_PAGES_STAGED_H
#define CLIENTS_RUN_PAGES_STAGED_H

#include "clients/run/common/batch.h"

enum { STAGED_WINDOW_ROWS = 256 };

/* A row of _rqlite_pages. */
struct staged_row {
    int64_t id;
    uint64_t page;
    const uint8_t *data;
    size_t len;
};

struct staged_reader {
    const struct batch_source *source;
    int64_t first_id; /* of the window; 0 if there is none */
    struct staged_row window[STAGED_WINDOW_ROWS];
    struct arena arena;
};

/* Does the cluster have exactly this row? Cheapest for ascending IDs. */
MUST_USE enum err staged_contains(struct staged_reader *reader,
                                  const struct staged_row *row, bool *out,
                                  struct why *why);
void staged_fini(struct staged_reader *reader);

#endif
