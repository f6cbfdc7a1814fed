/* SPDX-License-Identifier: MIT */
/*
 * batch: the body of one request to the endpoint, while groups are added to it.  A group may be as
 * large as the feed, so what is large lies in a scratch file.
 *
 * Threads: a batch belongs to one, which may wait for the disk.
 */
#ifndef GATEWAY_CDC_BATCH_H
#define GATEWAY_CDC_BATCH_H

#include "gateway/cdc/config.h"

enum { BATCH_BYTES = 4 << 20 }; /* it takes no further group from here on */

struct batch {
    const struct cdc_config *config; /* borrowed, as the next two */
    const char *node_id, *scratch_dir;
    uint64_t groups, events; /* of the groups that are closed */

    struct {
        uint64_t index; /* 0: none is open */
        uint32_t commit;
        uint64_t events;
    } open;

    struct buf text; /* behind what is in the file */
    int fd;          /* owned; -1: there is none */
    uint64_t in_file;
    void *mapped;
};

void batch_init(struct batch *b, const struct cdc_config *config, const char *node_id,
                const char *scratch_dir);
/* Empty again, and without memory or a file.  After an error of the others nothing else is of use. */
void batch_clear(struct batch *b);

/* Is the record of another group than the one that is open? */
bool batch_ends_before(const struct batch *b, const struct feed_record *r);
/* To the open group or a new one, if the endpoint wants it. */
MUST_USE enum err batch_add(struct batch *b, const struct feed_record *r,
                            struct why *why);
/* End the group, if one is open. */
void batch_close(struct batch *b);
/* With none open: a group that says which entries' changes may be missing.  Its position is behind all
 * others, since a part of the last entry may have been taken. */
void batch_add_gap(struct batch *b, uint64_t from, uint64_t to, uint64_t time_ms);

bool batch_is_full(const struct batch *b);
/* With none open: all of it, as a line, until batch_clear(). */
MUST_USE enum err batch_finish(struct batch *b, const void **body, uint64_t *len,
                               struct why *why);

#endif
