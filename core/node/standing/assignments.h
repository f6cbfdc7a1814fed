/* SPDX-License-Identifier: MIT */
/*
 * Withdrawal of a record of standing_assign_role().
 *
 * Thread: node thread only.
 */
#ifndef CORE_NODE_STANDING_ASSIGNMENTS_H
#define CORE_NODE_STANDING_ASSIGNMENTS_H

struct standing;

/* After a failed demotion. Its record would take effect when the voter next rejoins. */
void assignments_withdraw_demotion(struct standing *s, const char *id);

#endif
