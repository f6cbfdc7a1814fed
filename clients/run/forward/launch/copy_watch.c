/* SPDX-License-Identifier: MIT */
#include "clients/run/forward/launch/copy_watch.h"

#include <libgen.h>
#include <stdio.h>
#include <string.h>
#include <sys/inotify.h>
#include <unistd.h>

#include "clients/run/common/placeholder.h"

void copy_watch_start(struct copy_watch *watch, const char *path, const char *witness)
{
    *watch =
        (struct copy_watch){.path = path, .fd = inotify_init1(IN_CLOEXEC | IN_NONBLOCK)};
    /* The closes keep inotify from merging the reads of different programs. */
    (void)inotify_add_watch(watch->fd, dirname(strdupa(path)), IN_ACCESS | IN_CLOSE);
    watch->witness_watch = inotify_add_watch(watch->fd, witness, IN_ACCESS | IN_CLOSE);
}

static void copy_watch_note(struct copy_watch *watch, const struct inotify_event *event)
{
    bool is_read = event->mask & IN_ACCESS;

    if (event->wd == watch->witness_watch) {
        watch->reads -= is_read && watch->reads;
    } else if (event->len && !strcmp(event->name, strrchr(watch->path, '/') + 1)) {
        watch->reads += is_read && !watch->is_reading;
        watch->is_reading = is_read;
    }
}

void copy_watch_check(struct copy_watch *watch, bool is_last)
{
    _Alignas(struct inotify_event) char events[4096];
    bool is_due = watch->reads;

    for (ssize_t n; (n = read(watch->fd, events, sizeof events)) > 0;) {
        for (const char *at = events; at < events + n;) {
            const struct inotify_event *event = (const void *)at;

            copy_watch_note(watch, event);
            is_due &= watch->reads > 0;
            at += sizeof *event + event->len;
        }
    }
    if (!watch->reads || !(is_due || is_last)) return;
    watch->reads = 0;
    if (placeholder_inspect(watch->path) == PLACEHOLDER_PRESENT)
        fprintf(
            stderr,
            "rqlite-run: warning: a program has read %s, which is a placeholder; a copy "
            "of it holds no data; use the backup API, VACUUM INTO or --pages\n",
            watch->path);
}
