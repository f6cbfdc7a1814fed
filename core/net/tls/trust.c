/* SPDX-License-Identifier: MIT */
#include "core/net/tls/trust.h"

#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/err.h>
#include <openssl/ssl.h>

/* OpenSSL finds only files that are named by their hash; a mounted Secret has none. */
static void trust_add_directory(SSL_CTX *ctx, const char *dir, size_t len)
{
    char pattern[PATH_MAX];
    glob_t files = {0};

    snprintf(pattern, sizeof pattern, "%.*s/*", (int)len, dir);
    if (strcmp(pattern, "/etc/ssl/certs/*") == 0) return; /* hashed, and slow to load */
    if (glob(pattern, 0, NULL, &files) == 0)
        for (size_t i = 0; i < files.gl_pathc; i++)
            (void)SSL_CTX_load_verify_file(ctx, files.gl_pathv[i]);
    globfree(&files);
}

void trust_add_system(void *ssl_ctx)
{
    const char *dirs = getenv("SSL_CERT_DIR");

    (void)SSL_CTX_set_default_verify_paths(ssl_ctx);
    for (size_t n; dirs && *dirs; dirs += n + (dirs[n] == ':')) {
        n = strcspn(dirs, ":");
        if (n > 0) trust_add_directory(ssl_ctx, dirs, n);
    }
    ERR_clear_error();
}
