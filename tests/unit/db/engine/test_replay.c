/* SPDX-License-Identifier: MIT */
/*
 * The same requests on three databases of one process: one commits after each, one shares
 * transactions as they come, one is opened anew every now and then.  After every request
 * they must have answered the same, and have the same effect hash.
 *
 * The requests are those of tests/e2e/sql_generator.py, in the file that REPLAY names;
 * tests/e2e/sql/test_same_everywhere.py runs it so.
 */
#include "core/base/rand.h"
#include "core/db/engine/internal.h"
#include "tests/unit/db/engine/db_test.h"

enum { ALONE, SHARED, REOPENED, KINDS, STATEMENTS_MAX = 64, PARAMS_MAX = 16 };

/* A text as "length text"; NULL at the end. */
static char *read_text(FILE *in, size_t *len)
{
    if (fscanf(in, "%zu", len) != 1 || fgetc(in) != ' ') return NULL;
    char *text = malloc(*len + 1);
    assert_non_null(text);
    assert_int_equal(fread(text, 1, *len, in), *len);
    text[*len] = '\0';
    return text;
}

/* A letter for its type, then its text. */
static struct db_value read_value(FILE *in)
{
    struct db_value v = {0};
    size_t len;
    char type;

    assert_int_equal(fscanf(in, " %c", &type), 1);
    char *text = read_text(in, &len);
    assert_non_null(text);
    v.type = type == 'n' ? DB_NULL : type == 'i' ? DB_INTEGER : DB_TEXT;
    if (type == 'i') v.u.i = strtoll(text, NULL, 10);
    if (type == 't') {
        v.u.s.p = text;
        v.u.s.n = len;
    } else {
        free(text);
    }
    return v;
}

/* Its parameters, how many they are before. */
static void read_statement(FILE *in, struct db_stmt *s, struct db_param *params)
{
    assert_int_equal(fscanf(in, "%zu", &s->n_params), 1);
    assert_in_range(s->n_params, 0, PARAMS_MAX);
    s->sql = read_text(in, &s->sql_len);
    assert_non_null(s->sql);
    for (size_t i = 0; i < s->n_params; i++)
        params[i] = (struct db_param){.value = read_value(in)};
    s->params = params;
}

static void free_statement(struct db_stmt *s)
{
    free((char *)(uintptr_t)s->sql);
    for (size_t i = 0; i < s->n_params; i++)
        if (s->params[i].value.type == DB_TEXT)
            free((char *)(uintptr_t)s->params[i].value.u.s.p);
}

static void disturb(struct fixture f[KINDS], struct rand *rnd)
{
    struct why why = {0};

    if (rand_below(rnd, 8) == 0 && db_commit(f[SHARED].db, &why) != ERR_OK)
        fail_msg("%s", why.text);
    if (rand_below(rnd, 5) > 0) return;
    if (db_commit(f[REOPENED].db, &why) != ERR_OK ||
        db_writer_reopen(f[REOPENED].db, true, &why) != ERR_OK)
        fail_msg("%s", why.text);
}

static void compare(struct fixture f[KINDS], char *answers[KINDS],
                    const struct db_request *req, unsigned n)
{
    for (int k = SHARED; k < KINDS; k++) {
        if (strcmp(answers[ALONE], answers[k]) == 0 &&
            db_effect_hash(f[ALONE].db, NULL) == db_effect_hash(f[k].db, NULL))
            continue;
        for (size_t i = 0; i < req->n; i++) fprintf(stderr, "%s\n", req->stmts[i].sql);
        fail_msg("request %u: %.2000s\n%s: %.2000s", n, answers[ALONE],
                 k == SHARED ? "in a shared transaction" : "after it was opened anew",
                 answers[k]);
    }
}

static void e5_batches_and_restarts_change_nothing(void **state)
{
    const char *name = getenv("REPLAY"), *seed = getenv("SEED");
    FILE *in = name ? fopen(name, "r") : NULL;
    struct fixture f[KINDS];
    struct rand rnd;
    unsigned n = 0;
    int transaction, script;
    uint64_t steps;
    size_t count;

    (void)state;
    if (!in) skip();
    rand_init(&rnd, seed ? strtoull(seed, NULL, 10) : 1);
    for (int k = 0; k < KINDS; k++) {
        fixture_open(&f[k], k == SHARED, false);
        f[k].commit_late = k != ALONE;
        f[k].ctx.max_steps = DB_MAX_STEPS;
    }
    while (fscanf(in, "%d %" SCNu64 " %d %zu", &transaction, &steps, &script, &count) ==
           4) {
        struct db_stmt stmts[STATEMENTS_MAX] = {0};
        struct db_param params[STATEMENTS_MAX][PARAMS_MAX];
        char *answers[KINDS];

        assert_in_range(count, 1, STATEMENTS_MAX);
        for (size_t i = 0; i < count; i++) read_statement(in, &stmts[i], params[i]);
        struct db_request req = {.stmts = stmts,
                                 .n = count,
                                 .transaction = transaction,
                                 .script = script,
                                 .limited = steps > 0,
                                 .max_steps = steps};
        for (int k = 0; k < KINDS; k++) answers[k] = strdup(apply_request(&f[k], &req));
        compare(f, answers, &req, ++n);
        disturb(f, &rnd);
        for (int k = 0; k < KINDS; k++) free(answers[k]);
        for (size_t i = 0; i < count; i++) free_statement(&stmts[i]);
    }
    fclose(in);
    assert_true(n > 0);
    for (int k = 0; k < KINDS; k++) fixture_close(&f[k]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(e5_batches_and_restarts_change_nothing)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
