/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/zone.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/request/request.h"
#include "core/base/pb.h"

static struct blob *packed(void)
{
    Rqlite__Value number = RQLITE__VALUE__INIT, text = RQLITE__VALUE__INIT;
    Rqlite__Parameter p1 = RQLITE__PARAMETER__INIT, p2 = RQLITE__PARAMETER__INIT,
                      p3 = RQLITE__PARAMETER__INIT;
    Rqlite__Parameter *params[] = {&p1, &p2, &p3};
    Rqlite__Statement s = RQLITE__STATEMENT__INIT;
    Rqlite__Statement *statements[] = {&s};
    Rqlite__ExecuteRequest x = RQLITE__EXECUTE_REQUEST__INIT;

    number.kind_case = RQLITE__VALUE__KIND_INTEGER;
    number.integer = INT64_MIN;
    text.kind_case = RQLITE__VALUE__KIND_TEXT;
    text.text.data = (uint8_t *)"a\0b";
    text.text.len = 3;
    p1.value = &number;
    p2.value = &text;
    p2.name = (char *)"n";
    s.sql = (char *)"INSERT INTO t VALUES(?,:n,?)";
    s.n_parameters = 3;
    s.parameters = params;
    x.statements = statements;
    x.n_statements = 1;
    x.transaction = true;
    return pb_pack(&x.base, REQUEST_SPARE);
}

static void the_last_seal_decides_the_key_and_the_zone(void **state)
{
    struct zone zone, decoded;
    struct db_context context = {.rules = DB_RULES, .random_key = {{1}}, .zone = &zone};
    struct blob *b = packed();
    struct arena a = {0};
    struct command c;

    (void)state;
    assert_int_equal(zone_sample(&zone, "Europe/Berlin", NULL), ERR_OK);
    command_seal(b, &context);
    assert_int_equal(command_decode(&c, &a, COMMAND_EXECUTE, b, NULL), ERR_OK);
    assert_true(c.random_key.bytes[0] == 1 && c.zone.len == 1);

    struct blob *with_table = command_with_zone(b, &context);
    assert_int_equal(command_decode(&c, &a, COMMAND_EXECUTE, with_table, NULL), ERR_OK);
    assert_true(zone_decode(&decoded, c.zone.data, c.zone.len) &&
                zone_equals(&decoded, &zone));

    /* As if a client had sent those fields. */
    struct blob *again = blob_new(with_table->len + REQUEST_SPARE);
    memcpy(again->data, with_table->data, again->len = with_table->len);
    command_seal(again, &(struct db_context){.rules = DB_RULES, .random_key = {{2}}});
    assert_int_equal(command_decode(&c, &a, COMMAND_EXECUTE, again, NULL), ERR_OK);
    assert_true(c.random_key.bytes[0] == 2 && c.zone.len == 0);

    arena_fini(&a);
    blob_unref(again);
    blob_unref(with_table);
    blob_unref(b);
}

static void context_appended_to_a_packed_request_is_decoded_with_it(void **state)
{
    struct blob *b = packed();
    struct arena a;
    struct command c;
    const struct db_stmt *s;

    (void)state;
    assert_non_null(b);
    command_seal(b, &(struct db_context){.time_ns = 1234567890123456789u,
                                         .seed = 42,
                                         .max_steps = UINT64_C(1) << 40,
                                         .max_pages = 4000000000u,
                                         .max_changed = 3000000001u,
                                         .max_copied = 3000000002u,
                                         .rules = DB_RULES,
                                         .keys = DB_KEYS_ON});
    arena_init(&a, 0);
    assert_int_equal(command_decode(&c, &a, COMMAND_EXECUTE, b, NULL), ERR_OK);
    assert_true(c.time_ns == 1234567890123456789u);
    assert_true(c.seed == 42);
    assert_true(c.limit_steps == UINT64_C(1) << 40);
    assert_true(c.limit_pages == 4000000000u);
    assert_true(c.limit_changed == 3000000001u);
    assert_true(c.limit_copied == 3000000002u);
    assert_int_equal(c.rules, DB_RULES);
    assert_int_equal(c.keys, DB_KEYS_ON);
    assert_true(c.u.execute->transaction);
    assert_int_equal(c.statements.n, 1);
    s = c.statements.stmts;
    assert_string_equal(s[0].sql, "INSERT INTO t VALUES(?,:n,?)");
    assert_int_equal(s[0].n_params, 3);
    assert_int_equal(s[0].params[0].value.type, DB_INTEGER);
    assert_true(s[0].params[0].value.u.i == INT64_MIN);
    assert_string_equal(s[0].params[1].name, "n");
    assert_int_equal(s[0].params[1].value.u.s.n, 3);
    assert_memory_equal(s[0].params[1].value.u.s.p, "a\0b", 3);
    assert_int_equal(s[0].params[2].value.type, DB_NULL);
    arena_fini(&a);
    blob_unref(b);
}

