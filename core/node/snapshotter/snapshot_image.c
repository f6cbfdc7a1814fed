/* SPDX-License-Identifier: MIT */
#include "core/node/snapshotter/snapshot_image.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/io.h"
#include "core/base/logger.h"
#include "core/base/progress.h"
#include "core/node/snapshotter/internal.h"

enum {
    WINDOW_PAGES = 32,
    VERSIONS_AT = 18 /* in SQLite's header: 1,1 or, in WAL mode, 2,2 */
};

struct image {
    struct virtual_file file;
    struct snapshots *s;
    struct list link; /* in s->images.attached */
    uint64_t serial;
    atomic_uint refs;
    pthread_mutex_t lock;           /* of the next three */
    struct snapshot_reader *reader; /* owned; NULL once it is detached */
    int copy;                       /* owned; has the pages from then on, or is -1 */
    struct why failure;             /* why it has neither */
    uint64_t delta_bytes;           /* of the store, when it was opened */
    uint32_t pages;
    uint8_t version;
    uint64_t window_at, window_len; /* in bytes */
    uint8_t window[WINDOW_PAGES * SNAPSHOT_PAGE];
};

bool snapshot_image_is_current(const struct snapshots *s, uint64_t index)
{
    return !snapshots_need_whole(s) && !s->receiving &&
           (raft_snapshot_index(s->o.raft) >= index ||
            db_changed_index(s->o.db) <= s->last_changed);
}

static void image_replace_snapshot(struct way *w)
{
    snapshots_replace(w->s, true);
    free(w);
}

static void image_report(struct snapshots *s, const struct why *why)
{
    logger_warn(s->o.node->logger, "store", "a backup cannot read the snapshot: %s",
                why->text);
    if (why->code != ERR_CORRUPT && why->code != ERR_IO) return;
    struct way *w = calloc(1, sizeof *w);

    atomic_store(&s->damaged, true);
    if (!w) return;
    *w = (struct way){.s = s, .go = image_replace_snapshot};
    if (!snapshots_way_home(w, 0)) free(w);
}

static uint64_t image_bytes(const struct image *image)
{
    return (uint64_t)image->pages * SNAPSHOT_PAGE;
}

/* n pages after the first `skip`. */
static enum err image_read_pages(struct image *image, uint32_t skip, uint32_t n,
                                 void *out, struct why *why)
{
    enum err e;

    pthread_mutex_lock(&image->lock);
    if (image->reader) {
        e = why->code = snapshot_read(image->reader, skip + 1, n, out, why);
        if (e) image_report(image->s, why);
    } else if (image->copy >= 0) {
        e = readable_read((struct readable){.fd = image->copy},
                          (uint64_t)skip * SNAPSHOT_PAGE, out, (size_t)n * SNAPSHOT_PAGE,
                          why);
    } else {
        e = why_set(why, image->failure.code, "%s", image->failure.text);
    }
    pthread_mutex_unlock(&image->lock);
    return e;
}

static enum err image_fill(struct image *image, uint64_t offset, struct why *why)
{
    uint64_t page = offset / SNAPSHOT_PAGE;
    struct why failure = {0};

    if (page >= image->pages)
        return why_set(why, ERR_INVALID, "read past the backup's end");
    uint32_t left = image->pages - (uint32_t)page;
    uint32_t n = left < WINDOW_PAGES ? left : WINDOW_PAGES;

    image->window_len = 0;
    enum err e = image_read_pages(image, (uint32_t)page, n, image->window, &failure);

    if (e) return why_set(why, e, "%s", failure.text);
    if (page == 0) memset(image->window + VERSIONS_AT, image->version, 2);
    image->window_at = page * SNAPSHOT_PAGE;
    image->window_len = (uint64_t)n * SNAPSHOT_PAGE;
    return ERR_OK;
}

static enum err image_read(struct virtual_file *file, uint64_t offset, void *out,
                           size_t len, struct why *why)
{
    struct image *image = LIST_ITEM(file, struct image, file);

    for (uint8_t *to = out; len > 0;) {
        if (offset < image->window_at || offset >= image->window_at + image->window_len) {
            enum err e = image_fill(image, offset, why);

            if (e) return e;
        }
        size_t skip = (size_t)(offset - image->window_at);
        size_t n = (size_t)image->window_len - skip;

        if (n > len) n = len;
        memcpy(to, image->window + skip, n);
        to += n;
        offset += n;
        len -= n;
    }
    return ERR_OK;
}

static void image_unref(struct image *image)
{
    if (atomic_fetch_sub(&image->refs, 1) > 1) return;
    snapshot_reader_close(image->reader);
    readable_close((struct readable){.fd = image->copy});
    pthread_mutex_destroy(&image->lock);
    free(image);
}

static void image_unlist(struct image *image)
{
    pthread_mutex_lock(&image->s->images.lock);
    if (list_linked(&image->link)) list_remove(&image->link);
    pthread_mutex_unlock(&image->s->images.lock);
}

static void image_close(struct virtual_file *file)
{
    struct image *image = LIST_ITEM(file, struct image, file);

    image_unlist(image);
    image_unref(image);
}

