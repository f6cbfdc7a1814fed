/* SPDX-License-Identifier: MIT */
/*
 * A file is the header, a salt, and chunks that are sealed one by one. A chunk's nonce
 * holds its number and whether it is the last, which exposes reordering and truncation.
 */
#include "core/backup/age/age.h"

#include <inttypes.h>
#include <stdlib.h>

#include "core/backup/age/header.h"
#include "core/backup/age/primitives.h"

enum {
    SALT_BYTES = 16,
    CHUNK_BYTES = 64 << 10,
    SEALED_BYTES = CHUNK_BYTES + AGE_TAG_BYTES
};

enum age_stage { AGE_ENCRYPTING, AGE_READING_HEADER, AGE_READING_SALT, AGE_DECRYPTING };

struct age_stream {
    enum age_stage stage;
    const struct age_keys *keys;
    struct age_sink sink;
    uint8_t file_key[AGE_FILE_KEY_BYTES];
    struct age_key payload_key;
    uint64_t chunks;   /* passed to the sink */
    size_t line_start; /* of the header's current line in buffer */
    size_t len;
    uint8_t buffer[SEALED_BYTES]; /* the header, the salt or a chunk */
};

static enum err age_new(struct age_stream **out, enum age_stage stage,
                        const struct age_keys *keys, struct age_sink sink,
                        struct why *why)
{
    struct age_stream *s = *out = calloc(1, sizeof *s);

    if (!s) return why_set(why, ERR_NOMEM, "out of memory");
    s->stage = stage;
    s->keys = keys;
    s->sink = sink;
    return ERR_OK;
}

void age_free(struct age_stream *s)
{
    if (!s) return;
    age_wipe(s, offsetof(struct age_stream, buffer));
    free(s);
}

static enum err age_derive_payload_key(struct age_stream *s,
                                       const uint8_t salt[SALT_BYTES], struct why *why)
{
    return age_derive(&s->payload_key, s->file_key, sizeof s->file_key, salt, SALT_BYTES,
                      "payload", why);
}

enum err age_encrypt(struct age_stream **out, const struct age_keys *keys,
                     struct age_sink sink, struct why *why)
{
    uint8_t salt[SALT_BYTES];
    struct buf header;
    enum err e = age_new(out, AGE_ENCRYPTING, keys, sink, why);
    struct age_stream *s = *out;

    CHECK(keys->n_recipients > 0);
    if (!s) return e;
    buf_init(&header, 0);
    e = age_random(s->file_key, sizeof s->file_key, why);
    if (!e) e = age_random(salt, sizeof salt, why);
    if (!e) e = age_derive_payload_key(s, salt, why);
    if (!e) e = age_header_write(&header, s->file_key, keys, why);
    if (!e) e = sink.write(sink.arg, header.data, header.len, why);
    if (!e) e = sink.write(sink.arg, salt, sizeof salt, why);
    buf_fini(&header);
    return e;
}

enum err age_decrypt(struct age_stream **out, const struct age_keys *keys,
                     struct age_sink sink, struct why *why)
{
    return age_new(out, AGE_READING_HEADER, keys, sink, why);
}

/* Seal or open the buffered chunk, and pass it on. */
static enum err age_flush(struct age_stream *s, bool last, struct why *why)
{
    uint8_t nonce[AGE_NONCE_BYTES] = {[AGE_NONCE_BYTES - 1] = last};
    size_t len = s->len;
    enum err e;

    for (unsigned i = 0; i < sizeof s->chunks; i++)
        nonce[AGE_NONCE_BYTES - 2 - i] = (uint8_t)(s->chunks >> 8 * i);
    if (s->stage == AGE_ENCRYPTING) {
        e = age_seal(s->buffer, len, &s->payload_key, nonce, why);
        len += AGE_TAG_BYTES;
    } else {
        len -= AGE_TAG_BYTES;
        e = age_open(s->buffer, len, &s->payload_key, nonce, why);
    }
    if (e == ERR_CORRUPT)
        return why_set(why, e,
                       "it is %s: encrypted chunk %" PRIu64 " fails authentication",
                       last ? "truncated or corrupt" : "corrupt", s->chunks);
    s->chunks++;
    s->len = 0;
    return e || len == 0 ? e : s->sink.write(s->sink.arg, s->buffer, len, why);
}

/* The header ends with its first line that starts with AGE_MAC_MARK. */
static enum err age_end_header_line(struct age_stream *s, struct why *why)
{
    const char *header = (const char *)s->buffer, *line = header + s->line_start;
    size_t len = s->len;

    s->line_start = len;
    if (strncmp(line, AGE_MAC_MARK, strlen(AGE_MAC_MARK)) != 0) return ERR_OK;
    s->stage = AGE_READING_SALT;
    s->len = 0;
    return age_header_read(s->file_key, header, len, s->keys, why);
}

/* Consume a full buffer once more input arrives, which shows that a chunk is not the last. */
static enum err age_make_room(struct age_stream *s, struct why *why)
{
    if (s->stage == AGE_READING_HEADER)
        return why_set(why, ERR_CORRUPT, "the age header is longer than 64 KiB");
    if (s->stage != AGE_READING_SALT) return age_flush(s, false, why);
    s->stage = AGE_DECRYPTING;
    s->len = 0;
    return age_derive_payload_key(s, s->buffer, why);
}

enum err age_write(struct age_stream *s, const void *data, size_t len, struct why *why)
{
    static const size_t capacity[] = {[AGE_ENCRYPTING] = CHUNK_BYTES,
                                      [AGE_READING_HEADER] = CHUNK_BYTES,
                                      [AGE_READING_SALT] = SALT_BYTES,
                                      [AGE_DECRYPTING] = SEALED_BYTES};
    const uint8_t *p = data;
    enum err e = ERR_OK;

    while (!e && len > 0) {
        size_t room = capacity[s->stage] - s->len, n = len < room ? len : room;
        const uint8_t *newline =
            s->stage == AGE_READING_HEADER ? memchr(p, '\n', n) : NULL;

        if (newline) n = (size_t)(newline + 1 - p);
        memcpy(s->buffer + s->len, p, n);
        s->len += n;
        p += n;
        len -= n;
        if (newline)
            e = age_end_header_line(s, why);
        else if (room == 0)
            e = age_make_room(s, why);
    }
    return e;
}

enum err age_finish(struct age_stream *s, struct why *why)
{
    /* Only an empty file may end with an empty chunk. */
    size_t shortest = AGE_TAG_BYTES + (s->chunks > 0);

    if (s->stage == AGE_ENCRYPTING || (s->stage == AGE_DECRYPTING && s->len >= shortest))
        return age_flush(s, true, why);
    return why_set(why, ERR_CORRUPT, "it is truncated: the %s is incomplete",
                   s->stage == AGE_READING_HEADER ? "age header" : "encrypted payload");
}
