/* SPDX-License-Identifier: MIT */
/* When the certificates in PEM files expire. Any thread. */
#ifndef CORE_NET_TLS_CERT_EXPIRY_H
#define CORE_NET_TLS_CERT_EXPIRY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { CERT_EXPIRIES_MAX = 16, CERT_WARNING_SECONDS = 21 * 24 * 3600 };

/* The earliest first. When it is full, the latest is dropped. Zero is empty. */
struct cert_expiries {
    struct cert_expiry {
        int64_t at_unix, start_unix;
        char date[24], start_date[24]; /* the same, as in RFC 3339 */
        const char *path;              /* borrowed */
        char subject[128];
        char fingerprint[17]; /* the start of its SHA-256 */
    } list[CERT_EXPIRIES_MAX];
    size_t n;
    struct cert_expiry last_to_start;               /* listed or not */
    struct cert_expiry obsolete[CERT_EXPIRIES_MAX]; /* in the same order */
    size_t n_obsolete;
};

/* Lists a certificate chain and a file of authorities. A path that is NULL or unreadable adds
 * none. An authority that has already expired is obsolete, as bundles contain many, unless the
 * chain depends on it or the file has no other kind. */
void cert_expiries_load(struct cert_expiries *all, const char *chain_path,
                        const char *authorities_path, int64_t now_unix);

/* Of the certificates that are due for a warning, the least share of a lifetime that is left: 0 if
 * one is not valid now, and 1 if none is due. */
double cert_expiries_lifetime_left(const struct cert_expiries *all, int64_t now_unix);

#endif
