/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/base/lineage.h"

static const struct lineage FOUNDED = {0xabcdef0000000001, 0},
                            RECOVERED = {0xabcdef0000000002, 1},
                            SIBLING = {0xabcdef0000000003, 1},
                            AGAIN = {0xabcdef0000000004, 2},
                            RESTORED = {0x1234560000000001, 0};

static void only_fewer_recoveries_in_one_family_are_older(void **state)
{
    (void)state;
    assert_true(lineage_is_older(FOUNDED, RECOVERED));
    assert_true(lineage_is_older(FOUNDED, AGAIN));
    assert_true(lineage_is_older(SIBLING, AGAIN));
    assert_false(lineage_is_older(RECOVERED, FOUNDED));
    assert_false(lineage_is_older(RECOVERED, SIBLING));
    assert_false(lineage_is_older(RESTORED, AGAIN));
    assert_false(lineage_is_older((struct lineage){0}, AGAIN));
    /* A member that has just joined has no log yet. */
    assert_false(lineage_is_older(lineage_at(AGAIN.cluster_id, 0), AGAIN));
}

static void a_client_keeps_the_latest_recovered_cluster(void **state)
{
    struct lineage newest = {0};

    (void)state;
    assert_false(lineage_advance(&newest, NULL, FOUNDED));
    assert_true(lineage_advance(&newest, NULL, RECOVERED));
    assert_false(lineage_advance(&newest, NULL, RECOVERED));
    assert_true(lineage_advance(&newest, NULL, AGAIN));
    assert_false(lineage_advance(&newest, NULL, SIBLING));
    assert_false(lineage_advance(&newest, NULL, RESTORED));
    assert_int_equal(newest.cluster_id, AGAIN.cluster_id);
}

/* A member that missed the writes before a recovery has the new ID before it has the new log. */
static void a_lagging_member_does_not_lower_the_count(void **state)
{
    const struct lineage lagging = {AGAIN.cluster_id, RECOVERED.recoveries};
    struct lineage newest = RECOVERED;

    (void)state;
    assert_true(lineage_advance(&newest, NULL, lagging));
    assert_true(lineage_advance(&newest, NULL, AGAIN));
    assert_false(lineage_advance(&newest, NULL, lagging));
    assert_true(lineage_is_older(RECOVERED, newest));
}

static void only_its_own_text_is_parsed(void **state)
{
    static const char *const malformed[] = {NULL,
                                            "",
                                            "abcdef-1",
                                            "abcdef0000000004",
                                            "abcdef0000000004-",
                                            "abcdef0000000004--1",
                                            "abcdef0000000004-2x",
                                            "abcdef0000000004-99999999999999999999"};
    char text[LINEAGE_TEXT_BYTES];

    (void)state;
    lineage_format(text, lineage_at(AGAIN.cluster_id, 2 * LOG_INDEX_STEP + 7));
    assert_string_equal(text, "abcdef0000000004-2");
    assert_int_equal(lineage_parse(text).cluster_id, AGAIN.cluster_id);
    assert_int_equal(lineage_parse(text).recoveries, 2);
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        assert_int_equal(lineage_parse(malformed[i]).cluster_id, 0);
}

enum { NAMES_MAX = 16, HOSTS_MAX = 8, WORD_BYTES = 40 };

struct named_clusters {
    char names[NAMES_MAX][WORD_BYTES];
    struct lineage lineages[NAMES_MAX];
    size_t n;
};

static struct lineage cluster_named(const struct named_clusters *all, const char *name)
{
    for (size_t i = 0; i < all->n; i++)
        if (!strcmp(all->names[i], name)) return all->lineages[i];
    assert_string_equal(name, "-");
    return (struct lineage){0};
}

static void check_case(const struct named_clusters *all, const char *line)
{
    char before[WORD_BYTES], listed[100], after[WORD_BYTES], expected[100];
    struct lineage hosts[HOSTS_MAX], kept[HOSTS_MAX];
    struct lineage_rivals rivals = {0};
    size_t n = 0, n_kept = 0;

    assert_int_equal(
        sscanf(line, "%39s | %99[^|]| %39s | %99[^\n]", before, listed, after, expected),
        4);
    struct lineage newest = cluster_named(all, before);

    for (char *host = strtok(listed, " "); host; host = strtok(NULL, " ")) {
        char *star = strchr(host, '*');

        if (star) *star = 0;
        hosts[n++] = cluster_named(all, host);
        if (star) kept[n_kept++] = hosts[n - 1];
    }
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < n_kept; k++)
            lineage_compare(newest, &rivals, kept[k], hosts[i]);
        (void)lineage_advance(&newest, &rivals, hosts[i]);
    }
    (void)lineage_adopt(&newest, lineage_choose_contested(newest, &rivals, hosts, n));
    const struct lineage remembered = cluster_named(all, after);

    if (memcmp(&newest, &remembered, sizeof newest) != 0)
        fail_msg("remembered: %s", line);
    for (size_t i = 0; i < n; i++) {
        const char *usable = !hosts[i].cluster_id                         ? "-"
                             : lineage_refusal(newest, &rivals, hosts[i]) ? "no"
                                                                          : "yes";

        if (strcmp(usable, strtok(i ? NULL : expected, " ")) != 0)
            fail_msg("host %zu: %s", i + 1, line);
    }
}

/* This program is build/VARIANT/tests/unit/base/test_lineage. */
static FILE *open_cases(void)
{
    char *program = realpath("/proc/self/exe", NULL), path[PATH_MAX];

    assert_non_null(program);
    snprintf(path, sizeof path, "%s/../../../../../tests/clients/lineage_cases.txt",
             dirname(program));
    free(program);
    return fopen(path, "re");
}

static void the_rule_follows_the_shared_cases(void **state)
{
    FILE *table = open_cases();
    struct named_clusters all = {0};
    char line[200], text[WORD_BYTES];
    size_t cases = 0;

    (void)state;
    assert_non_null(table);
    while (fgets(line, sizeof line, table)) {
        if (*line == '#') continue;
        if (strchr(line, '|')) {
            check_case(&all, line);
            cases++;
        } else if (sscanf(line, "%39s = %39s", all.names[all.n], text) == 2) {
            all.lineages[all.n++] = lineage_parse(text);
            assert_true(all.n < NAMES_MAX);
        }
    }
    fclose(table);
    assert_true(cases > 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_fewer_recoveries_in_one_family_are_older),
        cmocka_unit_test(a_client_keeps_the_latest_recovered_cluster),
        cmocka_unit_test(a_lagging_member_does_not_lower_the_count),
        cmocka_unit_test(the_rule_follows_the_shared_cases),
        cmocka_unit_test(only_its_own_text_is_parsed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
