/* SPDX-License-Identifier: MIT */
#include "clients/run/common/tls_client.h"

#include <errno.h>
#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clients/run/common/config.h"
#include "core/base/ca_bundles.h"

#define TLS_CANNOT_LOAD "cannot load the TLS certificates or key"

/* OpenSSL knows only where the system that built it keeps its authorities. */
static bool tls_client_trust_system(SSL_CTX *context)
{
    struct stat loaded = {0}, bundle;

    if (!SSL_CTX_set_default_verify_paths(context)) return false;
    if (getenv(X509_get_default_cert_file_env()) ||
        getenv(X509_get_default_cert_dir_env()))
        return true;
    SSL_CTX_load_verify_dir(context, "/etc/ssl/certs");
    /* Parsing a bundle is slow, and most of these are links to one. */
    (void)stat(X509_get_default_cert_file(), &loaded);
    for (size_t i = 0; i < sizeof CA_BUNDLES / sizeof *CA_BUNDLES; i++)
        if (!stat(CA_BUNDLES[i], &bundle) &&
            (bundle.st_ino != loaded.st_ino || bundle.st_dev != loaded.st_dev) &&
            SSL_CTX_load_verify_file(context, CA_BUNDLES[i]))
            loaded = bundle;
    return true;
}

static enum err tls_client_explain(enum config_key key, const char *content,
                                   struct why *why)
{
    const char *flag = config_options[key].flag, *path = config.text[key];

    if (access(path, R_OK))
        return why_set(why, ERR_INVALID, TLS_CANNOT_LOAD ": --%s %s: %s", flag, path,
                       strerror(errno));
    return why_set(why, ERR_INVALID,
                   TLS_CANNOT_LOAD ": --%s %s must hold %s, as PEM in ASCII", flag, path,
                   content);
}

static enum err tls_client_load(SSL_CTX *context, struct why *why)
{
    const char *ca = config.text[CONFIG_CA_CERT], *cert = config.text[CONFIG_CLIENT_CERT];

    if (!context || !SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION) ||
        (!ca && !tls_client_trust_system(context)))
        return why_set(why, ERR_INVALID, TLS_CANNOT_LOAD);
    if (ca && !SSL_CTX_load_verify_file(context, ca))
        return tls_client_explain(CONFIG_CA_CERT, "certificates", why);
    if (cert && !SSL_CTX_use_certificate_chain_file(context, cert))
        return tls_client_explain(CONFIG_CLIENT_CERT, "a certificate", why);
    if (cert && !SSL_CTX_use_PrivateKey_file(context, config.text[CONFIG_CLIENT_KEY],
                                             SSL_FILETYPE_PEM))
        return tls_client_explain(CONFIG_CLIENT_KEY, "the key of --client-cert", why);
    return ERR_OK;
}

static bool tls_client_expect(SSL *tls, const char *host)
{
    X509_VERIFY_PARAM *checks = SSL_get0_param(tls);
    char name[NI_MAXHOST];
    size_t len = strlen(host);

    SSL_set_verify(tls, SSL_VERIFY_PEER, NULL);
    /* A trusted authority need not be a root. */
    X509_VERIFY_PARAM_set_flags(checks, X509_V_FLAG_PARTIAL_CHAIN);
    X509_VERIFY_PARAM_set_hostflags(checks, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    if (X509_VERIFY_PARAM_set1_ip_asc(checks, host)) return true;
    /* A final dot only turns off search domains (RFC 6066, section 3). */
    snprintf(name, sizeof name, "%.*s", (int)(len - (len > 1 && host[len - 1] == '.')),
             host);
    return SSL_set1_host(tls, name) && SSL_add1_host(tls, host) &&
           SSL_set_tlsext_host_name(tls, name);
}

SSL *tls_client_new(const char *host, struct why *why)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    enum err e = tls_client_load(context, why);
    SSL *tls = e ? NULL : SSL_new(context);
    bool ok = tls && tls_client_expect(tls, host) &&
              !SSL_set_alpn_protos(tls, (const uint8_t *)"\2h2", 3);

    SSL_CTX_free(context);
    ERR_clear_error();
    if (ok) return tls;
    SSL_free(tls);
    if (!e) why_set(why, ERR_INVALID, TLS_CANNOT_LOAD);
    return NULL;
}

bool tls_client_has_partial_wildcard(const SSL *tls, const char *host)
{
    X509 *leaf = sk_X509_value(SSL_get_peer_cert_chain(tls), 0);
    size_t len = strlen(host);

    if (len > 1 && host[len - 1] == '.') len--;
    return leaf && X509_check_host(leaf, host, len, 0, NULL) == 1;
}
