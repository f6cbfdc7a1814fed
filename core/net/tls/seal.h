/* SPDX-License-Identifier: MIT */
/*
 * seal: keys that two processes agree on, and small secrets that only one can open.
 *
 * X25519 (RFC 7748) for the agreement, AES-256-GCM for what is sealed, by OpenSSL.  Who
 * only listens on the wire learns nothing; who can change what is on it is kept out by
 * certificates, not by this.  Any thread; nothing is kept here.
 */
#ifndef CORE_TLS_SEAL_H
#define CORE_TLS_SEAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

enum {
    SEAL_KEY_BYTES = 32,
    SEAL_EXTRA = SEAL_KEY_BYTES + 16 /* a sealed text is so much longer */
};

struct seal_pair {
    uint8_t public[SEAL_KEY_BYTES], private[SEAL_KEY_BYTES];
};

/* Bytes that nobody can guess.  They are there, or the process ends. */
void seal_random(void *out, size_t len);

/* The same?  Takes as long whatever they are. */
bool seal_equal(const void *a, const void *b, size_t len);

/* HMAC-SHA-256. */
void seal_mac(uint8_t out[SEAL_KEY_BYTES], const uint8_t key[SEAL_KEY_BYTES],
              const void *data, size_t len);

MUST_USE enum err seal_pair_new(struct seal_pair *out, struct why *why);

/* The key that the owners of both pairs, and nobody else, come to.  ERR_INVALID: theirs
 * is no such key. */
MUST_USE enum err seal_agree(uint8_t out[SEAL_KEY_BYTES], const struct seal_pair *mine,
                             const uint8_t theirs[SEAL_KEY_BYTES]);

/* Seal len bytes for the owner of a public key; out has room for SEAL_EXTRA more.
 * ERR_INVALID, ERR_NOMEM. */
MUST_USE enum err seal_close(uint8_t *out, const uint8_t to[SEAL_KEY_BYTES],
                             const void *data, size_t len);

/* Open it; out has room for SEAL_EXTRA bytes less.  ERR_INVALID: it was not sealed for
 * mine, or was changed. */
MUST_USE enum err seal_open(uint8_t *out, const struct seal_pair *mine,
                            const uint8_t *sealed, size_t len);

#endif
