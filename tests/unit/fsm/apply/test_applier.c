/* SPDX-License-Identifier: MIT */
/* Entries given to an applier one by one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <unistd.h>

#include "core/base/crc32c.h"
#include "core/base/list.h"
#include "core/base/pb.h"
#include "core/fsm/apply/applier.h"
#include "core/fsm/apply/command.h"
#include "core/fsm/apply/remember.h"
#include "core/db/engine/internal.h"

#define MINUTE_NS (60 * UINT64_C(1000000000))

struct fixture {
    struct db *db;
    struct applier *applier;
    uint64_t index, term, time_ns;
    uint32_t rules;
    enum db_keys keys;
};

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof *f);
    struct db_options o = {.scratch_dir = "."};
    struct why why = {0};

    assert_non_null(f);
    if (db_open(&f->db, &o, &why)) fail_msg("%s", why.text);
    assert_int_equal(applier_new(&f->applier, f->db, ".", NULL, &why), ERR_OK);
    f->term = 1;
    f->rules = DB_RULES;
    f->time_ns = 1000 * MINUTE_NS;
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    applier_free(f->applier);
    db_close(f->db);
    free(f);
    return 0;
}

static void nothing(struct request *c)
{
    (void)c;
}

/* Apply one entry; how the call that waits for it ended is in c. */
static enum err apply(struct fixture *f, uint8_t type, struct blob *payload,
                      struct request *c, struct why *why)
{
    struct apply_job *j = apply_job_new(1);

    assert_non_null(j);
    if (!c->settled) c->settled = nothing;
    if (payload)
        command_seal(payload, &(struct db_context){.time_ns = f->time_ns,
                                                   .seed = 1,
                                                   .rules = f->rules,
                                                   .keys = f->keys});
    j->n = 1;
    j->items[0].entry = (struct raft_entry){++f->index, f->term, type, payload};
    j->items[0].request = c;
    return applier_run(f->applier, &j->mail, why);
}

static enum err chunk(struct fixture *f, uint64_t offset, const char *text)
{
    Rqlite__LoadChunk m = RQLITE__LOAD_CHUNK__INIT;
    struct request_execute c = {0};
    struct why why = {0};

    m.load = 9;
    m.offset = offset;
    m.data.data = (uint8_t *)(uintptr_t)text;
    m.data.len = strlen(text);
    if (apply(f, COMMAND_LOAD, pb_pack(&m.base, REQUEST_SPARE), &c.base, &why))
        fail_msg("%s", why.text);
    return c.base.why.code;
}

static void chunked_sql_is_applied(void **state)
{
    static char sql[] = "CREATE TABLE t(a)";
    struct fixture *f = *state;
    Rqlite__ScriptRequest options = RQLITE__SCRIPT_REQUEST__INIT;
    Rqlite__LoadChunk m = RQLITE__LOAD_CHUNK__INIT;
    struct request_execute c = {0};

    m.data = (ProtobufCBinaryData){strlen(sql), (uint8_t *)sql};
    m.last = true;
    m.script = &options;
    m.script_size = m.data.len;
    m.crc32c = crc32c(0, sql, m.data.len);
    assert_int_equal(
        apply(f, COMMAND_LOAD, pb_pack(&m.base, REQUEST_SPARE), &c.base, NULL), ERR_OK);
    assert_int_equal(c.base.why.code, ERR_OK);
    assert_int_equal(dbconn_int(f->db->w, "SELECT count(*) FROM sqlite_schema"), 1);
}

/* The file is no database, so a load that passes the check fails its checksum. */
static void a_load_may_require_an_empty_database(void **state)
{
    struct fixture *f = *state;
    Rqlite__LoadChunk m = RQLITE__LOAD_CHUNK__INIT;

    m.last = m.if_empty = true;
    m.size = 1;
    for (int has_table = 0; has_table <= 1; has_table++) {
        struct request_execute c = {0};

        if (has_table)
            assert_int_equal(dbconn_exec(f->db->w, "CREATE TABLE t(a)"), SQLITE_OK);
        assert_int_equal(
            apply(f, COMMAND_LOAD, pb_pack(&m.base, REQUEST_SPARE), &c.base, NULL),
            ERR_OK);
        assert_int_equal(c.base.why.code, has_table ? ERR_CONFLICT : ERR_INVALID);
    }
}

