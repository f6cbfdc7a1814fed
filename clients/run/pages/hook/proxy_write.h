/* SPDX-License-Identifier: MIT */
/*
 * Performs a trapped write in its caller's place, so that the launcher can replicate the result
 * before the call returns. The kernel offers no way to hold a call after it has run.
 *
 * Needs filter_holds_calls(). One owner.
 */
#ifndef CLIENTS_RUN_PAGES_HOOK_PROXY_WRITE_H
#define CLIENTS_RUN_PAGES_HOOK_PROXY_WRITE_H

#include "clients/run/pages/hook/trap.h"

/* A duplicate of the caller's descriptor, which shares its position. -1 without pidfd_getfd(). */
int proxy_write_borrow(const struct trap *trap);
/* A descriptor through which the write has its exact effect, given the flags of the caller's.
 * Returns -1 if there is none, as for a write at the caller's position without pidfd_getfd(). */
int proxy_write_open(const struct trap *trap, int flags);
/* Returns as write(), and closes the descriptor. The call must then end with that result. */
ssize_t proxy_write(const struct trap *trap, int fd);

#endif
