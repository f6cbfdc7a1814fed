/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/fsm/transaction/ids.h"

static struct ids *committing;

/* Replaces the engine's. Another transaction commits just after this lookup, if it can. */
uint64_t private_table(const struct db_private *p, const char *name, int64_t *highest)
{
    (void)p;
    (void)name;
    *highest = 0;
    if (committing && pthread_mutex_trylock(&committing->all->lock) == 0) {
        pthread_mutex_unlock(&committing->all->lock);
        ids_fini(committing, false);
    }
    return 1;
}

static void test_the_rowid_of_a_concurrent_commit_is_not_reused(void **state)
{
    struct ids_all all;
    struct ids first, second;

    (void)state;
    ids_all_init(&all);
    ids_init(&first, &all);
    ids_init(&second, &all);
    assert_int_equal(first.chooser.choose(ids_begin(&first, NULL, 0), "t", 1), 1);
    committing = &first;
    assert_int_equal(second.chooser.choose(ids_begin(&second, NULL, 0), "t", 1), 2);
    committing = NULL;
    ids_fini(&first, false);
    ids_fini(&second, false);
    ids_all_fini(&all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_rowid_of_a_concurrent_commit_is_not_reused),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
