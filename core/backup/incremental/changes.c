/* SPDX-License-Identifier: MIT */
#include "core/backup/incremental/changes.h"

#include <stdlib.h>

#include "core/base/rand.h"
#include "core/base/sip.h"

void changes_forget(struct changes_known *s)
{
    free(s->of_page);
    *s = (struct changes_known){0};
}

static enum err changes_resize(struct changes_known *s, uint32_t pages, struct why *why)
{
    uint64_t *of_page = reallocarray(s->of_page, (size_t)pages + 1, sizeof *of_page);

    if (of_page == NULL) return why_set(why, ERR_NOMEM, "out of memory");
    if (pages > s->pages)
        memset(of_page + s->pages, 0, (pages - s->pages) * sizeof *of_page);
    s->of_page = of_page;
    s->pages = pages;
    return ERR_OK;
}

static enum err changes_on_head(void *s, const struct object_head *head, struct why *why)
{
    return changes_resize(s, head->meta.pages, why);
}

static enum err changes_on_pages(void *arg, uint32_t first, uint32_t n, const void *data,
                                 struct why *why)
{
    struct changes_known *s = arg;

    (void)why;
    for (size_t i = 0; i < n; i++)
        s->of_page[first - 1 + i] =
            sip_hash(s->seed, (const uint8_t *)data + i * SNAPSHOT_PAGE, SNAPSHOT_PAGE);
    return ERR_OK;
}

enum err changes_learn(struct changes_known *s, const struct images_source *from,
                       const struct catalog_chain *h, struct link *image, struct why *why)
{
    const struct object_sink sink = {
        .head = changes_on_head, .pages = changes_on_pages, .arg = s};
    struct images_fetched fetched = {0};
    enum err e;

    if (s->of_page && s->image_sum == image->sum) return ERR_OK;
    changes_forget(s);
    s->seed = rand_entropy();
    e = images_fetch(&fetched, from, h, image, &sink, why);
    s->image_sum = image->sum;
    if (e) changes_forget(s);
    return e;
}

enum err changes_put(struct changes_known *out, struct object_writer *w,
                     struct snapshot_reader *r, const struct changes_known *before,
                     const atomic_bool *stop, struct why *why)
{
    uint32_t pages = snapshot_reader_meta(r)->pages;
    uint8_t *piece = malloc((size_t)OBJECT_PAGES_MAX * SNAPSHOT_PAGE);
    enum err e;

    *out = (struct changes_known){.seed = before ? before->seed : rand_entropy()};
    e = piece ? changes_resize(out, pages, why)
              : why_set(why, ERR_NOMEM, "out of memory");
    for (uint32_t at = 0, n; !e && at < pages; at += n) {
        n = pages - at < OBJECT_PAGES_MAX ? pages - at : OBJECT_PAGES_MAX;
        e = atomic_load(stop) ? why_set(why, ERR_CANCELLED, "stopped")
                              : snapshot_read(r, at + 1, n, piece, why);
        if (!e) e = changes_on_pages(out, at + 1, n, piece, why);
        for (uint32_t i = at; !e && i < at + n; i++)
            if (!before || i >= before->pages || before->of_page[i] != out->of_page[i])
                e = object_put_page(w, i + 1, piece + (size_t)(i - at) * SNAPSHOT_PAGE,
                                    why);
    }
    free(piece);
    return e;
}
