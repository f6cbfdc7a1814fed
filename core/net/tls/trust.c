/* SPDX-License-Identifier: MIT */
#include "core/net/tls/trust.h"

#include <dlfcn.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

#include "core/base/ca_bundles.h"

/* OpenSSL finds only files that are named by their hash; a mounted Secret has none. */
static void trust_add_directory(const struct trust_openssl *openssl, SSL_CTX *ctx,
                                const char *dir, size_t len)
{
    char pattern[PATH_MAX];
    glob_t files = {0};

    snprintf(pattern, sizeof pattern, "%.*s/*", (int)len, dir);
    if (strcmp(pattern, "/etc/ssl/certs/*") == 0) return; /* hashed, and slow to load */
    if (glob(pattern, 0, NULL, &files) == 0)
        for (size_t i = 0; i < files.gl_pathc; i++)
            (void)openssl->load_verify_locations(ctx, files.gl_pathv[i], NULL);
    globfree(&files);
}

void trust_add_system_with(const struct trust_openssl *openssl, void *ssl_ctx)
{
    const char *dirs = getenv("SSL_CERT_DIR");

    (void)openssl->set_default_verify_paths(ssl_ctx);
    for (size_t n; dirs && *dirs; dirs += n + (dirs[n] == ':')) {
        n = strcspn(dirs, ":");
        if (n > 0) trust_add_directory(openssl, ssl_ctx, dirs, n);
    }
    openssl->clear_error();
}

/* For a statically linked OpenSSL on another distribution than the one that built it. */
static void trust_add_bundle(SSL_CTX *ctx)
{
    if (getenv("SSL_CERT_FILE") || !access(X509_get_default_cert_file(), F_OK)) return;
    for (size_t i = 0; i < sizeof CA_BUNDLES / sizeof *CA_BUNDLES; i++)
        if (SSL_CTX_load_verify_file(ctx, CA_BUNDLES[i])) return;
}

void trust_add_system(void *ssl_ctx)
{
    static const struct trust_openssl OURS = {
        SSL_CTX_set_default_verify_paths, SSL_CTX_load_verify_locations, ERR_clear_error};

    trust_add_bundle(ssl_ctx);
    trust_add_system_with(&OURS, ssl_ctx);
}

static bool trust_find(void *library, const char *name, void *slot)
{
    void *address = dlsym(library, name);

    memcpy(slot, (const void *)&address, sizeof address);
    return address != NULL;
}

bool trust_find_openssl(struct trust_openssl *openssl, void *library)
{
    return trust_find(library, "SSL_CTX_set_default_verify_paths",
                      (void *)&openssl->set_default_verify_paths) &&
           trust_find(library, "SSL_CTX_load_verify_locations",
                      (void *)&openssl->load_verify_locations) &&
           trust_find(library, "ERR_clear_error", (void *)&openssl->clear_error);
}
