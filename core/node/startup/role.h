/* SPDX-License-Identifier: MIT */
/*
 * The file "role": a role that overrides -raft-non-voter [membership#change-a-role].
 *
 * /promote, /demote and an adoption give a node a role that can contradict its flag. The override
 * lasts until the flag agrees with it, so that a later change of the flag takes effect again.
 *
 * Thread: the node loop, or any before it starts.
 */
#ifndef CORE_NODE_STARTUP_ROLE_H
#define CORE_NODE_STARTUP_ROLE_H

#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

struct io;

struct role {
    bool is_voter;
    bool overrides_flag;
    uint64_t assignment; /* the last one that this node has accepted; 0 = none */
};

/* Without a file, and after an error, *out is zeroed. */
MUST_USE enum err role_load(struct role *out, struct io *io, const char *dir,
                            struct why *why);
/* Durable when it returns. */
MUST_USE enum err role_save(struct role role, struct io *io, const char *dir,
                            struct why *why);
/* Ends the override if it is for this role. */
MUST_USE enum err role_end_override(bool is_voter, struct io *io, const char *dir,
                                    struct why *why);

#endif
