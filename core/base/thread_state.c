/* SPDX-License-Identifier: MIT */
#include "core/base/thread_state.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

bool thread_state_is_runnable(pid_t tid)
{
    char path[64];
    char stat[64] = {0};

    (void)snprintf(path, sizeof path, "/proc/self/task/%d/stat", (int)tid);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);

    if (fd < 0) return false;
    /* proc_pid_stat(5): "pid (name) state ...", and the name may contain anything. */
    const char *end = read(fd, stat, sizeof stat - 1) > 0 ? strrchr(stat, ')') : NULL;

    (void)close(fd);
    return end && strncmp(end, ") R", 3) == 0;
}
