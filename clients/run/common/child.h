/* SPDX-License-Identifier: MIT */
/* Starts the command so that signals and its exit status pass through the launcher. */
#ifndef CLIENTS_RUN_COMMON_CHILD_H
#define CLIENTS_RUN_COMMON_CHILD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

/* As env(1) and timeout(1). */
enum { EXIT_LAUNCHER = 125, EXIT_CANNOT_RUN = 126, EXIT_NOT_FOUND = 127 };

/* Blocks the signals that the launcher receives with sigtimedwait(). original may be NULL. */
void child_block_signals(sigset_t *blocked, sigset_t *original);
/* The thread has all signals blocked. */
bool child_start_thread(pthread_t *thread, void *(*run)(void *), void *context);
/* As fork(). The child is killed when the calling thread ends. */
pid_t child_fork(void);
_Noreturn void child_exec(char **command, const sigset_t *mask);
/* The current time. Files that change from now on get no earlier one, and others no later one. */
int64_t child_start_time_ns(void);
/* Returns 0 if the process has ended. */
pid_t child_parent_of(pid_t process);
bool child_is_descendant(pid_t process);
/* Lists this process's descendants. The caller frees the list. */
size_t child_list_descendants(pid_t **out);
bool child_should_forward(const siginfo_t *info);
/* Returns the exit status in a wait status, or dies of its signal. */
int child_exit_status(int status);
/* Returns only in process 1, with the status that a shell would report. */
int child_die_of(int number);

#endif
