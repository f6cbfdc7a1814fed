/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/pb.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/transaction/record.h"

/* Also checks that protobuf-c would write the same bytes. */
static Rqlite__TransactionEntry *recorded(const struct db_stmt *s,
                                          const struct db_step *step, struct arena *arena)
{
    Rqlite__TransactionEntry *entry;
    struct record record = {0};

    record_begin(&record, &(Rqlite__QueryRequest)RQLITE__QUERY_REQUEST__INIT);
    uint64_t counted = record_add(&record, s, step);
    struct buf ours = record.fields, theirs = {0};

    assert_true(counted > ours.len);
    assert_int_equal(pb_unpack(&entry, &rqlite__transaction_entry__descriptor, arena,
                               ours.data, ours.len, NULL),
                     ERR_OK);
    assert_int_equal(record_append(&theirs, &entry->base), ours.len);
    assert_memory_equal(ours.data, theirs.data, ours.len);
    record_clear(&record);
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
    const struct db_stmt in = {"SELECT ?", 8, params, 5, true, {50001, 3}, nullptr};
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
    assert_string_equal(s->parameters[2]->name, "name");
    for (size_t i = 0; i < 5; i++)
        assert_null(s->parameters[i]->value); /* they are in the step */
    arena_fini(&arena);
}

static const int64_t IDS[] = {INT64_MIN, INT64_MAX, 7};
static const struct db_param PARAMS[] = {{"", {DB_INTEGER, {.i = -2}}},
                                         {"", {DB_REAL, {.r = 2}}},
                                         {"", {DB_TEXT, {.s = {"ab", 2}}}},
                                         {"", {DB_BLOB, {.s = {"c", 1}}}},
                                         {"", {DB_NULL, {0}}}};
enum { STEPS = 4 };

static struct db_step step_at(size_t i)
{
    return (struct db_step){i % 2, 9 - i, i << 62, {{0}}, ~i, 300, 0 - i, i / 2, IDS, i};
}

/* Alternates between two statements. */
static struct blob *entry_of(void)
{
    const Rqlite__QueryRequest q = RQLITE__QUERY_REQUEST__INIT;
    struct record record = {0};

    record_begin(&record, &q);
    for (size_t i = 0; i < STEPS; i++) {
        const struct db_stmt s = {
            i % 2 ? "B" : "A", 1, PARAMS + i, 2, false, {0, 3}, nullptr};
        const struct db_step step = step_at(i);

        (void)record_add(&record, &s, &step);
    }
    struct blob *entry = record_entry(&record, 0, &(struct order){0}, &q, NULL);

    command_seal(entry, &(struct db_context){.rules = DB_RULES});
    record_clear(&record);
    return entry;
}

static void assert_step(const struct step_cursor *c, size_t i)
{
    const struct db_step want = step_at(i), *got = &c->step;

    assert_string_equal(c->stmt.sql, i % 2 ? "B" : "A");
    assert_true(c->stmt.n_params == 2 && c->stmt.lowered.trigger_depth == 3);
    assert_true(got->how == want.how && got->time_ns == want.time_ns &&
                got->seed == want.seed && got->digest == want.digest &&
                got->used == want.used && got->tables == want.tables &&
                got->guarded == want.guarded && got->n_ids == i);
    if (i > 0) assert_memory_equal(got->ids, IDS, i * sizeof *IDS);
    for (size_t k = 0; k < 2; k++) {
        const struct db_value *v = &c->stmt.params[k].value, *sent = &PARAMS[i + k].value;

        assert_int_equal(v->type, sent->type);
        if (v->type >= DB_TEXT)
            assert_true(v->u.s.n == sent->u.s.n &&
                        !memcmp(v->u.s.p, sent->u.s.p, v->u.s.n));
        else
            assert_true(v->u.i == sent->u.i);
    }
}

