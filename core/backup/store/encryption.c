/* SPDX-License-Identifier: MIT */
#include "core/backup/store/encryption.h"

#include <string.h>

#include "core/backup/age/age.h"
#include "core/backup/store/store_kind.h"
#include "core/base/crc32c.h"

enum { MAGIC_BYTES = sizeof AGE_MAGIC - 1 };

struct decryption {
    struct store *store;
    const struct store_sink *sink;
    struct encryption_object *object; /* may be NULL */
    uint8_t first[MAGIC_BYTES];       /* held back until they identify the format */
    size_t n_first;
    struct age_stream *age; /* NULL for plaintext */
    bool sink_failed;
};

static enum err encryption_deliver(void *arg, const void *data, size_t len,
                                   struct why *why)
{
    struct decryption *d = arg;
    enum err e = d->sink->take(d->sink->arg, data, len, why);

    d->sink_failed = e != ERR_OK;
    return e;
}

static enum err encryption_mismatch(struct decryption *d, const char *text,
                                    struct why *why)
{
    d->store->fault = ENCRYPTION_KEY_MISMATCH;
    return why_set(why, ERR_UNSUPPORTED, "%s", text);
}

/* Record the fault behind e, a result of the age stream. */
static enum err encryption_classify(struct decryption *d, enum err e, struct why *why)
{
    if (d->sink_failed) return e;
    if (e == ERR_UNSUPPORTED)
        return encryption_mismatch(
            d, "it is encrypted to another key: add that key to \"identity_file\"", why);
    if (e == ERR_CORRUPT) d->store->fault = ENCRYPTION_CORRUPT;
    return e;
}

static enum err encryption_feed(struct decryption *d, const void *data, size_t len,
                                struct why *why)
{
    if (len == 0) return ERR_OK;
    if (!d->age) return encryption_deliver(d, data, len, why);
    return encryption_classify(d, age_write(d->age, data, len, why), why);
}

static bool encryption_starts_with(const struct decryption *d, const char *magic)
{
    return d->n_first >= strlen(magic) && memcmp(d->first, magic, strlen(magic)) == 0;
}

/* Refuse an object that should be an age file. Only gzip, a database or an incremental
 * object is plaintext. Anything else is corrupt, so that a restore tries without it. */
static enum err encryption_refuse(struct decryption *d, struct why *why)
{
    if (encryption_starts_with(d, "\x1f\x8b") ||
        encryption_starts_with(d, "SQLite format 3") ||
        encryption_starts_with(d, "RQHIST"))
        return encryption_mismatch(d,
                                   "it is not encrypted: to restore a plaintext backup, "
                                   "set \"allow_plaintext\": true",
                                   why);
    d->store->fault = ENCRYPTION_CORRUPT;
    return why_set(why, ERR_CORRUPT, "it is corrupt: the age header is missing");
}

/* Choose the format by the first bytes. An object that ends within AGE_MAGIC counts as a
 * truncated age file, if one is expected. */
static enum err encryption_begin(struct decryption *d, struct why *why)
{
    const struct store_options *o = d->store->o;
    bool encrypted = memcmp(d->first, AGE_MAGIC, d->n_first) == 0 &&
                     (d->n_first == MAGIC_BYTES || o->keys);
    enum err e = ERR_OK;

    if (d->object) d->object->encrypted = encrypted;
    if (encrypted && !o->keys)
        e = encryption_mismatch(
            d, "it is encrypted: set \"identity_file\" and \"version\": 2", why);
    else if (encrypted)
        e = age_decrypt(&d->age, o->keys, (struct age_sink){encryption_deliver, d}, why);
    else if (encryption_starts_with(d, "-----BEGIN AGE "))
        e = encryption_mismatch(
            d, "it is ASCII-armored: decrypt it, and encrypt it again without --armor",
            why);
    else if (o->keys && !o->allow_plaintext)
        e = encryption_refuse(d, why);
    return e ? e : encryption_feed(d, d->first, d->n_first, why);
}

static enum err encryption_take(void *arg, const void *data, size_t len, struct why *why)
{
    struct decryption *d = arg;
    size_t missing = MAGIC_BYTES - d->n_first, n = len < missing ? len : missing;
    enum err e = ERR_OK;

    if (d->object) {
        d->object->bytes += len;
        d->object->crc32c = crc32c(d->object->crc32c, data, len);
    }
    memcpy(d->first + d->n_first, data, n);
    d->n_first += n;
    if (n > 0 && n == missing) e = encryption_begin(d, why);
    return e ? e : encryption_feed(d, (const uint8_t *)data + n, len - n, why);
}

enum err encryption_get(struct store *s, const char *name, const struct store_sink *sink,
                        struct encryption_object *out, struct why *why)
{
    struct decryption d = {.store = s, .sink = sink, .object = out};
    enum err e;

    s->fault = ENCRYPTION_NO_FAULT;
    if (out) *out = (struct encryption_object){0};
    e = store_get(s, name, &(struct store_sink){encryption_take, &d}, why);
    if (!e && d.n_first < MAGIC_BYTES) e = encryption_begin(&d, why);
    if (!e && d.age) e = encryption_classify(&d, age_finish(d.age, why), why);
    age_free(d.age);
    return e;
}

enum encryption_fault encryption_last_fault(const struct store *s)
{
    return s->fault;
}
