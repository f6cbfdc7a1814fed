/* SPDX-License-Identifier: MIT */
/* Checks the plans of startup for every combination of a few representative values of each fact. */
#include "tests/lib/rule_mutants.h"

#define RESTART_RULE(name) rule_holds(name)
#include "core/node/startup/restart_plan.c" /* NOLINT(bugprone-suspicious-include) */

static const uint64_t LISTED = 0x1111111111111110, FLIPPED = 0x1111111111111910,
                      OTHER = 0x2222222222222220;

/* Takes one digit of a number with mixed radixes. */
static unsigned pick(uint64_t *code, unsigned n)
{
    unsigned digit = *code % n;

    *code /= n;
    return digit;
}

static struct restart_members pick_members(uint64_t *code)
{
    const struct restart_members all[] = {{0},
                                          {true, false, true, LISTED},
                                          {true, true, true, LISTED},
                                          {true, true, false, 0}};

    return all[pick(code, 4)];
}

static struct restart_position pick_position(uint64_t *code)
{
    const struct restart_position all[] = {{0, 0}, {15, 2}, {30, 3}};

    return all[pick(code, 3)];
}

/* False once the code is beyond the last combination. */
static bool pick_facts(struct restart_facts *f, uint64_t code, bool log_is_open)
{
    *f = (struct restart_facts){.log_is_open = log_is_open, .lost_from = 11};
    f->voted_for_other = pick(&code, 2);
    f->log_existed = pick(&code, 2);
    f->recorded = pick_members(&code);
    if (!log_is_open) {
        f->has_directory_id = pick(&code, 2);
        f->in_snapshot = pick_members(&code);
        return code == 0;
    }
    f->replayed = pick_members(&code);
    f->accepts_loss = pick(&code, 2);
    f->snapshot =
        pick(&code, 2) ? (struct restart_position){10, 2} : (struct restart_position){0};
    f->is_recovered = pick(&code, 2);
    f->recovered_at = 20;
    f->has_later_snapshots = pick(&code, 2);
    f->lost_from *= pick(&code, 2);
    unsigned foreign = pick(&code, 3);

    f->log_is_foreign = foreign > 0;
    f->log_is_older = foreign > 1;
    f->first = f->snapshot.index + 1;
    f->last = pick(&code, 2) ? (struct restart_position){20, 2} : f->snapshot;
    f->stored_last = f->last.index;
    f->owed = pick_position(&code);
    f->applied = pick_position(&code);
    f->term = (const uint64_t[]){0, 3}[pick(&code, 2)];
    f->directory = (const uint64_t[]){0, LISTED, FLIPPED, OTHER}[pick(&code, 4)];
    return code == 0;
}

static const char *check_refetch(const struct restart_facts *f,
                                 const struct restart_plan *p)
{
    const struct restart_members *m =
        f->recorded.is_known ? &f->recorded : &f->in_snapshot;

    if ((p->verdict == RESTART_REFETCH) != (m->has_other_voters || f->voted_for_other))
        return "lost entries need other voters, and only those";
    if (p->verdict == RESTART_REFETCH && !f->log_existed && !f->has_directory_id &&
        f->in_snapshot.directory && p->identity != RESTART_NEW_ID)
        return "a new log passes for the one that voted";
    if (p->identity != RESTART_KEEP_ID &&
        (f->log_existed || f->has_directory_id || !f->in_snapshot.directory))
        return "it gives up its ID without need";
    return NULL;
}

static const char *check_entries(const struct restart_facts *f,
                                 const struct restart_plan *p,
                                 const struct restart_members *m)
{
    bool is_old_copy = m->is_known && f->applied.index > f->last.index;

    if (f->log_is_foreign && !f->accepts_loss) return "it starts with a foreign log";
    if (!f->is_recovered && p->owed.index < f->owed.index)
        return "it forgets what it owes";
    if (is_old_copy && !f->accepts_loss && p->owed.index < f->applied.index)
        return "it may elect a leader without entries that it applied";
    if (p->owed.index > f->owed.index && !p->forsakes_votes)
        return "it may vote twice in a term";
    if (p->owed.index > f->owed.index && !m->has_other_voters && !f->voted_for_other)
        return "it waits for entries that nobody has";
    if (f->term < f->snapshot.term &&
        (!p->forsakes_votes || p->known_term < f->snapshot.term))
        return "its term is older than its snapshot";
    if (f->lost_from && !f->accepts_loss && f->recorded.is_known &&
        !p->uses_recorded_members)
        return "it counts a quorum of outdated members";
    if (f->accepts_loss && (f->lost_from || f->log_is_older) && !p->saves_log)
        return "a recovery drops entries without a copy";
    if ((is_old_copy || p->saves_log) && p->leftovers == RESTART_DELETE_LEFTOVERS)
        return "it deletes snapshots that may have lost entries";
    return NULL;
}

