/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

#include "core/base/zone_file.h"

struct copy {
    int fd;
    char path[40];
    uint8_t bytes[8192];
    size_t len;
};

static void copy_berlin(struct copy *c)
{
    FILE *file = fopen("/usr/share/zoneinfo/Europe/Berlin", "rbe");

    assert_non_null(file);
    c->len = fread(c->bytes, 1, sizeof c->bytes, file);
    fclose(file);
    c->fd = memfd_create("zone", MFD_CLOEXEC);
    snprintf(c->path, sizeof c->path, "/proc/self/fd/%d", c->fd);
    assert_int_equal(write(c->fd, c->bytes, c->len), c->len);
    assert_int_equal(zone_file_check(c->path, NULL), ERR_OK);
}

static void a_file_that_ends_anywhere_else_is_refused(void **state)
{
    struct copy c;

    (void)state;
    copy_berlin(&c);
    for (size_t len = c.len + 2; len-- > 0;) {
        assert_int_equal(ftruncate(c.fd, (off_t)len), 0);
        assert_int_equal(zone_file_check(c.path, NULL),
                         len == c.len ? ERR_OK : ERR_CORRUPT);
    }
    close(c.fd);
}

static void the_c_library_takes_no_accepted_file_for_utc(void **state)
{
    struct copy c;

    (void)state;
    copy_berlin(&c);
    for (size_t at = 0; at < c.len; at++) {
        struct tm summer, winter;

        assert_int_equal(pwrite(c.fd, &(uint8_t){c.bytes[at] ^ 0x40}, 1, (off_t)at), 1);
        if (zone_file_check(c.path, NULL) == ERR_OK) {
            setenv("TZ", "", 1); /* or it would keep the file's earlier contents */
            tzset();
            setenv("TZ", c.path, 1);
            tzset();
            localtime_r(&(time_t){1782948600}, &summer);
            localtime_r(&(time_t){1767225600}, &winter);
            assert_true(summer.tm_gmtoff != 0 || winter.tm_gmtoff != 0);
        }
        assert_int_equal(pwrite(c.fd, c.bytes + at, 1, (off_t)at), 1);
    }
    close(c.fd);
}

static void a_read_error_is_no_missing_file(void **state)
{
    struct why why;

    (void)state;
    assert_int_equal(zone_file_check("/usr/share/zoneinfo/Europe/Bonn", &why),
                     ERR_NOTHING);
    /* Nothing is mapped at address 0, so the read fails with EIO. */
    assert_int_equal(zone_file_check("/proc/self/mem", &why), ERR_CORRUPT);
    assert_non_null(strstr(why.text, "/proc/self/mem: Input/output error"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_file_that_ends_anywhere_else_is_refused),
        cmocka_unit_test(the_c_library_takes_no_accepted_file_for_utc),
        cmocka_unit_test(a_read_error_is_no_missing_file),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
