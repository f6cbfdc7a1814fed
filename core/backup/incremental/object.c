/* SPDX-License-Identifier: MIT */
/*
 * An object, little endian:
 *
 *   "RQHIST", version 2    then blocks, each of which stands for itself:
 *   stored 4, plain 4, CRC32C of what is stored 4, the bytes: by zlib, unless stored = plain
 *   12 zero bytes, the checksum 32
 *
 * The checksum begins as zeros.  With each block it becomes the SHA-256 of itself, the 12
 * bytes before the block, and the SHA-256 of the block.
 * A later version must not begin with a block that is valid in this one.
 *
 *   first block    its name with a sum of 0, NUL; SQLite's version, NUL; image_sum 8,
 *                  extensions 8, foreign_keys 1; of an image: snapshot_meta_encode()
 *   of an image    n pages, then their n numbers 4; the numbers only grow
 *   of a log       entries: type 1, skipped 1, term 8, hash 8, length 4, payload
 */
#include "core/backup/incremental/object.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <zlib.h>

#include "core/backup/age/age.h"
#include "core/fsm/request/request.h"
#include "core/base/bytes.h"
#include "core/base/crc32c.h"
#include "core/base/io.h"
#include "core/base/text.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/apply/stored_users.h"

static const uint8_t magic[8] = {'R', 'Q', 'H', 'I', 'S', 'T', 1, 0};

enum {
    MAGIC_TEXT = 6,
    FRAME_BYTES = 12,
    ENTRY_HEAD = 22,
    BLOCK_BYTES = OBJECT_PAGES_MAX * SNAPSHOT_PAGE,
    BLOCK_MAX = REQUEST_ENTRY_MAX + 2 * BLOCK_BYTES,
    SAMPLE_BYTES = 16 << 10
};

static enum err object_no_memory(struct why *why)
{
    return why_set(why, ERR_NOMEM, "out of memory");
}

static enum err object_add_to_sum(uint8_t sum[DIGEST_BYTES], const uint8_t *frame,
                                  const void *stored, struct why *why)
{
    uint8_t all[DIGEST_BYTES + FRAME_BYTES + DIGEST_BYTES];

    memcpy(all, sum, DIGEST_BYTES);
    memcpy(all + DIGEST_BYTES, frame, FRAME_BYTES);
    if (digest_sha256(stored, get_le32(frame), all + DIGEST_BYTES + FRAME_BYTES) ||
        digest_sha256(all, sizeof all, sum))
        return object_no_memory(why);
    return ERR_OK;
}

/* An object cannot hold its own checksum. */
static void object_own_name(char out[LINK_NAME_MAX], const struct link *l)
{
    struct link without = *l;

    without.sum = 0;
    link_name(out, &without);
}

/* --- writing ------------------------------------------------------------------------ */

static enum err object_append(void *writer, const void *data, size_t len, struct why *why)
{
    struct object_writer *w = writer;
    enum err e = io_ask_room(w->dir, len, why);

    if (e) return e;
    if (!io_write_all(w->fd, (int64_t)w->link.size, data, len))
        return why_errno(why, "write a file in %s", w->dir);
    w->link.size += len;
    return ERR_OK;
}

static enum err object_write(struct object_writer *w, const void *data, size_t len,
                             struct why *why)
{
    return w->age ? age_write(w->age, data, len, why) : object_append(w, data, len, why);
}

/* Into w->packed.  False: that saves less than a sixteenth. */
static bool object_pack(struct object_writer *w, const uint8_t *data, size_t len)
{
    uLongf room = len - len / 16 - 1;
    uint8_t *out;

    buf_clear(&w->packed);
    out = buf_reserve(&w->packed, len);
    if (out == NULL || compress2(out, &room, data, len, Z_BEST_SPEED) != Z_OK)
        return false;
    buf_advance(&w->packed, room);
    return true;
}

/* zlib is slowest where it gains nothing, so a sample goes first. */
static bool object_pack_block(struct object_writer *w)
{
    const struct buf *b = &w->block;

    if (!w->compress) return false;
    if (b->len >= BLOCK_BYTES && !object_pack(w, b->data + b->len / 4, SAMPLE_BYTES) &&
        !object_pack(w, b->data + b->len / 4 * 3, SAMPLE_BYTES))
        return false;
    return object_pack(w, b->data, b->len);
}

static enum err object_flush(struct object_writer *w, struct why *why)
{
    const struct buf *stored;
    uint8_t frame[FRAME_BYTES];
    enum err e;

