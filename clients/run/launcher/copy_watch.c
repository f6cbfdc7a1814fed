/* SPDX-License-Identifier: MIT */
#include "clients/run/launcher/copy_watch.h"

#include <libgen.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "clients/run/common/placeholder.h"

int copy_watch_start(const char *path)
{
    int watch = inotify_init1(IN_CLOEXEC | IN_NONBLOCK);

    (void)inotify_add_watch(watch, dirname(strdupa(path)), IN_ACCESS);
    return watch;
}

void copy_watch_check(int watch, const char *path)
{
    _Alignas(struct inotify_event) char events[4096];
    const char *name = strrchr(path, '/') + 1;
    bool was_read = false;

    for (ssize_t n; (n = read(watch, events, sizeof events)) > 0;) {
        for (const char *at = events; at < events + n;) {
            const struct inotify_event *event = (const void *)at;

            was_read |= event->len && !strcmp(event->name, name);
            at += sizeof *event + event->len;
        }
    }
    if (was_read && placeholder_inspect(path) == PLACEHOLDER_PRESENT)
        fprintf(
            stderr,
            "rqlite-run: warning: a program has read %s, which is a placeholder; a copy "
            "of it holds no data; use the backup API, VACUUM INTO or --pages\n",
            path);
}
