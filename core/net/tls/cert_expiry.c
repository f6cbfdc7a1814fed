/* SPDX-License-Identifier: MIT */
#include "core/net/tls/cert_expiry.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static bool cert_expiry_describe(struct cert_expiry *out, const X509 *certificate)
{
    unsigned char hash[EVP_MAX_MD_SIZE];
    struct tm end;

    if (!ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) ||
        !X509_digest(certificate, EVP_sha256(), hash, NULL))
        return false;
    out->at_unix = timegm(&end);
    strftime(out->date, sizeof out->date, "%FT%TZ", &end);
    X509_NAME_oneline(X509_get_subject_name(certificate), out->subject,
                      sizeof out->subject);
    for (size_t i = 0; i < sizeof out->fingerprint / 2; i++)
        snprintf(out->fingerprint + 2 * i, 3, "%02x", hash[i]);
    return true;
}

static void cert_expiries_insert(struct cert_expiries *all, const struct cert_expiry *one)
{
    size_t at = 0;

    for (; at < all->n && all->list[at].at_unix <= one->at_unix; at++)
        if (!strcmp(all->list[at].fingerprint, one->fingerprint)) return;
    if (at == CERT_EXPIRIES_MAX) return;
    if (all->n < CERT_EXPIRIES_MAX) all->n++;
    memmove(&all->list[at + 1], &all->list[at], (all->n - 1 - at) * sizeof *one);
    all->list[at] = *one;
}

void cert_expiries_add(struct cert_expiries *all, const char *path)
{
    FILE *file = path ? fopen(path, "re") : NULL;

    if (!file) return;
    for (X509 *each; (each = PEM_read_X509_AUX(file, NULL, NULL, (char *)""));) {
        struct cert_expiry one = {.path = path};

        if (cert_expiry_describe(&one, each)) cert_expiries_insert(all, &one);
        X509_free(each);
    }
    ERR_clear_error();
    fclose(file);
}