static const char *check_start(const struct restart_facts *f,
                               const struct restart_plan *p)
{
    const struct restart_members *m =
        p->uses_recorded_members ? &f->recorded : &f->replayed;

    if (p->verdict != RESTART_START) {
        if (f->accepts_loss) return "it refuses a recovery";
        return f->log_is_foreign || f->applied.index > f->last.index
                   ? NULL
                   : "it refuses an intact directory";
    }
    if (f->has_later_snapshots && m->is_voter && !m->has_other_voters &&
        p->leftovers != RESTART_SAVE_LEFTOVERS)
        return "a sole voter does not save newer snapshots";
    if (f->directory == OTHER && p->identity != RESTART_KEEP_ID)
        return "another directory takes the member's ID";
    if (f->log_existed && m->directory && f->directory != OTHER && p->directory != LISTED)
        return "a member loses its ID";
    if (p->is_fresh && (f->last.index || f->term))
        return "a used directory passes for empty";
    if (p->is_fresh != (p->identity == RESTART_NEW_ID && !f->last.index && !f->term &&
                        !p->forsakes_votes))
        return "it misjudges whether the directory is new";
    if (f->directory == LISTED && p->identity != RESTART_KEEP_ID)
        return "it rewrites an intact ID";
    return check_entries(f, p, m);
}

static const char *check_database(void)
{
    for (uint64_t i = 0; i < 27; i++) {
        uint64_t code = i;
        enum restart_snapshot snapshot = pick(&code, 3);
        enum restart_file file = pick(&code, 3);
        enum restart_spare spare = pick(&code, 3);
        enum restart_source source = restart_plan_database(snapshot, file, spare);
        bool uses_file =
            source == RESTART_FROM_FILE || source == RESTART_FROM_UNCHECKED_FILE;

        if (uses_file && file != RESTART_FILE_MATCHES) return "it uses another file";
        if (source == RESTART_EXAMINE_FILE && file != RESTART_FILE_UNEXAMINED)
            return "it loops";
        if (snapshot == RESTART_READABLE && source != RESTART_EXAMINE_FILE &&
            source != (file == RESTART_FILE_MATCHES ? RESTART_FROM_FILE
                                                    : RESTART_FROM_SNAPSHOT))
            return "it does not use a readable snapshot";
        if (source == RESTART_FROM_UNCHECKED_FILE && spare != SPARE_NONE)
            return "it prefers unchecked data to checked ones";
        if ((source == RESTART_FROM_EMPTY) != (snapshot == RESTART_NO_SNAPSHOT))
            return "it takes an empty database for the snapshot";
    }
    return NULL;
}

static const char *explore(void)
{
    const char *violation = check_database();
    struct restart_facts f;

    for (int is_open = 0; is_open < 2; is_open++) {
        for (uint64_t code = 0; !violation && pick_facts(&f, code, is_open); code++) {
            const struct restart_plan p = restart_plan_log(&f);

            violation = is_open ? check_start(&f, &p) : check_refetch(&f, &p);
        }
    }
    return violation;
}

static void every_plan_is_safe_and_every_rule_is_needed(void **state)
{
    (void)state;
    rules_check(explore, 13);
}

/* A voter of three, with a snapshot at 10 and entries up to 20. */
static struct restart_facts intact(void)
{
    const struct restart_members members = {true, true, true, LISTED};

    return (struct restart_facts){.snapshot = {10, 2},
                                  .log_is_open = true,
                                  .log_existed = true,
                                  .has_directory_id = true,
                                  .first = 11,
                                  .stored_last = 20,
                                  .last = {20, 2},
                                  .applied = {20, 2},
                                  .term = 2,
                                  .directory = LISTED,
                                  .in_snapshot = members,
                                  .replayed = members,
                                  .recorded = members};
}

