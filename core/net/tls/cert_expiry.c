/* SPDX-License-Identifier: MIT */
#include "core/net/tls/cert_expiry.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

static bool cert_expiry_describe(struct cert_expiry *out, const X509 *certificate)
{
    unsigned char hash[EVP_MAX_MD_SIZE];
    struct tm start, end;

    if (!ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &start) ||
        !ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) ||
        !X509_digest(certificate, EVP_sha256(), hash, NULL))
        return false;
    out->start_unix = timegm(&start);
    strftime(out->start_date, sizeof out->start_date, "%FT%TZ", &start);
    out->at_unix = timegm(&end);
    strftime(out->date, sizeof out->date, "%FT%TZ", &end);
    X509_NAME_oneline(X509_get_subject_name(certificate), out->subject,
                      sizeof out->subject);
    for (size_t i = 0; i < sizeof out->fingerprint / 2; i++)
        snprintf(out->fingerprint + 2 * i, 3, "%02x", hash[i]);
    return true;
}

static void cert_expiries_insert(struct cert_expiry *list, size_t *n,
                                 const struct cert_expiry *one)
{
    size_t at = 0;

    for (; at < *n && list[at].at_unix <= one->at_unix; at++)
        if (!strcmp(list[at].fingerprint, one->fingerprint)) return;
    if (at == CERT_EXPIRIES_MAX) return;
    if (*n < CERT_EXPIRIES_MAX) (*n)++;
    memmove(&list[at + 1], &list[at], (*n - 1 - at) * sizeof *one);
    list[at] = *one;
}

static void cert_expiries_add(struct cert_expiries *all, const X509 *certificate,
                              const char *path)
{
    struct cert_expiry one = {.path = path};

    if (!cert_expiry_describe(&one, certificate)) return;
    cert_expiries_insert(all->list, &all->n, &one);
    if (one.start_unix > all->last_to_start.start_unix) all->last_to_start = one;
}

/* OpenSSL's sk_ functions take NULL for an empty stack. */
static STACK_OF(X509) * cert_read_file(const char *path)
{
    FILE *file = path ? fopen(path, "re") : NULL;

    if (!file) return NULL;
    STACK_OF(X509) *all = sk_X509_new_null();

    for (X509 *each; all && (each = PEM_read_X509_AUX(file, NULL, NULL, (char *)""));)
        if (sk_X509_push(all, each) <= 0) X509_free(each);
    fclose(file);
    return all;
}

static bool cert_has_expired(const X509 *certificate, int64_t now_unix)
{
    return ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), (time_t)now_unix) == -1;
}

/* Whether an unexpired authority has issued the certificate; if that is NULL, whether there is one. */
static bool cert_has_current_issuer(X509 *certificate, STACK_OF(X509) * authorities,
                                    int64_t now_unix)
{
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        X509 *each = sk_X509_value(authorities, i);

        if (!cert_has_expired(each, now_unix) &&
            (!certificate || X509_check_issued(each, certificate) == X509_V_OK))
            return true;
    }
    return false;
}

/* Each authority is a trust anchor, so its own issuer does not matter. */
static bool cert_is_obsolete(X509 *authority, STACK_OF(X509) * chain,
                             STACK_OF(X509) * authorities, int64_t now_unix)
{
    if (!cert_has_expired(authority, now_unix)) return false;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *each = sk_X509_value(chain, i);

        if (cert_has_current_issuer(each, authorities, now_unix)) return true;
        if (X509_check_issued(authority, each) == X509_V_OK) return false;
    }
    return cert_has_current_issuer(NULL, authorities, now_unix);
}

void cert_expiries_load(struct cert_expiries *all, const char *chain_path,
                        const char *authorities_path, int64_t now_unix)
{
    STACK_OF(X509) *chain = cert_read_file(chain_path);
    STACK_OF(X509) *authorities = cert_read_file(authorities_path);

    *all = (struct cert_expiries){0};
    for (int i = 0; i < sk_X509_num(chain); i++)
        cert_expiries_add(all, sk_X509_value(chain, i), chain_path);
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        X509 *each = sk_X509_value(authorities, i);
        struct cert_expiry one = {.path = authorities_path};

        if (!cert_is_obsolete(each, chain, authorities, now_unix))
            cert_expiries_add(all, each, authorities_path);
        else if (cert_expiry_describe(&one, each))
            cert_expiries_insert(all->obsolete, &all->n_obsolete, &one);
    }
    sk_X509_pop_free(chain, X509_free);
    sk_X509_pop_free(authorities, X509_free);
    ERR_clear_error();
}

double cert_expiries_lifetime_left(const struct cert_expiries *all, int64_t now_unix)
{
    double least = 1;

    for (const struct cert_expiry *each = all->list; each < all->list + all->n; each++) {
        const int64_t left = each->at_unix - now_unix;
        const int64_t lifetime = each->at_unix - each->start_unix;

        if (left <= 0 || left > lifetime) return 0; /* expired, or not valid yet */
        if (left < CERT_WARNING_SECONDS && (double)left < least * (double)lifetime)
            least = (double)left / (double)lifetime;
    }
    return least;
}