    for (size_t i = 0; i < w->n_pages; i++) {
        put_le32(frame, w->numbers[i]);
        buf_append(&w->block, frame, 4);
    }
    w->n_pages = 0;
    if (buf_error(&w->block)) return object_no_memory(why);
    if (w->block.len == 0) return ERR_OK;
    stored = object_pack_block(w) ? &w->packed : &w->block;
    put_le32(frame, (uint32_t)stored->len);
    put_le32(frame + 4, (uint32_t)w->block.len);
    put_le32(frame + 8, crc32c(0, stored->data, stored->len));
    e = object_add_to_sum(w->sum, frame, stored->data, why);
    if (!e) e = object_write(w, frame, sizeof frame, why);
    if (!e) e = object_write(w, stored->data, stored->len, why);
    buf_clear(&w->block);
    return e;
}

static enum err object_put_head(struct object_writer *w, const struct object_head *head,
                                struct why *why)
{
    char name[LINK_NAME_MAX];
    uint8_t fixed[17];

    object_own_name(name, &w->link);
    buf_append(&w->block, name, strlen(name) + 1);
    buf_append(&w->block, head->sqlite, strlen(head->sqlite) + 1);
    put_le64(fixed, head->image_sum);
    put_le64(fixed + 8, head->extensions);
    fixed[16] = head->foreign_keys;
    buf_append(&w->block, fixed, sizeof fixed);
    if (w->link.kind != LINK_LOG) {
        struct snapshot_meta bare = head->meta;
        struct blob *meta;

        raft_config_init(&bare.config);
        bare.cluster_id = bare.terms.n = 0;
        enum err e = stored_users_load(NULL, head->meta.extra, &bare.extra, why);

        if (e) return e;
        meta = snapshot_meta_encode(&bare);
        blob_unref(bare.extra);
        if (meta == NULL) return object_no_memory(why);
        buf_append(&w->block, meta->data, meta->len);
        blob_unref(meta);
    }
    return object_flush(w, why);
}

enum err object_begin(struct object_writer *w, const struct link *l,
                      const struct object_head *head, const char *dir, bool compress,
                      const struct age_keys *keys, struct why *why)
{
    enum err e;

    *w = (struct object_writer){.link = *l, .dir = dir, .compress = compress};
    w->link.size = 0;
    buf_init(&w->block, BLOCK_MAX);
    buf_init(&w->packed, 0);
    e = io_scratch_file(&w->fd, dir, why);
    if (!e && keys)
        e = age_encrypt(&w->age, keys, (struct age_sink){object_append, w}, why);
    if (!e) e = object_write(w, magic, sizeof magic, why);
    return e ? e : object_put_head(w, head, why);
}

enum err object_put_page(struct object_writer *w, uint32_t number, const void *data,
                         struct why *why)
{
    w->numbers[w->n_pages++] = number;
    buf_append(&w->block, data, SNAPSHOT_PAGE);
    return w->n_pages == OBJECT_PAGES_MAX ? object_flush(w, why) : ERR_OK;
}

enum err object_put_entry(struct object_writer *w, const struct object_entry *e,
                          struct why *why)
{
    const struct blob *payload = e->entry.payload;
    uint32_t len = payload && !e->skipped ? payload->len : 0;
    uint8_t head[ENTRY_HEAD] = {e->entry.type, e->skipped};

    /* Who the members are, and where, is nothing to the database: it asks only for the
     * version in front (raft_config_has_directories()). */
    if (e->entry.type < RAFT_ENTRY_APP && len > 1) len = 1;
    if (e->entry.type == COMMAND_QUERY && stored_users_is_change(payload)) len = 0;
    put_le64(head + 2, e->entry.term);
    put_le64(head + 10, e->hash);
    put_le32(head + 18, len);
    buf_append(&w->block, head, sizeof head);
    if (len > 0) buf_append(&w->block, payload->data, len);
    return w->block.len >= BLOCK_BYTES ? object_flush(w, why) : ERR_OK;
}

enum err object_end(struct object_writer *w, struct why *why)
{
    uint8_t end[FRAME_BYTES + DIGEST_BYTES] = {0};
    enum err e = object_flush(w, why);

    memcpy(end + FRAME_BYTES, w->sum, DIGEST_BYTES);
    w->link.sum = get_le64(w->sum);
    buf_fini(&w->block);
    buf_fini(&w->packed);
    if (!e) e = object_write(w, end, sizeof end, why);
    return e || !w->age ? e : age_finish(w->age, why);
}

