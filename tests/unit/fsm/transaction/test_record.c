/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/pb.h"
#include "core/fsm/transaction/record.h"

/* Also checks that protobuf-c would write the same bytes. */
static Rqlite__TransactionEntry *recorded(const struct db_stmt *s,
                                          const struct db_step *step, struct arena *arena)
{
    Rqlite__TransactionEntry *entry;
    struct buf ours = {0}, theirs = {0};

    uint64_t counted = record_add(&ours, s, step);

    assert_true(counted > ours.len);
    assert_int_equal(pb_unpack(&entry, &rqlite__transaction_entry__descriptor, arena,
                               ours.data, ours.len, NULL),
                     ERR_OK);
    assert_int_equal(record_append(&theirs, &entry->base), ours.len);
    assert_memory_equal(ours.data, theirs.data, ours.len);
    buf_fini(&ours);
    buf_fini(&theirs);
    return entry;
}

static void test_a_record_holds_every_field_of_a_statement(void **state)
{
    static const char blob[300] = {[299] = 7};
    const struct db_param params[] = {{NULL, {DB_INTEGER, {.i = INT64_MIN}}},
                                      {"", {DB_REAL, {.r = 0.5}}},
                                      {"name", {DB_TEXT, {.s = {NULL, 0}}}},
                                      {"", {DB_BLOB, {.s = {blob, sizeof blob}}}},
                                      {"", {DB_NULL, {0}}}};
    const struct db_stmt in = {"SELECT ?", 8, params, 5, true, {50001, 3}};
    struct arena arena = {0};
    const Rqlite__Statement *s =
        recorded(&in, &(struct db_step){0}, &arena)->statements[0];

    (void)state;
    /* A new field must also be added to statements_write(). */
    assert_int_equal(s->base.descriptor->n_fields, 5);
    assert_string_equal(s->sql, in.sql);
    assert_true(s->first && s->like_pattern_limit == 50001 &&
                s->trigger_depth_limit == 3);
    assert_int_equal(s->n_parameters, 5);
    assert_true(s->parameters[0]->value->integer == INT64_MIN);
    assert_true(s->parameters[1]->value->real == 0.5);
    assert_string_equal(s->parameters[2]->name, "name");
    assert_int_equal(s->parameters[2]->value->kind_case, RQLITE__VALUE__KIND_TEXT);
    assert_memory_equal(s->parameters[3]->value->blob.data, blob, sizeof blob);
    assert_null(s->parameters[4]->value);
    arena_fini(&arena);
}

static void test_a_record_holds_the_step(void **state)
{
    const int64_t ids[] = {-1, INT64_MAX};
    const struct db_step in = {.digest = 5, .used = 300, .ids = ids, .n_ids = 2};
    struct arena arena = {0};
    const Rqlite__Step *s =
        recorded(&(struct db_stmt){.sql = " ", .sql_len = 1}, &in, &arena)->steps[0];

    (void)state;
    assert_true(s->digest == 5 && s->used == 300 && s->n_ids == 2);
    assert_memory_equal(s->ids, ids, sizeof ids);
    arena_fini(&arena);
}

static void test_tokens_have_decimal_numbers(void **state)
{
#define ID "0123456789abcdef0123456789abcdef"
    char token[REQUEST_TX_MAX];
    struct order o;

    (void)state;
    order_name(token, ID, UINT64_MAX, UINT32_MAX, UINT64_MAX);
    assert_string_equal(token,
                        ID "-18446744073709551615-4294967295.18446744073709551615");
    order_name(token, ID, 1090, 0, 10);
    assert_string_equal(token, ID "-1090-0.10");
    assert_int_equal(order_read(&o, &(Rqlite__QueryRequest){.tx = token},
                                &(struct db_request){0}, NULL),
                     ERR_OK);
    assert_true(o.base == 1090 && o.cluster == 0 && o.number == 10);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_record_holds_every_field_of_a_statement),
        cmocka_unit_test(test_a_record_holds_the_step),
        cmocka_unit_test(test_tokens_have_decimal_numbers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
