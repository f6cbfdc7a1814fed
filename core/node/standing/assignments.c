/* SPDX-License-Identifier: MIT */
/*
 * Roles that an operator has assigned with /promote or /demote.
 *
 * A member requests the role of its flag, so it must learn of an assignment, even if it is down at
 * the time. The assignment is therefore a record in the list of removals.c, which is as durable as
 * the log. Its value is a time whose lowest bit is the role. The member accepts each value once,
 * and stores the result (role.h).
 */
#include "core/node/standing/assignments.h"

#include "core/base/clock.h"
#include "core/base/fnv.h"
#include "core/node/standing/internal.h"
#include "core/node/startup/identity.h"
#include "core/node/startup/role.h"

enum { ASSIGNED_VOTER = 1 };

/* A node that returns with an empty directory has another key, and so follows its flag. */
static uint64_t assignments_key(const struct raft_member *m)
{
    return fnv_text(FNV_BEGIN, m->id) ^ (m->directory | 1);
}

void standing_assign_role(struct standing *s, const struct raft_member *m, bool is_voter)
{
    const uint64_t previous = removals_get(s, assignments_key(m));
    const uint64_t now_ms = clock_wall_ns(s->o.node->clock) / 1000000;
    const uint64_t later = ((now_ms > previous ? now_ms : previous) | ASSIGNED_VOTER) + 1;

    removals_put(s, assignments_key(m), later | (is_voter ? ASSIGNED_VOTER : 0));
}

bool standing_has_demoted(const struct standing *s, const struct raft_member *m,
                          uint64_t accepted)
{
    const uint64_t assignment = removals_get(s, assignments_key(m));

    return assignment && assignment != accepted && !(assignment & ASSIGNED_VOTER);
}

void assignments_withdraw_demotion(struct standing *s, const char *id)
{
    const struct raft_member *m = raft_config_find(raft_config(s->o.raft), id);

    if (m && m->voter && standing_has_demoted(s, m, 0))
        removals_put(s, assignments_key(m), 0); /* 0 deletes it */
}

/* A promotion is stored before the node can vote, because startup assumes that a read replica has
 * never voted. A demotion may still be refused, so it counts only once the configuration has it. */
void assignments_accept(struct standing *s)
{
    const struct node_options *o = s->o.node;
    const struct raft_member *me = raft_config_find(raft_config(s->o.raft), o->id);
    struct why why;

    if (!me || !raft_same_directory(me->directory, s->identity->directory)) return;
    const uint64_t assignment = removals_get(s, assignments_key(me));
    const bool is_voter = assignment & ASSIGNED_VOTER;
    const struct role role = {is_voter, is_voter == o->non_voter_flag, assignment};

    if (!assignment || assignment == s->identity->assignment || (me->voter && !is_voter))
        return;
    state_set_wants_to_vote(s->o.state, is_voter);
    if ((is_voter && identity_forget(o->io, o->data_dir, READ_ONLY, &why)) ||
        role_save(role, o->io, o->data_dir, &why)) {
        logger_warn(o->logger, "store", "cannot store this node's role, will retry: %s",
                    why.text);
        return;
    }
    s->identity->assignment = assignment;
    logger_info(o->logger, "store", "an operator has made this node a %s",
                is_voter ? "voter" : "read replica");
}