static void write_something(struct fixture *f)
{
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;
    struct request_execute c = {0};
    struct why why = {0};

    if (apply(f, COMMAND_EXECUTE, pb_pack(&m.base, REQUEST_SPARE), &c.base, &why))
        fail_msg("%s", why.text);
}

static void an_entry_is_abandoned_if_its_client_left_or_cancelled(void **state)
{
    struct fixture *f = *state;
    struct caller waits = {0}, left = {.state = CALLER_LEFT},
                  detached = {.detached = true};
    struct request_execute calls[] = {{.base.caller = &waits},
                                      {.base = {.caller = &detached, .cancelled = true}},
                                      {.base.caller = &left},
                                      {.base = {.caller = &waits, .cancelled = true}}};
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;

    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(apply(f, COMMAND_EXECUTE, pb_pack(&m.base, REQUEST_SPARE),
                               &calls[i].base, NULL),
                         ERR_OK);
        assert_int_equal(applier_was_abandoned(f->applier, f->index), i > 1);
    }
}

static void expect_applied_without_response(struct request *c)
{
    assert_int_equal(applier_index(c->owner), 1);
    assert_int_equal(applier_responded_index(c->owner), 0);
}

static void the_responded_index_rises_only_after_the_response(void **state)
{
    struct fixture *f = *state;
    struct request_execute c = {
        .base = {.settled = expect_applied_without_response, .owner = f->applier}};
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;

    assert_int_equal(
        apply(f, COMMAND_EXECUTE, pb_pack(&m.base, REQUEST_SPARE), &c.base, NULL),
        ERR_OK);
    assert_int_equal(applier_responded_index(f->applier), 1);
}

static enum err captured(struct apply_capture *c, struct db *d, struct why *why)
{
    (void)why;
    assert_true((c->why.code == ERR_OK) == (d != NULL));
    return ERR_OK;
}

static enum err capture_now(struct fixture *f)
{
    struct apply_job *j = apply_job_new(0);
    struct apply_capture c = {.run = captured};
    struct why why = {0};

    assert_non_null(j);
    j->capture = &c;
    assert_int_equal(applier_run(f->applier, &j->mail, &why), ERR_OK);
    blob_unref(c.extra);
    return c.why.code;
}

static void a_load_given_up_does_not_keep_snapshots_away_for_ever(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(chunk(f, 0, "SQLite "), ERR_OK);
    assert_int_equal(capture_now(f), ERR_BUSY);
    f->time_ns += 9 * MINUTE_NS;
    assert_int_equal(chunk(f, 7, "format "), ERR_OK); /* slow, but it goes on */
    f->time_ns += 9 * MINUTE_NS;
    write_something(f);
    assert_int_equal(capture_now(f), ERR_BUSY);
    f->time_ns += 2 * MINUTE_NS;
    write_something(f);
    assert_int_equal(capture_now(f), ERR_OK);
    assert_int_equal(chunk(f, 14, "3"), ERR_INVALID);
}

static void write_sql(struct fixture *f, const char *sql)
{
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;
    Rqlite__Statement s = RQLITE__STATEMENT__INIT, *statements = &s;
    struct request_execute c = {0};
    struct why why = {0};

    s.sql = (char *)(uintptr_t)sql;
    m.statements = &statements;
    m.n_statements = 1;
    if (apply(f, COMMAND_EXECUTE, pb_pack(&m.base, REQUEST_SPARE), &c.base, &why))
        fail_msg("%s", why.text);
}

/* They end with their request, and no image has to wait for that. */
static void temporary_objects_do_not_keep_snapshots_away(void **state)
{
    struct fixture *f = *state;

    write_sql(f, "CREATE TEMP TABLE tt(a)");
    assert_int_equal(capture_now(f), ERR_OK);
}

/* Whatever this node was started with. */
static void e7_an_entry_tells_whether_foreign_keys_are_enforced_in_it(void **state)
{
    struct fixture *f = *state;

    f->keys = DB_KEYS_OFF;
    write_sql(f, "CREATE TABLE p(i INTEGER PRIMARY KEY)");
    write_sql(f, "CREATE TABLE c(i INTEGER PRIMARY KEY, p REFERENCES p, latest)");
    write_sql(f, "INSERT INTO c VALUES(1, 7, 0)");
    f->keys = DB_KEYS_ON;
    write_sql(f, "INSERT INTO c VALUES(2, 7, 0)");
    assert_int_equal(sqlite3_last_insert_rowid(f->db->w->sqlite), 1);
    write_sql(f, "INSERT INTO c VALUES(3, NULL, 0)");
    f->keys = DB_KEYS_UNTOLD;
    write_sql(f, "INSERT INTO c VALUES(4, 7, 0)");
    assert_int_equal(dbconn_int(f->db->w, "SELECT sum(1 << i) FROM c"), 2 + 8 + 16);
}

