/* SPDX-License-Identifier: MIT */
/* For tests that include a source file with its RULE() macro defined as rule_holds(), and break each rule. */
#ifndef TESTS_LIB_RULE_MUTANTS_H
#define TESTS_LIB_RULE_MUTANTS_H

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

enum { RULES_MAX = 32 };

static const char *rules[RULES_MAX], *broken_rule;
static int n_rules;

static inline bool rule_holds(const char *name)
{
    int i = 0;

    if (broken_rule) return strcmp(name, broken_rule) != 0;
    while (i < n_rules && rules[i] != name && strcmp(rules[i], name) != 0) i++;
    assert_true(i < RULES_MAX);
    if (i == n_rules) rules[n_rules++] = name;
    return true;
}

/* explore() returns the first violation, or NULL. It must find none with all n rules, and one without
 * any of them. */
static inline void rules_check(const char *(*explore)(void), int n)
{
    const char *violation = explore();

    if (violation) fail_msg("%s", violation);
    assert_int_equal(n_rules, n);
    for (int i = 0; i < n_rules; i++) {
        broken_rule = rules[i];
        if (!explore()) fail_msg("nothing fails without the rule %s", broken_rule);
    }
    broken_rule = NULL;
}

#endif
