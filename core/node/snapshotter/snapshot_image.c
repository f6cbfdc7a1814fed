/* SPDX-License-Identifier: MIT */
#include "core/node/snapshotter/snapshot_image.h"

#include <stdlib.h>
#include <string.h>

#include "core/base/logger.h"
#include "core/node/snapshotter/internal.h"

enum {
    WINDOW_PAGES = 32,
    VERSIONS_AT = 18, /* in SQLite's header: 1,1 or, in WAL mode, 2,2 */
    PILE_BYTES =
        64 << 20 /* of deltas, besides twice the database, as for read replicas */
};

struct image {
    struct virtual_file file;
    struct snapshots *s;
    struct snapshot_reader *reader; /* owned */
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

static enum err image_check_pile(const struct image *image, struct why *why)
{
    struct snapshot_stats st;

    snapshot_stats(image->s->o.store, &st);
    if (st.deltas < SNAPSHOT_FOLD_AT ||
        st.delta_bytes < 2 * (uint64_t)image->pages * SNAPSHOT_PAGE + PILE_BYTES)
        return ERR_OK;
    return why_set(why, ERR_BUSY,
                   "the database changes faster than the client reads the backup; use a "
                   "faster link, or the parameter vacuum");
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
    failure.code = image_check_pile(image, &failure);
    if (!failure.code)
        failure.code =
            snapshot_read(image->reader, (uint32_t)page + 1, n, image->window, &failure);
    if (failure.code) {
        image_report(image->s, &failure);
        return why_set(why, failure.code, "%s", failure.text);
    }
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

static void image_close(struct virtual_file *file)
{
    struct image *image = LIST_ITEM(file, struct image, file);

    snapshot_reader_close(image->reader);
    free(image);
}

enum err snapshot_image_open(struct snapshots *s, bool is_wal, struct virtual_file **out,
                             uint64_t *size, struct why *why)
{
    struct image *image = calloc(1, sizeof *image);

    if (!image) return why_set(why, ERR_NOMEM, "out of memory");
    image->file = (struct virtual_file){image_read, image_close};
    image->s = s;
    enum err e = snapshot_reader_open(s->o.store, &image->reader, why);

    if (!e) {
        image->pages = snapshot_reader_meta(image->reader)->pages;
        /* A single page in WAL mode would be refused by dbfile_check_half(). */
        image->version = is_wal && image->pages > 1 ? 2 : 1;
        e = image_fill(image, 0, why);
    }
    if (e) {
        image_close(&image->file);
        return e;
    }
    *out = &image->file;
    *size = (uint64_t)image->pages * SNAPSHOT_PAGE;
    return ERR_OK;
}
