/* SPDX-License-Identifier: MIT */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/cluster/connection/outline.h"
#include "core/db/sql/table_set.h"

static struct arena arena;

/* The text and its arena are gone afterwards. Returns whether it was in the cache. */
static bool use(const char *sql, bool binds)
{
    struct arena own = {0};
    struct outline o;

    outline_read(&o, arena_strdup(&own, sql), 0, &own);
    bool cached = o.cached;

    if (binds) outline_number_parameters(&o, &own);
    outline_remember(&o, 0);
    arena_fini(&own);
    return cached;
}

static void test_a_cached_outline_outlives_the_cache(void **state)
{
    static const char sql[] = "UPDATE temp.t SET a = :a, b = ?, c = :a";
    struct outline o;

    (void)state;
    assert_false(use(sql, true));
    outline_read(&o, sql, 0, &arena);
    assert_true(o.cached);
    for (int i = 0; i < 5000; i++) use(arena_printf(&arena, "SELECT :n%d", i), true);
    assert_false(use(sql, true));

    assert_true(o.class.verb == SQL_UPDATE && o.class.temp && o.valid);
    assert_ptr_equal(o.class.schema.at, strstr(sql, "temp"));
    assert_ptr_equal(o.class.name.at, strstr(sql, "t SET"));
    assert_int_equal(o.parameters.n, 2);
    assert_string_equal(o.parameters.names[0], ":a");
    assert_null(o.parameters.names[1]);
}

static void test_parameters_are_cached_once_a_client_binds_them(void **state)
{
    static const char sql[] = "SELECT ?3 FROM a JOIN b";
    struct outline o;

    (void)state;
    assert_false(use(sql, false));
    assert_true(use(sql, true));
    outline_read(&o, sql, 0, &arena);
    assert_int_equal(o.parameters.n, 3);
    assert_true(table_set_has(o.tables, &(struct db_token){.at = "b", .len = 1}));
}

static void test_large_statements_do_not_evict_others(void **state)
{
    (void)state;
    use("SELECT 1", true);
    assert_false(use("SELECT ?200000", true));
    assert_false(use(arena_printf(&arena, "SELECT '%300000d'", 1), true));
    assert_true(use("SELECT 1", true));
}

static void *use_elsewhere(void *sql)
{
    return use(sql, true) ? sql : NULL;
}

static void test_the_next_thread_of_a_loop_finds_its_outlines(void **state)
{
    char sql[] = "SELECT 2";
    pthread_t thread;
    void *cached;

    (void)state;
    use(sql, true);
    assert_int_equal(pthread_create(&thread, NULL, use_elsewhere, sql), 0);
    assert_int_equal(pthread_join(thread, &cached), 0);
    assert_non_null(cached);
    assert_true(use(sql, true));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_cached_outline_outlives_the_cache),
        cmocka_unit_test(test_parameters_are_cached_once_a_client_binds_them),
        cmocka_unit_test(test_large_statements_do_not_evict_others),
        cmocka_unit_test(test_the_next_thread_of_a_loop_finds_its_outlines),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
