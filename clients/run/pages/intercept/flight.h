/* SPDX-License-Identifier: MIT */
/*
 * A rename, removal or synchronous write that the kernel is performing for the program
 * [directories#barriers]. seccomp does not report a call's end, so this infers it.
 *
 * One thread at a time, except for flight_on_trap(). A zeroed flight is inactive.
 */
#ifndef CLIENTS_RUN_PAGES_INTERCEPT_FLIGHT_H
#define CLIENTS_RUN_PAGES_INTERCEPT_FLIGHT_H

#include <stdatomic.h>

#include "clients/run/pages/commit/page_map.h"
#include "clients/run/pages/hook/place.h"

struct flight {
    _Atomic pid_t thread;
    _Atomic uint64_t running_id; /* of the trap; 0 once the call is known to have ended */
    int call_number;
    struct place places[2];
    int n_places; /* 0 unless it is a rename or removal */
    struct {
        struct page_patch patch; /* empty unless it is a write */
        int callers_fd, own_fd;
        bool moves_position;
    } write;
};

/* Lets the call continue. Its source must exist. False, with errno set, if it still waits. */
bool flight_start(struct flight *flight, const struct trap *trap,
                  const struct place *places);
/* The same for a write, which cannot fail here. The flight frees the patch's data. */
void flight_start_write(struct flight *flight, const struct trap *trap,
                        struct page_patch patch, bool moves_position);
/* For every trapped call: a thread's next call shows that its last one has ended. */
void flight_on_trap(struct flight *flight, const struct trap *trap);
/* Waits until the call has ended, and a rename's inotify events are queued. Returns true if it
 * has changed the names, or the file has the patch. The flight is then inactive. */
bool flight_finish(struct flight *flight);

#endif
