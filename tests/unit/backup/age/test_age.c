/* SPDX-License-Identifier: MIT */
/* tests/e2e/backup/test_encryption.py checks the format against the age program. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "core/backup/age/age.h"
#include "core/backup/age/header.h"
#include "core/base/rand.h"

/* The specification's example key: 32 bytes of 0x42. */
#define IDENTITY                                                                         \
    "AGE-SECRET-KEY-1GFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPYYSJZGFPQ4EGAEX"
#define RECIPIENT "age1zvkyg2lqzraa2lnjvqej32nkuu0ues2s82hzrye869xeexvn73equnujwj"

#define ZEROS_42   "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA"
#define BYTES_32   "B" ZEROS_42 /* in base64 */
#define COLUMNS_64 ZEROS_42 "AAAAAAAAAAAAAAAAAAAAAA"
#define MAC_LINE   "--- " BYTES_32 "\n"

enum { CHUNK = 64 << 10, SEALED = CHUNK + 16 };

static struct age_keys keys;
static uint8_t plain[3 * CHUNK];
static struct buf file, output;
static struct why why;

static int set_up(void **state)
{
    struct rand r;

    (void)state;
    rand_init(&r, 1);
    rand_fill(&r, plain, sizeof plain);
    keys = (struct age_keys){0};
    return age_add_identities(&keys, IDENTITY, &why) ||
           age_add_recipient(&keys, RECIPIENT, &why);
}

static int tear_down(void **state)
{
    (void)state;
    buf_fini(&file);
    buf_fini(&output);
    return 0;
}

static enum err collect(void *buf, const void *data, size_t len, struct why *unused)
{
    (void)unused;
    buf_append(buf, data, len);
    return ERR_OK;
}

static enum err feed(struct age_stream *s, const uint8_t *data, size_t len, size_t step)
{
    enum err e = ERR_OK;

    for (size_t at = 0; !e && at < len; at += step)
        e = age_write(s, data + at, len - at < step ? len - at : step, &why);
    if (!e) e = age_finish(s, &why);
    age_free(s);
    return e;
}

static void encrypt_plain(size_t len, size_t step)
{
    struct age_stream *s;

    buf_clear(&file);
    assert_int_equal(age_encrypt(&s, &keys, (struct age_sink){collect, &file}, &why),
                     ERR_OK);
    assert_int_equal(feed(s, plain, len, step), ERR_OK);
}

static enum err decrypt_file(size_t len, size_t step)
{
    struct age_stream *s;

    buf_clear(&output);
    assert_int_equal(age_decrypt(&s, &keys, (struct age_sink){collect, &output}, &why),
                     ERR_OK);
    return feed(s, file.data, len, step);
}

static void the_example_keys_decode_to_a_pair(void **state)
{
    (void)state;
    for (size_t i = 0; i < AGE_KEY_BYTES; i++)
        assert_int_equal(keys.identities[0].secret.bytes[i], 0x42);
    assert_true(age_can_decrypt_own(&keys));
}

static void a_mistyped_key_is_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < strlen(RECIPIENT); i++) {
        char text[] = RECIPIENT;

        text[i] = text[i] == 'q' ? 'p' : 'q';
        assert_int_equal(age_add_recipient(&keys, text, &why), ERR_INVALID);
        text[i] = '\0';
        assert_int_equal(age_add_recipient(&keys, text, &why), ERR_INVALID);
    }
    assert_int_equal(age_add_recipient(&keys, IDENTITY, &why), ERR_INVALID);
    assert_int_equal(age_add_identities(&keys, "# comment\n" RECIPIENT, &why),
                     ERR_INVALID);
    assert_non_null(strstr(why.text, "line 2"));
}

static void an_identity_file_may_have_comments_and_crlf(void **state)
{
    struct age_keys read = {0};

    (void)state;
    assert_int_equal(age_add_identities(&read, "# none\n\n", &why), ERR_INVALID);
    assert_int_equal(
        age_add_identities(&read, "# a\r\n\r\n" IDENTITY "\r\n " IDENTITY, &why), ERR_OK);
    assert_int_equal(read.n_identities, 2);
}

static void the_number_of_keys_is_bounded(void **state)
{
    struct age_keys many = {0};

    (void)state;
    for (size_t i = 0; i <= AGE_KEYS_MAX; i++) {
        enum err expected = i < AGE_KEYS_MAX ? ERR_OK : ERR_INVALID;

        assert_int_equal(age_add_recipient(&many, RECIPIENT, &why), expected);
        assert_int_equal(age_add_identities(&many, IDENTITY, &why), expected);
    }
}

static void sizes_around_chunk_boundaries_round_trip(void **state)
{
    static const size_t sizes[] = {0, 1, CHUNK - 1, CHUNK, CHUNK + 1, sizeof plain};
    static const size_t steps[] = {7, CHUNK, sizeof plain};

    (void)state;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        for (size_t j = 0; j < sizeof steps / sizeof *steps; j++) {
            encrypt_plain(sizes[i], steps[j]);
            assert_int_equal(decrypt_file(file.len, steps[j]), ERR_OK);
            assert_int_equal(output.len, sizes[i]);
            if (output.len > 0) assert_memory_equal(output.data, plain, output.len);
        }
    }
}

