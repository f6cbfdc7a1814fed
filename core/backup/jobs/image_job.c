/* SPDX-License-Identifier: MIT */
#include "core/backup/jobs/image_job.h"

enum err image_job_init(struct image_job *job, const struct archive_config *config,
                        struct why *why)
{
    *job = (struct image_job){.source.name = config->name};
    chore_init(&job->chore, NULL, NULL);
    return store_open(&job->source.store, &config->store, &job->chore.stop, why);
}

void image_job_fini(struct image_job *job)
{
    image_job_reset(job);
    changes_forget(&job->known);
    store_close(job->source.store);
    chore_fini(&job->chore);
}

static enum err image_job_start(struct image_job *job, enum image_step step,
                                void (*run)(void *job), struct why *why)
{
    job->step = step;
    job->result = (struct why){0};
    job->corrupt_sum = 0;
    return chore_start(&job->chore, "backup-image", run, job, why);
}

bool image_job_knows(const struct image_job *job, const struct link *image)
{
    return job->known.of_page && job->known.image_sum == image->sum;
}

static void image_job_run_learn(void *arg)
{
    struct image_job *job = arg;
    const struct catalog_chain chain = {job->images.links, job->images.n};

    job->result.code = changes_learn(&job->known, &job->source, &chain,
                                     catalog_last(&chain), &job->result);
    for (size_t i = 0; i < chain.n; i++)
        if (chain.links[i].damaged) job->corrupt_sum = chain.links[i].sum;
}

enum err image_job_learn(struct image_job *job, const struct link *base,
                         const struct link *image, struct why *why)
{
    enum err e = ERR_OK;

    catalog_fini(&job->images);
    for (const struct link *l = base; !e && l <= image; l++)
        if (l->kind != LINK_LOG) e = catalog_add(&job->images, l, why);
    return e ? e : image_job_start(job, IMAGE_LEARN, image_job_run_learn, why);
}

/* An open reader keeps snapshots from being merged, so it must not wait for the store. */
static void image_job_run_pack(void *arg)
{
    struct image_job *job = arg;
    const struct changes_known *before =
        job->link.kind == LINK_DELTA ? &job->known : NULL;
    enum err e = changes_put(&job->packed, &job->writer, job->reader, before,
                             &job->chore.stop, &job->result);

    snapshot_reader_close(job->reader);
    job->reader = NULL;
    job->result.code = e ? e : object_end(&job->writer, &job->result);
    job->packed_ns = chore_now_ns();
}

enum err image_job_pack(struct image_job *job, struct snapshot_reader *reader,
                        struct why *why)
{
    job->reader = reader;
    job->link = job->writer.link;
    job->link.size = 0;
    return image_job_start(job, IMAGE_PACK, image_job_run_pack, why);
}

static void image_job_run_upload(void *arg)
{
    struct image_job *job = arg;
    const enum err e = catalog_put(job->source.store, job->source.name, &job->link,
                                   job->writer.fd, &job->result);

    job->result.code = e;
    if (e == ERR_CORRUPT) job->corrupt_sum = job->link.sum;
    if (e) return;
    changes_forget(&job->known);
    job->known = job->packed;
    job->known.image_sum = job->link.sum;
    job->packed = (struct changes_known){0};
}

enum err image_job_upload(struct image_job *job, struct why *why)
{
    job->link = job->writer.link;
    return image_job_start(job, IMAGE_UPLOAD, image_job_run_upload, why);
}

bool image_job_wait(struct image_job *job, uint64_t timeout_ms)
{
    return chore_join(&job->chore, timeout_ms);
}

void image_job_reset(struct image_job *job)
{
    enum { WAIT_MS = 1000 };

    chore_stop(&job->chore);
    while (!image_job_wait(job, WAIT_MS)) continue;
    atomic_store(&job->chore.stop, false);
    catalog_fini(&job->images);
    snapshot_reader_close(job->reader);
    job->reader = NULL;
    object_writer_fini(&job->writer);
    changes_forget(&job->packed);
    job->step = IMAGE_IDLE;
}
