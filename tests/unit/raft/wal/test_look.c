/* SPDX-License-Identifier: MIT */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/raft/wal/segment.h"
#include "tests/lib/faulty_io.c"
#include "tests/unit/raft/wal/harness.c"

enum { SEGMENT = 64 << 10 };

static void no_pause(void *arg, size_t bytes)
{
    *(uint64_t *)arg += bytes;
}

/* All files; the number of the first that is damaged, or 0. */
static uint64_t look(uint64_t *last, struct why *why)
{
    uint64_t seq = 0, bytes = 0;
    enum err e = ERR_OK;

    while (!e) e = wal_look(io_real(), "d", &seq, last, no_pause, &bytes, why);
    if (e == ERR_NOT_FOUND) return 0;
    assert_int_equal(e, ERR_CORRUPT);
    return seq;
}

/* A byte in the middle of the segment with that number, and the entry the next begins
 * with. */
static uint64_t flip(uint64_t which)
{
    DIR *d = opendir("d");
    uint64_t first, seq, next = 0;
    char path[300];
    uint8_t byte;

    assert_non_null(d);
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        if (!segment_name_parse(e->d_name, &first, &seq)) continue;
        if (seq == which + 1) next = first;
        if (seq != which) continue;
        snprintf(path, sizeof path, "d/%s", e->d_name);
        int fd = open(path, O_RDWR);
        assert_int_equal(pread(fd, &byte, 1, SEGMENT / 2), 1);
        byte ^= 4;
        assert_int_equal(pwrite(fd, &byte, 1, SEGMENT / 2), 1);
        close(fd);
    }
    closedir(d);
    return next;
}

static void damage_in_an_old_file_is_found(void **state)
{
    struct why why = {0};
    uint64_t last = 0;
    struct log l;

    (void)state;
    log_open(&l, io_real(), SEGMENT);
    for (int i = 0; i < 60; i++) {
        entries_append(&l, 1, 10, 500);
        log_sync(&l);
    }
    assert_int_equal(look(&last, &why), 0);
    uint64_t next = flip(3);
    assert_true(next > 0);
    assert_int_equal(look(&last, &why), 3);
    assert_int_equal(last, next - 1);
    assert_non_null(strstr(why.text, "segment 3"));
    log_close(&l);
}

struct looker {
    atomic_bool stop;
    unsigned rounds;
    uint64_t found;
    struct why why;
};

static void *look_on(void *arg)
{
    struct looker *k = arg;
    uint64_t last;

    while (!atomic_load(&k->stop) && k->found == 0) {
        k->found = look(&last, &k->why);
        k->rounds++;
    }
    return NULL;
}

static void what_is_being_written_is_no_damage(void **state)
{
    struct looker k = {0};
    pthread_t thread;
    struct log l;

    (void)state;
    log_open(&l, io_real(), SEGMENT);
    assert_int_equal(pthread_create(&thread, NULL, look_on, &k), 0);
    for (int i = 0; i < 1500; i++) {
        entries_append(&l, 2, 3, (uint32_t)(i * 37 % 4000));
        log_sync(&l);
        if (i % 100 == 99)
            assert_int_equal(wal_drop_before(l.wal, l.model.last, NULL), 0);
    }
    atomic_store(&k.stop, true);
    pthread_join(thread, NULL);
    if (k.found) fail_msg("segment %" PRIu64 ": %s", k.found, k.why.text);
    assert_true(k.rounds > 0);
    log_close(&l);
}

static void write_some(struct log *l, size_t n, uint32_t len)
{
    entries_append(l, 1, n, len);
    log_sync(l);
}

static void the_newest_file_is_sound_whatever_was_written(void **state)
{
    static const uint32_t lens[] = {0, 1, 4000, 4064, 9000, 300000, 1 << 20, 3 << 20, 70};
    struct why why = {0};
    struct log l;

    (void)state;
    log_open(&l, io_real(), 16 << 20);
    for (size_t i = 0; i < 45; i++) {
        write_some(&l, 1 + i % 4, lens[i % 9]);
        if (wal_lacks(l.wal, &why) || wal_lacks(l.wal, &why)) fail_msg("%s", why.text);
        if (i % 20 == 19) log_reopen(&l);
    }
    log_close(&l);
}

/* The write after it renews the end of the file. */
static void an_older_copy_is_noticed_though_writes_go_on(void **state)
{
    struct why why = {0};
    struct log l;

    for (int looks = 0; looks < 8; looks++) {
        assert_int_equal(system("rm -rf d"), 0);
        log_open(&l, io_real(), 1 << 20);
        write_some(&l, 3, 100000); /* each is more than is read at a time */
        write_some(&l, 90, 2000);
        if (looks & 1) assert_false(wal_lacks(l.wal, &why));
        assert_int_equal(system("cp d/*.seg older"), 0);
        write_some(&l, 4, 2000);
        if (looks & 2) assert_false(wal_lacks(l.wal, &why));
        assert_int_equal(system("cp older d/*.seg && rm older"), 0);
        write_some(&l, 1, 100);
        if (looks & 4) write_some(&l, 9, 100000); /* into the next file */
        assert_true(wal_lacks(l.wal, &why));
        assert_non_null(strstr(why.text, "was cut or overwritten"));
        log_close(&l);
    }
    (void)state;
}

static void a_bit_in_a_new_record_is_noticed_whatever_its_size(void **state)
{
    static const uint32_t lens[] = {30000, 65504, 70000, 900000};
    struct why why = {0};
    struct log l;

    (void)state;
    for (size_t i = 0; i < sizeof lens / sizeof *lens; i++) {
        assert_int_equal(system("rm -rf d"), 0);
        log_open(&l, io_real(), 1 << 20);
        write_some(&l, 1, lens[i]);
        write_some(&l, 2, 5000);
        flip(1);
        assert_true(wal_lacks(l.wal, &why));
        log_close(&l);
    }
}

static void what_went_into_a_file_that_is_gone_is_not_missed(void **state)
{
    struct raft_entry unheard = entry_make(4, 1, 100);
    struct why why = {0};
    struct log l;

    (void)state;
    log_open(&l, io_real(), SEGMENT);
    write_some(&l, 3, 2000);
    assert_int_equal(system("f=$(ls d/*.seg) && cp $f same && mv same $f"), 0);
    assert_int_equal(wal_append(l.wal, &unheard, 1, &why), ERR_OK);
    assert_int_equal(wal_sync(l.wal, &why), ERR_NOT_FOUND);
    blob_unref(unheard.payload);
    log_reopen(&l);
    log_close(&l);
}

static int clean(void **state)
{
    (void)state;
    return system("rm -rf d") != 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(damage_in_an_old_file_is_found, clean, clean),
        cmocka_unit_test_setup_teardown(what_went_into_a_file_that_is_gone_is_not_missed,
                                        clean, clean),
        cmocka_unit_test_setup_teardown(
            a_bit_in_a_new_record_is_noticed_whatever_its_size, clean, clean),
        cmocka_unit_test_setup_teardown(what_is_being_written_is_no_damage, clean, clean),
        cmocka_unit_test_setup_teardown(the_newest_file_is_sound_whatever_was_written,
                                        clean, clean),
        cmocka_unit_test_setup_teardown(an_older_copy_is_noticed_though_writes_go_on,
                                        clean, clean),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
