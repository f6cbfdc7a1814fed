/* SPDX-License-Identifier: MIT */
/*
 * Coroutines, so that an apply turn can span several events.
 *
 * Each has a thread, because a running statement has thread-local state. Only one thread runs
 * at a time, which keeps the simulation deterministic.
 */
#ifndef TESTS_SIM_COROUTINE_H
#define TESTS_SIM_COROUTINE_H

#include <stdbool.h>

struct coroutine;

struct coroutine *coroutine_new(void (*run)(void *arg), void *arg);
/* Run it until it yields. Returns NULL, and frees it, if it has finished instead. */
struct coroutine *coroutine_resume(struct coroutine *c);
/* Does nothing and returns false outside a coroutine. */
bool coroutine_yield(void);

#endif
