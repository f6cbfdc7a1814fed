/* SPDX-License-Identifier: MIT */
/* Keys that two agree on, and what only one can open. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants those before it */
#include <cmocka.h>

#include <string.h>

#include "core/net/tls/seal.h"

static struct seal_pair pair(void)
{
    struct seal_pair p;

    assert_int_equal(seal_pair_new(&p, NULL), ERR_OK);
    return p;
}

static void two_agree_on_a_key_that_a_third_does_not_get(void **state)
{
    struct seal_pair a = pair(), b = pair(), c = pair();
    uint8_t ab[SEAL_KEY_BYTES], ba[SEAL_KEY_BYTES], cb[SEAL_KEY_BYTES];

    (void)state;
    assert_int_equal(seal_agree(ab, &a, b.public), ERR_OK);
    assert_int_equal(seal_agree(ba, &b, a.public), ERR_OK);
    assert_int_equal(seal_agree(cb, &c, b.public), ERR_OK);
    assert_memory_equal(ab, ba, sizeof ab);
    assert_memory_not_equal(ab, cb, sizeof ab);
}

/* With a public key of zeros the "common" key would be one that everybody knows. */
static void a_public_key_that_leaves_no_choice_is_refused(void **state)
{
    static const uint8_t zeros[SEAL_KEY_BYTES];
    struct seal_pair a = pair();
    uint8_t key[SEAL_KEY_BYTES], out[4 + SEAL_EXTRA];

    (void)state;
    assert_int_equal(seal_agree(key, &a, zeros), ERR_INVALID);
    assert_int_equal(seal_close(out, zeros, "text", 4), ERR_INVALID);
}

static void what_is_sealed_for_one_is_opened_by_nobody_else(void **state)
{
    struct seal_pair a = pair(), b = pair();
    uint8_t sealed[6 + SEAL_EXTRA], again[6 + SEAL_EXTRA], text[6 + SEAL_EXTRA];

    (void)state;
    assert_int_equal(seal_close(sealed, a.public, "secret", 6), ERR_OK);
    assert_int_equal(seal_close(again, a.public, "secret", 6), ERR_OK);
    assert_memory_not_equal(sealed, again, sizeof sealed);
    assert_int_equal(seal_open(text, &a, sealed, sizeof sealed), ERR_OK);
    assert_memory_equal(text, "secret", 6);
    assert_int_equal(seal_open(text, &b, sealed, sizeof sealed), ERR_INVALID);
}

static void a_changed_or_cut_text_is_not_opened(void **state)
{
    struct seal_pair a = pair();
    uint8_t sealed[6 + SEAL_EXTRA], text[6 + SEAL_EXTRA];

    (void)state;
    assert_int_equal(seal_close(sealed, a.public, "secret", 6), ERR_OK);
    for (size_t i = 0; i < sizeof sealed; i++) {
        sealed[i] ^= 4;
        assert_int_equal(seal_open(text, &a, sealed, sizeof sealed), ERR_INVALID);
        sealed[i] ^= 4;
        assert_int_equal(seal_open(text, &a, sealed, i), ERR_INVALID);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_agree_on_a_key_that_a_third_does_not_get),
        cmocka_unit_test(a_public_key_that_leaves_no_choice_is_refused),
        cmocka_unit_test(what_is_sealed_for_one_is_opened_by_nobody_else),
        cmocka_unit_test(a_changed_or_cut_text_is_not_opened),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