void object_writer_fini(struct object_writer *w)
{
    if (w->dir && w->fd >= 0) close(w->fd);
    buf_fini(&w->block);
    buf_fini(&w->packed);
    age_free(w->age);
    w->age = NULL;
    w->dir = NULL;
}

/* --- reading ------------------------------------------------------------------------ */

void object_reader_init(struct object_reader *r, const struct link *l,
                        const struct object_sink *sink)
{
    *r = (struct object_reader){.link = l, .sink = *sink, .wanted = sizeof magic};
    snapshot_meta_init(&r->head.meta);
    buf_init(&r->in, 0);
    buf_init(&r->block, 0);
}

void object_reader_fini(struct object_reader *r)
{
    snapshot_meta_fini(&r->head.meta);
    buf_fini(&r->in);
    buf_fini(&r->block);
}

static enum err object_damaged(struct object_reader *r, const char *how, struct why *why)
{
    r->damaged = true;
    return why_set(why, ERR_CORRUPT, "object %" PRIu64 " is corrupt: %s", r->link->number,
                   how);
}

/* NULL: it does not end. */
static const char *object_read_text(struct reader *in)
{
    const uint8_t *nul = memchr(in->p, 0, reader_left(in));

    return nul ? (const char *)read_bytes(in, (size_t)(nul - in->p) + 1) : NULL;
}

static enum err object_read_head(struct object_reader *r, struct reader *in,
                                 struct why *why)
{
    const char *name = object_read_text(in), *sqlite = object_read_text(in);
    struct object_head *h = &r->head;
    char own[LINK_NAME_MAX];
    enum err e = ERR_OK;

    object_own_name(own, r->link);
    h->image_sum = read_le64(in);
    h->extensions = read_le64(in);
    h->foreign_keys = read_u8(in);
    if (!sqlite || in->failed || strcmp(name, own) != 0 || !text_is_plain(sqlite))
        return object_damaged(r, "it is not what its name says", why);
    snprintf(h->sqlite, sizeof h->sqlite, "%s", sqlite);
    if (r->link->kind != LINK_LOG) {
        e = snapshot_meta_decode(&h->meta, in->p, reader_left(in), why);
        if (e == ERR_CORRUPT || (!e && (h->meta.index != r->link->to ||
                                        h->meta.effect_hash != r->link->hash)))
            return object_damaged(r, "it describes another state than its name", why);
    }
    return e ? e : r->sink.head(r->sink.arg, h, why);
}

static enum err object_read_pages(struct object_reader *r, const uint8_t *data,
                                  size_t len, struct why *why)
{
    size_t n = len / (SNAPSHOT_PAGE + 4);
    const uint8_t *numbers = data + n * SNAPSHOT_PAGE;
    enum err e = ERR_OK;

    if (len % (SNAPSHOT_PAGE + 4) != 0) return object_damaged(r, "half a page", why);
    for (size_t i = 0, run; i < n && !e; i += run) {
        uint64_t first = get_le32(numbers + 4 * i);

        for (run = 1; i + run < n && get_le32(numbers + 4 * (i + run)) == first + run;)
            run++;
        if (first <= r->last_page || first + run - 1 > r->head.meta.pages)
            return object_damaged(r, "a page is out of place", why);
        r->last_page = (uint32_t)(first + run - 1);
        r->count += run;
        e = r->sink.pages(r->sink.arg, (uint32_t)first, (uint32_t)run,
                          data + i * SNAPSHOT_PAGE, why);
    }
    return e;
}

static enum err object_read_entries(struct object_reader *r, struct reader *in,
                                    struct why *why)
{
    enum err e = ERR_OK;

    while (!e && reader_left(in) > 0) {
        struct object_entry got = {.entry.index = r->link->from + ++r->count};
        const uint8_t *payload;
        uint32_t len;

        got.entry.type = read_u8(in);
        got.skipped = read_u8(in);
        got.entry.term = read_le64(in);
        got.hash = read_le64(in);
        len = read_le32(in);
        payload = read_bytes(in, len);
        if (in->failed || got.entry.index > r->link->to)
            return object_damaged(r, "an entry is out of place", why);
        got.entry.payload = blob_copy(payload, len);
        if (got.entry.payload == NULL) return object_no_memory(why);
        e = r->sink.entry(r->sink.arg, &got, why);
        blob_unref(got.entry.payload);
    }
    return e;
}

static enum err object_read_block(struct object_reader *r, const uint8_t *data,
                                  struct why *why)
{
    size_t stored = get_le32(r->frame), plain = get_le32(r->frame + 4);
    struct reader in;
    enum err e;

