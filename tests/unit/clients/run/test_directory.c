/* SPDX-License-Identifier: MIT */
/*
 * The rule of `rqlite-run --dir`, checked by the model in directory/. TMPDIR chooses the file
 * system. With the arguments SEED BARRIERS, it runs only that.
 */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "core/base/fnv.h"
#include "tests/lib/unit_tiers.h"
#include "tests/unit/clients/run/directory/model.h"
#include "version.h"

enum { BARRIERS = 2000, MUTANT_BARRIERS = 20000, AUDIT_MS = 10000 };

/* Returns the exit status of a process of its own. */
static int run(uint64_t seed, uint64_t barriers, const char *mutant)
{
    int status;

    fflush(NULL);
    const pid_t child = fork();

    if (child == 0) {
        char directory[] = "model.XXXXXX";

        EXPECT(mkdtemp(directory) && !chdir(directory));
        if (mutant) setenv("PAGES_MUTATION", mutant, 1);
        struct model *m = model_start(seed);

        program_run(m, barriers);
        model_stop(m);
        _exit(0);
    }
    EXPECT(waitpid(child, &status, 0) == child);
    return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

static void fixed_seeds_pass(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 2; seed++)
        assert_int_equal(run(seed, BARRIERS, NULL), 0);
}

static void seeds_of_the_commit_pass(void **state)
{
    const uint32_t seed = (uint32_t)fnv_text(FNV_BEGIN, RQ_COMMIT);

    (void)state;
    for (uint64_t i = 0; i < 2; i++)
        if (run(seed + i, BARRIERS, NULL))
            fail_msg("seed %llu", (unsigned long long)(seed + i));
}

static void a_seed_passes_where_leases_are_refused(void **state)
{
    (void)state;
    assert_int_equal(run(3, BARRIERS / 20, "lease"), 0);
}

static void each_broken_rule_is_caught(void **state)
{
    static const char *const RULES[] = {"rounds",       "undo",        "open-file",
                                        "mapped-file",  "closed-file", "synced-file",
                                        "sync-all",     "lag",         "open-mode",
                                        "opening",      "tripwire",    "truncating-open",
                                        "hard-links",   "file-watch",  "outside-close",
                                        "outside-link", "mapped-log"};

    (void)state;
    for (size_t i = 0; i < sizeof RULES / sizeof *RULES; i++)
        if (run(1, MUTANT_BARRIERS, RULES[i]) != MODEL_FAILED) fail_msg("%s", RULES[i]);
}

/* --- single cases --- */

static int start(void **state)
{
    *state = model_start(1);
    return 0;
}

static int teardown(void **state)
{
    model_stop(*state);
    return 0;
}

static void expect_one_audit_difference(struct model *m)
{
    model_wait(m, AUDIT_MS);
    model_check_all(m);
    model_wait(m, AUDIT_MS);
    assert_int_equal(m->audit_differences, 1);
}

static void the_audit_finds_a_store_of_another_process(void **state)
{
    struct model *m = *state;

    program_put(m, "own/f", 1, 3ULL * BLOCK);
    const int fd = open("own/f", O_RDWR);
    uint8_t *mapping =
        mmap(NULL, 3ULL * BLOCK, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);

    mapping[2ULL * BLOCK] = 2;
    assert_true(model_barrier(m));
    /* The launcher wrongly concludes that the file has no writer. */
    tree_settle(&m->owner->tree, tree_find(&m->owner->tree, m->owner->tree.root, "f"));
    mapping[2ULL * BLOCK] = 3;
    expect_one_audit_difference(m);
    munmap(mapping, 3ULL * BLOCK);
    close(fd);
}

static void the_audit_finds_a_change_through_an_outside_link(void **state)
{
    struct model *m = *state;

    program_put(m, "own/f", 1, 10);
    assert_int_equal(link("own/f", "out/f"), 0);
    assert_true(model_barrier(m));
    assert_int_equal(chmod("out/f", 0600), 0);
    expect_one_audit_difference(m);
}

static void the_audit_finds_a_name_without_an_event(void **state)
{
    struct model *m = *state;
    char events[4096];

    assert_int_equal(mkdir("own/d", 0700) | mkdir("own/d/e", 0700), 0);
    assert_true(read(m->owner->tree.inotify, events, sizeof events) > 0);
    expect_one_audit_difference(m);
}

static void the_audit_ignores_changes_whose_events_are_on_their_way(void **state)
{
    struct model *m = *state;

    program_put(m, "own/f", 1, 10);
    for (int ms = 0; ms < AUDIT_MS; ms += 100) {
        m->now_ms += 100;
        assert_true(model_barrier(m));
        const int fd = open("own/f", O_WRONLY | O_APPEND);

        assert_int_equal(write(fd, "x", 1), 1);
        close(fd);
        assert_false(audit_tick(&m->owner->audit, &m->owner->barrier));
    }
    assert_true(m->owner->audit.passes > 0);
}

