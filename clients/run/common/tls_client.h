/* SPDX-License-Identifier: MIT */
/* The client side of TLS: which authorities it trusts, and how it verifies a name. Any thread. */
#ifndef CLIENTS_RUN_COMMON_TLS_CLIENT_H
#define CLIENTS_RUN_COMMON_TLS_CLIENT_H

#include "core/base/err.h"

/* A connection without I/O yet, for SSL_free(). It reads the configured files each time, so
 * that they can be replaced. NULL on failure, with ERR_INVALID. */
struct ssl_st *tls_client_new(const char *host, struct why *why);
/* After a hostname mismatch: would the certificate match by a name such as db*.test? */
bool tls_client_has_partial_wildcard(const struct ssl_st *tls, const char *host);

#endif