/* The second part brings the time back from a jump that came after the first. */
static enum err go_on_after_a_jump(struct fixture *f, bool snapshot)
{
    assert_int_equal(chunk(f, 0, "SQLite "), ERR_OK);
    f->time_ns += 60 * MINUTE_NS;
    write_something(f);
    if (snapshot) assert_int_equal(capture_now(f), ERR_OK);
    f->time_ns -= 59 * MINUTE_NS;
    return chunk(f, 7, "format ");
}

static void a6_a_load_that_was_given_up_does_not_come_back_with_the_time(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(go_on_after_a_jump(f, true), ERR_INVALID);
    assert_int_equal(go_on_after_a_jump(f, false), ERR_INVALID);
}

/* Else nodes would differ by when they took a snapshot. */
static void it_is_given_up_whether_a_snapshot_was_taken_or_not(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(chunk(f, 0, "SQLite "), ERR_OK);
    f->time_ns += 11 * MINUTE_NS;
    assert_int_equal(chunk(f, 7, "format "), ERR_INVALID);
}

/* Who sent it does not lead any more; nobody goes on with it. */
static void a_new_leaders_first_entry_ends_half_a_load(void **state)
{
    struct fixture *f = *state;
    struct request_execute c = {0};
    struct why why = {0};

    assert_int_equal(chunk(f, 0, "SQLite "), ERR_OK);
    f->term++;
    assert_int_equal(apply(f, RAFT_ENTRY_NOOP, NULL, &c.base, &why), ERR_OK);
    assert_int_equal(capture_now(f), ERR_OK);
    assert_int_equal(chunk(f, 7, "format "), ERR_INVALID);
}

/* It would come to other data than for those who know them; a snapshot helps (heal.h). */

static void an_entry_that_follows_newer_rules_is_not_applied(void **state)
{
    struct fixture *f = *state;
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;
    struct request_execute c = {0};
    struct why why = {0};

    write_something(f);
    f->rules = DB_RULES + 1;
    assert_int_equal(
        apply(f, COMMAND_EXECUTE, pb_pack(&m.base, REQUEST_SPARE), &c.base, &why),
        ERR_UNSUPPORTED);
    assert_true(applier_index(f->applier) == f->index - 1);

    const uint64_t failed = f->index;
    bool sure;

    (void)apply(f, COMMAND_EXECUTE, pb_pack(&m.base, REQUEST_SPARE), &c.base, &why);
    assert_int_equal(applier_failed_at(f->applier, &sure), failed);
}

static void an_entry_of_an_earlier_version_is_not_applied(void **state)
{
    struct fixture *f = *state;
    Rqlite__ExecuteRequest m = RQLITE__EXECUTE_REQUEST__INIT;
    struct request_execute c = {0};
    struct why why = {0};

    write_something(f);
    f->rules = DB_RULES_OLDEST_WRITE - 1;
    assert_int_equal(
        apply(f, COMMAND_EXECUTE, pb_pack(&m.base, REQUEST_SPARE), &c.base, &why),
        ERR_UNSUPPORTED);
    assert_non_null(strstr(why.text, "which only an earlier rqlited can apply"));
    assert_true(applier_index(f->applier) == f->index - 1);
}

/* --- what is replicated beside the database --------------------------------------- */

static enum err take_extra(struct apply_capture *c, struct db *d, struct why *why)
{
    (void)d;
    (void)why;
    return c->why.code;
}

static void no_page(struct apply_restore *r, struct db *d)
{
    (void)r;
    assert_non_null(d);
}

