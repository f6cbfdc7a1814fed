/* SPDX-License-Identifier: MIT */
/*
 * Tries every event, with every combination of facts, in every reachable state of a repair. The model
 * keeps its own record of what has happened, so it does not rely on the state under test.
 */
#include "tests/lib/rule_mutants.h"

#define REPAIR_RULE(name) rule_holds(name)
#include "core/node/repair/repair_state.c" /* NOLINT(bugprone-suspicious-include) */

struct world {
    struct repair_state repair;
    bool is_distrusted;  /* the database has been given up, and not replaced */
    bool own_data_spent; /* a rebuild was tried, or is known to be useless */
    bool was_outvoted, has_diverged, is_saved, is_disputed, is_on_trial;
};

enum { WORLDS = 1 << 14, FACTS = 1 << 7 };

static unsigned encode(const struct world *w)
{
    const struct repair_state *r = &w->repair;

    return r->phase | r->divergence << 3 | r->salvage << 5 | r->is_exhausted << 7 |
           w->is_distrusted << 8 | w->own_data_spent << 9 | w->was_outvoted << 10 |
           w->has_diverged << 11 | w->is_saved << 12 | w->is_on_trial << 13;
}

static bool is_transient(const struct repair_event *e)
{
    if (e->kind == REPAIR_ON_LOG_ERROR)
        return e->error == REPAIR_ERROR_IO || e->error == REPAIR_ERROR_RESOURCES;
    if (e->kind == REPAIR_ON_APPLY_ERROR)
        return !e->crashes && e->error != REPAIR_ERROR_TOO_NEW;
    return e->kind == REPAIR_ON_ABANDONED_ENTRY;
}

/* What the event shows, whatever the state machine makes of it. */
static void observe(struct world *w, const struct repair_event *e)
{
    bool is_rebuilding = repair_is_rebuilding(&w->repair),
         is_sound = w->repair.phase == REPAIR_SOUND;

    switch (e->kind) {
    case REPAIR_ON_DIVERGENCE:
        w->has_diverged = true;
        w->was_outvoted |= e->follows_sole_voter;
        break;
    case REPAIR_ON_SUPERSEDED:
        w->has_diverged = w->own_data_spent = true;
        w->was_outvoted |= e->is_forked;
        break;
    case REPAIR_ON_CORRUPTION: w->own_data_spent &= !(is_sound && e->is_trusted); break;
    case REPAIR_ON_SKIPPED_ENTRY: w->own_data_spent = false; break;
    case REPAIR_ON_NO_SNAPSHOT: w->own_data_spent = true; break;
    case REPAIR_ON_LOG_ERROR: w->own_data_spent |= !is_transient(e); break;
    case REPAIR_ON_APPLY_ERROR:
        w->own_data_spent |= e->crashes;
        w->own_data_spent &= e->error != REPAIR_ERROR_RESOURCES && !e->is_unlocated;
        break;
    case REPAIR_ON_ABANDONED_ENTRY: w->own_data_spent = !e->is_in_snapshot; break;
    case REPAIR_ON_SNAPSHOT_READ: w->own_data_spent |= is_rebuilding; break;
    case REPAIR_ON_SNAPSHOT_ERROR:
        if (is_rebuilding) w->own_data_spent = e->error != REPAIR_ERROR_RESOURCES;
        break;
    case REPAIR_ON_RESTORED: w->is_distrusted &= !e->is_trusted; break;
    case REPAIR_ON_OTHERS_SKIPPED: w->own_data_spent = w->was_outvoted = true; break;
    case REPAIR_ON_OUTVOTED: w->was_outvoted = true; break;
    case REPAIR_ON_SAVED: w->is_saved = true; break;
    case REPAIR_ON_DISPUTE: w->is_disputed = true; break;
    case REPAIR_ON_TRIAL_BEGUN: w->is_on_trial = true; break;
    case REPAIR_ON_TRIAL_ENDED: w->is_on_trial = false; break;
    default: break;
    }
}

static const char *check_action(const struct world *w, const struct repair_state *before,
                                const struct repair_event *e, struct repair_action a)
{
    bool gives_up_own = a.kind == REPAIR_REQUEST || a.kind == REPAIR_EXIT;

    if (gives_up_own && !w->own_data_spent) return "its own data were not tried first";
    if (a.kind == REPAIR_EXIT && is_transient(e)) return "it exits for a transient fault";
    if (a.kind == REPAIR_REQUEST && is_transient(e) && !a.retries)
        return "it waits for a snapshot that no node may have";
    if (a.kind == REPAIR_REBUILD && w->own_data_spent &&
        !(is_transient(e) && e->is_alone))
        return "it repeats a useless rebuild";
    if (a.kind == REPAIR_RECHECK && w->own_data_spent) return "it repeats a recheck";
    if (e->kind == REPAIR_ON_SNAPSHOT_ERROR && repair_is_recheck(before) &&
        repair_is_rebuilding(before) && a.kind != REPAIR_KEEP)
        return "it gives up what may be the last good copy";
    if (a.kind == REPAIR_SERVE && w->is_distrusted)
        return "it serves a database that it gave up";
    if (a.is_confirmed && before->phase != REPAIR_SOUND && a.kind != REPAIR_SERVE)
        return "a confirmation ends a repair";
    return NULL;
}

