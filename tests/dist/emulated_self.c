/* SPDX-License-Identifier: MIT */
/*
 * Preloaded under qemu-user. The kernel cannot execute a foreign program without binfmt_misc, so a
 * server that executes itself gets the script in EMULATED_SELF, which starts the emulator.
 */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The script's shell would complain of a foreign library. */
__attribute__((constructor)) static void forget_preload(void)
{
    unsetenv("LD_PRELOAD");
}

static const char *emulated(const char *path)
{
    const char *script = getenv("EMULATED_SELF");

    return script && strcmp(path, "/proc/self/exe") == 0 ? script : path;
}

int execv(const char *path, char *const argv[])
{
    return execve(emulated(path), argv, environ);
}

int posix_spawn(pid_t *pid, const char *path, const posix_spawn_file_actions_t *actions,
                const posix_spawnattr_t *attributes, char *const argv[],
                char *const env[])
{
    __typeof__(posix_spawn) *next;

    *(void **)&next = dlsym(RTLD_NEXT, "posix_spawn");
    return next(pid, emulated(path), actions, attributes, argv, env);
}