static void state_beside_the_database_goes_through_a_snapshot(void **state)
{
    struct fixture *f = *state;
    struct apply_job *j = apply_job_new(0);
    struct apply_capture c = {.run = take_extra};
    struct apply_restore r = {.done = no_page, .time_ns = 7};
    struct remember *table;
    struct remembered answer = {.index = 1, .age_ns = 7};
    struct blob *extra;

    assert_int_equal(remember_new(&table), ERR_OK);
    assert_int_equal(remember_put(table, "key", 3, &answer), ERR_OK);
    assert_int_equal(remember_encode(table, 7, &extra), ERR_OK);
    remember_free(table);
    write_something(f);
    assert_non_null(j);
    j->capture = &c;
    assert_int_equal(applier_run(f->applier, &j->mail, NULL), ERR_OK);
    assert_null(c.extra);
    r.state = c.state;
    r.state.index = 50;
    r.state.pages = 0;
    r.extra = extra;
    j = apply_job_new(0);
    assert_non_null(j);
    j->restore = &r;
    assert_int_equal(applier_run(f->applier, &j->mail, NULL), ERR_OK);
    assert_int_equal(applier_index(f->applier), 50);
    assert_int_equal(applier_time_ns(f->applier), 7);
    memset(&c, 0, sizeof c);
    c.run = take_extra;
    j = apply_job_new(0);
    assert_non_null(j);
    j->capture = &c;
    assert_int_equal(applier_run(f->applier, &j->mail, NULL), ERR_OK);
    assert_non_null(c.extra);
    assert_int_equal(c.extra->len, extra->len);
    assert_memory_equal(c.extra->data, extra->data, extra->len);
    blob_unref(c.extra);
    blob_unref(extra);
}

struct shown { /* what others see once a snapshot has been restored */
    struct apply_restore restore;
    const struct applier *applier;
    uint64_t index, hash;
};

static void look_at_once(struct apply_restore *r, struct db *d)
{
    struct shown *s = LIST_ITEM(r, struct shown, restore);

    (void)d;
    applier_progress(s->applier, &s->index, &s->hash);
}

/* An index whose hash is still missing would look like a replica that differs. */
static void a_restored_snapshot_shows_its_index_and_hash_together(void **state)
{
    struct fixture *f = *state;
    struct apply_job *j = apply_job_new(0);
    struct apply_capture c = {.run = take_extra};
    struct shown s = {.restore.done = look_at_once, .applier = f->applier};

    write_something(f);
    assert_non_null(j);
    j->capture = &c;
    assert_int_equal(applier_run(f->applier, &j->mail, NULL), ERR_OK);
    s.restore.state = c.state;
    s.restore.state.index = 50;
    s.restore.state.effect_hash = 0xabcdef;
    s.restore.state.pages = 0;
    j = apply_job_new(0);
    assert_non_null(j);
    j->restore = &s.restore;
    assert_int_equal(applier_run(f->applier, &j->mail, NULL), ERR_OK);
    assert_int_equal(s.index, 50);
    assert_true(s.hash == 0xabcdef);
}

static enum err commit(struct fixture *f, Rqlite__TransactionEntry m, const char *key,
                       enum db_verdict *verdict)
{
    struct request_execute c = {0};
    struct why why = {0};

    m.once_key = (ProtobufCBinaryData){strlen(key), (uint8_t *)(uintptr_t)key};
    enum err e =
        apply(f, COMMAND_TRANSACTION, pb_pack(&m.base, REQUEST_SPARE), &c.base, &why);
    *verdict = c.verdict;
    return e;
}

static enum db_verdict verdict_of(struct fixture *f, const char *key, bool asks,
                                  uint64_t base)
{
    Rqlite__TransactionEntry m = RQLITE__TRANSACTION_ENTRY__INIT;
    enum db_verdict verdict;

    m.asks = asks;
    m.base_index = base;
    assert_int_equal(commit(f, m, key, &verdict), ERR_OK);
    return verdict;
}

static void a_transaction_is_lost_for_good_and_only_if_that_is_sure(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(verdict_of(f, "\xff-1-\xff", false, 0), VERDICT_COMMITTED);
    assert_int_equal(verdict_of(f, "\xff-1-\xff", true, 0), VERDICT_COMMITTED);
    assert_int_equal(verdict_of(f, "\xff-2-\xff", true, 0), VERDICT_LOST);
    assert_int_equal(verdict_of(f, "\xff-2-\xff", false, 0), VERDICT_LOST);
    for (int i = 0; i < 25 * 60; i++) {
        f->time_ns += MINUTE_NS;
        write_something(f);
    }
    assert_int_equal(verdict_of(f, "\xff-1-\xff", true, 0), VERDICT_UNKNOWN);
    assert_int_equal(verdict_of(f, "\xff-3-\xff", true, 4), VERDICT_LOST);
}