static bool is_fault(enum repair_phase phase, const struct repair_event *e)
{
    if (e->kind == REPAIR_ON_CORRUPTION) return phase == REPAIR_SOUND && e->is_trusted;
    if (e->kind == REPAIR_ON_SNAPSHOT_ERROR)
        return phase == REPAIR_REBUILD_DUE || phase == REPAIR_REBUILDING;
    return e->kind <= REPAIR_ON_SUPERSEDED && e->kind != REPAIR_ON_DISPUTE;
}

struct transition {
    enum repair_phase phase;
    enum repair_action_kind action;
};

/* The table of phases in [storage#repair]. The first row that matches decides. */
static struct transition expected_transition(const struct world *w,
                                             enum repair_phase phase,
                                             const struct repair_event *e)
{
#define ROW(condition, next, action)                                                     \
    if (condition) return (struct transition){next, action}
#define ON(event) (e->kind == REPAIR_ON_##event)
#define IN(name)  (phase == REPAIR_##name)
    const bool fault = is_fault(phase, e), rechecks = IN(RECHECK_DUE) || IN(RECHECKING);
    const bool reads = rechecks || IN(REBUILD_DUE) || IN(REBUILDING);
    const bool installed = ON(RESTORED) && e->is_trusted && !IN(SOUND);

    ROW(fault && !w->own_data_spent, REPAIR_REBUILD_DUE, REPAIR_REBUILD);
    ROW(fault && e->is_alone && is_transient(e), REPAIR_REBUILD_DUE, REPAIR_REBUILD);
    ROW(fault, REPAIR_REQUESTING, e->is_alone ? REPAIR_EXIT : REPAIR_REQUEST);
    ROW(ON(DISPUTE) && IN(SOUND) && !w->own_data_spent, REPAIR_RECHECK_DUE,
        REPAIR_RECHECK);
    ROW(ON(RETRY_TIMER) && IN(REQUESTING), REPAIR_REBUILD_DUE, REPAIR_RETRY);
    ROW(ON(REBUILD_STARTED) && reads, rechecks ? REPAIR_RECHECKING : REPAIR_REBUILDING,
        REPAIR_NOTHING);
    ROW(ON(SNAPSHOT_READ) && reads && e->is_trusted, phase, REPAIR_DISTRUST);
    ROW(ON(SNAPSHOT_ERROR) && rechecks, REPAIR_SOUND, REPAIR_KEEP);
    ROW(installed && (rechecks || IN(RECHECK_CATCHING_UP)), REPAIR_RECHECK_CATCHING_UP,
        REPAIR_CATCH_UP);
    ROW(installed, REPAIR_CATCHING_UP, REPAIR_CATCH_UP);
    ROW(ON(CAUGHT_UP) && (IN(CATCHING_UP) || IN(RECHECK_CATCHING_UP)), REPAIR_SOUND,
        REPAIR_SERVE);
    return (struct transition){phase, REPAIR_NOTHING};
}

static const char *check_transition(const struct world *w, enum repair_phase phase,
                                    const struct repair_event *e, struct repair_action a)
{
    const struct transition t = expected_transition(w, phase, e);

    if (t.phase != w->repair.phase || t.action != a.kind)
        return "it departs from the table of phases";
    if (a.retries && !is_transient(e)) return "it retries after a lasting fault";
    if (a.is_confirmed !=
        ((ON(CONFIRMED) && IN(SOUND)) || (a.kind == REPAIR_SERVE && e->is_alone)))
        return "it deletes the old files at the wrong time";
    return NULL;
}

static const char *check_service(const struct world *w, const struct repair_event *e)
{
    const struct repair_state *r = &w->repair;
    const bool has_data = e->is_trusted && !repair_is_catching_up(r);
    const bool may_leave = !e->is_alone && !repair_is_recheck(r);

    if (repair_is_sound(r, e->is_trusted) != (has_data && !w->is_on_trial))
        return "it serves at the wrong time";
    if (repair_needs_successor(r, *e, false) != (may_leave && !has_data))
        return "only a leader without usable data hands over at once";
    if (repair_needs_successor(r, *e, true) !=
        (may_leave && (!has_data || w->is_on_trial)))
        return "a leader on trial hands over after its wait";
    return NULL;
}