static void expect_a_cheap_log(struct model *m, int access)
{
    program_put(m, "own/log", 1, 8ULL * KERNEL_PAGE);
    const int fd = program_open(m, "own/log", access | O_APPEND);

    assert_true(model_barrier(m));
    for (int i = 0; i < 10; i++) {
        program_write(fd, 2, 100);
        program_sync(m, fd);
        assert_in_range(m->owner->barrier.done_bytes, 100, BLOCK + KERNEL_PAGE);
        assert_true(model_barrier(m));
        assert_int_equal(m->owner->barrier.done_bytes, 0);
    }
    close(fd);
}

static void a_log_costs_what_it_gains(void **state)
{
    expect_a_cheap_log(*state, O_WRONLY);
}

static void a_log_that_is_also_open_for_reading_costs_what_it_gains(void **state)
{
    expect_a_cheap_log(*state, O_RDWR);
}

/* Only a lease can make it count as unchanged. */
static void a_file_gets_no_lease_while_another_process_keeps_opening_it(void **state)
{
    struct model *m = *state;
    const struct tree *tree = &m->owner->tree;

    for (int i = 0; i < 20; i++) {
        const int fd = open("own/f", O_WRONLY | O_CREAT | O_NONBLOCK, 0644);

        if (i > 0) program_write(fd, i, (size_t)i * BLOCK / 2);
        close(fd);
        model_wait(m, 500);
        model_check_all(m);
        assert_int_not_equal(tree_find(tree, tree->root, "f")->file->state,
                             STATE_UNCHANGED);
    }
    model_wait(m, 3000);
    assert_int_equal(tree_find(tree, tree->root, "f")->file->state, STATE_UNCHANGED);
}

static void a_log_that_another_process_has_just_created_becomes_cheap(void **state)
{
    struct model *m = *state;

    close(open("own/log", O_WRONLY | O_CREAT, 0644));
    const int fd = program_open(m, "own/log", O_WRONLY | O_APPEND);

    program_write(fd, 1, 8ULL * KERNEL_PAGE);
    model_wait(m, AUDIT_MS);
    assert_true(file_state_only_appends(
        tree_find(&m->owner->tree, m->owner->tree.root, "log")->file->state));
    close(fd);
}

enum { LIMIT_BYTES = 6 * BLOCK };

static uint64_t stored_bytes(const struct model *m, const char *name)
{
    const struct tree *tree = &m->owner->tree;
    const struct entry *entry = tree_find(tree, tree->root, name)->entry;

    return entry ? entry_find(&m->cluster.entries, entry->number)->data.size : 0;
}

static enum err commit(struct model *m)
{
    struct why why;

    return barrier_run(&m->owner->barrier, &why) == VERDICT_PASS ? ERR_OK : why.code;
}

/* The cluster gets its first five blocks. */
static int open_beyond_the_limit(struct model *m)
{
    const int fd = program_open(m, "own/upload", O_WRONLY | O_CREAT);

    m->owner->barrier.options.max_bytes = LIMIT_BYTES;
    program_write(fd, 1, 5ULL * BLOCK);
    assert_true(model_barrier(m));
    program_write(fd, 2, 5ULL * BLOCK);
    assert_int_equal(commit(m), ERR_OK);
    assert_int_equal(stored_bytes(m, "upload"), 5 * BLOCK);
    return fd;
}

static void an_open_file_beyond_the_limit_holds_back_no_other_file(void **state)
{
    struct model *m = *state;
    const int log = program_open(m, "own/log", O_WRONLY | O_CREAT | O_APPEND);
    const int closed = program_open(m, "own/closed", O_WRONLY | O_CREAT);
    const int more = program_open(m, "own/more", O_WRONLY | O_CREAT);
    const int fd = open_beyond_the_limit(m);

    assert_true(model_count_warnings("upload is not replicated") > 0);
    program_write(log, 3, 100);
    model_wait(m, AUDIT_MS);
    assert_int_equal(stored_bytes(m, "log"), 100);
    program_write(closed, 4, 3ULL * BLOCK);
    close(closed);
    assert_int_equal(commit(m), ERR_OK);
    assert_int_equal(stored_bytes(m, "closed"), 3 * BLOCK);
    program_write(more, 4, 4ULL * BLOCK);
    close(more);
    assert_int_equal(commit(m), ERR_NO_SPACE);
    program_rename(m, "own/upload", "out/upload", 0);
    program_rename(m, "own/more", "out/more", 0);
    close(fd);
    close(log);
    assert_true(model_barrier(m));
    assert_int_equal(m->audit_differences, 0);
}

