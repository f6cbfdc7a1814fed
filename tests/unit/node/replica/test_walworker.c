/* SPDX-License-Identifier: MIT */
/* What waits for the log's disk, and what must not leave before. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "core/base/list.h"
#include "core/node/replica/walworker.h"
#include "core/raft/wal/synced.h"
#include "tests/lib/faulty_io.c"

static enum err nothing(const struct raft_entry *e, void *arg, struct why *why)
{
    (void)e;
    (void)arg;
    return why_set(why, ERR_CORRUPT, "the log was empty");
}

static struct wal_job *vote_for(const char *id, uint64_t term)
{
    struct raft_message answer = {
        .type = RAFT_MSG_VOTE_REPLY, .term = term, .granted = true};
    struct raft_effects fx = {.ticket = 1,
                              .save_hard = true,
                              .term = term,
                              .vote = id,
                              .send_after = &answer,
                              .n_send_after = 1};
    struct wal_job *j = walworker_persist_job(&fx, NULL);

    assert_non_null(j);
    return j;
}

/* The at-th thing that the disk is asked for finds it full.  False: it took fewer. */
static bool vote_when_full(uint64_t at, unsigned *waited)
{
    struct faulty *disk = faulty_new();
    struct wal_options o = {.io = faulty_io(disk), .dir = "d"};
    struct wal_found found;
    struct wal *w;
    struct why why;
    struct wal_job *j = vote_for("two", 5);
    struct mail *jobs = &j->mail;
    uint64_t before;
    bool reached;
    enum err e;

    if (wal_open(&w, &o, &found, nothing, NULL, &why)) fail_msg("%s", why.text);
    before = faulty_ops(disk);
    faulty_fail_at(disk, at, ERR_NO_SPACE);
    e = walworker_run(w, jobs, &why);
    reached = faulty_ops(disk) >= before + at;
    if (!reached) faulty_spare(disk);
    if (e == ERR_NO_SPACE) { /* with its answer */
        assert_ptr_equal(walworker_waiting(&jobs), &j->mail);
        assert_null(jobs);
        jobs = &j->mail;
        e = walworker_run(w, jobs, &why);
        assert_int_equal(e, ERR_OK);
        ++*waited;
    }
    assert_null(walworker_waiting(&jobs));
    assert_int_equal(j->why.code, e);
    wal_close(w);
    if (!e) { /* also where damage to the log does not reach it */
        struct synced s;

        synced_open(&s, faulty_io(disk), "d");
        assert_string_equal(s.to.vote, "two");
        synced_close(&s, faulty_io(disk));
    }
    walworker_free_job(j);
    faulty_free(disk);
    return reached;
}

static void a4_a_vote_is_answered_when_there_was_room_to_keep_it(void **state)
{
    unsigned waited = 0;
    uint64_t at = 1;

    (void)state;
    while (vote_when_full(at, &waited)) at++;
    assert_int_equal(at, 5);     /* two files are written and synced */
    assert_int_equal(waited, 3); /* after the log's own sync nobody knows what it holds */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a4_a_vote_is_answered_when_there_was_room_to_keep_it),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