static void test_an_entry_gives_back_its_steps(void **state)
{
    const struct raft_entry e = {.type = COMMAND_TRANSACTION, .payload = entry_of()};
    struct arena arena = {0};
    struct buf text = {0};
    struct command cmd;

    (void)state;
    assert_int_equal(command_decode(&cmd, &arena, e.type, e.payload, NULL), ERR_OK);
    assert_int_equal(cmd.statements.n, 2);
    struct step_cursor c = {.told = &cmd.told, .stmts = cmd.statements.stmts};

    while (step_list_next(&c)) assert_step(&c, c.n_read - 1);
    assert_true(c.n_read == STEPS && !c.error);
    command_describe(&text, &arena, &e, 3);
    buf_append_u8(&text, 0);
    assert_string_equal((char *)text.data,
                        "a transaction of 4 statements, at number 4: B");
    step_list_close(&c);
    buf_fini(&text);
    arena_fini(&arena);
    blob_unref(e.payload);
}

static void test_malformed_packed_steps_are_rejected(void **state)
{
    struct blob *entry = entry_of();
    struct arena arena = {0};
    struct command cmd;

    (void)state;
    assert_int_equal(command_decode(&cmd, &arena, COMMAND_TRANSACTION, entry, NULL),
                     ERR_OK);
    for (size_t len = 0; len <= cmd.told.packed_len + 1; len++) {
        struct db_told told = cmd.told;
        struct step_cursor c = {.told = &told, .stmts = cmd.statements.stmts};

        if (len == told.packed_len) told.n--; /* a template is missing */
        told.packed_len = len;
        while (step_list_next(&c)) continue;
        assert_int_equal(c.error, ERR_CORRUPT);
        step_list_close(&c);
    }
    arena_fini(&arena);
    blob_unref(entry);
}

static void test_the_packed_format_is_frozen(void **state)
{
    static const char bytes[] = "\xff\2\4\6\10\12\1\14\2" /* mask and fields */
                                "\11\0\0\0\0\0\0\0\16"    /* digest and rowid */
                                "\1\3\2\0\0\0\0\0\0\0\100\3\4ab\4\2c\0";
    struct step_list list = {0};

    (void)state;
    step_list_add(&list, 1, &(struct db_stmt){.params = PARAMS, .n_params = 5},
                  &(struct db_step){2, 3, 4, {{0}}, 9, 5, DB_TABLES_ALL, 6, IDS + 2, 1});
    assert_int_equal(list.bytes.len, sizeof bytes - 1);
    assert_memory_equal(list.bytes.data, bytes, sizeof bytes - 1);
    buf_fini(&list.bytes);
}

static void test_a_random_key_is_recorded_only_when_it_changes(void **state)
{
    enum { PLAIN_BYTES = 9, HOW_BYTES = 2 };
    static const uint8_t keys[STEPS] = {7, 7, 7, 8};
    const struct db_stmt in = {0};
    struct step_list list = {0};

    (void)state;
    for (size_t i = 0; i < STEPS; i++)
        step_list_add(&list, 0, &in, &(struct db_step){.random_key = {{[15] = keys[i]}}});
    assert_int_equal(list.bytes.len,
                     STEPS * PLAIN_BYTES + 3 * HOW_BYTES + 2 * KEYSTREAM_KEY_BYTES);

    for (size_t cut = 0; cut < 2; cut++) {
        const struct db_told told = {.n = 1,
                                     .n_repeats = STEPS - 1,
                                     .packed = list.bytes.data,
                                     .packed_len = list.bytes.len - cut};
        struct step_cursor c = {.told = &told, .stmts = &in};

        while (step_list_next(&c)) {
            assert_int_equal(c.step.random_key.bytes[15], keys[c.n_read - 1]);
            assert_int_equal(c.step.how, 0);
        }
        assert_int_equal(c.error, cut ? ERR_CORRUPT : ERR_OK);
        step_list_close(&c);
    }
    buf_fini(&list.bytes);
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
        cmocka_unit_test(test_an_entry_gives_back_its_steps),
        cmocka_unit_test(test_malformed_packed_steps_are_rejected),
        cmocka_unit_test(test_the_packed_format_is_frozen),
        cmocka_unit_test(test_a_random_key_is_recorded_only_when_it_changes),
        cmocka_unit_test(test_tokens_have_decimal_numbers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
