/* SPDX-License-Identifier: MIT */
/*
 * X25519 keys in the text forms of age (https://age-encryption.org/v1). A recipient is a
 * public key, and an identity is a private key.
 *
 * No error quotes a key. Thread: any.
 */
#ifndef CORE_BACKUP_AGE_KEYS_H
#define CORE_BACKUP_AGE_KEYS_H

#include <stdint.h>

#include "core/base/err.h"

#define AGE_IDENTITY_PREFIX "AGE-SECRET-KEY-"

enum { AGE_KEY_BYTES = 32, AGE_KEYS_MAX = 64 };

struct age_key {
    uint8_t bytes[AGE_KEY_BYTES];
};

struct age_identity {
    struct age_key secret, recipient;
};

struct age_keys { /* all zero: none */
    struct age_key recipients[AGE_KEYS_MAX];
    struct age_identity identities[AGE_KEYS_MAX];
    size_t n_recipients, n_identities;
};

/* Add "age1...". ERR_INVALID if it is malformed, or one too many. */
MUST_USE enum err age_add_recipient(struct age_keys *keys, const char *text,
                                    struct why *why);

/* Add the keys of an identity file: one per line, besides blank lines and # comments.
 * ERR_INVALID if a line is malformed, or there are none or too many. */
MUST_USE enum err age_add_identities(struct age_keys *keys, const char *text,
                                     struct why *why);

/* Whether some identity decrypts what is encrypted to the recipients. */
bool age_can_decrypt_own(const struct age_keys *keys);

/* A checksum of the recipients in any order, to detect a rotation. 0 if there are none. */
uint32_t age_recipients_checksum(const struct age_keys *keys);

#endif
