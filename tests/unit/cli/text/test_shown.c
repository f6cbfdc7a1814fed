/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <string.h>

#include "cli/text/shown.h"

static void expect(const char *text, size_t len, const char *want)
{
    struct buf out;

    buf_init(&out, 0);
    shown_append(&out, text, len);
    buf_append_u8(&out, 0);
    assert_string_equal((const char *)out.data, want);
    buf_fini(&out);
}

static void control_characters_become_pictures(void **state)
{
    (void)state;
    expect("", 0, "");
    expect("a\tb\nc", 5, "a\tb\nc");
    expect("caf\xc3\xa9 \xe2\x82\xac \xff", 11, "caf\xc3\xa9 \xe2\x82\xac \xff");
    expect("\033]0;x\007\r", 7, "\xe2\x90\x9b]0;x\xe2\x90\x87\xe2\x90\x8d");
    expect("\0\x7f", 2, "\xe2\x90\x80\xe2\x90\xa1");
    expect("\xc2\x9b"
           "2J\xc2",
           5,
           "\xef\xbf\xbd"
           "2J\xc2");
    expect("\xc2\xa0", 2, "\xc2\xa0");
}

static void direction_marks_are_replaced(void **state)
{
    static const char marks[] = {'\xe2', '\x80', '\xae', '\xe2',
                                 '\x81', '\xa6', '\xd8', '\x9c'};

    (void)state;
    expect(marks, sizeof marks, "\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd");
    expect("\xe2\x80\x8d\xe2\x80", 5, "\xe2\x80\x8d\xe2\x80"); /* a joiner, and a piece */
    for (size_t n = 0; n <= 3; n++) assert_int_equal(shown_unfinished(marks, n), n % 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(control_characters_become_pictures),
        cmocka_unit_test(direction_marks_are_replaced)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
