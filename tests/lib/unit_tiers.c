/* SPDX-License-Identifier: MIT */
/*
 * Wraps cmocka's runner in every unit test program. It selects tests by their markers
 * (unit_tiers.h) and by the variables that tests/e2e/tiers.py describes. It appends the
 * cost of each test to the file TEST_COSTS.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/times.h>
#include <unistd.h>

typedef int tiers_runner(const char *group, const struct CMUnitTest *tests, size_t count,
                         CMFixtureFunction setup, CMFixtureFunction teardown);
tiers_runner tiers_run __asm__("__wrap__cmocka_run_group_tests");
tiers_runner tiers_run_cmocka __asm__("__real__cmocka_run_group_tests");

/* cmocka passes no context to a test besides the test's own state. */
static char root[PATH_MAX];
static const char *program;
static const struct CMUnitTest *table, *current;

/* The executable is <root>/build/<variant>/tests/<program>. */
static void tiers_locate(void)
{
    char *build = NULL;

    if (realpath("/proc/self/exe", root) == NULL) abort();
    for (char *p = root; (p = strstr(p, "/build/")) != NULL; p++) build = p;
    program = build ? strstr(build, "unit/") : NULL;
    if (program == NULL) abort();
    *build = '\0';
    setenv("RQ_ROOT", root, 0);
}

enum { WORD_MAX = 16 };

/* Replaces found with the first word of the last line of tests/<file> that matches the test. */
static void tiers_look_up(char found[WORD_MAX], const char *file, const char *name)
{
    char path[PATH_MAX + 32], id[512], line[512];
    FILE *rules;

    snprintf(id, sizeof id, "%s::%s", program, name);
    snprintf(path, sizeof path, "%s/tests/%s", root, file);
    rules = fopen(path, "re");
    if (rules == NULL) {
        perror(path);
        exit(1);
    }
    while (fgets(line, sizeof line, rules)) {
        char word[WORD_MAX], pattern[512];

        if (sscanf(line, "%15[a-z] %511s", word, pattern) == 2 &&
            fnmatch(pattern, id, 0) == 0)
            memcpy(found, word, WORD_MAX);
    }
    fclose(rules);
}

static bool tiers_is_marker(const struct CMUnitTest *entry)
{
    return entry->name && !entry->test_func && !entry->setup_func &&
           !entry->teardown_func;
}

static const char *tiers_of(const struct CMUnitTest *test)
{
    return test > table && tiers_is_marker(test - 1) ? test[-1].name : "quick";
}

/* An empty variable counts as unset. */
static const char *tiers_variable(const char *name)
{
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

static bool tiers_select(const struct CMUnitTest *test)
{
    const char *wanted = tiers_variable("TIER"), *selection = tiers_variable("SELECTION");
    const char *tier = tiers_of(test);
    char action[WORD_MAX] = "";

    if (selection) tiers_look_up(action, selection, test->name);
    if (*action) return strcmp(action, "run") == 0;
    if (wanted && strcmp(tier, wanted) != 0) return false;
    if (strcmp(tier, "soak") != 0) return true;
    return wanted || tiers_variable("SOAK");
}

/* Each test's initial state is its original entry. */
static int tiers_setup(void **state)
{
    current = *state;
    *state = current->initial_state;
    return current->setup_func ? current->setup_func(state) : 0;
}

static clock_t tiers_cpu_ticks(const struct tms *t)
{
    return t->tms_utime + t->tms_stime + t->tms_cutime + t->tms_cstime;
}

static void tiers_measure(void **state)
{
    const char *path = getenv("TEST_COSTS");
    double hz = (double)sysconf(_SC_CLK_TCK);
    struct tms before, after;
    clock_t start = times(&before), end;
    FILE *costs;

    current->test_func(state);
    end = times(&after);
    costs = path ? fopen(path, "ae") : NULL;
    if (costs == NULL) return;
    fprintf(costs, "%.2f %.2f %s %s::%s\n",
            (double)(tiers_cpu_ticks(&after) - tiers_cpu_ticks(&before)) / hz,
            (double)(end - start) / hz, tiers_of(current), program, current->name);
    fclose(costs);
}

int tiers_run(const char *group, const struct CMUnitTest *tests, size_t count,
              CMFixtureFunction setup, CMFixtureFunction teardown)
{
    struct CMUnitTest *selected = calloc(count + 1, sizeof *selected);
    size_t n = 0;
    int failed;

    if (selected == NULL) abort();
    tiers_locate();
    table = tests;
    for (size_t i = 0; i < count; i++) {
        if (!tests[i].name || tiers_is_marker(&tests[i]) || !tiers_select(&tests[i]))
            continue;
        selected[n] = tests[i];
        if (setup == NULL) {
            /* A group's state would replace the initial state, so those are not measured. */
            selected[n].initial_state = (void *)&tests[i];
            selected[n].setup_func = tiers_setup;
            selected[n].test_func = tiers_measure;
        }
        n++;
    }
    failed = tiers_run_cmocka(group, selected, n, setup, teardown);
    free(selected);
    return failed;
}
