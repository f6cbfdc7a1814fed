/* SPDX-License-Identifier: MIT */
/* sign: the sums and signatures that stores of objects ask for, by OpenSSL.  Any thread. */
#ifndef CORE_TLS_SIGN_H
#define CORE_TLS_SIGN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "core/base/err.h"

struct buf;

struct sign_sums {
    uint8_t sha256[32], md5[16];
    bool has_md5; /* not where only FIPS is allowed */
};

/* Of all that next() gives, until that is 0 bytes or an error. */
MUST_USE enum err sign_sum(struct sign_sums *out,
                           enum err (*next)(void *arg, const void **data, size_t *len,
                                            struct why *why),
                           void *arg, struct why *why);

/* Append the RS256 signature (RFC 7518) of data.  ERR_INVALID: pem is no private RSA key, or
 * has a password. */
MUST_USE enum err sign_rs256(struct buf *out, const char *pem, const void *data,
                             size_t len, struct why *why);

/* Both return false if OpenSSL fails. out may be the key. */
bool sign_sha256(uint8_t out[32], const char *text);
bool sign_hmac_sha256(uint8_t out[32], const void *key, size_t key_len, const char *text);

#endif
