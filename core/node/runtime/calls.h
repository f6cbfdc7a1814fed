/* SPDX-License-Identifier: MIT */
/* Admission checks and timeouts shared by the calls*.c files only. */
#ifndef CORE_NODE_RUNTIME_CALLS_H
#define CORE_NODE_RUNTIME_CALLS_H

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "core/base/doc.h"
#include "core/base/fnv.h"
#include "core/base/pb.h"
#include "core/base/text.h"
#include "core/fsm/apply/command.h"
#include "core/node/repair/heal.h"
#include "core/node/runtime/internal.h"
#include "core/node/runtime/past.h"
#include "core/node/snapshotter/snapshots.h"

enum {
    DEFAULT_WAIT_MS = 10000,
    READY_WAIT_MS = 1500,
    SETTLE_MS = 900, /* after a leader is found; probes of Kubernetes wait for a second */
    SETTLE_LOOK_MS = 5,
    STRONG_WAIT_MS = 300000 /* a strong read comes after whatever is written before it */
};

/* calls.c */
bool calls_refuse_closed(struct node *n, struct request *c);
bool calls_has_caught_up(struct node *n);
bool calls_is_unfilled(struct node *n);
void calls_begin(struct node *n, struct request *c);

#endif