/* Asserts a condition on the plan p, after these assignments to the facts f. */
#define PLAN(condition, ...)                                                             \
    do {                                                                                 \
        struct restart_facts f = intact();                                               \
        __VA_ARGS__;                                                                     \
        const struct restart_plan p = restart_plan_log(&f);                              \
        assert_true(condition);                                                          \
    } while (0)

static void a_recovery_forgives_only_entries_owed_to_the_old_cluster(void **state)
{
    static const struct {
        struct restart_position owed;
        bool is_forgiven;
    } rows[] = {{{30, TERM_STEP - 1}, true},
                {{30, TERM_STEP}, false},
                {{8, TERM_STEP}, true},
                {{9, TERM_STEP}, false},
                {{0, TERM_STEP}, false}};

    (void)state;
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        for (int recovered = 0; recovered < 2; recovered++)
            PLAN(p.owed.term == (recovered && rows[i].is_forgiven ? 0 : f.owed.term),
                 f.owed = rows[i].owed, f.term = TERM_STEP + 1, f.recovered_at = 9,
                 f.is_recovered = recovered);
}

static void recorded_members_count_only_where_entries_are_missing(void **state)
{
    const struct restart_position owed = {30, 2};

    (void)state;
    PLAN(p.uses_recorded_members, f.owed = owed, f.stored_last = 10);
    PLAN(!p.uses_recorded_members, f.owed = owed, f.stored_last = 11);
    PLAN(!p.uses_recorded_members, f.owed = f.snapshot, f.stored_last = 10);
    PLAN(!p.uses_recorded_members, f.lost_from = 15, f.accepts_loss = true);
    PLAN(!p.uses_recorded_members, f.lost_from = 15, f.recorded.is_known = false);
}

static void an_applied_entry_that_the_log_lacks_is_owed(void **state)
{
    (void)state;
    PLAN(!p.lacks_applied && !p.forsakes_votes && !p.owed.index, f.applied = f.last);
    PLAN(p.verdict == RESTART_START && p.is_rolled_back && p.lost_from == 21,
         f.applied.index = 25);
    PLAN(p.lost_from == 15 && p.known_term == 3, f.applied.index = 15,
         f.applied.term = 3);
    PLAN(!p.lacks_applied, f.applied.index = 25, f.applied.term = 1);
    PLAN(!p.lacks_applied, f.applied.index = 10, f.applied.term = 3);
    PLAN(!p.lacks_applied, f.applied.index = 25, f.replayed.is_known = false);
    PLAN(!p.forsakes_votes, f.applied.index = 25, f.owed = f.applied);
}

static void files_are_saved_only_if_they_may_be_the_last_copy(void **state)
{
    (void)state;
    PLAN(p.leftovers == RESTART_DELETE_LEFTOVERS, f.has_later_snapshots = true);
    PLAN(p.leftovers == RESTART_SAVE_LEFTOVERS,
         f.has_later_snapshots = f.accepts_loss = true);
    PLAN(p.leftovers == RESTART_DELETE_LEFTOVERS && !p.saves_log, f.accepts_loss = true);
    PLAN(!p.saves_log, f.accepts_loss = f.log_is_foreign = true);
}

static void a_corrupt_snapshot_is_replaced_from_the_best_source(void **state)
{
    static const enum restart_source sources[3][3] = {
        [SPARE_NONE] = {RESTART_EXAMINE_FILE, RESTART_FROM_UNCHECKED_FILE,
                        RESTART_NO_SOURCE},
        /* The caller then sets the snapshots aside. */
        [SPARE_LOG] = {RESTART_NO_SOURCE, RESTART_NO_SOURCE, RESTART_NO_SOURCE},
        [SPARE_OTHERS] = {RESTART_FROM_LEADER, RESTART_FROM_LEADER, RESTART_FROM_LEADER}};

    (void)state;
    for (int spare = 0; spare < 3; spare++)
        for (int file = 0; file < 3; file++)
            assert_int_equal(restart_plan_database(RESTART_UNREADABLE, file, spare),
                             sources[spare][file]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_recovery_forgives_only_entries_owed_to_the_old_cluster),
        cmocka_unit_test(recorded_members_count_only_where_entries_are_missing),
        cmocka_unit_test(an_applied_entry_that_the_log_lacks_is_owed),
        cmocka_unit_test(files_are_saved_only_if_they_may_be_the_last_copy),
        cmocka_unit_test(a_corrupt_snapshot_is_replaced_from_the_best_source),
        cmocka_unit_test(every_plan_is_safe_and_every_rule_is_needed)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
