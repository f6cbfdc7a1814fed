/* SPDX-License-Identifier: MIT */
#include "core/net/tls/sign.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>

#include "core/base/buf.h"

enum err sign_sum(struct sign_sums *out,
                  enum err (*next)(void *arg, const void **data, size_t *len,
                                   struct why *why),
                  void *arg, struct why *why)
{
    EVP_MD_CTX *sha = EVP_MD_CTX_new(), *md5 = EVP_MD_CTX_new();
    bool ok = sha && md5 && EVP_DigestInit_ex(sha, EVP_sha256(), NULL);
    const void *data;
    size_t len;
    enum err e = ERR_OK;

    out->has_md5 = ok && EVP_DigestInit_ex(md5, EVP_md5(), NULL);
    while (ok && !(e = next(arg, &data, &len, why)) && len > 0) {
        ok = EVP_DigestUpdate(sha, data, len);
        out->has_md5 = out->has_md5 && EVP_DigestUpdate(md5, data, len);
    }
    ok = ok && EVP_DigestFinal_ex(sha, out->sha256, NULL);
    out->has_md5 = out->has_md5 && EVP_DigestFinal_ex(md5, out->md5, NULL);
    EVP_MD_CTX_free(sha);
    EVP_MD_CTX_free(md5);
    ERR_clear_error();
    return e || ok ? e : why_set(why, ERR_NOMEM, "out of memory");
}

enum err sign_rs256(struct buf *out, const char *pem, const void *data, size_t len,
                    struct why *why)
{
    char no_password[] = ""; /* else OpenSSL asks the terminal */
    BIO *in = BIO_new_mem_buf(pem, -1);
    EVP_PKEY *key = in ? PEM_read_bio_PrivateKey(in, NULL, NULL, no_password) : NULL;
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    size_t size = key && EVP_PKEY_is_a(key, "RSA") ? (size_t)EVP_PKEY_get_size(key) : 0;
    uint8_t *to = size ? buf_reserve(out, size) : NULL;
    bool ok = to && c && EVP_DigestSignInit(c, NULL, EVP_sha256(), NULL, key) == 1 &&
              EVP_DigestSign(c, to, &size, data, len) == 1;

    if (ok) buf_advance(out, size);
    EVP_MD_CTX_free(c);
    EVP_PKEY_free(key);
    BIO_free(in);
    ERR_clear_error();
    return ok ? ERR_OK : why_set(why, ERR_INVALID, "it is no private RSA key in PEM");
}

bool sign_sha256(uint8_t out[32], const char *text)
{
    return EVP_Digest(text, strlen(text), out, NULL, EVP_sha256(), NULL) == 1;
}

bool sign_hmac_sha256(uint8_t out[32], const void *key, size_t key_len, const char *text)
{
    return HMAC(EVP_sha256(), key, (int)key_len, (const uint8_t *)text, strlen(text), out,
                NULL) != NULL;
}
