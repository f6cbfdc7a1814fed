/* SPDX-License-Identifier: MIT */
#include "core/node/startup/restart_plan.h"

#include <sys/param.h>

#include "core/base/err.h"
#include "core/node/startup/identity.h"
#include "core/raft/consensus/raft.h"

#ifndef RESTART_RULE
#define RESTART_RULE(name) true
#endif

/* In the order by which Raft compares logs. */
static bool restart_is_later(struct restart_position a, struct restart_position b)
{
    return a.term != b.term ? a.term > b.term : a.index > b.index;
}

/* Only other voters can bring lost entries back. */
static bool restart_has_peers(const struct restart_facts *f,
                              const struct restart_members *m)
{
    return f->voted_for_other || m->has_other_voters || !RESTART_RULE("refuse-loss");
}

static struct restart_plan restart_plan_refetch(const struct restart_facts *f)
{
    struct restart_plan plan = {.verdict = RESTART_REFUSE_LOSS,
                                .lost_from = f->lost_from};

    if (!restart_has_peers(f, f->recorded.is_known ? &f->recorded : &f->in_snapshot))
        return plan;
    plan.verdict = RESTART_REFETCH;
    /* The log's directory is gone, and its votes with it. Under a new ID, the node has no vote until
     * the leader lists it, so its term need not leap and depose that leader. */
    if (!f->log_existed && f->in_snapshot.directory && !f->has_directory_id &&
        RESTART_RULE("new-id"))
        plan.identity = RESTART_NEW_ID;
    return plan;
}

/* A manual recovery gives up the cluster to which the entries were owed. */
static struct restart_position restart_still_owed(const struct restart_facts *f)
{
    bool is_forgiven = f->owed.term / TERM_STEP < f->term / TERM_STEP ||
                       (f->owed.index > 0 && f->owed.index < f->recovered_at);

    return (f->is_recovered && is_forgiven) || !RESTART_RULE("keep-owed")
               ? (struct restart_position){0}
               : f->owed;
}

/* An intact log may be an old copy, which lacks entries that were applied here and the votes since.
 * A node that knows no members has never been one. */
static void restart_plan_rollback(struct restart_plan *plan,
                                  const struct restart_facts *f,
                                  const struct restart_members *members)
{
    plan->lacks_applied = members->is_known && f->applied.index > f->snapshot.index &&
                          restart_is_later(f->applied, f->last) &&
                          RESTART_RULE("rollback");
    if (!plan->lacks_applied || f->accepts_loss ||
        !restart_is_later(f->applied, plan->owed))
        return;
    plan->is_rolled_back = true;
    plan->lost_from = MIN(f->last.index + 1, f->applied.index);
    if (!restart_has_peers(f, members)) plan->verdict = RESTART_REFUSE_LOSS;
    plan->owed = f->applied;
    plan->forsakes_votes = RESTART_RULE("forsake-votes");
    plan->known_term = f->applied.term;
}

static void restart_plan_identity(struct restart_plan *plan,
                                  const struct restart_facts *f,
                                  const struct restart_members *members)
{
    uint64_t listed = f->log_existed ? members->directory : 0;

    plan->directory = f->directory;
    if (listed && !raft_same_directory(listed, f->directory) &&
        (f->directory == 0 || identity_directory_resembles(f->directory, listed) ||
         !RESTART_RULE("own-id"))) {
        plan->identity = RESTART_RESTORE_ID;
        plan->directory = listed;
    } else if (f->directory == 0) {
        plan->identity = RESTART_NEW_ID;
        plan->is_fresh =
            !f->term && !f->stored_last && !f->snapshot.index && !plan->forsakes_votes;
    }
}

/* Unlisted snapshot files come from a crash, unless an older manifest was put back. */
static enum restart_leftovers
restart_plan_leftovers(const struct restart_plan *plan, const struct restart_facts *f,
                       const struct restart_members *members)
{
    bool has_only_copy =
        f->accepts_loss || (members->is_voter && !members->has_other_voters);

    if (has_only_copy && f->has_later_snapshots && RESTART_RULE("save-snapshots"))
        return RESTART_SAVE_LEFTOVERS;
    return (plan->lacks_applied || plan->saves_log) && RESTART_RULE("keep-snapshots")
               ? RESTART_KEEP_LEFTOVERS
               : RESTART_DELETE_LEFTOVERS;
}

static struct restart_plan restart_plan_open_log(const struct restart_facts *f)
{
    struct restart_plan plan = {.lost_from = f->lost_from, .owed = restart_still_owed(f)};

    if (f->log_is_foreign && !f->accepts_loss && RESTART_RULE("refuse-foreign"))
        return (struct restart_plan){.verdict = RESTART_REFUSE_FOREIGN_LOG};
    if (f->log_is_foreign && f->log_is_older) plan.lost_from = f->first;
    plan.saves_log = f->accepts_loss && plan.lost_from && RESTART_RULE("save-log");

    /* The entries that changed the membership may be among the lost ones. */
    bool lacks_all =
        f->stored_last < f->first && restart_is_later(plan.owed, f->snapshot);
    plan.uses_recorded_members = f->recorded.is_known && !f->accepts_loss &&
                                 (f->lost_from || lacks_all) &&
                                 RESTART_RULE("recorded-members");
    const struct restart_members *members =
        plan.uses_recorded_members ? &f->recorded : &f->replayed;

    restart_plan_rollback(&plan, f, members);
    /* Then, too, the log is an old copy. */
    if (f->term < f->snapshot.term && RESTART_RULE("snapshot-term")) {
        plan.forsakes_votes = true;
        plan.known_term = MAX(plan.known_term, f->snapshot.term);
    }
    restart_plan_identity(&plan, f, members);
    plan.leftovers = restart_plan_leftovers(&plan, f, members);
    return plan;
}

struct restart_plan restart_plan_log(const struct restart_facts *f)
{
    struct restart_plan plan =
        f->log_is_open ? restart_plan_open_log(f) : restart_plan_refetch(f);

    CHECK(f->log_is_open || f->lost_from > 0);
    CHECK(plan.verdict != RESTART_START || f->log_is_open);
    CHECK(plan.verdict != RESTART_REFETCH || !f->log_is_open);
    CHECK(plan.verdict != RESTART_REFUSE_LOSS || plan.lost_from > 0);
    CHECK(!plan.saves_log || f->accepts_loss);
    CHECK(plan.identity != RESTART_RESTORE_ID || plan.directory != 0);
    return plan;
}

enum restart_source restart_plan_database(enum restart_snapshot snapshot,
                                          enum restart_file file,
                                          enum restart_spare spare)
{
    if (snapshot == RESTART_NO_SNAPSHOT) return RESTART_FROM_EMPTY;
    /* Without the snapshot's checksums, the file is the last resort. */
    if (snapshot == RESTART_UNREADABLE && spare != SPARE_NONE &&
        RESTART_RULE("checked-first"))
        return spare == SPARE_OTHERS ? RESTART_FROM_LEADER : RESTART_NO_SOURCE;
    if (file == RESTART_FILE_UNEXAMINED) return RESTART_EXAMINE_FILE;
    if (snapshot == RESTART_READABLE)
        return file == RESTART_FILE_MATCHES ? RESTART_FROM_FILE : RESTART_FROM_SNAPSHOT;
    return file == RESTART_FILE_MATCHES ? RESTART_FROM_UNCHECKED_FILE : RESTART_NO_SOURCE;
}
