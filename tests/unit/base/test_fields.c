/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "core/base/fields.h"

static void each_dialect_expands_its_own_variables(void **state)
{
    static const char text[] = "{\"v\": \"$A ${A}b pa$$ $1x $? ${a-b} ${} $\"}";
    static const char *const expected[] = {[FIELDS_VERBATIM] =
                                               "$A ${A}b pa$$ $1x $? ${a-b} ${} $",
                                           [FIELDS_NAMES] = "a ab pa$$  $? ${a-b} ${} $",
                                           [FIELDS_SHELL] = "a ab pa x    $"};
    struct arena arena;

    (void)state;
    setenv("A", "a", 1);
    arena_init(&arena, 0);
    for (enum fields_variables v = FIELDS_VERBATIM; v <= FIELDS_SHELL; v++) {
        const struct fields_format format = {.variables = v};
        const struct doc *d;

        assert_int_equal(
            fields_parse_config(&d, &arena, text, strlen(text), &format, NULL), ERR_OK);
        assert_string_equal(fields_text_of(d, "v"), expected[v]);
    }
    arena_fini(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_dialect_expands_its_own_variables),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