enum err snapshot_image_open(struct snapshots *s, bool is_wal, struct virtual_file **out,
                             uint64_t *size, struct why *why)
{
    struct image *image = calloc(1, sizeof *image);

    if (!image) return why_set(why, ERR_NOMEM, "out of memory");
    image->file = (struct virtual_file){image_read, image_close};
    image->s = s;
    image->copy = -1;
    atomic_init(&image->refs, 1);
    pthread_mutex_init(&image->lock, NULL);
    enum err e = snapshot_reader_open(s->o.store, &image->reader, why);

    if (!e) {
        image->pages = snapshot_reader_meta(image->reader)->pages;
        /* A single page in WAL mode would be refused by dbfile_check_half(). */
        image->version = is_wal && image->pages > 1 ? 2 : 1;
        e = image_fill(image, 0, why);
    }
    if (e) {
        image_unref(image);
        return e;
    }
    struct snapshot_stats st;

    snapshot_stats(s->o.store, &st);
    image->delta_bytes = st.delta_bytes;
    pthread_mutex_lock(&s->images.lock);
    image->serial = ++s->images.opened;
    list_push_back(&s->images.attached, &image->link);
    pthread_mutex_unlock(&s->images.lock);
    *out = &image->file;
    *size = image_bytes(image);
    return ERR_OK;
}

/* --- detaching ----------------------------------------------------------------------- */

enum detach { DETACH_LATER, DETACH_BY_COPY, DETACH_BY_FAILING };

/* A copy is made once the deltas that the image has delayed cost as much, or before they take its
 * space. */
static enum detach image_choose(struct image *image, bool is_requested,
                                uint64_t free_bytes)
{
    const char *dir = image->s->o.node->data_dir;
    uint64_t bytes = image_bytes(image);
    struct snapshot_stats st;

    snapshot_stats(image->s->o.store, &st);
    image->delta_bytes =
        MIN(image->delta_bytes, st.delta_bytes); /* it opened during a merge */
    uint64_t delayed = st.delta_bytes - image->delta_bytes;

    if (io_ask_room(dir, bytes, NULL))
        return delayed > free_bytes / 2 ? DETACH_BY_FAILING : DETACH_LATER;
    if (is_requested || delayed >= bytes || io_ask_room(dir, bytes + delayed, NULL))
        return DETACH_BY_COPY;
    return DETACH_LATER;
}

static enum err image_copy_to(struct image *image, int fd, struct why *why)
{
    uint8_t *piece = malloc(sizeof image->window);
    enum err e = piece ? ERR_OK : why_set(why, ERR_NOMEM, "out of memory");
    struct progress progress;

    progress_begin(&progress, image->s->o.node->logger, "copying a slow backup",
                   image_bytes(image));
    for (uint32_t at = 0, n; at < image->pages && !e; at += n) {
        n = MIN(image->pages - at, WINDOW_PAGES);
        if (atomic_load(&image->s->hurry) || atomic_load(&image->refs) == 1)
            e = why_set(why, ERR_CANCELLED, "store not open");
        if (!e) e = image_read_pages(image, at, n, piece, why);
        if (!e && !io_write_all(fd, (int64_t)at * SNAPSHOT_PAGE, piece,
                                (size_t)n * SNAPSHOT_PAGE))
            e = why_errno(why, "write a scratch file");
        progress_add(&progress, (uint64_t)n * SNAPSHOT_PAGE);
    }
    progress_end(&progress);
    free(piece);
    return e;
}

static void image_detach(struct image *image, enum detach how)
{
    const struct node_options *node = image->s->o.node;
    struct why why = {0};
    char dir[4200];
    int fd = -1;

    snprintf(dir, sizeof dir, "%.4000s/scratch", node->data_dir);
    if (how == DETACH_BY_FAILING)
        why.code =
            why_set(&why, ERR_NO_SPACE,
                    "disk full: the database changes faster than the client reads the "
                    "backup; free disk space, or use a faster link");
    else if (!(why.code = io_scratch_file(&fd, dir, &why)))
        why.code = image_copy_to(image, fd, &why);
    if (why.code) readable_close((struct readable){.fd = fd});
    if (why.code && why.code != ERR_CANCELLED)
        logger_warn(node->logger, "store", "a backup was cut off: %s", why.text);
    image_unlist(image);
    pthread_mutex_lock(&image->lock);
    snapshot_reader_close(image->reader);
    image->reader = NULL;
    image->copy = why.code ? -1 : fd;
    image->failure = why;
    pthread_mutex_unlock(&image->lock);
}

/* The oldest attached image, with a reference. NULL if there is none, or if its serial exceeds last. */
static struct image *image_oldest(struct snapshots *s, uint64_t last)
{
    struct image *image = NULL;

    pthread_mutex_lock(&s->images.lock);
    if (!list_empty(&s->images.attached))
        image = LIST_ITEM(s->images.attached.next, struct image, link);
    if (image && image->serial > last) image = NULL;
    if (image) atomic_fetch_add(&image->refs, 1);
    pthread_mutex_unlock(&s->images.lock);
    return image;
}

void snapshot_images_detach(struct snapshots *s, bool is_requested, uint64_t free_bytes)
{
    uint64_t last = atomic_load(&s->images.opened);
    enum detach how = DETACH_BY_COPY;
    struct image *image;

    /* While one stays attached, detaching the others allows no merge. */
    while (how != DETACH_LATER && (image = image_oldest(s, last))) {
        how = image_choose(image, is_requested, free_bytes);
        if (how != DETACH_LATER) image_detach(image, how);
        image_unref(image);
    }
}
