/* SPDX-License-Identifier: MIT */
/* Which entry ended a process, as the next one finds it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/base/io.h"
#include "core/fsm/apply/blame.h"

static char dir[] = "blame-XXXXXX";

static int setup(void **state)
{
    (void)state;
    memcpy(dir, "blame-XXXXXX", sizeof dir);
    return mkdtemp(dir) ? 0 : -1;
}

static int teardown(void **state)
{
    char path[64];

    (void)state;
    snprintf(path, sizeof path, "%s/applied", dir);
    unlink(path);
    return rmdir(dir);
}

/* The log ends at 90. */
static struct blame *begin(const char *version)
{
    struct blame *b;
    struct why why;

    if (blame_open(&b, io_real(), dir, version, 90, &why)) fail_msg("%s", why.text);
    return b;
}

static int deeper(volatile char *from)
{
    volatile char here[4096];

    here[0] = *from;
    return here[0] ? 0 : deeper(here) + here[0];
}

static void *apply(void *how)
{
    struct blame *b = begin("v1");
    volatile char c = 0;

    blame_watch(b);
    blame_at(b, 7, 3);
    switch (*(const char *)how) {
    case 'a': abort();
    case 'd': return (void *)(intptr_t)deeper(&c);
    case 'k': kill(getpid(), SIGKILL); break;
    case 'o': kill(getpid(), SIGSEGV); break; /* somebody else's */
    case 'e': blame_endless(b); _exit(0);
    default: (void)raise(SIGSEGV);
    }
    for (;;) pause();
}

/* A process ends while a thread of its own applies entry 7. */
static int end(const char *how)
{
    pid_t child = fork();
    int status;

    if (child == 0) {
        pthread_t t;

        for (int i = 1; i < 32; i++) signal(i, SIG_DFL); /* cmocka has its own */
        if (pthread_create(&t, NULL, apply, (void *)(uintptr_t)how) == 0)
            pthread_join(t, NULL);
        _exit(1);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
}

static uint64_t suspect(void)
{
    struct blame *b = begin("v1");
    uint64_t index = blame_suspect(b);

    blame_close(b);
    return index;
}

static void a1_a_crash_is_put_down_to_its_entry(void **state)
{
    static const struct {
        const char *how;
        int signal;
        uint64_t suspect;
    } cases[] = {{"a", SIGABRT, 7}, {"deep", SIGSEGV, 7}, {"segv", SIGSEGV, 7},
                 {"endless", 0, 7}, {"kill", SIGKILL, 0}, {"other", SIGSEGV, 0}};

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct blame *b;

        assert_int_equal(end(cases[i].how), cases[i].signal);
        assert_int_equal(suspect(), cases[i].suspect);
        b = begin("v1");
        blame_applied(b, 7, 3); /* it was not its fault */
        blame_close(b);
        assert_int_equal(suspect(), 0);
    }
}

static void a1_what_has_crashed_twice_is_not_tried_again(void **state)
{
    struct blame *b;
    struct why why;

    (void)state;
    b = begin("v1"); /* whose log may have been applied by an earlier version */
    assert_false(blame_never_applied(b, 90));
    assert_true(blame_never_applied(b, 91));
    blame_close(b);
    end("segv");
    b = begin("v1");
    assert_int_equal(blame_culprit(b), 0);
    assert_false(blame_is_sure(b, 7, 3, &why));
    blame_close(b);
    end("abort");
    b = begin("v1");
    assert_int_equal(blame_culprit(b), 7);
    assert_true(blame_is_sure(b, 7, 3, &why));
    assert_string_equal(why.text, "it has crashed this process twice");
    assert_false(blame_is_sure(b, 8, 3, &why));
    assert_false(blame_is_sure(b, 7, 4, &why));
    blame_close(b);
    b = begin("v2"); /* which may be mended */
    assert_int_equal(blame_culprit(b), 0);
    assert_int_equal(blame_suspect(b), 7);
    blame_close(b);
}

static void the_highest_entry_ever_applied_is_known(void **state)
{
    uint64_t index, term;
    struct blame *b;

    (void)state;
    assert_int_equal(blame_open(&b, io_real(), dir, "v1", 0, NULL), ERR_OK);
    blame_applied(b, 5, 3);
    blame_applied(b, 3, 2); /* a replay */
    blame_applied(b, 6, 0); /* a snapshot */
    blame_last(b, &index, &term);
    assert_int_equal(index, 0);
    blame_close(b);
    b = begin("v1");
    blame_last(b, &index, &term);
    assert_int_equal(index, 5);
    assert_int_equal(term, 3);
    assert_false(blame_never_applied(b, 6));
    assert_true(blame_never_applied(b, 7));
    blame_close(b);
}

static const char *mounted;

static void say_mounted(struct io_file *f, char out[MOUNT_ID + 1])
{
    (void)f;
    snprintf(out, MOUNT_ID + 1, "%s", mounted);
}

/* What the last run has noted may be lost, although the machine has not been restarted. */
static void a1_notes_of_another_mount_are_not_all_there(void **state)
{
    static const struct {
        const char *before, *after;
        bool sure;
    } cases[] = {{"one", "one", true}, {"one", "two", false}, {"", "", false}};
    struct io_ops ops = *io_real()->ops;
    struct io io = {.ops = &ops};

    (void)state;
    ops.mount_id = say_mounted;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char path[64];
        struct blame *b;

        mounted = cases[i].before;
        assert_int_equal(blame_open(&b, &io, dir, "v1", 0, NULL), ERR_OK);
        blame_applied(b, 5, 3);
        blame_close(b);
        mounted = cases[i].after;
        assert_int_equal(blame_open(&b, &io, dir, "v1", 90, NULL), ERR_OK);
        assert_int_equal(blame_never_applied(b, 6), cases[i].sure);
        assert_true(blame_never_applied(b, 91));
        blame_close(b);
        snprintf(path, sizeof path, "%s/applied", dir);
        unlink(path);
    }
}

static void a_damaged_file_is_not_believed(void **state)
{
    struct blame *b;
    char path[64];
    FILE *f;

    (void)state;
    snprintf(path, sizeof path, "%s/applied", dir);
    for (long at = 0; at < 24; at += 8) {
        assert_int_equal(blame_open(&b, io_real(), dir, "v1", 0, NULL), ERR_OK);
        blame_applied(b, 5, 3);
        blame_close(b);
        f = fopen(path, "r+");
        assert_non_null(f);
        fseek(f, at, SEEK_SET);
        fputc(4, f);
        fclose(f);
        b = begin("v1");
        assert_false(blame_never_applied(b, 90)); /* as far as anybody knows */
        blame_close(b);
        unlink(path);
    }
}

int main(void)
{
#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(a1_a_crash_is_put_down_to_its_entry),
        CASE(a1_what_has_crashed_twice_is_not_tried_again),
        CASE(the_highest_entry_ever_applied_is_known),
        CASE(a1_notes_of_another_mount_are_not_all_there),
        CASE(a_damaged_file_is_not_believed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
