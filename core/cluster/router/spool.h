/* SPDX-License-Identifier: MIT */
/*
 * spool: what would hold up the node thread, which has heartbeats to send, on a thread of
 * its own: files on their way, as large as databases and on slow disks, results with
 * large values, and large requests that have to be decoded.  The thread starts with the
 * first job.
 */
#ifndef CORE_REQUEST_SPOOL_H
#define CORE_REQUEST_SPOOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"
#include "core/base/mailbox.h"

struct router;
struct lane;
struct virtual_file;

enum { SPOOL_PIECE_BYTES = 256 << 10 };

struct spool_job {
    struct mail mail;
    struct router *router;
    void (*work)(struct spool_job *j); /* NULL: the next ones say what is to be done */
    bool write;                        /* data to the file, else the other way round */
    int fd;                            /* borrowed */
    struct virtual_file *file;         /* borrowed; if set, it is read instead of fd */
    uint64_t offset;
    uint8_t *data; /* borrowed, like the job, until done() */
    size_t len;    /* all of it, or why says */
    uint64_t room; /* write: ask first whether there is so much; 0: don't */
    struct why why;
    void (*done)(struct spool_job *j); /* node thread, or after it has ended */
};

/* Node thread.  ERR_NOMEM, ERR_IO: there is no thread, and done() will not come. */
MUST_USE enum err spool_submit(struct router *router, struct spool_job *j,
                               struct why *why);

/* Carries out what was submitted, then ends the thread.  NULL is allowed. */
void spool_free(struct lane *spool);

/* An empty file without a name in the node's scratch directory. */
MUST_USE enum err spool_file(const struct router *router, int *fd, struct why *why);

#endif
