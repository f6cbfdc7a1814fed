/* SPDX-License-Identifier: MIT */
/*
 * The cryptographic primitives of age, all from OpenSSL. Private to this module.
 *
 * Each returns ERR_IO if OpenSSL itself fails. Thread: any.
 */
#ifndef CORE_BACKUP_AGE_PRIMITIVES_H
#define CORE_BACKUP_AGE_PRIMITIVES_H

#include "core/backup/age/keys.h"

enum { AGE_TAG_BYTES = 16, AGE_NONCE_BYTES = 12, AGE_MAC_BYTES = 32 };

MUST_USE enum err age_random(uint8_t *out, size_t len, struct why *why);

/* Overwrite a secret in a way that the compiler cannot remove. */
void age_wipe(void *secret, size_t len);

/* X25519 (RFC 7748). ERR_CORRUPT if peer is a low-order point. */
MUST_USE enum err age_public_key(struct age_key *out, const struct age_key *secret,
                                 struct why *why);
MUST_USE enum err age_shared_secret(struct age_key *out, const struct age_key *secret,
                                    const struct age_key *peer, struct why *why);

/* HKDF-SHA-256 (RFC 5869). salt_len may be 0. */
MUST_USE enum err age_derive(struct age_key *out, const uint8_t *secret,
                             size_t secret_len, const uint8_t *salt, size_t salt_len,
                             const char *info, struct why *why);

/* HMAC-SHA-256 (RFC 2104), and a constant-time comparison of its results. */
MUST_USE enum err age_mac(uint8_t out[AGE_MAC_BYTES], const struct age_key *key,
                          const void *data, size_t len, struct why *why);
bool age_mac_equal(const uint8_t a[AGE_MAC_BYTES], const uint8_t b[AGE_MAC_BYTES]);

/* ChaCha20-Poly1305 (RFC 8439), in place. The tag follows the len bytes of data.
 * age_open() returns ERR_CORRUPT if the tag is wrong; data is then garbage. */
MUST_USE enum err age_seal(uint8_t *data, size_t len, const struct age_key *key,
                           const uint8_t nonce[AGE_NONCE_BYTES], struct why *why);
MUST_USE enum err age_open(uint8_t *data, size_t len, const struct age_key *key,
                           const uint8_t nonce[AGE_NONCE_BYTES], struct why *why);

#endif