static void an_open_file_catches_up_once_it_fits(void **state)
{
    struct model *m = *state;

    program_put(m, "own/old", 1, BLOCK);
    const int fd = open_beyond_the_limit(m);

    assert_int_equal(ftruncate(fd, LIMIT_BYTES), 0);
    assert_int_equal(commit(m), ERR_OK);
    program_rename(m, "own/old", "out/old", 0);
    assert_true(model_barrier(m));
    model_check_all(m);
    close(fd);
}

static void a_sync_close_or_rename_makes_an_open_file_count(void **state)
{
    enum { SYNC, SYNC_ALL, RENAME, CLOSE, CALLS };
    struct model *m = *state;
    struct barrier *b = &m->owner->barrier;

    for (int call = 0; call < CALLS; call++) {
        const int fd = open_beyond_the_limit(m);

        if (call == SYNC) barrier_include(b, tree_find(b->tree, b->tree->root, "upload"));
        if (call == SYNC_ALL) barrier_include_open(b);
        if (call == RENAME) program_rename(m, "own/upload", "own/done", 0);
        if (call == CLOSE) close(fd);
        assert_int_equal(commit(m), ERR_NO_SPACE);
        assert_int_equal(commit(m), ERR_NO_SPACE);
        program_rename(m, call == RENAME ? "own/done" : "own/upload", "out/f", 0);
        if (call != CLOSE) close(fd);
        assert_true(model_barrier(m));
    }
}

static void a_restore_pauses_the_background_for_two_leases_at_most(void **state)
{
    struct model *m = *state;
    const int64_t version = m->cluster.version;
    char path[32];

    barrier_expect_restore(&m->owner->barrier);
    for (int i = 1; i <= 2 * LEASE_MS / 500; i++) {
        assert_int_equal(m->cluster.version, version);
        snprintf(path, sizeof path, "own/%d", i);
        assert_int_equal(mkdir(path, 0700), 0);
        model_wait(m, 500);
    }
    model_check_all(m);
}

static void keep_changing(void *model)
{
    static unsigned n;
    struct model *m = model;
    const int fd = open("own/f", O_WRONLY);

    program_write(fd, (int)(++n % 200), 1);
    close(fd);
    m->cluster.interfere = keep_changing;
}

static void a_barrier_that_finds_no_quiet_moment_warns(void **state)
{
    struct model *m = *state;
    struct why why;

    program_put(m, "own/f", 255, 1);
    m->cluster.interfere = keep_changing;
    m->cluster.context = m;
    assert_int_equal(barrier_run(&m->owner->barrier, &why), VERDICT_PASS);
    assert_int_equal(model_count_warnings("faster than they can be read"), 1);
}

/* Only reading a file can make it count as unchanged, and only while it has no writer. */
static void no_event_hides_a_write(void **state)
{
    (void)state;
    for (enum file_state from = 0; from < FILE_STATES; from++)
        for (enum file_event event = 0; event < FILE_EVENTS; event++) {
            const enum file_state to = file_state_next(from, event);

            if (event != EVENT_READ &&
                (file_state_is_written(from) || event <= EVENT_FORGET))
                assert_true(file_state_is_written(to));
            if (to == STATE_UNCHANGED)
                assert_true(from == to || (from == STATE_CLOSED && event == EVENT_READ));
            if (file_state_changes_in_place(from) && event != EVENT_NO_WRITER &&
                event != EVENT_ONLY_APPENDERS)
                assert_true(file_state_changes_in_place(to));
        }
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, start, teardown)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fixed_seeds_pass),
        cmocka_unit_test(seeds_of_the_commit_pass),
        cmocka_unit_test(a_seed_passes_where_leases_are_refused),
        SOAK(cmocka_unit_test(each_broken_rule_is_caught)),
        cmocka_unit_test(no_event_hides_a_write),
        CASE(the_audit_finds_a_store_of_another_process),
        CASE(the_audit_finds_a_change_through_an_outside_link),
        CASE(the_audit_finds_a_name_without_an_event),
        CASE(the_audit_ignores_changes_whose_events_are_on_their_way),
        CASE(a_log_costs_what_it_gains),
        CASE(a_log_that_is_also_open_for_reading_costs_what_it_gains),
        CASE(a_file_gets_no_lease_while_another_process_keeps_opening_it),
        CASE(a_log_that_another_process_has_just_created_becomes_cheap),
        CASE(an_open_file_beyond_the_limit_holds_back_no_other_file),
        CASE(an_open_file_catches_up_once_it_fits),
        CASE(a_sync_close_or_rename_makes_an_open_file_count),
        CASE(a_restore_pauses_the_background_for_two_leases_at_most),
        CASE(a_barrier_that_finds_no_quiet_moment_warns),
    };

    umask(022);
    if (argc == 3)
        return run(strtoull(argv[1], NULL, 10), strtoull(argv[2], NULL, 10), NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
