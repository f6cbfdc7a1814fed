/* SPDX-License-Identifier: MIT */
/* Keeps the static launcher from loading a host's libraries, which belong to another libc. */
#include <nss.h>
#include <openssl/crypto.h>

__attribute__((constructor)) static void standalone_init(void)
{
    __nss_configure_lookup("hosts", "files dns"); /* both are part of glibc itself */
    __nss_configure_lookup("passwd", "files");
    __nss_configure_lookup("group", "files");
    OPENSSL_init_crypto(OPENSSL_INIT_NO_LOAD_CONFIG, NULL);
}
