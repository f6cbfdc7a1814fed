/* SPDX-License-Identifier: MIT */
/* A sealed text is the public key of a pair made for it alone, the text encrypted, and
 * GCM's tag.  The key is never used again, so a nonce of zeros will do. */
#include "core/net/tls/seal.h"

#include <string.h>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

enum { TAG_BYTES = SEAL_EXTRA - SEAL_KEY_BYTES };

void seal_random(void *out, size_t len)
{
    CHECK(RAND_bytes(out, (int)len) == 1);
}

bool seal_equal(const void *a, const void *b, size_t len)
{
    return CRYPTO_memcmp(a, b, len) == 0;
}

void seal_mac(uint8_t out[SEAL_KEY_BYTES], const uint8_t key[SEAL_KEY_BYTES],
              const void *data, size_t len)
{
    CHECK(HMAC(EVP_sha256(), key, SEAL_KEY_BYTES, data, len, out, NULL) != NULL);
}

enum err seal_pair_new(struct seal_pair *out, struct why *why)
{
    size_t n = SEAL_KEY_BYTES, m = SEAL_KEY_BYTES;
    EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "X25519");
    bool ok = key && EVP_PKEY_get_raw_public_key(key, out->public, &n) == 1 &&
              EVP_PKEY_get_raw_private_key(key, out->private, &m) == 1;

    EVP_PKEY_free(key);
    return ok ? ERR_OK : why_set(why, ERR_NOMEM, "cannot make a pair of keys");
}

/* What X25519 gives; not yet a key. */
static bool seal_exchange(uint8_t out[SEAL_KEY_BYTES],
                          const uint8_t private[SEAL_KEY_BYTES],
                          const uint8_t theirs[SEAL_KEY_BYTES])
{
    EVP_PKEY *a =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, private, SEAL_KEY_BYTES);
    EVP_PKEY *b =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, theirs, SEAL_KEY_BYTES);
    EVP_PKEY_CTX *c = a ? EVP_PKEY_CTX_new(a, NULL) : NULL;
    size_t n = SEAL_KEY_BYTES;
    bool ok = b && c && EVP_PKEY_derive_init(c) == 1 &&
              EVP_PKEY_derive_set_peer(c, b) == 1 && EVP_PKEY_derive(c, out, &n) == 1;

    EVP_PKEY_CTX_free(c);
    EVP_PKEY_free(b);
    EVP_PKEY_free(a);
    return ok;
}

/* A key of it for one use, bound to both public keys (RFC 7748, 6.1). */
static void seal_derive(uint8_t key[SEAL_KEY_BYTES], const char use[8],
                        const uint8_t *first, const uint8_t *second)
{
    uint8_t text[8 + 2 * SEAL_KEY_BYTES];

    memcpy(text, use, 8);
    memcpy(text + 8, first, SEAL_KEY_BYTES);
    memcpy(text + 8 + SEAL_KEY_BYTES, second, SEAL_KEY_BYTES);
    seal_mac(key, key, text, sizeof text);
}

enum err seal_agree(uint8_t out[SEAL_KEY_BYTES], const struct seal_pair *mine,
                    const uint8_t theirs[SEAL_KEY_BYTES])
{
    bool first = memcmp(mine->public, theirs, SEAL_KEY_BYTES) < 0;

    if (!seal_exchange(out, mine->private, theirs)) return ERR_INVALID;
    seal_derive(out, "rqagree1", first ? mine->public : theirs,
                first ? theirs : mine->public);
    return ERR_OK;
}

/* Encrypt, or decrypt and check the tag. */
static bool seal_crypt_gcm(bool encrypt, const uint8_t key[SEAL_KEY_BYTES], uint8_t *out,
                           const uint8_t *in, size_t len, uint8_t tag[TAG_BYTES])
{
    static const uint8_t nonce[12];
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    int n, end;
    bool ok =
        c && EVP_CipherInit_ex(c, EVP_aes_256_gcm(), NULL, key, nonce, encrypt) == 1 &&
        EVP_CipherUpdate(c, out, &n, in, (int)len) == 1 &&
        (encrypt || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, tag) == 1) &&
        EVP_CipherFinal_ex(c, out + n, &end) == 1 &&
        (!encrypt || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);

    EVP_CIPHER_CTX_free(c);
    return ok;
}

enum err seal_close(uint8_t *out, const uint8_t to[SEAL_KEY_BYTES], const void *data,
                    size_t len)
{
    uint8_t key[SEAL_KEY_BYTES];
    struct seal_pair once;
    enum err e = seal_pair_new(&once, NULL);

    if (!e && !seal_exchange(key, once.private, to)) e = ERR_INVALID;
    if (!e) {
        seal_derive(key, "rqseal01", once.public, to);
        memcpy(out, once.public, SEAL_KEY_BYTES);
        if (!seal_crypt_gcm(true, key, out + SEAL_KEY_BYTES, data, len,
                            out + SEAL_KEY_BYTES + len))
            e = ERR_NOMEM;
    }
    OPENSSL_cleanse(&once, sizeof once);
    OPENSSL_cleanse(key, sizeof key);
    return e;
}

enum err seal_open(uint8_t *out, const struct seal_pair *mine, const uint8_t *sealed,
                   size_t len)
{
    uint8_t key[SEAL_KEY_BYTES], tag[TAG_BYTES];
    bool ok;

    if (len < SEAL_EXTRA || !seal_exchange(key, mine->private, sealed))
        return ERR_INVALID;
    seal_derive(key, "rqseal01", sealed, mine->public);
    memcpy(tag, sealed + len - TAG_BYTES, TAG_BYTES);
    ok = seal_crypt_gcm(false, key, out, sealed + SEAL_KEY_BYTES, len - SEAL_EXTRA, tag);
    OPENSSL_cleanse(key, sizeof key);
    return ok ? ERR_OK : ERR_INVALID;
}
