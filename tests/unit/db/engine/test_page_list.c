/* SPDX-License-Identifier: MIT */
/*
 * Runs random checkpoints, snapshots and loads on the simulator's disk, and cuts the power at each of
 * their operations. Every page that the surviving list omits must then equal the newest snapshot's.
 */
#include "tests/lib/rule_mutants.h"

#include "tests/lib/faulty_io.c" /* NOLINT(bugprone-suspicious-include) */

#define PAGE_LIST_RULE(name) rule_holds(name)
#include "core/db/engine/page_list.c" /* NOLINT(bugprone-suspicious-include) */

enum { PAGES = 12, PAGE_BYTES = 512, STEPS = 12, SEEDS = 40, INODE = 7 };

struct image {
    uint32_t size;
    uint8_t version[PAGES + 1]; /* the first byte of each page; 0 is that of a hole */
};

struct model {
    struct faulty *disk;
    struct io *io;
    struct io_file *file;
    struct page_list *list;
    struct rand rand;
    struct image live, snapshot;
    struct page_set wal;
    uint64_t index, since; /* of the newest snapshot, and in its marker */
    uint8_t clock;
};

static unsigned n_usable, n_omitted;

static void change_page(struct model *m, uint32_t page)
{
    m->live.version[page] = ++m->clock;
    page_set_add(&m->wal, page);
}

static void checkpoint(struct model *m)
{
    uint8_t data[PAGE_BYTES] = {0};

    page_list_extend(m->list, &m->wal, m->live.size);
    for (uint32_t page = 1; page <= m->live.size; page++) {
        data[0] = m->live.version[page];
        if (page_set_has(&m->wal, page))
            (void)m->io->ops->write(m->file, (uint64_t)(page - 1) * PAGE_BYTES, data,
                                    sizeof data, NULL);
    }
    (void)m->io->ops->truncate(m->file, (uint64_t)m->live.size * PAGE_BYTES, NULL);
    page_set_clear(&m->wal);
}

static void write_some(struct model *m)
{
    uint32_t size = rand_below(&m->rand, 3) ? m->live.size
                                            : 1 + (uint32_t)rand_below(&m->rand, PAGES);

    while (m->live.size < size) change_page(m, ++m->live.size);
    m->live.size = size;
    change_page(m, 1 + (uint32_t)rand_below(&m->rand, size));
}

static void load(struct model *m)
{
    page_list_drop(m->list);
    for (uint32_t page = 1; page <= m->live.size; page++) change_page(m, page);
    struct page_list *list = m->list;

    m->list = NULL;
    checkpoint(m);
    m->list = list;
}

static void take_snapshot(struct model *m)
{
    bool writes_back = rand_below(&m->rand, 5) > 0;

    if (writes_back)
        checkpoint(m);
    else
        page_list_extend(m->list, &m->wal, m->live.size);
    const struct image captured = m->live;
    uint64_t epoch = page_list_epoch(m->list), since = page_list_since(m->list);

    if (rand_below(&m->rand, 4) == 0) {
        write_some(m);
        checkpoint(m);
    }
    if (faulty_dead(m->disk) || rand_below(&m->rand, 6) == 0)
        return; /* it is not committed */
    m->snapshot = captured;
    m->since = since;
    m->index++;
    if (rand_below(&m->rand, 12) == 0) faulty_fail_at(m->disk, 1, ERR_IO);
    if (m->io->ops->sync(m->file, NULL))
        page_list_disable(m->list);
    else if (writes_back)
        page_list_reset(m->list, epoch, (struct page_list_base){INODE, m->index},
                        captured.size);
}