static enum repair_copy expected_copy(const struct world *w, const struct repair_event *e,
                                      enum repair_membership membership)
{
    if (w->is_saved) return REPAIR_COPY_NONE;
    if (w->was_outvoted || e->is_forked) return REPAIR_COPY_SURE;
    if (w->has_diverged || (e->is_trusted && w->is_disputed)) return REPAIR_COPY_IN_DOUBT;
    if (e->is_trusted && e->is_alone && membership != REPAIR_NOT_LISTED)
        return REPAIR_COPY_SURE;
    return e->is_trusted && membership == REPAIR_DROPPED ? REPAIR_COPY_IN_DOUBT
                                                         : REPAIR_COPY_NONE;
}

static const char *check_copy(const struct world *w, const struct repair_event *e)
{
    for (int membership = REPAIR_NOT_LISTED; membership <= REPAIR_DROPPED; membership++) {
        enum repair_copy copy = repair_copy_wanted(&w->repair, *e, membership);

        if (w->is_saved && copy != REPAIR_COPY_NONE) return "it saves its data twice";
        if (!w->is_saved && w->was_outvoted && copy != REPAIR_COPY_SURE)
            return "it loses acknowledged writes";
        if (!w->is_saved && w->has_diverged && copy == REPAIR_COPY_NONE)
            return "it loses data that differ from the majority's";
        if (copy != expected_copy(w, e, membership))
            return "it saves the wrong kind of copy";
    }
    return NULL;
}

static const char *step(struct world *w, const struct repair_event *e, unsigned *actions)
{
    const struct repair_state before = w->repair;

    observe(w, e);
    struct repair_action a = repair_next(&w->repair, *e);
    const char *violation = check_action(w, &before, e, a);

    if (!violation) violation = check_transition(w, before.phase, e, a);
    if (!violation) violation = check_service(w, e);
    *actions |= 1u << a.kind;
    w->is_distrusted |= a.kind == REPAIR_REBUILD || a.kind == REPAIR_REQUEST ||
                        a.kind == REPAIR_EXIT || a.kind == REPAIR_DISTRUST;
    if (a.is_confirmed)
        *w = (struct world){.repair = w->repair, .is_on_trial = w->is_on_trial};
    return violation ? violation : check_copy(w, e);
}

static struct repair_event event_of(unsigned code)
{
    unsigned facts = code % FACTS;

    return (struct repair_event){.kind = code / FACTS / REPAIR_ERRORS,
                                 .error = code / FACTS % REPAIR_ERRORS,
                                 .is_alone = facts & 1,
                                 .follows_sole_voter = facts & 2,
                                 .is_forked = facts & 4,
                                 .is_trusted = facts & 8,
                                 .crashes = facts & 16,
                                 .is_unlocated = facts & 32,
                                 .is_in_snapshot = facts & 64};
}

static const char *explore(void)
{
    static struct world queue[WORLDS];
    bool seen[WORLDS] = {true};
    unsigned n = 1, actions = 0, phases = 0;

    queue[0] = (struct world){0};
    for (unsigned i = 0; i < n; i++) {
        phases |= 1u << queue[i].repair.phase;
        for (unsigned code = 0; code < REPAIR_EVENT_KINDS * REPAIR_ERRORS * FACTS;
             code++) {
            struct repair_event e = event_of(code);
            struct world w = queue[i];
            const char *violation = step(&w, &e, &actions);

            if (violation) return violation;
            if (!seen[encode(&w)]) queue[n++] = w;
            seen[encode(&w)] = true;
        }
    }
    if (broken_rule) return NULL;
    assert_int_equal(phases, (1u << REPAIR_PHASES) - 1);
    assert_int_equal(actions, (1u << REPAIR_ACTION_KINDS) - 1);
    return NULL;
}

static void every_reachable_state_is_safe_and_every_rule_is_needed(void **state)
{
    (void)state;
    rules_check(explore, 11);
}

static void a_second_divergence_needs_the_leaders_snapshot(void **state)
{
    static const struct {
        enum repair_event_kind event;
        enum repair_action_kind action;
    } steps[] = {{REPAIR_ON_DIVERGENCE, REPAIR_REBUILD},
                 {REPAIR_ON_REBUILD_STARTED, REPAIR_NOTHING},
                 {REPAIR_ON_SNAPSHOT_READ, REPAIR_DISTRUST},
                 {REPAIR_ON_RESTORED, REPAIR_CATCH_UP},
                 {REPAIR_ON_DIVERGENCE, REPAIR_REQUEST},
                 {REPAIR_ON_RESTORED, REPAIR_CATCH_UP},
                 {REPAIR_ON_CAUGHT_UP, REPAIR_SERVE},
                 {REPAIR_ON_CONFIRMED, REPAIR_NOTHING},
                 {REPAIR_ON_DIVERGENCE, REPAIR_REBUILD}};
    struct repair_state r = {0};

    (void)state;
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        const struct repair_event e = {.kind = steps[i].event, .is_trusted = true};

        assert_int_equal(repair_next(&r, e).kind, steps[i].action);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_reachable_state_is_safe_and_every_rule_is_needed),
        cmocka_unit_test(a_second_divergence_needs_the_leaders_snapshot)};

    return cmocka_run_group_tests(tests, NULL, NULL);
}
