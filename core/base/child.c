/* SPDX-License-Identifier: MIT */
#include "core/base/child.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

enum { LOOK_MS = 2 };

/* Returns an error number. */
static int child_spawn(pid_t *out, const char *const *argv, int input, int output)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t none;

    sigemptyset(&none);
    posix_spawn_file_actions_init(&actions);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    posix_spawnattr_setsigmask(&attributes, &none);
    int error = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);

    if (!error) error = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    if (!error) error = posix_spawn_file_actions_adddup2(&actions, output, STDERR_FILENO);
    if (!error)
        error = posix_spawn(out, CHILD_SELF, &actions, &attributes, (char *const *)argv,
                            environ);
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

enum err child_run(const char *const *argv, int input, int output,
                   const atomic_bool *stop, struct why *why)
{
    pid_t child = 0;

    errno = child_spawn(&child, argv, input, output);
    if (errno) return why_errno(why, "run " CHILD_SELF);
    while (waitpid(child, NULL, WNOHANG) == 0) {
        if (stop && atomic_load(stop)) {
            kill(child, SIGTERM);
            stop = NULL;
        }
        (void)poll(NULL, 0, LOOK_MS);
    }
    return ERR_OK;
}