static const char *check_file(struct model *m)
{
    struct page_set listed = {0};
    size_t len;
    const uint8_t *data = faulty_bytes(m->disk, "d/db", &len);
    bool is_usable = !page_list_load(&listed, m->io, "d/db",
                                     (struct page_list_base){INODE, m->index}, m->since,
                                     m->snapshot.size, NULL),
         is_right = true;

    n_usable += is_usable;
    for (uint32_t page = 1; is_usable && page <= m->snapshot.size; page++) {
        size_t at = (size_t)(page - 1) * PAGE_BYTES;

        if (page_set_has(&listed, page)) continue;
        n_omitted++;
        is_right &= at < len && data[at] == m->snapshot.version[page];
    }
    page_set_fini(&listed);
    return is_right ? NULL : "the list omits a page that differs from the snapshot";
}

/* *has_ended: the power lasted to the end. */
static const char *run(uint64_t seed, uint64_t cut_at, bool *has_ended)
{
    struct model m = {.disk = faulty_new(), .live.size = PAGES};

    m.io = faulty_io(m.disk);
    m.list = page_list_new(m.io, "d/db");
    rand_init(&m.rand, seed);
    assert_int_equal(m.io->ops->open(m.io, &m.file, "d/db", IO_CREATE, NULL), ERR_OK);
    assert_int_equal(io_sync_parent(m.io, "d/db", NULL), ERR_OK);
    load(&m);
    faulty_die_at(m.disk, cut_at);
    for (int i = 0; i < STEPS && !faulty_dead(m.disk); i++) {
        uint64_t kind = rand_below(&m.rand, 10);

        write_some(&m);
        (kind == 0 ? load : kind < 3 ? checkpoint : take_snapshot)(&m);
    }
    *has_ended = !faulty_dead(m.disk);
    faulty_die(m.disk);
    page_list_free(m.list);
    m.io->ops->close(m.file);
    page_set_fini(&m.wal);
    faulty_crash(m.disk, &m.rand, PAGE_BYTES);
    const char *violation = check_file(&m);

    faulty_free(m.disk);
    return violation;
}

static const char *explore(void)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        bool has_ended = false;

        for (uint64_t cut_at = 1; !has_ended; cut_at++) {
            const char *violation = run(seed, cut_at, &has_ended);

            if (violation) return violation;
        }
    }
    return NULL;
}

static void a_power_cut_at_any_step_leaves_a_complete_list_or_none(void **state)
{
    (void)state;
    assert_null(explore());
    assert_true(n_usable > 20 * SEEDS && n_omitted > n_usable);
    rules_check(explore, 5);
}

static enum err load_list(struct faulty *disk, uint64_t inode, uint64_t index,
                          uint64_t since)
{
    struct page_set listed = {0};
    enum err e =
        page_list_load(&listed, faulty_io(disk), "d/db",
                       (struct page_list_base){inode, index}, since, PAGES, NULL);

    page_set_fini(&listed);
    return e;
}

static void a_list_of_another_file_or_snapshot_is_refused(void **state)
{
    struct faulty *disk = faulty_new();
    struct page_list *list = page_list_new(faulty_io(disk), "d/db");

    (void)state;
    assert_int_equal(load_list(disk, INODE, 5, 0), ERR_NOT_FOUND);
    page_list_reset(list, 0, (struct page_list_base){INODE, 5}, PAGES);
    page_list_free(list);
    assert_int_equal(load_list(disk, INODE, 5, 0), ERR_OK);
    assert_int_equal(load_list(disk, INODE, 9, 5), ERR_OK);
    assert_int_equal(load_list(disk, INODE, 9, 7), ERR_STALE);
    assert_int_equal(load_list(disk, INODE, 3, 2), ERR_STALE);
    assert_int_equal(load_list(disk, INODE + 1, 5, 0), ERR_STALE);
    for (size_t at = 0; at < HEADER_BYTES; at++) {
        faulty_rot(disk, "d/db-dirty", at, 1);
        assert_int_equal(load_list(disk, INODE, 5, 0), ERR_STALE);
        faulty_rot(disk, "d/db-dirty", at, 1);
    }
    faulty_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_power_cut_at_any_step_leaves_a_complete_list_or_none),
        cmocka_unit_test(a_list_of_another_file_or_snapshot_is_refused)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
