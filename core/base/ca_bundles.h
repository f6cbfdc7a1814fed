/* SPDX-License-Identifier: MIT */
/* Where distributions keep their certificate authorities. A statically linked OpenSSL
 * knows only the location on the system that built it. */
#ifndef CORE_BASE_CA_BUNDLES_H
#define CORE_BASE_CA_BUNDLES_H

static const char *const CA_BUNDLES[] = {
    "/etc/ssl/certs/ca-certificates.crt",                /* Debian, Alpine, Arch */
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora, RHEL */
    "/etc/pki/tls/certs/ca-bundle.crt",                  /* their earlier versions */
    "/etc/ssl/ca-bundle.pem",                            /* openSUSE */
    "/etc/ssl/cert.pem",
};

#endif