static void
a_payload_cut_short_is_corrupt_or_a_smaller_message_but_never_more(void **state)
{
    struct blob *b = packed();
    struct arena a;

    (void)state;
    command_seal(b, &(struct db_context){.time_ns = 1, .seed = 2, .max_steps = 3});
    arena_init(&a, 0);
    for (uint32_t len = 0; len < b->len; len++) {
        struct blob *cut = blob_copy(b->data, len);
        struct command c;

        arena_reset(&a);
        if (command_decode(&c, &a, COMMAND_EXECUTE, cut, NULL) == ERR_OK)
            assert_true(c.statements.n <= 1);
        blob_unref(cut);
    }
    arena_fini(&a);
    blob_unref(b);
}

static void check_as_protobuf_c_reads_it(const struct blob *b, const char *what, size_t i)
{
    Rqlite__ExecuteRequest *m = rqlite__execute_request__unpack(NULL, b->len, b->data);
    struct command c;
    struct arena a;

    arena_init(&a, 0);
    enum err e = command_decode(&c, &a, COMMAND_EXECUTE, b, NULL);
    if ((e == ERR_OK) != (m != NULL)) fail_msg("%s %zu: %d", what, i, (int)e);
    if (m) assert_int_equal(c.statements.n, m->n_statements);
    for (size_t k = 0; m && k < m->n_statements; k++) {
        const Rqlite__Statement *s = m->statements[k];
        const struct db_stmt *ours = &c.statements.stmts[k];

        assert_string_equal(ours->sql, s->sql);
        assert_int_equal(ours->n_params, s->n_parameters);
        for (size_t n = 0; n < s->n_parameters; n++) {
            const Rqlite__Value *v = s->parameters[n]->value;
            const struct db_value *our = &ours->params[n].value;

            assert_string_equal(ours->params[n].name, s->parameters[n]->name);
            if (!v || v->kind_case == RQLITE__VALUE__KIND__NOT_SET)
                assert_int_equal(our->type, DB_NULL);
            else
                assert_int_equal(our->u.i, v->integer);
        }
    }
    if (m) assert_int_equal(c.u.execute->transaction, m->transaction);
    if (m) rqlite__execute_request__free_unpacked(m, NULL);
    arena_fini(&a);
}

/* Any bytes that protobuf-c takes for statements are the same ones here, as the log may
 * hold them. */
static void statements_are_read_as_protobuf_c_reads_them(void **state)
{
    static const struct {
        const char *bytes;
        size_t len;
    } odd[] = {
        {"\x0a\x00", 2},                   /* nothing in it */
        {"\x0a\x06\x0a\x01x\x0a\x01y", 8}, /* two texts: the last counts */
        {"\x8a\x00\x03\x0a\x01x", 6},      /* a tag that is longer than it has to be */
        {"\x0a\x08\x12\x06\x0a\x04\x08\x02\x08\x04", 10}, /* two numbers */
        {"\x0a\x09\x12\x07\x0a\x02\x08\x02\x0a\x01", 11}, /* cut short */
        {"\x0a\x04\x12\x02\x0a\x00", 6},                  /* NULL */
        {"\x0a\x05\x12\x03\x0a\x01\x07", 7},              /* no such wire type */
        {"\x08\x01", 2},                                  /* a number for a statement */
        {"\x0a\x03\x9a\x01\x00", 5},                      /* of a later version */
        {"\x10\x01\x0a\x03\x0a\x01x\x18\x01", 9},         /* between other fields */
    };

    (void)state;
    for (size_t i = 0; i < sizeof odd / sizeof *odd; i++) {
        struct blob *b = blob_copy(odd[i].bytes, odd[i].len);

        check_as_protobuf_c_reads_it(b, "odd", i);
        blob_unref(b);
    }
}

/* Few or many of them, in a small or in a large message. */
static void any_number_of_statements_and_parameters_is_read(void **state)
{
    static const size_t numbers[] = {0, 1, 2, 7, 8, 9, 40, 300};
    enum { N = sizeof numbers / sizeof *numbers, MOST = 300 };
    static Rqlite__Statement s[MOST], *statements[MOST];
    static Rqlite__Parameter p[MOST], *params[MOST];
    Rqlite__Value one;

    (void)state;
    rqlite__value__init(&one);
    one.kind_case = RQLITE__VALUE__KIND_INTEGER;
    one.integer = -5;
    for (size_t i = 0; i < MOST; i++) {
        rqlite__statement__init(&s[i]);
        rqlite__parameter__init(&p[i]);
        s[i].sql = (char *)(i % 2 ? "" : "SELECT 1");
        s[i].parameters = params;
        p[i].name = (char *)(i % 3 ? "" : "name");
        p[i].value = i % 5 ? &one : NULL;
        statements[i] = &s[i];
        params[i] = &p[i];
    }
    for (size_t i = 0; i < N * N; i++) {
        Rqlite__ExecuteRequest x;
        struct blob *b;

        rqlite__execute_request__init(&x);
        x.statements = statements;
        x.n_statements = numbers[i / N];
        x.transaction = i % 2;
        for (size_t k = 0; k < MOST; k++) s[k].n_parameters = k % 4 ? 0 : numbers[i % N];
        b = pb_pack(&x.base, REQUEST_SPARE);
        assert_non_null(b);
        check_as_protobuf_c_reads_it(b, "number", i);
        blob_unref(b);
    }
}

