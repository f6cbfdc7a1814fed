/* SPDX-License-Identifier: MIT */
/* A log that is pieced together is the one that was, or there is none. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "core/base/buf.h"
#include "core/base/bytes.h"
#include "core/raft/wal/pile.h"
#include "core/raft/wal/segment.h"
#include "tests/lib/faulty_io.c"
#include "tests/unit/raft/wal/harness.c"

/* --- the rule ----------------------------------------------------------------------- */

/* A log from entry 1 on: a digit is an entry's term, a dot one that cannot be read. */
static void add_log(struct pieces *p, const char *log)
{
    for (size_t i = 0; log[i]; i++) {
        struct piece piece = {.index = i + 1, .term = (uint64_t)(log[i] - '0')};

        if (i > 0 && log[i - 1] != '.') piece.before_term = (uint64_t)(log[i - 1] - '0');
        if (log[i] != '.') assert_int_equal(pieces_add(p, &piece), ERR_OK);
    }
}

static const char *chain(struct piece_span span, const char *own, const char *other)
{
    static char said[40];
    struct pieces p = {0};
    struct piece_gap gap;
    enum err e;

    add_log(&p, own);
    add_log(&p, other);
    e = pieces_chain(&p, &span, &gap);
    memset(said, 0, sizeof said);
    for (size_t i = 0; !e && i < p.n; i++) said[i] = (char)('0' + p.all[i].term);
    if (e)
        snprintf(said, sizeof said, "%s %d", e == ERR_NOT_FOUND ? "lacks" : "conflict",
                 (int)gap.index);
    pieces_fini(&p);
    return said;
}

#define UP_TO(index, term) ((struct piece_span){0, 0, index, term})

static void gaps_are_filled_also_where_terms_change(void **state)
{
    (void)state;
    assert_string_equal(chain(UP_TO(5, 1), "11.11", "..1.."), "11111");
    assert_string_equal(chain(UP_TO(6, 4), "1....4", ".12344"), "112344");
    assert_string_equal(chain(UP_TO(4, 2), "11..", "..22"), "lacks 2");
    assert_string_equal(chain(UP_TO(4, 2), "11..", ".1223"), "1122");
}

static void what_a_deposed_leader_kept_is_not_taken(void **state)
{
    (void)state;
    assert_string_equal(chain(UP_TO(5, 3), "11..3", "11222"), "lacks 4");
    assert_string_equal(chain(UP_TO(5, 3), "11..3", "1111"), "lacks 4");
    assert_string_equal(chain(UP_TO(4, 3), "113.", "1134"), "lacks 4");
    /* It may be the right one, but nothing says so. */
    assert_string_equal(chain(UP_TO(4, 3), "11.3", "112"), "lacks 3");
}

static void the_log_has_to_go_on_from_the_snapshot(void **state)
{
    (void)state;
    assert_string_equal(chain((struct piece_span){2, 1, 4, 3}, "..33", ".13"), "33");
    assert_string_equal(chain((struct piece_span){2, 3, 4, 3}, "..33", ""), "33");
    assert_string_equal(chain((struct piece_span){2, 1, 4, 3}, "..33", ""), "lacks 3");
    assert_string_equal(chain((struct piece_span){2, 2, 4, 3}, "1133", ""), "conflict 3");
}

static void two_histories_make_no_log(void **state)
{
    struct pieces p = {0};
    struct piece_gap gap;

    (void)state;
    assert_string_equal(chain(UP_TO(3, 3), "113", "123"), "conflict 3");
    for (uint32_t sum = 1; sum <= 2; sum++)
        assert_int_equal(pieces_add(&p, &(struct piece){1, 1, 0, sum, 0}), ERR_OK);
    assert_int_equal(pieces_chain(&p, &UP_TO(1, 1), &gap), ERR_CONFLICT);
    pieces_fini(&p);
}

/* --- with files --------------------------------------------------------------------- */

enum { SEGMENT = 8 << 10, BYTES = 200 };

static void write_entries(struct log *l, uint64_t term, size_t n)
{
    if (term > l->model.term) log_hard(l, term, "a");
    for (size_t i = 0; i < n; i++) {
        entries_append(l, term, 1, BYTES);
        log_sync(l);
    }
}

static void spoil(struct faulty *f, enum record_kind kind, uint64_t index, uint64_t term)
{
    for (size_t i = 0; faulty_name(f, i); i++) {
        size_t len;
        const uint8_t *p = faulty_bytes(f, faulty_name(f, i), &len);

        for (size_t at = SEGMENT_HEADER; at + RECORD_HEADER <= len; at += RECORD_ALIGN) {
            if (p[at + 8] != kind || get_le64(p + at + 16) != index ||
                get_le64(p + at + 24) != term)
                continue;
            faulty_rot(f, faulty_name(f, i), at, 0xff);
            return;
        }
    }
    fail_msg("no such record");
}

/* In answers of a few entries. */
static void gather(struct pile *pile, struct faulty *from)
{
    struct pile_cursor at = {0};
    struct buf b;

    buf_init(&b, 0);
    do {
        buf_clear(&b);
        assert_int_equal(
            pile_offer(faulty_io(from), "d", 1, 99, 3 * BYTES, &at, &b, NULL), ERR_OK);
        assert_in_range(b.len, 0, 5 * BYTES);
        assert_int_equal(pile_add(pile, b.data, b.len, 1, 99, NULL), ERR_OK);
    } while (at.seq != 0);
    buf_fini(&b);
}

