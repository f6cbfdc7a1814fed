/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "cli/text/json.h"

#define COUNT(rows) (sizeof(rows) / sizeof *(rows))

static void numbers_come_out_as_they_went_in(void **state)
{
    static const char *const rows[] = {
        "0",
        "-0",
        "-1",
        "9007199254740993",
        "9223372036854775807",
        "-9223372036854775808",
        "9223372036854776000",
        "-9223372036854776000",
        "100000000000000000000",
        "1.5",
        "1e+100",
        "1e-7",
        "0.000017596",
        "5e-324",
        "1.7976931348623157e+308",
    };

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        json_t *json = NULL;
        struct buf out;
        buf_init(&out, 0);
        assert_int_equal(json_read(&json, rows[i], strlen(rows[i]), NULL), ERR_OK);
        json_append_number(&out, json);
        buf_append(&out, "", 1);
        assert_string_equal((char *)out.data, rows[i]);
        buf_fini(&out);
        json_decref(json);
    }
}

static void digits_in_strings_are_left_alone(void **state)
{
    static const char TEXT[] =
        "[\"-0 \\\" 99999999999999999999\",99999999999999999999,\"-0\"]";
    json_t *json = NULL;

    (void)state;
    assert_int_equal(json_read(&json, TEXT, strlen(TEXT), NULL), ERR_OK);
    assert_string_equal(json_string_value(json_array_get(json, 0)),
                        "-0 \" 99999999999999999999");
    assert_true(json_is_real(json_array_get(json, 1)));
    assert_string_equal(json_string_value(json_array_get(json, 2)), "-0");
    json_decref(json);
}

static void what_is_not_json_is_refused(void **state)
{
    static const char *const rows[] = {
        "",       "{",        "[1,]",    "nonsense", "[-]",        "\"open",
        "[\"a\\", "[1 2]",    "[1]]",    "[01]",     "1.",         "1e",
        "nullx",  "tru",      "{\"a\"}", "{\"a\":}", "{\"a\":1,}", "{1:2}",
        "[1}",    "\"\xff\"", "\"\n\"",  "\"\\u12\""};

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct why why;
        json_t *json = NULL;
        /* Exactly as long as it is, so that reading past the end is seen. */
        char *text = malloc(strlen(rows[i]) + 1);
        memcpy(text, rows[i], strlen(rows[i]) + 1);
        assert_int_equal(json_read(&json, text, strlen(text), &why), ERR_CORRUPT);
        assert_null(json);
        free(text);
    }
}

static void documents_are_read_as_jansson_reads_them(void **state)
{
    static const char *const rows[] = {
        " { \"a\" : [ 1 , -2.5e3 , true , false , null ] ,\r\n\t\"b\" : { } , \"\" : [ ] "
        "} ",
        "{\"a\":1,\"a\":2,\"\\u00e9\\n\":[[],[[0]]]}",
        "[\"\",\"a\\u0000b\",\"\\ud83d\\ude00 \xc3\xa9 \\\"\\\\\\/\\b\\f\\n\\r\\t\"]",
        "{\"values\":[{\"a\":[300]}],\"b\":[[[300]]]}",
        "[9223372036854775807,-9223372036854775808,1e-400,1E+2]"};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        json_t *json = NULL, *expected = json_loads(rows[i], JSON_ALLOW_NUL, NULL);

        assert_int_equal(json_read(&json, rows[i], strlen(rows[i]), NULL), ERR_OK);
        assert_true(json_equal(json, expected));
        json_decref(json);
        json_decref(expected);
        for (size_t len = 0; len + 1 < strlen(rows[i]); len++)
            assert_int_equal(json_read(&json, rows[i], len, NULL), ERR_CORRUPT);
    }
}

static void endless_nesting_is_refused(void **state)
{
    static char text[1000000];
    json_t *json = NULL;

    (void)state;
    memset(text, '[', sizeof text / 2);
    memset(text + sizeof text / 2, ']', sizeof text / 2);
    assert_int_equal(json_read(&json, text, sizeof text, NULL), ERR_CORRUPT);
}

static size_t allocated_bytes;

static void *counting_malloc(size_t size)
{
    allocated_bytes += size;
    return malloc(size);
}

static void a_blob_needs_no_value_for_each_byte(void **state)
{
    enum { BYTES = 100000 };
    struct buf text;
    json_t *json = NULL;
    size_t len;

    (void)state;
    buf_init(&text, 0);
    buf_append_str(&text, "{\"values\":[[[");
    for (size_t i = 0; i < BYTES; i++)
        buf_printf(&text, "%s%zu", i ? " , " : "", i % 256);
    buf_append_str(&text, "],[ ]]]}");
    json_set_alloc_funcs(counting_malloc, free);
    assert_int_equal(json_read(&json, (char *)text.data, text.len, NULL), ERR_OK);
    json_set_alloc_funcs(malloc, free);
    assert_in_range(allocated_bytes, BYTES, BYTES + 2000);
    const json_t *row = json_array_get(json_object_get(json, "values"), 0);
    const uint8_t *bytes = json_blob(json_array_get(row, 0), &len);

    assert_int_equal(len, BYTES);
    for (size_t i = 0; i < BYTES; i++) assert_int_equal(bytes[i], i % 256);
    assert_non_null(json_blob(json_array_get(row, 1), &len));
    assert_int_equal(len, 0);
    json_decref(json);
    buf_fini(&text);
}

static void a_blob_has_only_bytes(void **state)
{
    static const char *const rows[] = {"[256]", "[4294967296]", "[-1]",
                                       "[1.5]", "[1,]",         "[,1]",
                                       "[1 2]", "[\"a\"]",      "[1"};

    (void)state;
    for (size_t i = 0; i < COUNT(rows); i++) {
        char text[64];
        json_t *json = NULL;

        snprintf(text, sizeof text, "{\"values\":[[%s]]}", rows[i]);
        assert_int_equal(json_read(&json, text, strlen(text), NULL), ERR_CORRUPT);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(numbers_come_out_as_they_went_in),
        cmocka_unit_test(digits_in_strings_are_left_alone),
        cmocka_unit_test(what_is_not_json_is_refused),
        cmocka_unit_test(documents_are_read_as_jansson_reads_them),
        cmocka_unit_test(endless_nesting_is_refused),
        cmocka_unit_test(a_blob_needs_no_value_for_each_byte),
        cmocka_unit_test(a_blob_has_only_bytes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
