/* SPDX-License-Identifier: MIT */
/*
 * The file, little endian:
 *
 *   header    "RQDIRTY\n" 8, version 4, inode 8, snapshot index 8, CRC32C of all that 4
 *   records   count 4, page numbers 4 each, CRC32C of all that 4
 *
 * A record that fails its checksum ends the list: it was not synced, so its pages were not written.
 */
#include "core/db/engine/page_list.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "core/base/buf.h"
#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"

/* A rule on which the list's completeness depends. The unit test breaks each in turn. */
#ifndef PAGE_LIST_RULE
#define PAGE_LIST_RULE(name) true
#endif

enum { LIST_VERSION = 1, HEADER_BYTES = 32, LIST_PATH_MAX = PATH_MAX + 16 };

struct page_list {
    pthread_mutex_t mutex;
    struct io *io;
    char path[LIST_PATH_MAX];
    struct io_file *file; /* NULL: there is no valid list */
    bool is_removed;      /* and no outdated one either */
    bool is_disabled;
    uint64_t epoch, since, bytes;
    struct page_set listed;
    uint32_t size; /* of the database, in pages */
};

static void page_list_encode_header(uint8_t out[HEADER_BYTES], struct page_list_base base)
{
    static const char magic[8] = {'R', 'Q', 'D', 'I', 'R', 'T', 'Y', '\n'};

    memcpy(out, magic, sizeof magic);
    put_le32(out + 8, LIST_VERSION);
    put_le64(out + 12, base.inode);
    put_le64(out + 20, base.index);
    put_le32(out + 28, crc32c(0, out, 28));
}

struct page_list *page_list_new(struct io *io, const char *database)
{
    struct page_list *l = calloc(1, sizeof *l);

    if (!l) return NULL;
    pthread_mutex_init(&l->mutex, NULL);
    l->io = io;
    snprintf(l->path, sizeof l->path, "%s" PAGE_LIST_SUFFIX, database);
    return l;
}

void page_list_free(struct page_list *l)
{
    if (!l) return;
    l->io->ops->close(l->file);
    page_set_fini(&l->listed);
    pthread_mutex_destroy(&l->mutex);
    free(l);
}

/* If that fails, it is repeated before each checkpoint. An incomplete list that survives leaves pages
 * that fail their checksums, and the node then rebuilds the file. */
static void page_list_remove(struct page_list *l)
{
    CHECK(!l->file || !l->is_removed); /* or an incomplete list would survive */
    l->io->ops->close(l->file);
    l->file = NULL;
    l->since = 0;
    if (l->is_removed) return;
    enum err e = l->io->ops->unlink(l->io, l->path, NULL);

    if ((!e || e == ERR_NOT_FOUND) && PAGE_LIST_RULE("sync-removal"))
        e = io_sync_parent(l->io, l->path, NULL);
    l->is_removed = !e;
}

static void page_list_put(struct page_list *l, struct buf *record, uint32_t page)
{
    uint8_t number[4];

    if (page_set_has(&l->listed, page)) return;
    page_set_add(&l->listed, page);
    put_le32(number, page);
    buf_append(record, number, sizeof number);
}

static bool page_list_append(struct page_list *l, const struct page_set *pages,
                             uint32_t size)
{
    uint8_t word[4] = {0};
    struct buf record;

    /* A record elsewhere would overwrite the header, or never be read. */
    CHECK(l->bytes >= HEADER_BYTES && l->bytes % sizeof word == 0);
    CHECK(!pages->unknown);
    buf_init(&record, 0);
    buf_append(&record, word, sizeof word);
    for (uint32_t page = page_set_next(pages, 1); page;
         page = page_set_next(pages, page + 1))
        page_list_put(l, &record, page);
    /* A checkpoint that truncates the file loses pages that are not in the WAL. */
    for (uint32_t page = MIN(size, l->size); page < MAX(size, l->size); page++)
        if (PAGE_LIST_RULE("resized")) page_list_put(l, &record, page + 1);
    l->size = size;
    bool ok = !buf_error(&record);

    if (ok && record.len > sizeof word) {
        put_le32(record.data, (uint32_t)(record.len / sizeof word - 1));
        put_le32(word, crc32c(0, record.data, record.len));
        buf_append(&record, word, sizeof word);
        ok = !buf_error(&record) &&
             !l->io->ops->write(l->file, l->bytes, record.data, record.len, NULL) &&
             (!PAGE_LIST_RULE("sync-record") || !l->io->ops->sync(l->file, NULL));
        l->bytes += record.len;
    }
    buf_fini(&record);
    return ok && !l->listed.unknown;
}

