/* SPDX-License-Identifier: MIT */
#include "tests/sim/mutants.h"

#include <string.h>

#include "core/base/mutation.h"
#include "core/raft/consensus/internal.h"

static const struct mutant mutants[] = {
    {"vote-unsaved", RAFT_MUT_VOTE_UNSAVED, NODE_MUT_NONE, 5233, true},
    {"commit-old-term", RAFT_MUT_COMMIT_OLD_TERM, NODE_MUT_NONE, 309, true},
    {"no-pre-vote", RAFT_MUT_NO_PRE_VOTE, NODE_MUT_NONE, 1, true},
    {"read-unconfirmed", RAFT_MUT_READ_UNCONFIRMED, NODE_MUT_NONE, 7, true},
    {"ack-before-sync", RAFT_MUT_ACK_BEFORE_SYNC, NODE_MUT_NONE, 326, true},
    {"ack-overtakes-sync", RAFT_MUT_ACK_OVERTAKES_SYNC, NODE_MUT_NONE, 2484, true},
    {"change-too-early", RAFT_MUT_CHANGE_TOO_EARLY, NODE_MUT_NONE, 4499, true},
    {"any-directory", RAFT_MUT_ANY_DIRECTORY, NODE_MUT_NONE, 997, true},
    {"forgetful", RAFT_MUT_FORGETFUL, NODE_MUT_NONE, 423, true},
    {"skip-sync", RAFT_MUT_NONE, NODE_MUT_SKIP_SYNC, 1, true},
    {"ack-past-wal", RAFT_MUT_NONE, NODE_MUT_ACK_PAST_WAL, 2484, true},
    {"taken-too-early", RAFT_MUT_NONE, NODE_MUT_TAKEN_TOO_EARLY, 10, true},
    {"changes-forgotten", RAFT_MUT_NONE, NODE_MUT_CHANGES_FORGOTTEN, 4522, true},
    {"not-restored", RAFT_MUT_NONE, NODE_MUT_NOT_RESTORED, 9, true},
    {"read-before-applied", RAFT_MUT_NONE, NODE_MUT_READ_BEFORE_APPLIED, 31, true},
    {"lost-is-refused", RAFT_MUT_NONE, NODE_MUT_LOST_IS_REFUSED, 7, true},
    {"own-clock", RAFT_MUT_NONE, NODE_MUT_OWN_CLOCK, 51, true},
    {"leader-is-right", RAFT_MUT_NONE, NODE_MUT_LEADER_IS_RIGHT, 144, true},
    {"last-decides", RAFT_MUT_NONE, NODE_MUT_LAST_DECIDES, 284, false},
    {"full-is-done", RAFT_MUT_NONE, NODE_MUT_FULL_IS_DONE, 1004, false},
    {"dropped-too-far", RAFT_MUT_NONE, NODE_MUT_DROPPED_TOO_FAR, 118, false},
    {"keys-forgotten", RAFT_MUT_NONE, NODE_MUT_KEYS_FORGOTTEN, 30, false},
    {"time-forgotten", RAFT_MUT_NONE, NODE_MUT_TIME_FORGOTTEN, 70, false},
    {"read-too-early", RAFT_MUT_NONE, NODE_MUT_READ_TOO_EARLY, 95, false},
    {"any-cluster", RAFT_MUT_NONE, NODE_MUT_ANY_CLUSTER, 6, false},
    {"lease-too-early", RAFT_MUT_NONE, NODE_MUT_LEASE_TOO_EARLY, 52, false},
    {"digest-ignored", RAFT_MUT_NONE, NODE_MUT_DIGEST_IGNORED, 9, false},
    {"failed-passed-over", RAFT_MUT_NONE, NODE_MUT_FAILED_PASSED_OVER, 362, false},
    {"ids-not-checked", RAFT_MUT_NONE, NODE_MUT_IDS_NOT_CHECKED, 9, false},
    {"lost-not-stored", RAFT_MUT_NONE, NODE_MUT_LOST_NOT_STORED, 202, false},
    {"verdict-not-awaited", RAFT_MUT_NONE, NODE_MUT_VERDICT_NOT_AWAITED, 3, false},
    {"late-stop-wins", RAFT_MUT_NONE, NODE_MUT_LATE_STOP_WINS, 173, false},
    {"meter-ignored", RAFT_MUT_NONE, NODE_MUT_METER_IGNORED, 173, false},
    {"wake-up-missed", RAFT_MUT_NONE, NODE_MUT_WAKE_UP_MISSED, 3, false},
    {"lease-outlives-transfer", RAFT_MUT_NONE, NODE_MUT_LEASE_OUTLIVES_TRANSFER, 2,
     false},
    {"read-lease-before-listed", RAFT_MUT_LEASE_BEFORE_LISTED, NODE_MUT_NONE, 1000100,
     false},
    {"read-lease-before-first-commit", RAFT_MUT_LEASE_BEFORE_FIRST_COMMIT, NODE_MUT_NONE,
     1000040, false},
    {"read-lease-not-awaited", RAFT_MUT_LEASE_NOT_AWAITED, NODE_MUT_NONE, 1000000, false},
    {"read-lease-unconfirmed", RAFT_MUT_LEASE_UNCONFIRMED, NODE_MUT_NONE, 1000082, false},
    {"read-lease-while-behind", RAFT_MUT_LEASE_WHILE_BEHIND, NODE_MUT_NONE, 1000167,
     false},
    {"read-lease-from-grant", RAFT_MUT_LEASE_FROM_GRANT, NODE_MUT_NONE, 1000036, false},
    {"read-lease-without-margin", RAFT_MUT_LEASE_WITHOUT_MARGIN, NODE_MUT_NONE, 1000105,
     false},
    {"read-lease-ends-at-election", RAFT_MUT_LEASE_ENDS_AT_ELECTION, NODE_MUT_NONE,
     1000003, false},
    {"read-lease-ends-at-removal", RAFT_MUT_LEASE_ENDS_AT_REMOVAL, NODE_MUT_NONE, 1000001,
     false},
    {"read-lease-ahead-of-leader", RAFT_MUT_LEASE_AHEAD_OF_LEADER, NODE_MUT_NONE, 1000000,
     false},
    {"read-lease-sees-commit", RAFT_MUT_LEASE_SEES_COMMIT, NODE_MUT_NONE, 1000000, false},
    {"read-lease-published-late", RAFT_MUT_NONE, NODE_MUT_LEASE_PUBLISHED_LATE, 1000000,
     false},
    {"read-lease-while-unsound", RAFT_MUT_NONE, NODE_MUT_LEASE_WHILE_UNSOUND, 1000019,
     false},
    {"read-lease-with-old-members", RAFT_MUT_NONE, NODE_MUT_LEASE_WITH_OLD_MEMBERS,
     1000026, false},
    {"read-lease-unapplied", RAFT_MUT_NONE, NODE_MUT_LEASED_READ_UNAPPLIED, 1000003,
     false},
};

const struct mutant *mutant_at(size_t i)
{
    return i < sizeof mutants / sizeof mutants[0] ? &mutants[i] : NULL;
}

const struct mutant *mutant_find(const char *name)
{
    for (size_t i = 0; mutant_at(i); i++)
        if (strcmp(mutants[i].name, name) == 0) return &mutants[i];
    return NULL;
}

bool mutant_use(const struct mutant *m)
{
#ifdef RAFT_MUTATIONS
    raft_mutation = m ? (enum raft_mutations)m->raft : RAFT_MUT_NONE;
    node_mutant = m ? (enum node_mutations)m->node : NODE_MUT_NONE;
    return true;
#else
    return m == NULL;
#endif
}
