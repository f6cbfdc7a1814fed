/* SPDX-License-Identifier: MIT */
#include "core/backup/incremental/images.h"

#include <inttypes.h>

#include "core/backup/store/encryption.h"

enum err images_note_download(const struct images_source *from, struct link *l,
                              enum err e, struct why *why)
{
    enum encryption_fault fault = encryption_last_fault(from->store);

    l->damaged = e == ERR_NOT_FOUND || fault == ENCRYPTION_CORRUPT;
    return fault ? err_wrap(why, e, "object %" PRIu64, l->number) : e;
}

static enum err images_fetch_one(const struct images_source *from, struct link *l,
                                 const struct link *below, const struct object_sink *sink,
                                 struct why *why)
{
    char path[STORE_NAME_MAX + 1];
    struct object_reader r;
    enum err e;

    catalog_path(path, from->name, l);
    object_reader_init(&r, l, sink);
    store_set_timeout(from->store, from->timeout_ns);
    e = encryption_get(from->store, path, &(struct store_sink){object_read, &r}, NULL,
                       why);
    e = images_note_download(from, l, e, why);
    if (!e) e = object_read_end(&r, why);
    l->damaged = l->damaged || r.damaged;
    if (!e && below && r.head.image_sum != below->sum) {
        l->damaged = true;
        e = why_set(why, ERR_CORRUPT,
                    "object %" PRIu64 " builds on another object %" PRIu64
                    " than is there: that with the checksum %016" PRIx64,
                    l->number, below->number, r.head.image_sum);
    }
    object_reader_fini(&r);
    return e;
}

enum err images_fetch(struct images_fetched *out, const struct images_source *from,
                      const struct catalog_chain *h, struct link *image,
                      const struct object_sink *sink, struct why *why)
{
    struct link *l = image, *below = NULL;
    enum err e = ERR_OK;

    while (l->kind != LINK_BASE) l = catalog_find(h, l->image);
    for (; l <= image && !e; l++) {
        if (l->kind == LINK_LOG) continue;
        if (l->damaged) { /* image is whole by its name, which does not mention l */
            out->damaged = image->damaged = true;
            return why_set(why, ERR_CORRUPT,
                           "object %" PRIu64 " follows the corrupt object %" PRIu64,
                           image->number, l->number);
        }
        e = images_fetch_one(from, l, below, sink, why);
        out->bytes += e ? 0 : l->size;
        out->damaged = l->damaged;
        below = l;
    }
    return e;
}