static void a1_a_request_has_so_many_statements_and_parameters_at_most(void **state)
{
    enum { EACH = 2 }; /* bytes of an empty one */
    struct blob *b = blob_new((size_t)STATEMENTS_PARTS_MAX * EACH + EACH);
    struct why why = {0};

    (void)state;
    assert_non_null(b);
    for (size_t i = 0; i <= STATEMENTS_PARTS_MAX; i++)
        memcpy(b->data + i * EACH, "\x0a\x00", EACH);
    b->len = STATEMENTS_PARTS_MAX * EACH;
    assert_int_equal(statements_refuse(b, &why), ERR_OK);
    b->len += EACH;
    assert_int_equal(statements_refuse(b, &why), ERR_TOO_BIG);
    assert_non_null(strstr(why.text, "too many statements"));
    blob_unref(b);
}

/* A field of two bytes would take every node a hundred, whenever it applies the entry. */
static void a1_what_no_version_knows_is_not_let_in_by_the_thousand(void **state)
{
    static const char begin[] = "\x0a\x0a\x0a\x08SELECT 1", unknown[] = "\x60\x00",
                      known[] = "\x10\x00";
    struct blob *b = blob_new(4096);
    struct why why = {0};
    struct arena a;
    struct command c;
    const Rqlite__ExecuteRequest *head;

    (void)state;
    assert_non_null(b);
    for (int i = 0; i < 2; i++) {
        memcpy(b->data, begin, sizeof begin - 1);
        b->len = sizeof begin - 1;
        for (int n = 0; n < STATEMENTS_OTHERS_MAX; n++, b->len += 2)
            memcpy(b->data + b->len, i ? known : unknown, 2);
        assert_int_equal(statements_refuse(b, &why), ERR_OK); /* of a newer version */
        arena_init(&a, 0);
        assert_int_equal(command_head(&head, &a, b, &why), ERR_OK);
        assert_int_equal(head->n_statements, 0);
        memcpy(b->data + b->len, i ? known : unknown, 2);
        b->len += 2;
        assert_int_equal(statements_refuse(b, &why), ERR_INVALID);
        assert_non_null(strstr(why.text, "more than 100 fields"));
        /* One that is in a log is applied as it always was. */
        assert_int_equal(command_decode(&c, &a, COMMAND_EXECUTE, b, &why), ERR_OK);
        assert_int_equal(c.statements.n, 1);
        arena_fini(&a);
    }
    blob_unref(b);
}

static void an_entry_type_of_a_later_version_is_unsupported(void **state)
{
    struct arena a;
    struct command c;
    struct why why = {0};

    (void)state;
    arena_init(&a, 0);
    assert_int_equal(command_decode(&c, &a, 200, NULL, &why), ERR_UNSUPPORTED);
    assert_non_null(strstr(why.text, "200"));
    arena_fini(&a);
}

static void a_db_timeout_becomes_a_budget_that_is_never_zero(void **state)
{
    (void)state;
    assert_true(request_max_steps(0) == 0);
    assert_true(request_max_steps(-5) == 0);
    assert_true(request_max_steps(1) >= 1);
    assert_true(request_max_steps(1000000) >= REQUEST_STEPS_PER_MS);
    assert_true(request_max_steps(INT64_MAX) > request_max_steps(INT64_MAX / 2));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_seal_decides_the_key_and_the_zone),
        cmocka_unit_test(context_appended_to_a_packed_request_is_decoded_with_it),
        cmocka_unit_test(
            a_payload_cut_short_is_corrupt_or_a_smaller_message_but_never_more),
        cmocka_unit_test(statements_are_read_as_protobuf_c_reads_them),
        cmocka_unit_test(any_number_of_statements_and_parameters_is_read),
        cmocka_unit_test(a1_a_request_has_so_many_statements_and_parameters_at_most),
        cmocka_unit_test(a1_what_no_version_knows_is_not_let_in_by_the_thousand),
        cmocka_unit_test(an_entry_type_of_a_later_version_is_unsupported),
        cmocka_unit_test(a_db_timeout_becomes_a_budget_that_is_never_zero),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
