/* SPDX-License-Identifier: MIT */
/* Following changes at nodes that are old, that break off, or that send what they must not. */
#include "clients/c/include/rqlite.h"
#include "tests/unit/clients/c/fake.h"

static const uint8_t deleted[] = {0x08, 3};

static void send_changes(struct net_call *c, uint64_t whole, uint64_t index,
                         const uint8_t *change, size_t len)
{
    Rqlite__ChangeRecord r = RQLITE__CHANGE_RECORD__INIT, *records = &r;
    Rqlite__Changes m = RQLITE__CHANGES__INIT;

    r.index = index;
    r.change = (ProtobufCBinaryData){len, (uint8_t *)change};
    m.index = whole;
    m.records = &records;
    m.n_records = change != NULL;
    assert_int_equal(net_call_send(c, &m.base), ERR_OK);
}

/* The first table is an order. */
static void on_changes(struct net_call *c, const ProtobufCMessage *message)
{
    static const uint8_t no_op[] = {0x08, 9}, no_column[] = {0x08, 1, 0x3a, 0};
    const Rqlite__ChangesRequest *q = (const void *)message;
    const char *order = q->tables[0];

    send_changes(c, q->since + !strcmp(order, "gap"), 0, NULL, 0);
    if (!strcmp(order, "double")) send_changes(c, 5, 5, deleted, 2);
    if (!strcmp(order, "garbage")) send_changes(c, 6, 6, deleted, 1);
    if (!strcmp(order, "op")) send_changes(c, 6, 6, no_op, 2);
    if (!strcmp(order, "values")) send_changes(c, 6, 6, no_column, 4);
    if (!strcmp(order, "one by one") && q->since < 9) /* of entry 9, which has three */
        send_changes(c, q->skip < 3 ? 8 : 9, 9, q->skip < 3 ? deleted : NULL, 2);
    else if (!strcmp(order, "one by one"))
        send_changes(c, 10, 10, deleted, 2);
    net_call_end(c, ERR_CLOSED, "it stops");
}

static const struct net_method changes[NET_DATABASE_METHODS] = {
    [NET_DATABASE_CHANGES] = {.on_call = on_changes}};

/* What comes first behind index 5, as "kind@index ", and the code after that. */
static void expect(const struct net_method *node, const char *order, const char *want,
                   enum rqlite_code end)
{
    struct rqlite_changes_request q = {.from = RQLITE_FROM_INDEX,
                                       .since = 5,
                                       .tables = &order,
                                       .n_tables = 1,
                                       .timeout_ms = -1};
    struct rqlite_change c;
    struct rqlite_call *call;
    struct rqlite *db;
    struct fake f;
    enum rqlite_code code;
    char got[200] = "";

    fake_open(&f, &(struct fake_options){.database = node});
    assert_int_equal(rqlite_open(&db, &(struct rqlite_options){.nodes = f.address}, NULL),
                     0);
    assert_int_equal(rqlite_follow(&call, db, &q, NULL), RQLITE_OK);
    while ((code = rqlite_next_change(call, &c)) == RQLITE_OK &&
           strlen(got) < strlen(want))
        sprintf(got + strlen(got), "%c@%d ", "IUDSLsre"[c.kind], (int)c.index);
    assert_string_equal(got, want);
    assert_int_equal(code, end);
    rqlite_close(db);
    fake_close(&f);
}

static void an_older_node_is_reported(void **state)
{
    (void)state;
    expect(NULL, "", "", RQLITE_UNSUPPORTED);
}

static void an_entry_goes_on_just_where_it_broke_off(void **state)
{
    (void)state;
    expect(changes, "one by one", "r@5 D@9 D@9 D@9 e@9 D@10 ", RQLITE_OK);
}

static void what_is_malformed_or_out_of_place_ends_it(void **state)
{
    static const char *const orders[] = {"double", "garbage", "op", "values"};

    (void)state;
    expect(changes, "gap", "", RQLITE_PROTOCOL);
    for (size_t i = 0; i < sizeof orders / sizeof *orders; i++)
        expect(changes, orders[i], "r@5 ", RQLITE_PROTOCOL);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_older_node_is_reported),
        cmocka_unit_test(an_entry_goes_on_just_where_it_broke_off),
        cmocka_unit_test(what_is_malformed_or_out_of_place_ends_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