/* Is the log that opens the model?  Else entries are still owed. */
static bool opens_as(struct faulty *f, const struct model *want)
{
    struct wal_options o = {
        .io = faulty_io(f), .dir = "d", .segment_bytes = SEGMENT, .loss = WAL_LOSS_OWED};
    struct wal_found found = {0};
    struct wal *w = NULL;
    struct model m;
    enum err e;
    bool same;

    model_init(&m);
    e = wal_open(&w, &o, &found, model_collect, &m, NULL);
    m.term = found.term;
    memcpy(m.vote, found.vote, sizeof m.vote);
    same = !e && found.first == 1 && !found.lost_from && model_same(&m, want);
    if (!faulty_dead(f)) assert_int_equal(e, ERR_OK);
    if (!e && !same) assert_int_equal(found.owed_index, want->last);
    blob_unref(found.config);
    wal_close(w);
    model_fini(&m);
    return same;
}

struct three { /* 1-20 of term 1, then 21-25 of term 2, which 21-40 of term 3 replace */
    struct faulty *own, *deposed, *peer;
    struct log log;
};

/* The truncation and the first entry behind it are damaged here, another one at the peer. */
static void three_make(struct three *t)
{
    t->own = faulty_new();
    log_open(&t->log, faulty_io(t->own), SEGMENT);
    write_entries(&t->log, 1, 20);
    write_entries(&t->log, 2, 5);
    t->deposed = faulty_clone(t->own);
    log_hard(&t->log, 3, "a");
    entries_truncate(&t->log, 21);
    write_entries(&t->log, 3, 20);
    wal_close(t->log.wal);
    t->log.wal = NULL;
    t->peer = faulty_clone(t->own);
    spoil(t->own, RECORD_TRUNCATE, 21, 1);
    spoil(t->own, RECORD_ENTRY, 21, 3);
    spoil(t->peer, RECORD_ENTRY, 5, 1);
    assert_false(opens_as(t->own, &t->log.model));
}

static void three_keep_pile(struct three *t)
{
    struct piece_gap gap;
    struct pile *pile;

    assert_int_equal(pile_begin(&pile, faulty_io(t->own), "d", NULL), ERR_OK);
    gather(pile, t->own);
    gather(pile, t->deposed);
    assert_int_equal(pile_chain(pile, &UP_TO(40, 3), &gap), ERR_NOT_FOUND);
    assert_int_equal(gap.index, 21);
    gather(pile, t->peer);
    assert_int_equal(pile_chain(pile, &UP_TO(40, 3), &gap), ERR_OK);
    assert_int_equal(pile_keep(pile, NULL), ERR_OK);
    pile_close(pile);
}

static void three_free(struct three *t)
{
    log_close(&t->log);
    faulty_free(t->own);
    faulty_free(t->deposed);
    faulty_free(t->peer);
}

static void a_hidden_truncation_misleads_nobody_and_no_crash_costs_the_log(void **state)
{
    struct three t;
    struct rand rand;
    bool died = true;
    size_t len;

    (void)state;
    rand_init(&rand, 1);
    three_make(&t);
    three_keep_pile(&t);
    for (uint64_t op = 1; died; op++) {
        struct faulty *f = faulty_clone(t.own);

        faulty_die_at(f, op);
        (void)opens_as(f, &t.log.model);
        died = faulty_dead(f);
        faulty_spare(f);
        faulty_crash(f, &rand, 512);
        assert_true(opens_as(f, &t.log.model));
        assert_null(faulty_bytes(f, "d/" PILE_NAME, &len));
        assert_true(opens_as(f, &t.log.model));
        faulty_free(f);
    }
    three_free(&t);
}

static void a_damaged_pile_changes_nothing(void **state)
{
    struct three t;

    (void)state;
    three_make(&t);
    three_keep_pile(&t);
    faulty_rot(t.own, "d/" PILE_NAME, 3000, 1);
    assert_false(opens_as(t.own, &t.log.model));
    three_keep_pile(&t);
    assert_true(opens_as(t.own, &t.log.model));
    three_free(&t);
}

static void only_what_was_asked_for_is_taken(void **state)
{
    struct pile_cursor at = {0};
    struct three t;
    struct pile *pile;
    struct buf b;

    (void)state;
    three_make(&t);
    buf_init(&b, 0);
    assert_int_equal(pile_offer(faulty_io(t.peer), "d", 2, 2, 1, &at, &b, NULL), ERR_OK);
    assert_int_equal(pile_begin(&pile, faulty_io(t.own), "d", NULL), ERR_OK);
    assert_int_equal(pile_add(pile, b.data, b.len, 3, 9, NULL), ERR_CORRUPT);
    for (size_t i = 0; i < b.len; i++) {
        if (i > 0) assert_int_equal(pile_add(pile, b.data, i, 2, 2, NULL), ERR_CORRUPT);
        b.data[i] ^= 0x80;
        assert_int_equal(pile_add(pile, b.data, b.len, 2, 2, NULL), ERR_CORRUPT);
        b.data[i] ^= 0x80;
    }
    assert_int_equal(pile_add(pile, b.data, b.len, 2, 2, NULL), ERR_OK);
    pile_discard(pile);
    buf_fini(&b);
    three_free(&t);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(gaps_are_filled_also_where_terms_change),
        cmocka_unit_test(what_a_deposed_leader_kept_is_not_taken),
        cmocka_unit_test(the_log_has_to_go_on_from_the_snapshot),
        cmocka_unit_test(two_histories_make_no_log),
        cmocka_unit_test(a_hidden_truncation_misleads_nobody_and_no_crash_costs_the_log),
        cmocka_unit_test(a_damaged_pile_changes_nothing),
        cmocka_unit_test(only_what_was_asked_for_is_taken),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
