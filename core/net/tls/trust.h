/* SPDX-License-Identifier: MIT */
/* The certificate authorities that apply when no CA file is configured. Any thread. */
#ifndef CORE_NET_TLS_TRUST_H
#define CORE_NET_TLS_TRUST_H

/* Add the system's CAs to an SSL_CTX. As in Go, SSL_CERT_FILE replaces the default bundle
 * and SSL_CERT_DIR (a colon-separated list) the default directory. Files that cannot be
 * read are skipped. */
void trust_add_system(void *ssl_ctx);

#endif