    if (crc32c(0, data, stored) != get_le32(r->frame + 8))
        return object_damaged(r, "a block does not match its checksum", why);
    e = object_add_to_sum(r->sum, r->frame, data, why);
    if (e) return e;
    if (stored < plain) {
        uint8_t *out = buf_reserve(&r->block, plain);
        uLongf len = plain;
        int rc = out ? uncompress(out, &len, data, stored) : Z_MEM_ERROR;

        if (rc == Z_MEM_ERROR) return object_no_memory(why);
        if (rc != Z_OK || len != plain)
            return object_damaged(r, "a block cannot be unpacked", why);
        data = out;
    }
    reader_init(&in, data, plain);
    if (r->blocks++ == 0) return object_read_head(r, &in, why);
    return r->link->kind == LINK_LOG ? object_read_entries(r, &in, why)
                                     : object_read_pages(r, data, plain, why);
}

static enum err object_read_frame(struct object_reader *r, const uint8_t *data,
                                  struct why *why)
{
    size_t stored = get_le32(data), plain = get_le32(data + 4);

    if (plain > BLOCK_MAX || stored > plain ||
        (stored == 0 && (plain || get_le32(data + 8))))
        return object_damaged(r, "a block has an impossible length", why);
    memcpy(r->frame, data, FRAME_BYTES);
    r->next = stored ? OBJECT_BLOCK : OBJECT_SUM;
    r->wanted = stored ? stored : DIGEST_BYTES;
    return ERR_OK;
}

/* All that was wanted is there. */
static enum err object_read_next(struct object_reader *r, const uint8_t *data,
                                 struct why *why)
{
    bool is_magic = r->next == OBJECT_MAGIC;

    if (r->next == OBJECT_FRAME) return object_read_frame(r, data, why);
    if (r->next == OBJECT_SUM) {
        r->next = OBJECT_OVER;
        if (memcmp(data, r->sum, DIGEST_BYTES) == 0 && get_le64(data) == r->link->sum)
            return ERR_OK;
        return object_damaged(r, "it does not match its checksum", why);
    }
    r->next = OBJECT_FRAME;
    r->wanted = FRAME_BYTES;
    if (!is_magic) return object_read_block(r, data, why);
    if (memcmp(data, magic, sizeof magic) == 0) return ERR_OK;
    if (memcmp(data, magic, MAGIC_TEXT) != 0)
        return object_damaged(r, "it does not begin as a backup does", why);
    r->has_other_version = true;
    return ERR_OK;
}

/* No checksum covers the version, so the first block tells a later one from a flipped bit. */
static enum err object_read_other_version(struct object_reader *r, const uint8_t *data,
                                          struct why *why)
{
    if (r->next == OBJECT_BLOCK) {
        if (crc32c(0, data, r->wanted) == get_le32(r->frame + 8))
            return object_damaged(r, "its version is corrupt", why);
    } else if (!object_read_frame(r, data, NULL) && r->next == OBJECT_BLOCK) {
        return ERR_OK;
    }
    r->damaged = false;
    return why_set(why, ERR_UNSUPPORTED,
                   "object %" PRIu64 " was written by a later version: restore with that",
                   r->link->number);
}

enum err object_read(void *reader, const void *data, size_t len, struct why *why)
{
    struct object_reader *r = reader;
    const uint8_t *p = data;
    enum err e = ERR_OK;

    while (len > 0 && !e) {
        size_t n = r->wanted - r->in.len < len ? r->wanted - r->in.len : len;

        if (r->next == OBJECT_OVER) return object_damaged(r, "it is too long", why);
        buf_append(&r->in, p, n);
        if (buf_error(&r->in)) return object_no_memory(why);
        p += n;
        len -= n;
        if (r->in.len < r->wanted) break;
        e = r->has_other_version ? object_read_other_version(r, r->in.data, why)
                                 : object_read_next(r, r->in.data, why);
        buf_clear(&r->in);
    }
    return e;
}

enum err object_read_end(struct object_reader *r, struct why *why)
{
    const struct link *l = r->link;

    if (r->next != OBJECT_OVER || r->blocks == 0)
        return object_damaged(r, "it is cut short", why);
    if (l->kind != LINK_DELTA &&
        r->count != (l->kind == LINK_LOG ? l->to - l->from : r->head.meta.pages))
        return object_damaged(r, "it has less than its name says", why);
    return ERR_OK;
}
