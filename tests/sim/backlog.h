/* SPDX-License-Identifier: MIT */
/* More writes than the members can apply, from clients that give up. */
#ifndef TESTS_SIM_BACKLOG_H
#define TESTS_SIM_BACKLOG_H

#include "tests/sim/sim.h"

/* The members are connected, have the default settings, and have a leader.
 * Returns the number of elections that its test of overlapping writes has caused. */
uint64_t backlog_run(struct sim *w, struct host *const *members, size_t n_members);

/* The simulated time that the costly writes among these apply jobs take. */
uint64_t backlog_apply_us(const struct mail *jobs);

#endif