void page_list_extend(struct page_list *l, const struct page_set *pages, uint32_t size)
{
    if (!l) return;
    pthread_mutex_lock(&l->mutex);
    l->epoch++;
    if (!l->file || pages->unknown || !page_list_append(l, pages, size))
        page_list_remove(l);
    pthread_mutex_unlock(&l->mutex);
}

void page_list_drop(struct page_list *l)
{
    page_list_extend(l, &(struct page_set){.unknown = true}, 0);
}

void page_list_disable(struct page_list *l)
{
    if (!l) return;
    pthread_mutex_lock(&l->mutex);
    l->is_disabled = PAGE_LIST_RULE("failed-sync");
    pthread_mutex_unlock(&l->mutex);
    page_list_drop(l);
}

static uint64_t page_list_get(struct page_list *l, const uint64_t *field)
{
    pthread_mutex_lock(&l->mutex);
    uint64_t value = *field;

    pthread_mutex_unlock(&l->mutex);
    return value;
}

uint64_t page_list_epoch(struct page_list *l)
{
    return l ? page_list_get(l, &l->epoch) : 0;
}

uint64_t page_list_since(struct page_list *l)
{
    return l ? page_list_get(l, &l->since) : 0;
}

/* An existing list needs no sync: the file is right, so any mixture of the old list and the new one
 * will do until the next record's sync. */
static bool page_list_restart(struct page_list *l, struct page_list_base base)
{
    const struct io_ops *ops = l->io->ops;
    uint8_t header[HEADER_BYTES];
    bool is_new = !l->file;

    page_list_encode_header(header, base);
    l->is_removed = false;
    if (is_new && ops->open(l->io, &l->file, l->path, IO_CREATE, NULL)) return false;
    if (ops->write(l->file, 0, header, sizeof header, NULL) ||
        ops->truncate(l->file, sizeof header, NULL))
        return false;
    return !is_new ||
           (!ops->sync(l->file, NULL) && !io_sync_parent(l->io, l->path, NULL));
}

void page_list_reset(struct page_list *l, uint64_t epoch, struct page_list_base base,
                     uint32_t size)
{
    if (!l) return;
    pthread_mutex_lock(&l->mutex);
    if ((l->epoch == epoch || !PAGE_LIST_RULE("epoch")) && !l->is_disabled) {
        page_set_clear(&l->listed);
        l->since = base.index;
        l->bytes = HEADER_BYTES;
        l->size = size;
        if (!page_list_restart(l, base)) page_list_remove(l);
    }
    pthread_mutex_unlock(&l->mutex);
}

static bool page_list_has_header(const uint8_t *data, struct page_list_base base)
{
    uint8_t header[HEADER_BYTES];

    page_list_encode_header(header, base);
    return memcmp(data, header, sizeof header) == 0;
}

static void page_list_decode_records(struct page_set *out, const uint8_t *data,
                                     size_t len, uint32_t size)
{
    while (len >= 8 && get_le32(data) <= (len - 8) / 4) {
        size_t end = 4 + (size_t)get_le32(data) * 4;

        if (end == 4 || crc32c(0, data, end) != get_le32(data + end)) return;
        for (size_t at = 4; at < end; at += 4) {
            uint32_t page = get_le32(data + at);

            if (page > 0 && page <= size) page_set_add(out, page);
        }
        data += end + 4;
        len -= end + 4;
    }
}

enum err page_list_load(struct page_set *out, struct io *io, const char *database,
                        struct page_list_base newest, uint64_t since, uint32_t size,
                        struct why *why)
{
    const struct page_list_base earlier = {.inode = newest.inode, .index = since};
    char path[LIST_PATH_MAX];
    struct io_file *file = NULL;
    uint8_t *data = NULL;
    uint64_t bytes = 0;
    size_t len = 0;

    snprintf(path, sizeof path, "%s" PAGE_LIST_SUFFIX, database);
    enum err e = io->ops->open(io, &file, path, IO_READ, why);

    if (!e) e = io->ops->size(file, &bytes, why);
    if (!e && !(data = malloc(bytes + 1))) e = why_set(why, ERR_NOMEM, "out of memory");
    if (!e) e = io->ops->read(file, 0, data, bytes, &len, why);
    if (!e && data && len >= HEADER_BYTES &&
        (page_list_has_header(data, newest) || page_list_has_header(data, earlier)))
        page_list_decode_records(out, data + HEADER_BYTES, len - HEADER_BYTES, size);
    else if (!e)
        e = why_set(why, ERR_STALE, "%s belongs to another file or snapshot", path);
    if (!e && out->unknown) e = why_set(why, ERR_NOMEM, "out of memory");
    io->ops->close(file);
    free(data);
    return e;
}
