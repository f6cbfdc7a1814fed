/* SPDX-License-Identifier: MIT */
/*
 * A rename or removal that the kernel is performing for the program [directories#barriers].
 * seccomp does not report a call's end, so this infers it.
 *
 * One thread at a time, except for flight_on_trap(). A zeroed flight is inactive.
 */
#ifndef CLIENTS_RUN_PAGES_INTERCEPT_FLIGHT_H
#define CLIENTS_RUN_PAGES_INTERCEPT_FLIGHT_H

#include <stdatomic.h>

#include "clients/run/pages/hook/place.h"

struct flight {
    _Atomic pid_t thread;
    _Atomic uint64_t running_id; /* of the trap; 0 once the call is known to have ended */
    int call_number;
    struct place places[2];
    int n_places; /* 0 while it is inactive */
};

/* Lets the call continue. Its source must exist. False, with errno set, if it still waits. */
bool flight_start(struct flight *flight, const struct trap *trap,
                  const struct place *places);
/* For every trapped call: a thread's next call shows that its last one has ended. */
void flight_on_trap(struct flight *flight, const struct trap *trap);
/* Waits until the call has ended and its inotify events are queued. Returns true if it has
 * changed the names. The flight is then inactive. */
bool flight_finish(struct flight *flight);

#endif
