/* SPDX-License-Identifier: MIT */
/* A whole snapshot whose base is an existing file. Only the pages that differ are written, as a delta. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/crc32c.h"
#include "core/raft/snapshot/internal.h"

enum err base_file_begin(struct snapshot_writer *w, const char *path, const char *id,
                         struct why *why)
{
    struct snapshot_store *s = w->store;
    struct layer *l = w->adopted = layer_new(s->io, s->dir, id);
    char to[PATH_BYTES];
    uint64_t size = 0;

    if (!l) return why_set(why, ERR_NOMEM, "out of memory");
    layer_base_name(l->name, id);
    layer_sums_name(l->sums_name, id, 1);
    store_path(s, to, l->name);
    enum err e = s->io->ops->rename(s->io, path, to, why);

    if (!e) e = s->io->ops->open(s->io, &l->file, to, IO_WRITE, why);
    if (!e) e = s->io->ops->size(l->file, &size, why);
    if (e) return e;
    if (size == 0 || size % SNAPSHOT_PAGE || size / SNAPSHOT_PAGE > UINT32_MAX)
        return why_set(why, ERR_INVALID, "%s does not consist of pages", path);
    w->before_pages = l->pages = (uint32_t)(size / SNAPSHOT_PAGE);
    atomic_store(&l->sums, calloc(l->pages, sizeof(uint32_t)));
    w->compared = malloc((size_t)PIECE_PAGES * SNAPSHOT_PAGE);
    return atomic_load(&l->sums) && w->compared
               ? ERR_OK
               : why_set(why, ERR_NOMEM, "out of memory");
}

/* Reads the base's next n pages into w->compared, and records their checksums. */
static enum err base_file_read(struct snapshot_writer *w, uint32_t n, struct why *why)
{
    struct layer *l = w->adopted;
    uint32_t *sums = atomic_load(&l->sums);
    size_t len = (size_t)n * SNAPSHOT_PAGE, got;
    enum err e = l->io->ops->read(l->file, (uint64_t)l->n * SNAPSHOT_PAGE, w->compared,
                                  len, &got, why);

    if (e) return e;
    if (got < len) return why_set(why, ERR_IO, "%s became shorter", l->name);
    for (size_t at = 0; at < len; at += SNAPSHOT_PAGE)
        sums[l->n++] = crc32c(0, w->compared + at, SNAPSHOT_PAGE);
    return ERR_OK;
}

enum err base_file_put(struct snapshot_writer *w, uint32_t first, uint32_t n,
                       const uint8_t *data, struct why *why)
{
    struct layer *l = w->adopted;
    uint32_t done = 0;
    enum err e = ERR_OK;

    if (l->n < l->pages && first != l->n + 1)
        return why_set(why, ERR_INVALID, "the pages of a snapshot are not in order");
    while (!e && done < n && l->n < l->pages) {
        uint32_t some = MIN(MIN(n - done, l->pages - l->n), PIECE_PAGES);

        e = base_file_read(w, some, why);
        for (size_t i = 0; i < some && !e; i++, done++) {
            const uint8_t *page = data + (size_t)done * SNAPSHOT_PAGE;

            if (memcmp(page, w->compared + i * SNAPSHOT_PAGE, SNAPSHOT_PAGE) != 0)
                e = writer_put_checked(w, first + done, 1, page, why);
        }
    }
    if (e || done == n) return e;
    return writer_put_checked(w, first + done, n - done,
                              data + (size_t)done * SNAPSHOT_PAGE, why);
}

enum err base_file_seal(struct snapshot_writer *w, struct why *why)
{
    struct layer *l = w->adopted;
    char path[PATH_BYTES];
    struct io_file *sums = NULL;
    enum err e = ERR_OK;

    if (l->n < MIN(l->pages, w->meta.pages))
        return why_set(why, ERR_INVALID, "the snapshot lacks pages");
    while (!e && l->n < l->pages)
        e = base_file_read(w, MIN(l->pages - l->n, PIECE_PAGES), why);
    if (!e) e = l->io->ops->sync(l->file, why);
    if (e) return e;
    store_path(w->store, path, l->sums_name);
    store_unlink(w->store, l->sums_name);
    e = layer_sums_write(l->io, path, l->n, atomic_load(&l->sums), &l->sum, &sums, why);
    l->io->ops->close(sums);
    return e;
}

void base_file_remove(struct snapshot_writer *w, bool unsure)
{
    if (!w->adopted) return;
    store_doom(w->store, w->adopted->name, unsure);
    store_doom(w->store, w->adopted->sums_name, unsure);
}
