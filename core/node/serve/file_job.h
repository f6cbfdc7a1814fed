/* SPDX-License-Identifier: MIT */
/* Backups and loads: blocking work on files, run on reader threads. */
#ifndef CORE_NODE_SERVE_FILE_JOB_H
#define CORE_NODE_SERVE_FILE_JOB_H

#include "core/node/serve/internal.h"

/* A unique path in the scratch directory. */
void file_job_scratch_path(struct serve *s, char *out, size_t size, const char *what);

/* Run the request on a reader when its turn comes. Each job may hold several copies of a
 * large row, so only a few run at once [T3]. */
void file_job_submit(struct serve *s, struct turns *t, struct request *c,
                     void (*run)(struct reader_job *j, struct db_reader *r),
                     void (*refuse)(struct reader_job *j, const char *why));

/* Start the next job. The finished request may already have been freed. */
void file_job_end_turn(struct serve *s, struct turns *t, uint64_t who);

/* Read exactly len bytes of an uploaded file. */
MUST_USE enum err file_job_read(int fd, uint64_t off, void *out, size_t len,
                                struct why *why);

#endif