static void pass_hours(struct fixture *f, int hours)
{
    for (int i = 0; i < hours; i++) {
        f->time_ns += 60 * MINUTE_NS;
        write_something(f);
    }
}

/* It goes ahead in steps, and comes back at once. */
static enum db_verdict verdict_after_swings(struct fixture *f, const char *key)
{
    assert_int_equal(verdict_of(f, key, false, f->index), VERDICT_COMMITTED);
    for (int i = 0; i < 30; i++) {
        pass_hours(f, 3);
        f->time_ns -= 180 * MINUTE_NS;
        write_something(f);
    }
    return verdict_of(f, key, true, 0);
}

static void a6_a_clock_that_swings_makes_no_key_old(void **state)
{
    struct fixture *f = *state;

    assert_int_equal(verdict_after_swings(f, "\xff-1-\xff"), VERDICT_COMMITTED);
    /* And the other way round. */
    f->time_ns += 100 * 60 * MINUTE_NS;
    assert_int_equal(verdict_of(f, "\xff-2-\xff", false, f->index), VERDICT_COMMITTED);
    f->time_ns -= 100 * 60 * MINUTE_NS;
    write_something(f);
    pass_hours(f, 100);
    assert_int_equal(verdict_of(f, "\xff-2-\xff", true, 0), VERDICT_COMMITTED);
}

static void a6_nothing_is_kept_for_years_after_a_jump_back(void **state)
{
    const uint64_t years_ns = MINUTE_NS * 60 * 24 * 365 * 40;
    struct fixture *f = *state;

    f->time_ns += years_ns;
    assert_int_equal(verdict_of(f, "\xff-1-\xff", false, 0), VERDICT_COMMITTED);
    assert_int_equal(chunk(f, 0, "SQLite "), ERR_OK);
    f->time_ns -= years_ns;
    write_something(f);
    assert_int_equal(capture_now(f), ERR_BUSY);
    pass_hours(f, 1);
    assert_int_equal(capture_now(f), ERR_OK);
    pass_hours(f, 8 * 24 - 2);
    assert_int_equal(verdict_of(f, "\xff-1-\xff", true, 0), VERDICT_COMMITTED);
    pass_hours(f, 1);
    assert_int_equal(verdict_of(f, "\xff-1-\xff", true, 0), VERDICT_UNKNOWN);
}

static void a_transaction_with_a_step_too_many_is_not_applied(void **state)
{
    Rqlite__TransactionEntry m = RQLITE__TRANSACTION_ENTRY__INIT;
    enum db_verdict verdict;

    m.templates = 1;
    assert_int_equal(commit(*state, m, "key", &verdict), ERR_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(
            a_load_given_up_does_not_keep_snapshots_away_for_ever, setup, teardown),
        cmocka_unit_test_setup_teardown(temporary_objects_do_not_keep_snapshots_away,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            it_is_given_up_whether_a_snapshot_was_taken_or_not, setup, teardown),
        cmocka_unit_test_setup_teardown(a6_a_clock_that_swings_makes_no_key_old, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a6_nothing_is_kept_for_years_after_a_jump_back,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a6_a_load_that_was_given_up_does_not_come_back_with_the_time, setup,
            teardown),
        cmocka_unit_test_setup_teardown(state_beside_the_database_goes_through_a_snapshot,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_restored_snapshot_shows_its_index_and_hash_together, setup, teardown),
        cmocka_unit_test_setup_teardown(a_new_leaders_first_entry_ends_half_a_load, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(
            e7_an_entry_tells_whether_foreign_keys_are_enforced_in_it, setup, teardown),
        cmocka_unit_test_setup_teardown(an_entry_that_follows_newer_rules_is_not_applied,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(an_entry_of_an_earlier_version_is_not_applied,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            a_transaction_is_lost_for_good_and_only_if_that_is_sure, setup, teardown),
        cmocka_unit_test_setup_teardown(a_transaction_with_a_step_too_many_is_not_applied,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(
            an_entry_is_abandoned_if_its_client_left_or_cancelled, setup, teardown),
        cmocka_unit_test_setup_teardown(the_responded_index_rises_only_after_the_response,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(a_load_may_require_an_empty_database, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(chunked_sql_is_applied, setup, teardown),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
