/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <openssl/evp.h>
#include <string.h>

#include "core/base/bytes.h"
#include "core/base/keystream.h"
#include "core/base/text.h"

static void assert_block(const uint32_t input[CHACHA20_INPUT_WORDS], const char *expected)
{
    uint8_t block[CHACHA20_BLOCK_BYTES];
    char hex[2 * sizeof block + 1];

    chacha20_block(block, input);
    text_hex(hex, block, sizeof block);
    assert_string_equal(hex, expected);
}

/* Section 2.3.2, and the first two vectors of appendix A.1. */
static void blocks_equal_the_vectors_of_rfc_8439(void **state)
{
    (void)state;
    assert_block((uint32_t[]){0x03020100, 0x07060504, 0x0b0a0908, 0x0f0e0d0c, 0x13121110,
                              0x17161514, 0x1b1a1918, 0x1f1e1d1c, 1, 0x09000000,
                              0x4a000000, 0},
                 "10f1e7e4d13b5915500fdd1fa32071c4c7d1f4c733c068030422aa9ac3d46c4e"
                 "d2826446079faa0914c2d705d98b02a2b5129cd1de164eb9cbd083e8a2503c4e");
    assert_block((uint32_t[CHACHA20_INPUT_WORDS]){0},
                 "76b8e0ada0f13d90405d6ae55386bd28bdd219b8a08ded1aa836efcc8b770dc7"
                 "da41597c5157488d7724e03fb8d84a376a43b8f41518a11cc387b669b2ee6586");
    assert_block((uint32_t[CHACHA20_INPUT_WORDS]){[8] = 1},
                 "9f07e7be5551387a98ba977c732d080dcb0f29a048e3656912c6533e32ee7aed"
                 "29b721769ce64e43d57133b074d839d531ed1f28510afb45ace10a1f4b794d6f");
}

/* This also freezes the layout of the key, on which replays depend. */
static void a_stream_equals_openssls_however_it_is_read(void **state)
{
    const struct keystream_key key = keystream_new_key();
    const uint64_t seed = 0x0123456789abcdef;
    uint8_t wide_key[32] = {0}, expected[5050] = {0}, got[sizeof expected];
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    struct keystream s;
    int len;

    (void)state;
    memcpy(wide_key, &key, sizeof key);
    put_le64(wide_key + sizeof key, seed);
    assert_true(
        EVP_EncryptInit_ex(cipher, EVP_chacha20(), NULL, wide_key, (uint8_t[16]){0}));
    assert_true(EVP_EncryptUpdate(cipher, expected, &len, expected, sizeof expected));
    EVP_CIPHER_CTX_free(cipher);
    keystream_init(&s, key, seed);
    for (size_t at = 0, n = 0; at < sizeof got; at += n++)
        keystream_fill(&s, got + at, n);
    assert_memory_equal(got, expected, sizeof got);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(blocks_equal_the_vectors_of_rfc_8439),
        cmocka_unit_test(a_stream_equals_openssls_however_it_is_read),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
