/* SPDX-License-Identifier: MIT */
/*
 * Image job: runs the slow steps of a base or delta on a thread of its own, with its own
 * connection to the store, so that the uploader can go on uploading logs.
 *
 * The steps are LEARN (for a delta, if the previous image's pages are unknown), PACK and UPLOAD.
 * The job decides nothing: its owner starts each step after image_job_wait() has reported the end
 * of the one before, and finishes with image_job_reset().
 *
 * Thread: the uploader's. While a step runs, the owner may read only step and link.
 */
#ifndef CORE_BACKUP_JOBS_IMAGE_JOB_H
#define CORE_BACKUP_JOBS_IMAGE_JOB_H

#include "core/backup/incremental/changes.h"
#include "core/backup/store/config.h"
#include "core/node/runtime/chore.h"

enum image_step { IMAGE_IDLE, IMAGE_LEARN, IMAGE_PACK, IMAGE_UPLOAD };

struct image_job {
    enum image_step step; /* the latest that was started */
    struct link link;     /* from PACK on; sum and size are 0 before UPLOAD */
    struct why result;    /* of the step */
    uint64_t packed_ns;   /* when PACK last ended */
    uint64_t corrupt_sum; /* of the object that the step found corrupt; 0 = none */

    struct chore chore;
    struct images_source source;    /* its store is owned */
    struct changes_known known;     /* pages of the latest image learnt or uploaded */
    struct catalog images;          /* LEARN: that image, after those it builds on */
    struct snapshot_reader *reader; /* PACK; owned */
    struct object_writer writer;    /* the owner begins it before PACK */
    struct changes_known packed;    /* pages of the new image */
};

/* config is borrowed, and job must not move. Call image_job_fini() also after an error. */
MUST_USE enum err image_job_init(struct image_job *job,
                                 const struct archive_config *config, struct why *why);
void image_job_fini(struct image_job *job);

/* Can a delta on this image be packed without LEARN? */
bool image_job_knows(const struct image_job *job, const struct link *image);

/* Download the images from base to image, two links of one chain, and hash their pages. */
MUST_USE enum err image_job_learn(struct image_job *job, const struct link *base,
                                  const struct link *image, struct why *why);
/* Write the snapshot's pages to job->writer. Takes over reader, and closes it when done. */
MUST_USE enum err image_job_pack(struct image_job *job, struct snapshot_reader *reader,
                                 struct why *why);
/* Upload the packed image and read it back. */
MUST_USE enum err image_job_upload(struct image_job *job, struct why *why);

/* False if the step still runs after timeout_ms. */
bool image_job_wait(struct image_job *job, uint64_t timeout_ms);
/* Cancel a running step, wait for it, and free the image. The job is then idle. */
void image_job_reset(struct image_job *job);

#endif
