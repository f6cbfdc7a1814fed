/* SPDX-License-Identifier: MIT */
/* Functions that are ours, beside SQLite's own of the same names. */
#include "core/base/clock.h"
#include "core/base/rand.h"
#include "core/db/engine/internal.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/db/engine/db_test.h"

/* What an expression comes to, as SQL; or the error. */
static void value_of(char out[4096], sqlite3 *sqlite, const char *expression)
{
    char *sql =
        sqlite3_mprintf("SELECT quote(v) || typeof(v) FROM (SELECT %s AS v)", expression);
    sqlite3_stmt *s = NULL;

    if (sqlite3_prepare_v2(sqlite, sql, -1, &s, NULL) == SQLITE_OK &&
        sqlite3_step(s) == SQLITE_ROW)
        snprintf(out, 4096, "%s", sqlite3_column_text(s, 0));
    else
        snprintf(out, 4096, "%s", sqlite3_errmsg(sqlite));
    sqlite3_finalize(s);
    sqlite3_free(sql);
}

static void same(struct fixture *f, sqlite3 *usual, const char *expression)
{
    sqlite3 *ours[] = {f->reader->conn->sqlite, f->db->w->sqlite};
    char a[4096], b[4096];

    value_of(b, usual, expression);
    for (size_t i = 0; i < 2; i++) {
        value_of(a, ours[i], expression);
        if (strcmp(a, b) != 0) fail_msg("%s: %s, not %s", expression, a, b);
    }
}

/* A short one, of few characters, so that there is something to be found. */
static const char *argument(struct rand *r, char out[200])
{
    static const char *const characters[] = {"a", "b", " ", "é", "ß", "€", "𝄞"};
    static const char *const others[] = {
        "NULL", "0", "1.5", "x''", "x'61'", "x'6162'", "char(0)", "'a'||char(0)||'b'"};
    size_t n = rand_below(r, 6), len = 1;

    if (rand_below(r, 8) == 0) return others[rand_below(r, 8)];
    out[0] = '\'';
    for (size_t i = 0; i < n; i++) {
        const char *c = characters[rand_below(r, rand_below(r, 2) ? 7 : 2)];

        memcpy(out + len, c, strlen(c));
        len += strlen(c);
    }
    memcpy(out + len, "'", 2);
    return out;
}

static void they_do_what_sqlite_does(void **state)
{
    static const char *const functions[] = {"instr", "replace", "trim",
                                            "ltrim", "rtrim",   "trim"};
    static const int n_args[] = {2, 3, 2, 2, 2, 1};
    struct fixture *f = *state;
    char args[3][200], expression[1000];
    struct rand r;
    sqlite3 *usual;

    assert_int_equal(sqlite3_open(":memory:", &usual), SQLITE_OK);
    rand_init(&r, 7);
    for (int i = 0; i < 30000; i++) {
        size_t k = rand_below(&r, 6);
        int at = snprintf(expression, sizeof expression, "%s(", functions[k]);

        for (int a = 0; a < n_args[k]; a++)
            at += snprintf(expression + at, sizeof expression - (size_t)at, "%s%s",
                           a ? "," : "", argument(&r, args[a]));
        snprintf(expression + at, sizeof expression - (size_t)at, ")");
        same(f, usual, expression);
    }
    same(f, usual,
         "json_patch('{\"a\":1, \"b\":{\"c\":2}}', '{\"b\":{\"c\":null,\"d\":3}}')");
    same(f, usual, "json_patch('{\"a\":1', '{}')");
    same(f, usual, "json_patch(NULL, '{}')");
    same(f, usual, "json_array(json_patch('[1]', '{\"a\":[1,2]}'))");
    same(f, usual, "unhex('61-62', '-')");
    same(f, usual, "unhex('61-62', '+')");
    assert_non_null(strstr(
        query(f, "SELECT unhex(printf('%.40000c', 'z'), printf('%.40000cz', 'y'))", NULL),
        "too large"));
    same(f, usual,
         "geopoly_overlap('[[0,0],[2,0],[2,2],[0,0]]', "
         "'[[1,0],[3,0],[3,2],[1,0]]')");
    same(f, usual, "json(jsonb_patch('{\"a\":1}', '{\"b\":2}'))");
    sqlite3_close(usual);
}

/* SQLite's own would take hours. */
static void a1_large_arguments_end(void **state)
{
    struct fixture *f = *state;

    f->db->reads.time_ns = 60000000000;
    assert_text(
        query(
            f, "SELECT instr(zeroblob(20000000), zeroblob(10000000) || x'01') AS n",
            "SELECT instr(hex(zeroblob(9000000)), hex(zeroblob(5000000))||'1') AS n",
            "SELECT length(replace(hex(zeroblob(9000000)), hex(zeroblob(5000000))||'1', "
            "'')) AS n",
            "SELECT length(trim(hex(zeroblob(9000000)), "
            "replace(hex(zeroblob(9000000)), '0', '1')||'0')) AS n",
            "SELECT json_patch(json_object('a', hex(zeroblob(1000000))), "
            "json_object('b', hex(zeroblob(1000000))))",
            "SELECT 'a' LIKE hex(zeroblob(25001))", NULL),
        "(n) [0] | (n) [0] | (n) [18000000] | (n) [0] | "
        "read error: the arguments are too large for json_patch() | "
        "read error: LIKE or GLOB pattern too complex");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(they_do_what_sqlite_does, fixture_setup,
                                        fixture_teardown),
        EXHAUSTIVE(cmocka_unit_test_setup_teardown(a1_large_arguments_end, fixture_setup,
                                                   fixture_teardown)),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
