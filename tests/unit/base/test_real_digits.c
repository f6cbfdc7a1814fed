/* SPDX-License-Identifier: MIT */
/* The fast conversion of reals must give the digits that the C library gives. REALS sets the sample's size. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/rand.h"
#include "core/base/text.c" /* NOLINT(bugprone-suspicious-include) */

/* Returns whether the fast conversion handles the value. */
static bool compare(double v)
{
    struct decimal fast, slow;

    if (!text_decimal_by_integers(&fast, v)) return false;
    text_decimal_by_trial(&slow, v);
    if (fast.n != slow.n || fast.point != slow.point ||
        memcmp(fast.digits, slow.digits, (size_t)fast.n) != 0)
        fail_msg("%a: %.*s instead of %.*s", v, fast.n, fast.digits, slow.n, slow.digits);
    return true;
}

static unsigned compare_around(double v, int neighbours)
{
    unsigned handled = compare(v);
    double below = v, above = v;

    for (int i = 0; i < neighbours; i++) {
        below = nextafter(below, 0);
        above = nextafter(above, INFINITY);
        handled += compare(below) + compare(above);
    }
    return handled;
}

static double decimal(uint64_t digits, int exponent)
{
    char text[40];

    snprintf(text, sizeof text, "%llue%d", (unsigned long long)digits, exponent);
    return strtod(text, NULL);
}

static void reals_near_powers_of_two_and_ten_have_the_same_digits(void **state)
{
    unsigned handled = 0;

    (void)state;
    for (int e = -1000; e < 1024; e++) handled += compare_around(ldexp(1, e), 20);
    for (int e = -308; e <= 308; e++) handled += compare_around(decimal(1, e), 20);
    assert_true(handled > 10000);
}

static void random_reals_have_the_same_digits(void **state)
{
    const char *size = getenv("REALS");
    const uint64_t wanted = size ? strtoull(size, NULL, 10) : 50000;
    uint64_t handled = 0;
    struct rand r;

    (void)state;
    rand_init(&r, 1);
    for (uint64_t round = 0; round < wanted && handled < wanted; round++) {
        const uint64_t mantissa = rand_u64(&r) >> 11 | UINT64_C(1) << 52;
        const uint64_t shorter = mantissa >> rand_below(&r, 53);

        handled += compare(ldexp((double)mantissa, (int)rand_below(&r, 204) - 106));
        /* Few bits give ties between two decimals, and few digits between two doubles. */
        handled += compare(ldexp((double)shorter, (int)rand_below(&r, 100) - 60));
        handled += compare_around(decimal(shorter, (int)rand_below(&r, 75) - 30), 1);
    }
    assert_true(handled >= wanted);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(reals_near_powers_of_two_and_ten_have_the_same_digits),
        cmocka_unit_test(random_reals_have_the_same_digits)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
