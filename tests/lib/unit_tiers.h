/* SPDX-License-Identifier: MIT */
/*
 * Tier markers for a table of cmocka tests. An unmarked test is quick.
 *
 *     const struct CMUnitTest tests[] = {
 *         cmocka_unit_test(a_small_case),
 *         EXHAUSTIVE(cmocka_unit_test(every_case)),
 *     };
 *
 * A marker is an entry without a function, in front of its test. unit_tiers.c reads it.
 */
#ifndef TESTS_LIB_UNIT_TIERS_H
#define TESTS_LIB_UNIT_TIERS_H

#define EXHAUSTIVE(...) {.name = "exhaustive"}, __VA_ARGS__
#define SOAK(...)       {.name = "soak"}, __VA_ARGS__

#endif
