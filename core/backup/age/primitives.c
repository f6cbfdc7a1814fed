/* SPDX-License-Identifier: MIT */
#include "core/backup/age/primitives.h"

#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/kdf.h>
#include <openssl/rand.h>
#include <string.h>

/* An error left in the thread's queue would be attributed to its next TLS call. */
static enum err age_failed(const char *primitive, struct why *why)
{
    ERR_clear_error();
    return why_set(why, ERR_IO, "OpenSSL failed to provide %s", primitive);
}

static enum err age_rejected(const char *reason, struct why *why)
{
    ERR_clear_error();
    return why_set(why, ERR_CORRUPT, "%s", reason);
}

enum err age_random(uint8_t *out, size_t len, struct why *why)
{
    return RAND_priv_bytes(out, (int)len) == 1 ? ERR_OK : age_failed("random bytes", why);
}

void age_wipe(void *secret, size_t len)
{
    OPENSSL_cleanse(secret, len);
}

enum err age_public_key(struct age_key *out, const struct age_key *secret,
                        struct why *why)
{
    EVP_PKEY *key =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret->bytes, AGE_KEY_BYTES);
    size_t len = AGE_KEY_BYTES;
    bool ok = key && EVP_PKEY_get_raw_public_key(key, out->bytes, &len) == 1;

    EVP_PKEY_free(key);
    return ok ? ERR_OK : age_failed("X25519", why);
}

enum err age_shared_secret(struct age_key *out, const struct age_key *secret,
                           const struct age_key *peer, struct why *why)
{
    EVP_PKEY *ours =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret->bytes, AGE_KEY_BYTES);
    EVP_PKEY *theirs =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, peer->bytes, AGE_KEY_BYTES);
    EVP_PKEY_CTX *ctx = ours && theirs ? EVP_PKEY_CTX_new(ours, NULL) : NULL;
    size_t len = AGE_KEY_BYTES;
    enum err e = ERR_OK;

    if (!ctx || EVP_PKEY_derive_init(ctx) != 1 ||
        EVP_PKEY_derive_set_peer(ctx, theirs) != 1)
        e = age_failed("X25519", why);
    else if (EVP_PKEY_derive(ctx, out->bytes, &len) != 1) /* refuses an all-zero result */
        e = age_rejected("an X25519 key is a low-order point", why);
    EVP_PKEY_CTX_free(ctx);
    EVP_PKEY_free(theirs);
    EVP_PKEY_free(ours);
    return e;
}

enum err age_derive(struct age_key *out, const uint8_t *secret, size_t secret_len,
                    const uint8_t *salt, size_t salt_len, const char *info,
                    struct why *why)
{
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
    size_t len = AGE_KEY_BYTES;
    bool ok =
        ctx && EVP_PKEY_derive_init(ctx) == 1 &&
        EVP_PKEY_CTX_set_hkdf_md(ctx, EVP_sha256()) == 1 &&
        EVP_PKEY_CTX_set1_hkdf_key(ctx, secret, (int)secret_len) == 1 &&
        (salt_len == 0 || EVP_PKEY_CTX_set1_hkdf_salt(ctx, salt, (int)salt_len) == 1) &&
        EVP_PKEY_CTX_add1_hkdf_info(ctx, (const uint8_t *)info, (int)strlen(info)) == 1 &&
        EVP_PKEY_derive(ctx, out->bytes, &len) == 1;

    EVP_PKEY_CTX_free(ctx);
    return ok ? ERR_OK : age_failed("HKDF", why);
}

enum err age_mac(uint8_t out[AGE_MAC_BYTES], const struct age_key *key, const void *data,
                 size_t len, struct why *why)
{
    if (HMAC(EVP_sha256(), key->bytes, AGE_KEY_BYTES, data, len, out, NULL))
        return ERR_OK;
    return age_failed("HMAC", why);
}

bool age_mac_equal(const uint8_t a[AGE_MAC_BYTES], const uint8_t b[AGE_MAC_BYTES])
{
    return CRYPTO_memcmp(a, b, AGE_MAC_BYTES) == 0;
}

enum err age_seal(uint8_t *data, size_t len, const struct age_key *key,
                  const uint8_t nonce[AGE_NONCE_BYTES], struct why *why)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    int n;
    bool ok =
        ctx &&
        EVP_EncryptInit_ex(ctx, EVP_chacha20_poly1305(), NULL, key->bytes, nonce) == 1 &&
        EVP_EncryptUpdate(ctx, data, &n, data, (int)len) == 1 &&
        EVP_EncryptFinal_ex(ctx, data + len, &n) == 1 &&
        EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, AGE_TAG_BYTES, data + len) == 1;

    EVP_CIPHER_CTX_free(ctx);
    return ok ? ERR_OK : age_failed("ChaCha20-Poly1305", why);
}

enum err age_open(uint8_t *data, size_t len, const struct age_key *key,
                  const uint8_t nonce[AGE_NONCE_BYTES], struct why *why)
{
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    enum err e = ERR_OK;
    int n;

    if (!ctx ||
        EVP_DecryptInit_ex(ctx, EVP_chacha20_poly1305(), NULL, key->bytes, nonce) != 1 ||
        EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, AGE_TAG_BYTES, data + len) != 1 ||
        EVP_DecryptUpdate(ctx, data, &n, data, (int)len) != 1)
        e = age_failed("ChaCha20-Poly1305", why);
    else if (EVP_DecryptFinal_ex(ctx, data + len, &n) != 1)
        e = age_rejected("authentication failed", why);
    EVP_CIPHER_CTX_free(ctx);
    return e;
}
