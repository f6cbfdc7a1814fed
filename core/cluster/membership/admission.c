/* SPDX-License-Identifier: MIT */
#include "core/cluster/membership/admission.h"

#include <string.h>

static struct admission_step admission_step_of(enum admission what,
                                               const struct raft_member *m)
{
    return (struct admission_step){.what = what, .id = m->id};
}

/* A change of another member than the one who asks. */
static struct admission_step admission_change_other(const struct admission_request *q,
                                                    bool allowed, enum admission what,
                                                    const struct raft_member *m)
{
    if (!allowed) return admission_step_of(ADMISSION_REFUSE_RIGHT, m);
    return admission_step_of(q->confirmed ? what : ADMISSION_CONFIRM, m);
}

/* What the member has to become, who asks being itself. */
static struct admission_step admission_next_for_itself(const struct raft_config *c,
                                                       const struct raft_member *m,
                                                       const struct admission_request *q)
{
    struct admission_step s = admission_step_of(ADMISSION_DONE, m);
    /* 0: whichever is listed */
    bool counts = q->directory == 0 || raft_config_counts(c, m, q->directory);

    s.voter = m->voter && q->voter && counts;
    if (strcmp(m->addr, q->addr) != 0 || raft_is_heir(m->directory, q->directory))
        s.what = ADMISSION_MOVE;
    else if (m->voter && !q->voter)
        s.what = ADMISSION_DEMOTE;
    return s;
}

/* Somebody asks for it, and has not shown that he is it: the number of a directory is no
 * secret, every member has those of all. */
static struct admission_step admission_next_by_others(const struct raft_config *c,
                                                      const struct raft_member *m,
                                                      const struct admission_request *q)
{
    struct admission_step s = admission_next_for_itself(c, m, q);

    if (s.what != ADMISSION_DONE)
        s.what = admission_change_other(q, q->may_remove, s.what, m).what;
    return s;
}

/* For a member that is listed without a number any data that is older than numbers could
 * stand, so its address has to speak for it. */
static bool admission_is_itself(const struct raft_member *m,
                                const struct admission_request *q, bool at_home)
{
    if (m == NULL || q->directory == 0 || (m->directory == 0 && !at_home)) return false;
    return raft_same_directory(m->directory, q->directory);
}

static size_t admission_readers(const struct raft_config *c)
{
    return c->n - raft_config_voters(c);
}

struct admission_step admission_next(const struct raft_config *c, const char *leader,
                                     const struct admission_request *q)
{
    const struct raft_member *m = raft_config_find(c, q->id);
    const struct raft_member *there = raft_config_find_addr(c, q->addr);
    bool itself = admission_is_itself(m, q, m == there);

    if (strcmp(q->id, leader) == 0) {
        /* It asked others to let it in again, has won an election meanwhile, and was sent
         * to itself. */
        bool same = m && m == there && m->voter && q->voter;

        return (struct admission_step){.what = same && (itself || q->directory == 0)
                                                   ? ADMISSION_DONE
                                                   : ADMISSION_REFUSE_ID};
    }
    if (there && strcmp(there->id, leader) == 0)
        return admission_step_of(ADMISSION_REFUSE_ADDR, there);
    if (m && m != there && !itself && q->directory != 0 && q->may_remove && q->heard)
        return admission_step_of(ADMISSION_REFUSE_TAKEN, m);
    /* Who was removed knows less than the leader.  This one would give up what it has for
     * data from before its time. */
    if (m == NULL && (q->forked || q->config_index > c->index))
        return (struct admission_step){.what = ADMISSION_REFUSE_AHEAD};
    if (q->again && !itself && (m ? m != there : q->dismissed))
        return (struct admission_step){.what = ADMISSION_REFUSE_GONE};
    if (there && there != m)
        return admission_change_other(q, q->may_remove, ADMISSION_REMOVE, there);
    if (m == NULL && !q->voter && admission_readers(c) >= ADMISSION_READERS_MAX)
        return (struct admission_step){.what = ADMISSION_REFUSE_MANY};
    /* Of a member that cannot be reached nobody has anything.  And who may do no more than
     * add read-only nodes could fill their places with names. */
    if (m == NULL && !q->confirmed &&
        (q->directory != 0 || (!q->voter && !q->may_remove)))
        return (struct admission_step){.what = ADMISSION_CONFIRM};
    if (m == NULL) return (struct admission_step){.what = ADMISSION_ADD};
    if (itself && q->proved) return admission_next_for_itself(c, m, q);
    if (itself || q->directory == 0) return admission_next_by_others(c, m, q);
    /* A member that has lost its disk comes back at its address, as what it was. */
    bool returns = m == there && (q->voter || !m->voter);

    return admission_change_other(q, q->may_remove || returns, ADMISSION_REPLACE, m);
}

bool admission_needs_promotion(const struct raft_config *c,
                               const struct admission_request *q)
{
    const struct raft_member *m = raft_config_find(c, q->id);

    return m && q->voter && !m->voter;
}
