/* SPDX-License-Identifier: MIT */
/* The certificate authorities that apply when no CA file is configured. Any thread. */
#ifndef CORE_NET_TLS_TRUST_H
#define CORE_NET_TLS_TRUST_H

#include <stdbool.h>

/* Add the system's CAs to an SSL_CTX. As in Go, SSL_CERT_FILE replaces the default bundle
 * and SSL_CERT_DIR (a colon-separated list) the default directory. Files that cannot be
 * read are skipped. */
void trust_add_system(void *ssl_ctx);

/* Functions of the OpenSSL that another library uses, which need not be ours. */
struct ssl_ctx_st;
struct trust_openssl {
    int (*set_default_verify_paths)(struct ssl_ctx_st *ctx);
    int (*load_verify_locations)(struct ssl_ctx_st *ctx, const char *file,
                                 const char *dir);
    void (*clear_error)(void);
};

/* Look them up through a handle from dlopen(). False if that library has no OpenSSL. */
bool trust_find_openssl(struct trust_openssl *openssl, void *library);

/* As trust_add_system(), for an SSL_CTX that this OpenSSL has created. */
void trust_add_system_with(const struct trust_openssl *openssl, void *ssl_ctx);

#endif