static void every_truncation_and_changed_byte_is_detected(void **state)
{
    (void)state;
    encrypt_plain(20, 20);
    for (size_t i = 0; i < file.len; i++) {
        assert_int_equal(decrypt_file(i, CHUNK), ERR_CORRUPT);
        assert_non_null(strstr(why.text, "truncated"));
        file.data[i] ^= 1;
        assert_int_not_equal(decrypt_file(file.len, CHUNK), ERR_OK);
        assert_int_equal(output.len, 0);
        file.data[i] ^= 1;
    }
}

static void dropped_repeated_and_appended_chunks_are_detected(void **state)
{
    uint8_t *first;

    (void)state;
    encrypt_plain(sizeof plain, CHUNK);
    assert_int_equal(decrypt_file(file.len - SEALED, CHUNK), ERR_CORRUPT);
    buf_append_u8(&file, 0);
    assert_int_equal(decrypt_file(file.len, CHUNK), ERR_CORRUPT);
    buf_truncate(&file, file.len - 1);
    first = file.data + file.len - (size_t)3 * SEALED;
    memcpy(first + SEALED, first, SEALED);
    assert_int_equal(decrypt_file(file.len, CHUNK), ERR_CORRUPT);
    assert_int_equal(output.len, CHUNK);
}

static void a_wrong_key_is_not_corruption(void **state)
{
    (void)state;
    keys.recipients[0].bytes[0] ^= 1;
    assert_false(age_can_decrypt_own(&keys));
    encrypt_plain(20, 20);
    assert_int_equal(decrypt_file(file.len, CHUNK), ERR_UNSUPPORTED);
}

static void headers_must_follow_the_grammar(void **state)
{
    /* ERR_UNSUPPORTED: well formed, but for another key. */
    static const struct {
        const char *text;
        enum err expected;
    } cases[] = {
        {"-> X25519 " BYTES_32 "\n" BYTES_32 "\n" MAC_LINE, ERR_UNSUPPORTED},
        {"-> other a b\n" COLUMNS_64 "\n\n-> X25519x\nAA\n" MAC_LINE, ERR_UNSUPPORTED},
        {MAC_LINE, ERR_CORRUPT},
        {"-> other\n" COLUMNS_64 "\n" MAC_LINE, ERR_CORRUPT},
        {"-> other\n" COLUMNS_64 "AA\n" MAC_LINE, ERR_CORRUPT},
        {"-> other\nAB\n" MAC_LINE, ERR_CORRUPT},
        {"-> other\nAA==\n" MAC_LINE, ERR_CORRUPT},
        {"-> other\nA\n" MAC_LINE, ERR_CORRUPT},
        {"-> other  a\n\n" MAC_LINE, ERR_CORRUPT},
        {"-> other\r\n\n" MAC_LINE, ERR_CORRUPT},
        {"-> \n\n" MAC_LINE, ERR_CORRUPT},
        {"-> other\n\n--- AA\n", ERR_CORRUPT},
        {"-> X25519\n" BYTES_32 "\n" MAC_LINE, ERR_CORRUPT},
        {"-> X25519 " BYTES_32 " a\n" BYTES_32 "\n" MAC_LINE, ERR_CORRUPT},
        {"-> X25519 " BYTES_32 "\n" BYTES_32 "A\n" MAC_LINE, ERR_CORRUPT},
        {"-> X25519 A" ZEROS_42 "\n" BYTES_32 "\n" MAC_LINE, ERR_CORRUPT}, /* low order */
    };
    uint8_t file_key[AGE_FILE_KEY_BYTES];
    char text[400];

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        snprintf(text, sizeof text, AGE_MAGIC "v1\n%s", cases[i].text);
        if (age_header_read(file_key, text, strlen(text), &keys, &why) !=
            cases[i].expected)
            fail_msg("%s: %s", text, why.text);
    }
}

static void an_endless_header_is_refused(void **state)
{
    (void)state;
    buf_clear(&file);
    buf_append_str(&file, AGE_MAGIC "v1\n-> other\n");
    while (file.len <= CHUNK) buf_append_str(&file, COLUMNS_64 "\n");
    assert_int_equal(decrypt_file(file.len, CHUNK), ERR_CORRUPT);
    assert_non_null(strstr(why.text, "longer than"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_example_keys_decode_to_a_pair),
        TEST(a_mistyped_key_is_refused),
        TEST(an_identity_file_may_have_comments_and_crlf),
        TEST(the_number_of_keys_is_bounded),
        TEST(sizes_around_chunk_boundaries_round_trip),
        TEST(every_truncation_and_changed_byte_is_detected),
        TEST(dropped_repeated_and_appended_chunks_are_detected),
        TEST(a_wrong_key_is_not_corruption),
        TEST(headers_must_follow_the_grammar),
        TEST(an_endless_header_is_refused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
