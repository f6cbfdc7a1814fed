/* SPDX-License-Identifier: MIT */
/*
 * holds: how many files and streams the clients of one port may make us keep open.  [T3]  Any thread.
 *
 * Bytes are counted elsewhere (budget.h).  But an empty file takes a descriptor, too, and
 * how large a backup is nobody knows before it is made.  Whoever asks has at most as many
 * as he leaves to others.
 */
#ifndef CORE_BASE_HOLDS_H
#define CORE_BASE_HOLDS_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "core/base/err.h"

enum hold_kind { HOLD_NONE, HOLD_LOAD, HOLD_BACKUP, HOLD_STREAM /* of changes */ };

enum { /* of each kind no more than a sixteenth of the descriptors */
       HOLDS_LOADS = 1024,
       HOLDS_STREAMS = 1024,
       HOLDS_BACKUPS = 64,
       HOLDS_BACKUPS_EACH = 8, /* where there are users */
       HOLDS_PACE = 64 * 1024  /* bytes that are progress; fewer are none */
};

struct holds {     /* zeroed: none */
    bool of_users; /* else of addresses, from which anybody may do anything */
    pthread_mutex_t lock;
    struct {
        uint64_t who;
        enum hold_kind kind;
    } places[HOLDS_LOADS + HOLDS_STREAMS + HOLDS_BACKUPS];
};

struct hold {            /* zeroed: none.  It may be moved */
    struct holds *holds; /* borrowed */
    unsigned place;
    bool further; /* he had one of the kind already */
};

/* who: any number that stands for one user.  ERR_BUSY. */
MUST_USE enum err holds_take(struct holds *h, struct hold *out, enum hold_kind kind,
                             uint64_t who, struct why *why);
void holds_give(struct hold *hold);

/* May a backup be kept?  A further one only if so many bytes are left in dir for somebody
 * else's.  ERR_BUSY. */
MUST_USE enum err holds_leave_room(const struct hold *hold, const char *dir,
                                   uint64_t bytes, struct why *why);

#endif
