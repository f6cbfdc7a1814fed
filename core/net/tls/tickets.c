/* SPDX-License-Identifier: MIT */
/*
 * Ends TLS session resumption when the client's certificate chain expires.
 *
 * OpenSSL verifies nothing on resumption, and with TLS 1.3 each resumption yields a ticket
 * with a new lifetime. So a ticket carries the chain's first expiry, which its successors
 * inherit. Only the context that issued a ticket can decrypt it, so this is no stored format.
 */
#include <string.h>
#include <time.h>

#include "core/net/tls/internal.h"

static int tickets_on_issue(SSL *ssl, void *arg)
{
    STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    int64_t expiry_unix = INT64_MAX;

    (void)arg;
    if (SSL_session_reused(ssl)) return 1;
    for (int i = 0; i < sk_X509_num(chain); i++) {
        struct tm date;

        if (!ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(chain, i)), &date))
            return 0;
        const int64_t at_unix = timegm(&date);

        if (at_unix < expiry_unix) expiry_unix = at_unix;
    }
    return SSL_SESSION_set1_ticket_appdata(SSL_get_session(ssl), &expiry_unix,
                                           sizeof expiry_unix);
}

static bool tickets_is_current(SSL_SESSION *session)
{
    int64_t expiry_unix;
    void *data;
    size_t len;

    if (!SSL_SESSION_get0_ticket_appdata(session, &data, &len) ||
        len != sizeof expiry_unix)
        return false;
    memcpy(&expiry_unix, data, len);
    return time(NULL) < expiry_unix;
}

/* An ignored ticket leads to a full handshake, which verifies the certificate. */
static SSL_TICKET_RETURN tickets_on_resume(SSL *ssl, SSL_SESSION *session,
                                           const unsigned char *key_name,
                                           size_t key_name_len, SSL_TICKET_STATUS status,
                                           void *arg)
{
    (void)ssl, (void)key_name, (void)key_name_len, (void)arg;
    if (status == SSL_TICKET_SUCCESS && tickets_is_current(session))
        return SSL_TICKET_RETURN_USE;
    if (status == SSL_TICKET_SUCCESS_RENEW && tickets_is_current(session))
        return SSL_TICKET_RETURN_USE_RENEW;
    return SSL_TICKET_RETURN_IGNORE_RENEW;
}

void tickets_expire_with_certificates(SSL_CTX *context)
{
    (void)SSL_CTX_set_session_ticket_cb(context, tickets_on_issue, tickets_on_resume,
                                        NULL);
}
