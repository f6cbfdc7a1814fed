/* SPDX-License-Identifier: MIT */
/*
 * Streaming encryption in the age v1 format (https://age-encryption.org/v1), with X25519
 * keys. It does no I/O, and a stream holds one 64 KiB chunk whatever the file's size.
 *
 * A stream has one owner. After an error, it may only be freed.
 */
#ifndef CORE_BACKUP_AGE_AGE_H
#define CORE_BACKUP_AGE_AGE_H

#include "core/backup/age/keys.h"

#define AGE_MAGIC "age-encryption.org/" /* begins every age file */

struct age_stream; /* opaque */

struct age_sink { /* receives the output in order; its error ends the stream */
    enum err (*write)(void *arg, const void *data, size_t len, struct why *why);
    void *arg;
};

/* Start encrypting to the recipients, of which there must be one, and write the header.
 * The caller frees *out, also after an error. */
MUST_USE enum err age_encrypt(struct age_stream **out, const struct age_keys *keys,
                              struct age_sink sink, struct why *why);

/* Start decrypting with the identities, which are borrowed. The sink gets only
 * authenticated bytes, but they are complete only if age_finish() succeeds. */
MUST_USE enum err age_decrypt(struct age_stream **out, const struct age_keys *keys,
                              struct age_sink sink, struct why *why);

/* Feed the next input, then end it. When decrypting: ERR_UNSUPPORTED if no identity
 * matches; ERR_CORRUPT if the file is malformed, modified or truncated. */
MUST_USE enum err age_write(struct age_stream *s, const void *data, size_t len,
                            struct why *why);
MUST_USE enum err age_finish(struct age_stream *s, struct why *why);

void age_free(struct age_stream *s); /* NULL is allowed */

#endif
